"""`trio-dynomite completion`: what Tab offers in bash, zsh and fish, from the parsers of all commands."""

import argparse
import json
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator

import attrs
from attrs import frozen

from trio_dynomite.cli import _parsers
from trio_dynomite.cli._running import CODES, DONE

SUMMARY = "print a completion script for bash, zsh or fish"

_FILES = ("FILE", "PATH", "DIR", "SOURCE", "DESTINATION")
"""Values of which Tab offers files."""
_EPILOG = """to have it in every new shell, add this line to its configuration:
  ~/.bashrc                    source <(trio-dynomite completion bash)
  ~/.zshrc, after compinit     source <(trio-dynomite completion zsh)
  ~/.config/fish/config.fish   trio-dynomite completion fish | source"""


@frozen
class Option:
    """An option or argument of a command."""

    names: tuple[str, ...]
    """Empty for a positional argument."""
    about: str
    value: str
    """What follows it, in a word; empty: nothing does."""
    choices: tuple[str, ...]

    @property
    def takes_files(self) -> bool:
        """Whether its value is a path."""
        return self.value in _FILES


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.epilog = f"{_EPILOG}\n\n{CODES}"
    form = parser.add_mutually_exclusive_group(required=True)
    form.add_argument("shell", choices=[*_WRITERS], nargs="?")
    form.add_argument("--json", action="store_true", help="commands and options as JSON, for other shells")


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    commands = {name: _options(_parsers.parser_of(name)) for name in ("", *_parsers.summaries())}
    if options.json:
        result = {name or "run": [attrs.asdict(option) for option in each] for name, each in commands.items()}
        sys.stdout.write(json.dumps(result, indent=1) + "\n")
        return DONE
    sys.stdout.write("\n".join(_WRITERS[options.shell](commands)) + "\n")
    return DONE


def _options(parser: ArgumentParser) -> list[Option]:
    return [
        Option(
            names=tuple(action.option_strings),
            about=" ".join((action.help or "").replace("%%", "%").split()),
            value="" if action.nargs == 0 else str(action.metavar or action.dest),
            choices=tuple(map(str, action.choices or ())),
        )
        for action in parser._actions
        if action.help != argparse.SUPPRESS
    ]


_Commands = dict[str, list[Option]]


def _bash(commands: _Commands) -> Iterator[str]:
    names = " ".join(filter(None, commands))
    yield "_trio_dynomite() {"
    yield '    local word="${COMP_WORDS[COMP_CWORD]}" before="${COMP_WORDS[COMP_CWORD-1]}"'
    yield "    local command= words= options= files="
    yield f'    case "${{COMP_WORDS[1]}}" in {names.replace(" ", "|")}) command="${{COMP_WORDS[1]}}" ;; esac'
    yield '    [ "$COMP_CWORD" = 1 ] && command='
    yield '    case "$command $before" in'
    for command, options in commands.items():
        for option in options:
            if option.names and option.value:
                cases = "|".join([f'"{command} {name}"' for name in option.names])
                yield f'        {cases}) words="{" ".join(option.choices)}" files={option.takes_files:d} ;;'
    yield '        *) case "$command" in'
    for command, options in commands.items():
        named = " ".join([name for option in options for name in option.names])
        words = " ".join([word for option in options if not option.names for word in option.choices])
        files = any(option.takes_files and not option.names for option in options)
        yield f'            "{command}") options="{named}" words="{words}" files={files:d} ;;'
    yield "        esac ;;"
    yield "    esac"
    yield f'    [ "$COMP_CWORD" = 1 ] && words="{names}"'
    yield '    [ "${word:0:1}" = - ] && words="$options"'
    yield '    COMPREPLY=($(compgen -W "$words" -- "$word"))'
    yield '    [ "$files" = 1 ] && COMPREPLY+=($(compgen -f -- "$word"))'
    yield "}"
    yield "complete -o filenames -F _trio_dynomite trio-dynomite"


def _zsh(commands: _Commands) -> Iterator[str]:
    yield "#compdef trio-dynomite"
    yield "_trio_dynomite() {"
    yield "    if (( CURRENT == 2 )) && [[ $words[2] != -* ]]; then"
    yield "        local -a commands=("
    for command, about in _parsers.summaries().items():
        yield f"            {_quoted(f'{command}:{about}')}"
    yield "        )"
    yield "        _describe command commands"
    yield "    fi"
    yield "    case $words[2] in"
    for command, options in [*list(commands.items())[1:], ("*", commands[""])]:
        yield f"        {command})"
        if command != "*":
            yield "            shift words; (( CURRENT-- ))"
        yield f"            _arguments {' '.join([_zsh_option(option) for option in options])} ;;"
    yield "    esac"
    yield "}"
    yield "compdef _trio_dynomite trio-dynomite"


def _zsh_option(option: Option) -> str:
    about = option.about.translate({ord(letter): f"\\{letter}" for letter in ":[]"})
    values = f"({' '.join(option.choices)})" if option.choices else "_files" if option.takes_files else " "
    what = option.value.translate({ord(letter): " " for letter in ":[]"})
    if not option.names:
        return _quoted(f"*:{what}:{values}")
    value = f":{what}:{values}" if option.value else ""
    return " ".join([_quoted(f"*{name}[{about}]{value}") for name in option.names])


def _fish(commands: _Commands) -> Iterator[str]:
    names = " ".join(filter(None, commands))
    yield "complete -c trio-dynomite -f"
    for command, about in _parsers.summaries().items():
        yield f"complete -c trio-dynomite -n __fish_use_subcommand -a {command} -d {_quoted(about)}"
    for command, options in commands.items():
        seen = f"__fish_seen_subcommand_from {command or names}"
        when = _quoted(seen if command else f"not {seen}")
        for option in options:
            yield f"complete -c trio-dynomite -n {when} {_fish_option(option)}"


def _fish_option(option: Option) -> str:
    words = [f"-l {name[2:]}" if name.startswith("--") else f"-s {name[1:]}" for name in option.names]
    if option.takes_files:
        words.append("-F")
    elif option.value and option.names:
        words.append("-x")
    if option.choices:
        words.append(f"-a {_quoted(' '.join(option.choices))}")
    return " ".join([*words, f"-d {_quoted(option.about)}"])


def _quoted(text: str) -> str:
    """As one word, for all of these shells."""
    return "'" + text.replace("'", "\N{RIGHT SINGLE QUOTATION MARK}") + "'"


_WRITERS = {"bash": _bash, "zsh": _zsh, "fish": _fish}
