"""Our Dockerfile, built and run by buildah in a chroot. That needs root, but no engine and no registry."""

import json
import os
import re
import resource
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from attrs import frozen

from tests.needs import missing, need
from trio_dynomite.testing.local import PATIENCE_S

TOP = Path(__file__).parents[2]
DOCKERFILE = TOP / "deploy" / "container" / "Dockerfile"
_NAME = "localhost/trio-dynomite"
_PATH = "/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"
_CHROOT = ("--isolation", "chroot")


def _output_of(done: subprocess.CompletedProcess[str]) -> str:
    assert done.returncode == 0, done.stdout[-4000:] + done.stderr[-4000:]
    return done.stdout.strip()


@frozen
class Buildah:
    """Keeps its images and containers in a folder of its own."""

    folder: Path

    def command(self, *words: str | Path) -> list[str]:
        """The command line for these words."""
        places = ["--root", self.folder / "storage", "--runroot", self.folder / "run"]
        return [*map(str, [need("buildah"), *places, "--storage-driver", "vfs", *words])]

    def run(self, *words: str | Path, timeout_s: float | None = None) -> subprocess.CompletedProcess[str]:
        """Run a command to its end."""
        command = self.command(*words)
        return subprocess.run(command, input="", capture_output=True, text=True, timeout=timeout_s)

    def output(self, *words: str | Path) -> str:
        """Run a command that must succeed."""
        return _output_of(self.run(*words))

    def make_base(self) -> None:
        """Store the stand-in of `scripts/base_image.sh` under the name that the Dockerfile asks for."""
        (version,) = re.findall(r"^ARG PYTHON=(.*)", DOCKERFILE.read_text(encoding="utf-8"), re.MULTILINE)
        container = self.output("from", "scratch")
        self.output("add", container, Path(need("base-image")).with_name("root"), "/")
        self.output("config", "--env", f"PATH={_PATH}", container)
        if (trial := self.run("run", *_CHROOT, container, "true")).returncode:
            missing(f"buildah cannot run a container here: {trial.stderr.strip()}")
        self.output("commit", "--rm", "--format", "docker", container, f"python:{version}-slim")

    def build(self) -> None:
        """Build the image. Only Docker's format has a health check."""
        files = ["--file", str(DOCKERFILE), "--ignorefile", f"{DOCKERFILE}.dockerignore"]
        self.output("build", *_CHROOT, *files, "--format", "docker", "--pull-never", "--tag", _NAME, TOP)


@frozen
class Image:
    """The built image."""

    buildah: Buildah
    name: str
    """Of the working container in which all processes run."""
    config: dict[str, Any]
    """What an engine reads: `Entrypoint`, `Cmd`, `Healthcheck` and others."""

    @classmethod
    def of(cls, buildah: Buildah) -> Image:
        """Unpack what `buildah` has built."""
        config = json.loads(buildah.output("inspect", "--type", "image", _NAME))["Docker"]["config"]
        # buildah's own hard limit is far below what the manual requires.
        files = f"--ulimit=nofile=1024:{resource.getrlimit(resource.RLIMIT_NOFILE)[1]}"
        name = buildah.output("from", "--pull-never", files, _NAME)
        for path in config["Volumes"]:  # buildah would put a volume of its own over that of a test
            buildah.output("config", "--volume", f"{path}-", name)
        return cls(buildah, name, config)

    def volume(self, path: str, folder: Path) -> str:
        """Fill a new volume from the image, as Docker does. Returns its text for `Container.volumes`."""
        subprocess.run(
            ["cp", "--archive", self.buildah.output("mount", self.name) + path, folder], check=True
        )
        return f"{folder}:{path}"


@frozen
class Container:
    """Runs programs as the image's user, without capabilities, in the caller's network."""

    image: Image
    volumes: list[str]
    variables: Mapping[str, str]

    def _words(self, *command: str) -> list[str]:
        options = [f"--volume={volume}" for volume in self.volumes]
        options += [f"--env={name}={value}" for name, value in self.variables.items()]
        return ["run", *_CHROOT, "--cap-drop=all", "--no-hosts", *options, self.image.name, "--", *command]

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        """Run a program to its end."""
        return self.image.buildah.run(*self._words(*command), timeout_s=2 * PATIENCE_S)

    def output(self, *command: str) -> str:
        """Run a program that must succeed."""
        return _output_of(self.run(*command))

    def is_healthy(self) -> bool:
        """Run the image's health check."""
        _, *command = self.image.config["Healthcheck"]["Test"]
        return self.run(*command).returncode == 0

    @contextmanager
    def running(self, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
        """Run the entry point; without arguments, with those of the image. pytest captures its log."""
        config = self.image.config
        command = self.image.buildah.command(*self._words(*config["Entrypoint"], *arguments or config["Cmd"]))
        with subprocess.Popen(command, stdin=subprocess.DEVNULL) as process:
            try:
                yield process
            finally:
                process.terminate()
                process.wait(PATIENCE_S)


@contextmanager
def built(folder: Path) -> Iterator[Image]:
    """Build the image in `folder`, and delete it afterwards."""
    if os.geteuid() != 0:
        missing("only root can build and run the image in a chroot")
    buildah = Buildah(folder)
    try:
        buildah.make_base()
        buildah.build()
        yield Image.of(buildah)
    finally:
        buildah.output("rm", "--all")
        buildah.output("rmi", "--all", "--force")
