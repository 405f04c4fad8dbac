"""What to type after `init`, as lines of text."""

import shlex
from argparse import Namespace
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path

from trio_dynomite.cli._presets import COPIES, Setup
from trio_dynomite.cli._program import suggested


def here(setup: Setup, path: Path) -> Iterator[str]:
    """Yield the steps that start all nodes on this machine."""
    from trio_dynomite.config.checks import install_command

    if _has_bucket(setup) and find_spec("boto3") is None:
        yield "Backups in S3 need boto3. Install it first:"
        yield f"  {install_command('boto3')}"
    yield "To start:"
    yield from _certificates(setup, path, "  ")
    yield f"  {suggested(Namespace(file=str(path)))}"
    if setup.password is not None:
        yield f"The password of clients is in {path.with_name(setup.password)}."
    yield from _for_clients(setup, suggested(Namespace(file=str(path)), "proxy"))


def on_machines(setup: Setup, path: Path, ca: Path | None) -> Iterator[str]:
    """Yield the numbered steps that start one node on each host. `ca` is the file of a derived CA."""
    from trio_dynomite.config.nodes import implied_shard_port

    file = "" if path.name == "cluster.toml" else f" {shlex.quote(path.name)}"
    names = shlex.join(
        [name for name in (path.name, setup.secret, setup.admin_token, setup.password) if name]
    )
    install = 'pip install ".[s3]"' if _has_bucket(setup) else "pip install ."
    steps = [["Install a checkout on each machine, into a virtualenv of Python 3.14:", f"     {install}"]]
    copy = ["Copy these files into one directory on each machine, and keep them secret:", f"     {names}"]
    if setup.has_tls:
        steps.append(["Make the certificates here:", *_certificates(setup, path, "     ")])
        copy.append("   Add certs/ca.pem, and that node's certs/NODE.pem and certs/NODE.key.")
    if _has_bucket(setup):
        steps.append(["Give each machine credentials for the bucket (docs/backups.md)."])
    elif setup.destination is not None:
        steps.append(["Mount one shared directory on each machine, at:", f"     {setup.destination}"])
    clients = f"{setup.port} and {implied_shard_port(setup.port)}"
    peers = [f"     {setup.port + 1} (TCP and UDP) for the other nodes"] * (setup.nodes > 1)
    steps += [
        copy,
        ["Open these ports on each machine:", f"     {clients} (TCP) for clients", *peers],
        ["In that directory on each machine, start its node:", f"     trio-dynomite{file}"],
        ["Check the cluster, on any of the machines:", f"     trio-dynomite status{file}"],
    ]
    for number, (first, *rest) in enumerate(steps, 1):
        yield from (f"{number}. {first}", *rest)
    yield f"\nThe password of clients is in {setup.password}."
    if ca is not None:
        yield f"Clients on other machines connect with TLS, and must trust {ca}, which is public:"
        where = f"-h {setup.hosts[0]} -p {setup.port}"
        yield f"  redis-cli --tls --cacert {shlex.quote(str(ca))} {where} --askpass"
    if any(":" not in host and not host.replace(".", "").isdecimal() for host in setup.hosts):
        yield "A node listens at the address of its name. On its own machine, that name must"
        yield "not resolve to a loopback address, such as 127.0.1.1 in /etc/hosts."
    yield from _for_clients(setup, f"trio-dynomite proxy{file}")


def sentinels(setup: Setup) -> list[str]:
    """Return the client ports of the first node in each rack; none if there is no other node to find."""
    from trio_dynomite.config.addresses import is_loopback
    from trio_dynomite.config.ports import BLOCK
    from trio_dynomite.model import Endpoint

    hosts = setup.hosts or ["127.0.0.1"] * setup.nodes
    step = BLOCK if all(map(is_loopback, hosts)) else 0
    addresses = [
        str(Endpoint(host=host, port=setup.port + step * at)) for at, host in enumerate(hosts[:COPIES])
    ]
    return addresses if setup.nodes > 1 else []


def _for_clients(setup: Setup, proxy: str) -> Iterator[str]:
    if addresses := sentinels(setup):
        yield "\nBeside each application, run a proxy. It hides the failure of a node, and clients use"
        yield f"it as one Redis at 127.0.0.1:6379. It needs the file and {setup.secret} (docs/proxy.md):"
        yield f"  {proxy}"
        yield 'Without it, give clients these addresses as Sentinels, with the master "mymaster":'
        yield f"  {' '.join(addresses)}"


def _has_bucket(setup: Setup) -> bool:
    return (setup.destination or "").startswith("s3://")


def _certificates(setup: Setup, path: Path, indent: str) -> list[str]:
    steps = ("init", "node") if setup.has_tls else ()
    return [f"{indent}{suggested(Namespace(file=str(path)), 'certs', step)}" for step in steps]
