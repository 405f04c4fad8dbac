"""Find the mistakes in a story before it is played.

The steps themselves refuse only what depends on the state of the cluster, such as starting a running node.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache
from inspect import Parameter, signature
from math import isfinite, nan
from typing import Any, Literal, get_args, get_origin

from attrs import define, field, fields_dict

from trio_dynomite.config.kinds import did_you_mean
from trio_dynomite.config.load import KEYS
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Settings
from trio_dynomite.config.sources import Problem
from trio_dynomite.config.structure import structure
from trio_dynomite.model import Level
from trio_dynomite.testing.machine import Storage
from trio_dynomite.testing.sim_cluster import rack_of
from trio_dynomite.testing.spelling import is_in_source
from trio_dynomite.testing.stories.steps import arguments
from trio_dynomite.testing.stories.steps.actions import table_of, value_of
from trio_dynomite.testing.stories.story import ImpossibleStepError, Story, require
from trio_dynomite.testing.stories.vocabulary import STEPS

_NODE = re.compile(r"[a-z][0-9]+")
_NEED_SEEDS = ("add", "remove", "rebalance", "forget", "move")
_NEEDED_OF_NODES = (("name", "a1"), ("rack", "a"), ("client_port", 1), ("peer_port", 1))


def proofread_options(names: Collection[str]) -> None:
    """Refuse the keywords that `Story` does not have."""
    for name in names:
        _require_among(name, list(fields_dict(Story))[1:], "option of a story")


def proofread(story: Story) -> None:
    """Raise ImpossibleStepError at the first mistake in the options or the steps of a story."""
    for name in list(fields_dict(Story))[1:]:
        with _at(f"{name}={getattr(story, name)!r}"):
            _check_option(name, getattr(story, name))
    reader = Proofreader(story.nodes.split(), has_seeds=story.seeds is not None)
    reader.read(story.steps)
    with _at(f"racks={story.racks!r}"):
        for rack in story.racks:
            _require_among(rack, sorted(set(map(rack_of, reader.nodes))), "rack of this story")


@define(eq=False)
class Proofreader:
    """Reads steps in their order, and notes the names that they introduce."""

    nodes: list[str]
    labels: list[str] = field(factory=list)
    has_seeds: bool = False

    def read(self, steps: Sequence[str], played: int = 0) -> None:
        """Raise ImpossibleStepError at the first mistake. The steps follow so many that were `played`."""
        for at, step in enumerate(steps):
            with _at(f"step {played + at + 1}, {step!r}"):
                require("end" not in steps[:at], "it follows `end`; write check(...).then(steps)")
                self._read_step(*step.split())

    def _read_step(self, word: str, *words: str) -> None:
        _require_among(word, STEPS, "step")
        parameters = _parameters(word)
        try:
            least = sum([one.default is one.empty and one.kind != one.VAR_POSITIONAL for one in parameters])
            require(len(words) >= max(least, word == "edit"), "an argument is missing")
            has_rest = bool(parameters) and parameters[-1].kind == Parameter.VAR_POSITIONAL
            require(has_rest or len(words) <= len(parameters), "it has too many arguments (`;` ends a step)")
            for at, text in enumerate(words):
                self._read_argument(parameters[min(at, len(parameters) - 1)].annotation, text)
            self._read_whole(word, words)
        except ImpossibleStepError as mistake:
            usage = " ".join([word, *map(_shown, parameters)])
            raise ImpossibleStepError(f"{mistake}\nWrite `{usage}`. {STEPS[word].__doc__}") from None

    def _read_whole(self, word: str, words: Sequence[str]) -> None:
        """The rules that concern more than one argument."""
        require(self.has_seeds or word not in _NEED_SEEDS, 'it needs an option such as seeds="a1 b1 c1"')
        if word == "edit":
            _check_names(words)
        elif word == "set":
            _check_setting(words[0], value_of(words[1]))
            if words[0].startswith("nodes."):
                _require_among(words[0].split(".")[1], self.nodes, "node at this step")
            elif words[0] == "cluster.seeds":
                self.has_seeds = value_of(words[1]) is not None

    def _read_argument(self, kind: object, text: str) -> None:
        match kind:
            case arguments.Node:
                _require_among(text, self.nodes, "node at this step")
            case arguments.NewNode | arguments.ListedNode:
                _check_names([text])
                require(kind == arguments.ListedNode or text not in self.nodes, f"{text} exists already")
                self.nodes += [text] * (text not in self.nodes)
            case arguments.Label | arguments.NewLabel if _NODE.fullmatch(text):
                raise ImpossibleStepError(f"a label such as `monday` must come before the node {text}")
            case arguments.Label:
                _require_among(text, self.labels, "label of an earlier `backup`")
            case arguments.NewLabel:
                self.labels += [text] * (text not in self.labels)
            case arguments.Weight:
                name, _, weight = text.partition("=")
                _require_among(name, self.nodes, "node at this step")
                require(weight.isdecimal(), f"{text!r} lacks a whole number as its weight")
            case arguments.Field:
                self._read_field(text)
            case _:
                _check_word(kind, text)

    def _read_field(self, text: str) -> None:
        try:
            ((key, value),) = table_of([text]).items()
        except ValueError, SyntaxError:
            raise ImpossibleStepError(f"{text!r} is not a key with a value as in Python") from None
        _check_setting(f"nodes.{self.nodes[-1]}.{key}", value)
        if key == "replaces":
            _require_among(value, self.nodes[:-1], "node at this step")


def _check_word(kind: object, text: str) -> None:
    """The kinds that do not depend on earlier steps."""
    match kind:
        case arguments.Seconds:
            require(isfinite(_number(text)) and _number(text) >= 0, f"{text!r} is no number from 0 up")
        case arguments.Offset:
            require(isfinite(_number(text)), f"{text!r} is no number")
        case arguments.Interval:
            require(_number(text) > 0, f"{text!r} is no number of seconds above 0")
        case arguments.Level:
            _require_among(text, Level.__members__, "consistency level")
        case arguments.Event:
            require(is_in_source(text), f"no node ever logs {text!r}; an event looks like peer.down")
        case arguments.Problem:
            require(is_in_source(text), f"{text!r} is no kind of problem; docs/problems.md lists them")
        case _ if get_origin(kind) is Literal:
            _require_among(text, list(filter(None, get_args(kind))), "choice here")


def _check_option(name: str, value: Any) -> None:
    match name:
        case "nodes":
            require(isinstance(value, str) and value.split(), 'write names with spaces, such as "a1 b1"')
            _check_names(value.split())
        case "seeds":
            _check_setting("cluster.seeds", value)
        case "storage":
            _require_among(value, get_args(Storage), "kind of storage")
        case "racks":
            require(isinstance(value, Mapping), 'write a dictionary, such as {"a": "memory"}')
            for storage in value.values():
                _check_option("storage", storage)
        case "settings":
            require(isinstance(value, Mapping), 'write a dictionary, such as {"timeouts.request": 1.0}')
            for setting in value:
                _check_setting(str(setting), value[setting])
        case _:
            usual = fields_dict(Story)[name].default
            require(isinstance(value, type(usual)), f"write a value such as {usual!r}")


def _check_names(names: Sequence[str]) -> None:
    for name in names:
        require(
            _NODE.fullmatch(name), f"{name!r} is no name of a node: its rack's letter and a number, as a2"
        )
        require(names.count(name) == 1, f"{name} is listed twice")


def _check_setting(setting: str, value: object) -> None:
    """The readers of real files judge the value. The simulator needs it as they return it."""
    section, *middle, key = setting.split(".") if "." in setting else ("", setting)
    require(
        section and len(middle) == (section == "nodes"),
        f"{setting!r} is no setting; write SECTION.KEY or nodes.NODE.KEY",
    )
    _check_names(middle)
    _require_among(section, KEYS, "section of the settings")
    place = setting.removesuffix(key)
    if key not in KEYS[section]:
        hint = did_you_mean(key, KEYS[section]) or f"; {place}* has: {', '.join(KEYS[section])}"
        raise ImpossibleStepError(f"{setting!r} is no setting{hint}")
    if setting == "cluster.seeds":
        is_text = isinstance(value, str) and "," not in value
        require(value is None or is_text, 'seeds are hosts with spaces, such as "a1 b1"')
    elif section != "access":  # the simulator takes hashes and rules, where a file has passwords
        table: Any = NodeSettings if middle else fields_dict(Settings)[section].type
        written = dict(_NEEDED_OF_NODES if middle else ())
        written[key] = list(value) if isinstance(value, tuple) else value
        problems: list[Problem] = []
        read = getattr(structure(written, table, (), problems), key, None)
        require(not problems, f"{setting} {problems and problems[0][1]}")
        read = read.name if isinstance(read, Level) else read
        require(read == value, f"write {setting} as {read!r}")


def _require_among(word: object, words: Collection[str], what: str) -> None:
    if not isinstance(word, str) or word not in words:
        guess = "" if _NODE.fullmatch(str(word)) else did_you_mean(str(word), words)
        raise ImpossibleStepError(f"{word!r} is no {what}{guess or '; there are: ' + _listed(words)}")


def _listed(words: Collection[str]) -> str:
    return ", ".join(words) or "none"


def _number(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        return nan


@cache
def _parameters(word: str) -> tuple[Parameter, ...]:
    return tuple(signature(STEPS[word], eval_str=True).parameters.values())[1:]


def _shown(parameter: Parameter) -> str:
    details = get_args(parameter.annotation)
    if get_origin(parameter.annotation) is Literal:
        text = "|".join(filter(None, details))
    else:
        text = details[1] if details else parameter.name.upper()
    if parameter.kind == parameter.VAR_POSITIONAL:
        return f"[{text} ...]"
    return text if parameter.default is parameter.empty else f"[{text}]"


@contextmanager
def _at(place: str) -> Iterator[None]:
    try:
        yield
    except ImpossibleStepError as mistake:
        raise ImpossibleStepError(f"{place}: {mistake}") from None
