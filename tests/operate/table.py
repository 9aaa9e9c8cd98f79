# SPDX-License-Identifier: Apache-2.0
"""The command table of cairnctl, and command lines that are parsed with it."""
import json
import subprocess
from dataclasses import dataclass, field


@dataclass
class Call:
    path: str  # such as "node drain"
    arguments: list = field(default_factory=list)
    options: dict = field(default_factory=dict)  # the value of a flag is True
    input: str = ""


class Table:
    def __init__(self, cairnctl):
        dump = json.loads(subprocess.check_output([cairnctl, "--dump-commands"]))
        self.commands = {command["path"]: command for command in dump["commands"]}
        self.common_options = dump["common_options"]

    def options(self, path):
        return {o["name"]: o for o in self.commands[path]["options"] + self.common_options}

    def parse(self, words):
        """Returns None unless the words start with a command, after any global options."""
        start = 0
        while words[start:start + 1] in (["--host"], ["--context"]):
            start += 2
        length = next((n for n in (2, 1) if " ".join(words[start:start + n]) in self.commands), 0)
        if not length:
            return None
        path = " ".join(words[start:start + length])
        call, options = Call(path), self.options(path)
        rest = iter(words[:start] + words[start + length:])
        for word in rest:
            if word == "--":
                call.arguments += rest
            elif word.startswith("--"):
                has_value = options.get(word[2:], {}).get("value")
                call.options[word[2:]] = next(rest, "") if has_value else True
            else:
                call.arguments.append(word)
        return call
