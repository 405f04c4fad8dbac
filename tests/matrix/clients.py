"""Installs each client with the package manager of its language, and gives the command of its program.

What is fetched or built goes into `.cache/matrix`. Languages come from Debian, and .NET from conda-forge.
`MATRIX_LIBRARIES` can name a folder with libraries to use instead: `dotnet/*.dll`, `php/Predis`, `ruby/*.rb`.
"""

import os
import subprocess
import sys
from collections.abc import Callable, Mapping
from functools import cache
from pathlib import Path
from shutil import rmtree, which

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CACHE = ROOT / ".cache" / "matrix"
GEMS = ("redis-client:0.30.0", "redis-cluster-client:0.17.0")
_DOTNET_SETTINGS = (
    "DOTNET_CLI_TELEMETRY_OPTOUT=1",
    "DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=1",
    "DOTNET_GENERATE_ASPNET_CERTIFICATE=0",
    "DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1",  # needs no ICU
)


class MissingError(Exception):
    """A client or its language cannot be had."""


def _run(*command: str | Path, cwd: Path = ROOT) -> None:
    words = [str(word) for word in command]
    try:
        ended = subprocess.run(words, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    except FileNotFoundError:
        raise MissingError(f"there is no {words[0]}") from None
    if ended.returncode:
        raise MissingError(f"`{' '.join(words)}` failed:\n{(ended.stdout + ended.stderr)[-2000:]}")


def _debian(probe: list[str], *packages: str) -> None:
    """Install packages, unless the command `probe` works."""
    try:
        _run(*probe)
    except MissingError:
        if os.geteuid() or not which("apt-get"):
            raise MissingError(f"on Debian and Ubuntu, run: apt-get install {' '.join(packages)}") from None
        _run("apt-get", "update")
        install = ["apt-get", "install", "--yes", "--no-install-recommends"]
        _run("env", "DEBIAN_FRONTEND=noninteractive", *install, *packages)


def _given(language: str) -> Path | None:
    """The folder with the libraries of a language, if MATRIX_LIBRARIES has one."""
    libraries = os.environ.get("MATRIX_LIBRARIES")
    return folder if libraries and (folder := Path(libraries, language).resolve()).is_dir() else None


def _python() -> list[str]:
    return [sys.executable, str(HERE / "python" / "redis_py.py")]


def _node() -> list[str]:
    """The libraries are those of the integration tests."""
    if not (ROOT / "tests/integration/node/node_modules/.installed").exists():
        _run("sh", "scripts/node.sh")
    return [which("node") or str(ROOT / ".servers/nodejs/bin/node"), str(HERE / "node" / "main.mjs")]


def _go() -> list[str]:
    _debian(["go", "version"], "golang-go")  # an older one fetches the version that go.mod names
    _run("go", "build", "-buildvcs=false", "-o", CACHE / "go", cwd=HERE / "go")
    return [str(CACHE / "go")]


def _java() -> list[str]:
    _debian(["sh", "-c", "command -v javac && command -v mvn"], "default-jdk-headless", "maven")
    pom, jars = HERE / "java" / "pom.xml", CACHE / "java"
    fetched = jars / pom.name
    if not fetched.exists() or fetched.read_bytes() != pom.read_bytes():
        rmtree(jars, ignore_errors=True)
        _run("mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={jars}")
        fetched.write_bytes(pom.read_bytes())
    _run("javac", "-proc:none", "-cp", f"{jars}/*", "-d", jars, *pom.parent.glob("*.java"))
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{jars}:{jars}/*", "Main"]


def _dotnet() -> list[str]:
    sdk, built = CACHE / "dotnet-sdk", CACHE / "dotnet"
    program = which("dotnet") or sdk / "lib" / "dotnet" / "dotnet"
    if not Path(program).exists():
        channel = ["--channel", "conda-forge", "--override-channels"]
        _run("micromamba", "create", "--yes", "--quiet", "--prefix", sdk, *channel, "dotnet-sdk=10")
    dotnet = ["env", *_DOTNET_SETTINGS, str(program)]
    rmtree(built, ignore_errors=True)  # it may have other libraries
    build = [*dotnet, "build", "--disable-build-servers", "--artifacts-path", built]
    _run("env", f"DOTNET_LIBRARIES={_given('dotnet') or ''}", *build, cwd=HERE / "dotnet")
    return [*dotnet, str(built / "bin" / "Matrix" / "debug" / "Matrix.dll")]


def _php() -> list[str]:
    probe = "exit((int) !(extension_loaded('redis') && stream_resolve_include_path('Predis/autoload.php')));"
    _debian(["php", "-r", probe], "php-cli", "php-redis", "php-predis")
    options = ["-d", f"include_path={folder}:/usr/share/php"] if (folder := _given("php")) else []
    return ["php", *options, str(HERE / "php" / "main.php")]


def _ruby() -> list[str]:
    _debian(["ruby", "--version"], "ruby")
    program, gems = str(HERE / "ruby" / "main.rb"), CACHE / "gems"
    if folder := _given("ruby"):
        return ["ruby", "-I", str(folder), program]
    if not all((gems / "gems" / gem.replace(":", "-")).exists() for gem in GEMS):
        _run("gem", "install", "--no-document", "--install-dir", gems, *GEMS)
    return ["env", f"GEM_PATH={gems}", "ruby", program]


CLIENTS: Mapping[str, Callable[[], list[str]]] = {
    "redis-py": _python,
    "ioredis": _node,
    "node-redis": _node,
    "go-redis": _go,
    "rueidis": _go,
    "Jedis": _java,
    "Lettuce": _java,
    "Redisson": _java,
    "StackExchange.Redis": _dotnet,
    "Predis": _php,
    "phpredis": _php,
    "redis-client": _ruby,
}


@cache
def _installed(language: Callable[[], list[str]]) -> list[str]:
    CACHE.mkdir(parents=True, exist_ok=True)
    return language()


def command_for(client: str) -> list[str]:
    """Install a client, and return the command of its program. Raises MissingError."""
    return [*_installed(CLIENTS[client]), client]
