"""The package's source as the tidy tests see it: modules, what they import, functions, calls. Read by AST."""

import ast
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from attrs import field, frozen

ROOT = Path(__file__).resolve().parents[2]
PACKAGE = "trio_dynomite"


@frozen(eq=False)
class Module:
    """One file of Python."""

    path: Path
    tree: ast.Module
    name: str = field(init=False)
    """Dotted, without the package's own name: `cluster.roster`; the package itself is ""."""

    @name.default
    def _name(self) -> str:
        parts = self.path.relative_to(ROOT).with_suffix("").parts
        dotted = ".".join(parts[1:] if parts[0] == PACKAGE else parts)
        return dotted.removesuffix("__init__").removesuffix(".")

    @property
    def part(self) -> str:
        """The part of the house that it belongs to: the first word of its name."""
        return self.name.partition(".")[0]

    @cache  # noqa: B019 - modules are kept anyhow
    def nodes(self) -> list[ast.AST]:
        """Every node that is there at run time: what `if TYPE_CHECKING` guards is not."""
        found: list[ast.AST] = [self.tree]
        for node in found:
            if isinstance(node, ast.If) and getattr(node.test, "id", "") == "TYPE_CHECKING":
                found += node.orelse
            else:
                found += ast.iter_child_nodes(node)
        return found

    @cache  # noqa: B019 - modules are kept anyhow
    def imports(self, *, has_types: bool = False) -> set[str]:
        """The modules it imports at run time, inside functions too; ours by their dotted `name`s,
        and everybody else's with a leading `!`. `has_types`: with those for type checking."""
        found: set[str] = set()
        for node in ast.walk(self.tree) if has_types else self.nodes():
            if isinstance(node, ast.Import):
                found.update(_own(alias.name) for alias in node.names)
            elif isinstance(node, ast.ImportFrom):
                assert node.module is not None, f"{self.name}: relative imports are not used here"
                assert node.level == 0, f"{self.name}: relative imports are not used here"
                found.update(_own(f"{node.module}.{alias.name}") for alias in node.names)
        return found

    def functions(self) -> Iterator[tuple[str, ast.FunctionDef | ast.AsyncFunctionDef]]:
        """(qualified name, function) of every function and method, nested ones too."""
        yield from _functions(self.tree, "")

    def calls(self, name: str) -> Iterator[str]:
        """Where `name` is called (`open`, `trio.open_nursery`): `module:function`, once a call."""
        return (f"{self.name}:{where}" for where, called in self._calls() if called == name)

    @cache  # noqa: B019 - modules are kept anyhow
    def _calls(self) -> list[tuple[str, str]]:
        """The functions that call something, and what."""
        return [
            (where, self.full_name(node.func))
            for where, function in [("", self.tree), *self.functions()]
            for node in _own_nodes(function)
            if isinstance(node, ast.Call)
        ]

    @cache  # noqa: B019 - modules are kept anyhow
    def uses(self) -> set[str]:
        """The names in its code, called or not: `sys.stdout.write` gives that, `sys.stdout` and `sys`."""
        return {self.full_name(node) for node in self.nodes() if isinstance(node, ast.Name | ast.Attribute)}

    def full_name(self, node: ast.expr) -> str:
        """`trio.open_nursery`, however it was imported; what is no plain name has none."""
        if isinstance(node, ast.Attribute):
            return f"{self.full_name(node.value)}.{node.attr}"
        return self._aliases().get(node.id, node.id) if isinstance(node, ast.Name) else ""

    @cache  # noqa: B019 - modules are kept anyhow
    def _aliases(self) -> dict[str, str]:
        """What the names that imports bind stand for."""
        found: dict[str, str] = {}
        for node in self.nodes():
            if isinstance(node, ast.Import | ast.ImportFrom):
                prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
                found |= {alias.asname or alias.name: prefix + alias.name for alias in node.names}
        return found


def _own(dotted: str) -> str:
    """`trio_dynomite.cluster.links.link.Link` → `cluster.links.link`; `trio.Event` → `!trio.Event`."""
    head, _, rest = dotted.partition(".")
    if head != PACKAGE:
        return f"!{dotted}"
    while rest and not _is_module(rest):
        rest = rest.rpartition(".")[0]
    return rest


@cache
def _is_module(name: str) -> bool:
    at = ROOT.joinpath(PACKAGE, *name.split("."))
    return at.with_suffix(".py").is_file() or (at / "__init__.py").is_file()


def _functions(node: ast.AST, inside: str) -> Iterator[tuple[str, ast.FunctionDef | ast.AsyncFunctionDef]]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.expr):
            continue  # most nodes are, and none has a function in it
        name = f"{inside}.{getattr(child, 'name', '')}".strip(".")
        if isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef):
            yield name, child
        is_scope = isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef)
        yield from _functions(child, name if is_scope else inside)


def _own_nodes(scope: ast.AST) -> Iterator[ast.AST]:
    """The nodes of a scope without those of the functions in it."""
    for child in ast.iter_child_nodes(scope):
        if not isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef):
            yield child
            yield from _own_nodes(child)


def modules(*folders: str) -> list[Module]:
    """Every module in these folders of the repository; in the package when none is named."""
    return [module for folder in folders or (PACKAGE,) for module in _read(folder)]


def sample(code: str) -> Module:
    """A module that is in no file, to try a rule on."""
    return Module(ROOT / PACKAGE / "sample.py", ast.parse(code))


@cache
def _read(folder: str) -> list[Module]:
    paths = sorted((ROOT / folder).rglob("*.py"))
    assert paths, f"{folder} has no modules"
    return [Module(path, ast.parse(path.read_text(encoding="utf-8"))) for path in paths]
