# SPDX-License-Identifier: Apache-2.0
"""The notation of requests, and its translation for perf/paced/drive_template.c.

    SET {c} {v} -> +OK then GETDEL {c} -> ${size}

The patterns of a command's replies (perf/paced/replies.h) follow its `->`. Commands that `;`
separates are sent together, and `then` waits for the replies. Words inside `[ ]` are repeated
`size` times.

  {k} {K}         a random key, and the same key again
  {c}             the client's own key
  {f} {n}         a random field, and a random digit
  {i} {g}         inside `[ ]`, the number of the repetition and the field with that number
  {v}             a value: `size` bytes, a number that fits a hash of `size` fields, or 8 bytes
  {w}             that value with a random last digit, for a write that must change something
  {script} {sha}  the case's script, padded to `size` bytes, and its digest
  {size} {double} {last}  the size, twice the size, and the size minus one
"""
import functools
import hashlib
import random
import re
import string
from dataclasses import dataclass

from breadthlib.cases import Row

KEY, SAME, OWN, FIELD, DIGIT = "\1" * 8, "\2" * 8, "\3" * 8, "\4" * 3, "\5"
BLANKS = {"k": "k:" + KEY, "K": "k:" + SAME, "c": "k:" + OWN, "f": FIELD, "n": DIGIT}


@dataclass(frozen=True)
class Exchange:
    """Encoded commands, and the pattern of each reply."""
    text: str
    patterns: list[str]

    def for_key(self, key: int) -> bytes:
        """Return the commands with fixed values for the placeholders."""
        text = self.text.replace(FIELD, field_name(0)).replace(DIGIT, "7")
        for blank in KEY, SAME, OWN:
            text = text.replace(blank, f"{key:08}")
        return text.encode()


def field_name(number: int) -> str:
    return "".join(string.ascii_lowercase[number // 26 ** power % 26] for power in (2, 1, 0))


@functools.lru_cache(maxsize=4)
def random_text(size: int) -> str:
    return "".join(random.Random(size).choices(string.ascii_letters, k=size))


def value(row: Row) -> str:
    if row.case.scale.unit == "field":
        return "1".ljust(18, "0")
    return random_text(row.size if row.case.scale.unit == "B" else 8)


def variables(row: Row) -> dict[str, str]:
    script = row.case.script
    if row.case.scale.unit == "B":
        script = script.ljust(row.size)
    return BLANKS | {"v": value(row), "w": value(row)[:-1] + DIGIT, "script": script,
                     "sha": hashlib.sha1(script.encode()).hexdigest(), "size": str(row.size),
                     "double": str(2 * row.size), "last": str(row.size - 1)}


def repeat(text: str, count: int) -> str:
    def expand(found: re.Match[str]) -> str:
        if "{g}" in found[1]:
            return " ".join(found[1].replace("{g}", field_name(i)) for i in range(count))
        return " ".join(found[1].replace("{i}", f"{i:06}") for i in range(count))
    return re.sub(r"\[ (.*?) \]", expand, text)


def commands(text: str) -> list[list[str]]:
    """Return the words of each command, with one repetition and without substitution."""
    return [command.partition("->")[0].split() for command in re.split(" ; | then ",
                                                                       repeat(text, 1))]


def encode(words: list[str]) -> str:
    return f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)


@functools.lru_cache(maxsize=4)
def exchanges(row: Row, text: str) -> list[Exchange]:
    values, result = variables(row), []
    for part in repeat(text, row.size).split(" then ") if text else []:
        encoded, patterns = [], []
        for command in part.split(" ; "):
            words, _, replies = command.partition(" -> ")
            encoded.append(encode([word.format_map(values) for word in words.split()]))
            patterns += replies.format_map(values).split() or ["+|:|$"]
        result.append(Exchange("".join(encoded), patterns))
    return result


def template(row: Row, replicas: int) -> bytes:
    """Return the generator's input. With `replicas`, each exchange ends with a WAIT for them."""
    result = ""
    for exchange in exchanges(row, row.request):
        text, patterns = exchange.text * row.case.pipeline, exchange.patterns * row.case.pipeline
        if row.is_hot and "{c}" in row.request:  # other clients change the key in between
            patterns = [f"{pattern[0]}|nil" for pattern in patterns]
        if replicas:
            text += encode(["WAIT", str(replicas), "0"])
            patterns.append(f":{replicas}|:2")
        result += "".join(f"{pattern} " for pattern in patterns) + f"\0{text}\0"
    return result.encode()
