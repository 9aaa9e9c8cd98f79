#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""manual.py OUT_DIR VERSION PROGRAM SECTION SUMMARY HELP_TEXT [COMMANDS_JSON]: makes the man page
and the shell completion of a program from what it says of itself, so that they cannot differ.
HELP_TEXT is the output of --help; a program with a table of commands gives that, too
(cairnctl --dump-commands): its page has a section for each command, and zsh and fish are served.
In section 5 HELP_TEXT is the commented file that the page describes."""
import json
import os
import re
import sys
import textwrap
from typing import Callable, NotRequired, TypedDict


class Option(TypedDict):
    name: str
    letter: NotRequired[str]
    value: str | None  # what it is given, if anything
    help: str


class Command(TypedDict):
    path: str  # its words: "node register"
    arguments: str
    summary: str
    help: str | None
    options: list[Option]
    hidden: bool


class Table(TypedDict):
    """The table of commands, as cairnctl --dump-commands prints it."""
    commands: list[Command]
    common_options: list[Option]


def roff(text: str) -> str:
    """Text as troff shows it unchanged."""
    text = text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq").replace("`", "\\(ga")
    text = text.replace("^", "\\(ha").replace("~", "\\(ti").replace('"', "\\(dq")
    return re.sub(r"^\.", r"\\&.", text, flags=re.M)


def verbatim(text: str) -> str:
    return f".nf\n{roff(text.strip(chr(10)))}\n.fi\n"


PAGES = ["cairnctl(1)", "cairn-node.toml(5)", "cairnd(8)", "cairnutil(8)"]
MANUAL = "/usr/share/doc/cairn-tools/README.md"  # of the package cairn-tools


def heading(program: str, section: str, version: str, summary: str) -> str:
    """Without hyphens and wide gaps: much of the text is to be typed."""
    return (f'.TH {program.upper()} {section} "" "Cairn {version}" "Cairn"\n.nh\n.ad l\n'
            f".SH NAME\n{roff(program)} \\- {roff(summary)}\n")


def ending(program: str, section: str) -> str:
    pages = [page for page in PAGES if page != f"{program}({section})"]
    return f".SH SEE ALSO\n{roff(', '.join(pages + [MANUAL]))}\n"


def page_of_text(text: str, section: str) -> str:
    """A usage line, then everything as it stands."""
    if section == "5":
        return ".SH DESCRIPTION\n" + verbatim(text)
    match = re.fullmatch(r"usage:(.*?\n)(?=  -|\S|\n|options:)(.*)", text, re.S)
    if not match:
        sys.exit("manual.py: this help does not begin with a usage line:\n" + text)
    usage, rest = match.groups()
    usage = textwrap.dedent("      " + usage if usage.strip(" ")[0] != "\n" else usage)
    return ".SH SYNOPSIS\n" + verbatim(usage) + ".SH DESCRIPTION\n" + verbatim(rest)


def option_names(option: Option) -> list[str]:
    letter = [f"-{option['letter']}"] if "letter" in option else []
    return [*letter, f"--{option['name']}"]


def page_options(options: list[Option]) -> str:
    text = ""
    for o in options:
        names = ", ".join(f"\\fB{roff(n)}\\fR" for n in option_names(o))
        value = f" \\fI{roff(o['value'])}\\fR" if o["value"] else ""
        text += f".TP\n{names}{value}\n{roff(o['help'])}\n"
    return text


def page_environment(table: Table) -> str:
    """The options that name a variable in their help."""
    options = {o["name"]: o for c in table["commands"] for o in c["options"]}
    options.update({o["name"]: o for o in table["common_options"]})
    text = ".SH ENVIRONMENT\n"
    for name, o in options.items():
        for variable in re.findall(r"CAIRN_\w+", o["help"]):
            text += f".TP\n.B {variable}\nDefault value of \\-\\-{roff(name)}.\n"
    text += ".TP\n.B CAIRN_KEY\nCredential file for the commands that read or write data.\n"
    return text + ".TP\n.B CAIRN_SSH\nCommand and options that \\-\\-host runs instead of ssh.\n"


def page_of_commands(table: Table, help_text: str) -> str:
    text = ".SH SYNOPSIS\n.B cairnctl\n.I COMMAND\n[\\fIARGUMENTS\\fR] [\\fIOPTIONS\\fR]\n"
    text += ".SH COMMANDS\n"
    for c in table["commands"]:
        text += f".SS {roff((c['path'] + ' ' + c['arguments']).strip())}\n{roff(c['summary'])}.\n"
        if c["help"]:
            text += ".PP\n" + re.sub(r"^( .*)$", r"\1\n.br", roff(c["help"]), flags=re.M) + "\n"
        text += page_options(c["options"])
    text += ".SH GLOBAL OPTIONS\n" + page_options(table["common_options"])
    codes = re.search(r"Exit codes: (.*)", help_text, re.S)
    if not codes:
        sys.exit("manual.py: this help does not end with \"Exit codes: ...\":\n" + help_text)
    return text + page_environment(table) + ".SH EXIT STATUS\n" + roff(codes[1].strip()) + "\n"


def choices(value: str | None) -> list[str]:
    """The words of "table|json|plain"; capitals stand for what the user makes up."""
    return [w for w in (value or "").split("|") if re.fullmatch(r"[a-z0-9-]{2,}", w)]


def is_path(value: str | None) -> bool:
    return bool(re.match(r"(FILE|DIR|PATH)\b", value or ""))


def levels(table: Table) -> dict[str, dict[str, str]]:
    """What may follow the words so far: {"": [lab, ...], "lab": [up, ...]}, with a summary."""
    found: dict[str, dict[str, str]] = {"": {}}
    for c in table["commands"]:
        first, _, second = c["path"].partition(" ")
        found[""].setdefault(first, f"{first} commands" if second else c["summary"])
        if second:
            found.setdefault(first, {})[second] = c["summary"]
    return found


BASH = """# Bash completion for cairnctl, generated from its command table.
_cairnctl_after() # the words of a command so far: what may follow; 1: no such command
{
    words= options= valued= files=
    case $1 in
%s    *) return 1 ;;
    esac
    options+=" %s" valued+=" %s "
}

_cairnctl_values() # command and option: the values it takes; 1: a file
{
    words=
    case $1 in
%s    esac
}

_cairnctl()
{
    local cur=$2 prev=$3 at=$COMP_CWORD i word path= words options valued files
    [[ $cur == = ]] && cur= # --name=VALUE is three words
    [[ $prev == = ]] && prev=${COMP_WORDS[at - 2]}
    _cairnctl_after ""
    for ((i = 1; i < at; i++)); do
        word=${COMP_WORDS[i]}
        if [[ $valued == *" $word "* ]]; then
            [[ ${COMP_WORDS[i + 1]} == = ]] && ((i++))
            ((i++))
        elif [[ $word != -* ]] && _cairnctl_after "${path:+$path }$word"; then
            [[ $path$word == help ]] && { path= && _cairnctl_after "" && continue; }
            path+=${path:+ }$word
        else
            _cairnctl_after "$path"
        fi
    done
    if [[ $valued == *" $prev "* ]]; then
        _cairnctl_values "$path $prev" || compopt -o default
    elif [[ $cur == -* ]]; then
        words=$options
    elif [[ -z $words && -n $files ]]; then
        compopt -o default
    fi
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$cur")
}
complete -F _cairnctl cairnctl
"""


def bash_commands(table: Table) -> str:
    def names(options: list[Option], wanted: Callable[[Option], bool] = lambda o: True) -> str:
        return " ".join(n for o in options if wanted(o) for n in option_names(o))

    after, values = "", ""
    common = table["common_options"]
    for path, following in levels(table).items():
        after += f'    "{path}") words="{" ".join(following)}" ;;\n'
    for c in table["commands"]:
        words = " ".join(choices(c["arguments"].strip("[]")))
        files = "yes" if re.search(r"\bFILE\b", c["arguments"]) else ""
        valued = names(c["options"], lambda o: bool(o["value"]))
        after += (f'    "{c["path"]}") words="{words}" options="{names(c["options"])}"\n'
                  f'        files={files} valued=" {valued} " ;;\n')
    for path, options in [(c["path"], c["options"]) for c in table["commands"]] + [("*", common)]:
        for o in options:
            pattern = "|".join(f'"{path} {n}"' if path != "*" else f'*" {n}"'
                               for n in option_names(o))
            if is_path(o["value"]):
                values += f"    {pattern}) return 1 ;;\n"
            elif choices(o["value"]):
                values += f'    {pattern}) words="{" ".join(choices(o["value"]))}" ;;\n'
    return BASH % (after, names(common), names(common, lambda o: bool(o["value"])), values)


def bash_options(program: str, text: str) -> str:
    """A program without a table: the options and commands that its help names."""
    words = sorted(set(re.findall(r"(?<![\w-])--[a-z][a-z-]*", text)) |
                   set(re.findall(rf"^ +{program} ([a-z]+)\b", text, re.M)))
    return (f"# Bash completion for {program}, generated from its help.\n"
            f'complete -o default -W "{" ".join(words)}" {program}\n')


def quoted(text: str) -> str:
    return "'" + text.replace("'", "'\\''") + "'"


def fish_commands(table: Table) -> str:
    text = "# Completion for cairnctl, generated from its command table.\n"
    at = "__fish_seen_subcommand_from"
    for path, following in levels(table).items():
        when = f"{at} {path}; and not {at} {' '.join(following)}"
        when = when if path else "__fish_use_subcommand"
        for word, summary in following.items():
            text += f"complete -c cairnctl -f -n {quoted(when)} -a {word} -d {quoted(summary)}\n"
    words = " ".join(levels(table)[""])
    text += f"complete -c cairnctl -f -n {quoted(at + ' help')} -a {quoted(words)}\n"
    lists = [(c["path"], c["options"]) for c in table["commands"]]
    for path, options in lists + [("", table["common_options"])]:
        when = "; and ".join(f"{at} {word}" for word in path.split())
        for o in options:
            text += "complete -c cairnctl" + (f" -n {quoted(when)}" if when else "")
            text += f" -s {o['letter']}" if "letter" in o else ""
            text += f" -l {o['name']} -d {quoted(o['help'])}"
            text += (" -r -F" if is_path(o["value"]) else
                     f" -x -a {quoted(' '.join(choices(o['value'])))}" if o["value"] else "")
            text += "\n"
    return text


def zsh_commands(table: Table) -> str:
    def plain(text: str) -> str:
        return re.sub(r"[\[\]:\\]", "", text)

    def spec(option: Option) -> str:
        value = option["value"]
        action = "_files" if is_path(value) else f"({' '.join(choices(value))})"
        tail = f"[{plain(option['help'])}]" + (f":{plain(value)}:{action}" if value else "")
        return " ".join(quoted(name + tail) for name in option_names(option))

    text = "#compdef cairnctl\n# Generated from the cairnctl command table.\n"
    text += 'local -a words_here\ncase "${(j: :)words[2,CURRENT-1]}" in\n'
    for path, following in levels(table).items():
        here = " ".join(quoted(f"{w}:{plain(s)}") for w, s in following.items())
        text += f"({quoted(path)}) words_here=({here}); _describe command words_here; return ;;\n"
    text += 'esac\ncase "$words[2] $words[3]" in\n'
    common = " ".join(spec(o) for o in table["common_options"])
    for c in table["commands"]:
        pattern = quoted(c["path"]) if " " in c["path"] else quoted(c["path"] + " ") + "*"
        options = " ".join(spec(o) for o in c["options"])
        text += f"({pattern}) _arguments {options} {common} '*:argument:_files' ;;\n"
    return text + "esac\n"


def write(folder: str, name: str, text: str) -> None:
    with open(os.path.join(folder, name), "w", encoding="utf-8") as f:
        f.write(text)


def main() -> None:
    out, version, program, section, summary, help_path = sys.argv[1:7]
    with open(help_path, encoding="utf-8") as f:
        help_text = f.read()
    page = heading(program, section, version, summary)
    if len(sys.argv) > 7:
        with open(sys.argv[7], encoding="utf-8") as f:
            table: Table = json.load(f)
        table["commands"] = [c for c in table["commands"] if not c["hidden"]]
        page += page_of_commands(table, help_text)
        write(out, program, bash_commands(table))
        write(out, "_" + program, zsh_commands(table))
        write(out, program + ".fish", fish_commands(table))
    else:
        page += page_of_text(help_text, section)
        if section != "5":
            write(out, program, bash_options(program, help_text))
    write(out, f"{program}.{section}", page + ending(program, section))


if __name__ == "__main__":
    main()
