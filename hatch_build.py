"""Compiles the native core, `trio_dynomite/native/*.pyx`, when the package is built: hatchling's hook.

Where that is not possible, the installation has only the client, and a file in it says why. With
TRIO_DYNOMITE_NATIVE=0 the core is left out; with 1 a failure to compile is an error, in the compiler's words.

`python hatch_build.py DIRECTORY` compiles the core into that directory. $CC and $CFLAGS work as usual.
"""

import os
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from hashlib import sha1
from importlib.util import find_spec
from itertools import repeat
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.config import BuilderConfig
from hatchling.builders.hooks.plugin.interface import BuildHookInterface

SOURCES = Path(__file__).resolve().parent / "trio_dynomite" / "native"
REFERENCE = Path(__file__).resolve().parent / "cluster.toml"
"""Has every setting; `trio-dynomite init` writes from it."""
C_FILES = Path(__file__).resolve().parent / "build" / "c"
"""A checkout keeps what Cython has written here, because the tests compile it again with sanitizers."""
SUFFIX = sysconfig.get_config_var("EXT_SUFFIX")
INCLUDE = sysconfig.get_path("include")
WANTED = os.environ.get("TRIO_DYNOMITE_NATIVE")

# Without bindings and pickling there is a third less to compile, and calls from Python are quicker. With line
# directives, compilers and sanitizers name lines of the .pyx files.
CYTHON = ["-3", "--line-directives", "-X", "binding=False", "-X", "auto_pickle=False"]
FLAGS = ["-O2", "-g0", "-fwrapv", "-DNDEBUG", "-fPIC", "-shared", f"-I{INCLUDE}"]


class NativeCore(BuildHookInterface[BuilderConfig]):
    """Puts the compiled modules into a wheel, or beside their sources for an editable installation."""

    def dependencies(self) -> list[str]:
        """Cython, and a C compiler where there is none; nothing where they would be of no use."""
        if obstacle():
            return []
        zig = "ziglang; platform_machine == 'x86_64' or platform_machine == 'aarch64'"
        return ["cython~=3.3"] if compiler() else ["cython~=3.3", zig]

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Compile, before the files of the wheel are collected."""
        self.made = TemporaryDirectory()
        folder = SOURCES if version == "editable" else Path(self.made.name)
        reason = folder / "missing.txt"
        reason.unlink(missing_ok=True)
        try:
            build(folder, C_FILES if version == "editable" else None)
        except RuntimeError as error:
            if WANTED == "1":
                self.app.abort(str(error))
            for stale in folder.glob(f"*{SUFFIX}"):
                stale.unlink()
            why = f"the native core was not compiled: {_summary(str(error))}"
            reason.write_text(f"{why}\n", encoding="utf-8")
        if version != "editable":
            build_data["force_include"][REFERENCE] = "trio_dynomite/config/reference.toml"
            for path in folder.iterdir():
                build_data["force_include"][path] = f"trio_dynomite/native/{path.name}"
            build_data["infer_tag"] = not reason.exists()
            build_data["pure_python"] = reason.exists()

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        """The wheel has its copy."""
        self.made.cleanup()


def obstacle() -> str | None:
    """Why there is no use in trying to compile."""
    if WANTED == "0":
        return "TRIO_DYNOMITE_NATIVE was 0"
    if sys.platform != "linux":
        return "it needs Linux"
    if not Path(INCLUDE, "Python.h").exists():
        return "Python.h is missing (on Debian and Ubuntu: apt-get install python3.14-dev)"
    return None


def compiler() -> list[str]:
    """The command of a C compiler; empty where there is none."""
    for command in (os.environ.get("CC", ""), "cc", "gcc", "clang"):
        words = shlex.split(command)
        if words and shutil.which(words[0]):
            return words
    if find_spec("ziglang"):
        return [sys.executable, "-m", "ziglang", "cc", "-mcpu=baseline"]  # else for this processor alone
    return []


def build(folder: Path, c_files: Path | None) -> None:
    """Compile the modules that are out of date into `folder`. Raises RuntimeError in the compiler's words.

    Cython runs only for those whose C is not in `c_files`."""
    if why := obstacle() or (None if compiler() else "there is no C compiler"):
        raise RuntimeError(why)
    import fcntl  # not every system has it

    lock = os.open(folder, os.O_RDONLY)
    try:
        # Of two installations at the same time, the second finds everything compiled.
        with suppress(OSError):  # some network file systems lock no directories
            fcntl.flock(lock, fcntl.LOCK_EX)
        _build_stale(folder, c_files)
    finally:
        os.close(lock)


def _build_stale(folder: Path, c_files: Path | None) -> None:
    stale = {}
    for source in sorted(SOURCES.glob("*.pyx"), key=lambda path: path.stat().st_size, reverse=True):
        mark = checksum(source)
        made = folder / f"{source.stem}{SUFFIX}"
        if not made.exists() or mark not in made.read_bytes():
            stale[source] = mark.hex()
    cores = os.cpu_count() or 1
    with TemporaryDirectory(dir=folder) as work, ThreadPoolExecutor() as pool:
        kept = c_files or Path(work)
        kept.mkdir(parents=True, exist_ok=True)
        in_c = {source: kept / f"{source.stem}-{mark}.c" for source, mark in stale.items()}
        new = [source for source, path in in_c.items() if not path.exists()]
        groups = [new[core::cores] for core in range(min(cores, len(new)))]
        list(pool.map(_to_c, groups, repeat(work)))
        for source in new:
            for former in kept.glob(f"{source.stem}-*.c"):
                former.unlink()
            shutil.move(Path(work, f"{source.stem}.c"), in_c[source])
        list(pool.map(_to_module, in_c.values(), repeat(work)))
        for made in Path(work).glob(f"*{SUFFIX}"):
            made.replace(folder / made.name)


def checksum(source: Path) -> bytes:
    """Of all that a module is made from: its source, the declarations that it imports, and this file."""
    included = re.findall(r'^include "(.+)"', source.read_text("utf-8"), re.MULTILINE)
    parts = [source, *map(SOURCES.joinpath, included)]
    for path in parts:
        imported = re.findall(r"trio_dynomite\.native\.(\w+) cimport", path.read_text("utf-8"))
        for name in (path.stem, *imported):
            declarations = SOURCES / f"{name}.pxd"
            if declarations.exists() and declarations not in parts:
                parts.append(declarations)
    return sha1(b"".join(path.read_bytes() for path in (Path(__file__), *parts))).digest()


def _to_c(sources: list[Path], work: str) -> None:
    _run([sys.executable, "-m", "cython", *CYTHON, "-o", ".", *map(str, sources)], work)


def _to_module(in_c: Path, work: str) -> None:
    name, mark = in_c.stem.split("-")
    flags = [*FLAGS, *shlex.split(os.environ.get("CFLAGS", "")), f"-Wl,--build-id=0x{mark}"]
    _run([*compiler(), *flags, str(in_c), "-o", f"{name}{SUFFIX}"], work)


def _run(command: list[str], work: str) -> None:
    environment = os.environ | {"ZIG_GLOBAL_CACHE_DIR": work}  # else 50 MB stay in the user's home directory
    done = subprocess.run(command, cwd=work, env=environment, capture_output=True, text=True)
    if done.returncode:
        raise RuntimeError(f"{shlex.join(command)}\n{done.stdout}{done.stderr}")


def _summary(words: str) -> str:
    """The line of a compiler that names the first mistake."""
    lines = words.strip().splitlines()
    return next((line for line in lines if re.match(r"\S+:\d+:\d+: (?!warning)", line)), lines[-1])


if __name__ == "__main__":
    Path(sys.argv[1]).mkdir(parents=True, exist_ok=True)
    build(Path(sys.argv[1]), C_FILES)
