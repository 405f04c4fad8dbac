"""Keep a node from starting with a default for TLS that its cluster has run without.

Such a node could not talk to its peers, or would lock out the clients. Its directory shows that, or else the
nodes that run: a cache has no directory.
"""

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import trio
from attrs import evolve

from trio_dynomite.cluster.map.seeds import Address
from trio_dynomite.config.security import NONE, PLAIN_CLIENTS, PLAIN_PEERS
from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.network.calling import Caller, UnprovenError
from trio_dynomite.network.hub.connecting import connect
from trio_dynomite.network.seeds.asking import ANSWER_S
from trio_dynomite.network.seeds.settings import addresses_in, calling, exchange
from trio_dynomite.node.store_factory import folder_of
from trio_dynomite.protocol.messages import Knock
from trio_dynomite.storage.last_run import is_before_default_tls, is_since_default_tls

if TYPE_CHECKING:
    from trio_dynomite.config import Settings
    from trio_dynomite.network.certificates import Certificates


async def check_defaults(settings: Settings, name: str, certificates: Certificates | None) -> None:
    """Raise ConfigError, with the lines that keep the former behaviour, if node `name` needs them."""
    peers, folder = settings.peers, folder_of(settings, name)
    splits = peers.tls is None and settings.peer_tls != NONE and peers.strict
    # Once a node is upgraded, removing `tls.ports` is the operator's decision.
    locks_out = (
        settings.tls.ports is None and settings.is_reachable(name) and not is_since_default_tls(folder)
    )
    if not (splits or locks_out):
        return
    if is_before_default_tls(folder):
        raise _refusal(f"{folder} was last used by a version before 0.6.0", splits, locks_out)
    answers = await _knock_at_all(settings, name, certificates, tries_plain=splits)
    if old := [one.name for one in answers if not one.peer_tls]:
        raise _refusal(f"{min(old)} runs a version before 0.6.0", splits, locks_out)
    if splits and (plain := [one.name for one in answers if one.peer_tls == NONE]):
        raise _refusal(f"{min(plain)} runs with {PLAIN_PEERS}", splits, locks_out=False)


def _refusal(evidence: str, splits: bool, locks_out: bool) -> ConfigError:
    lines = {
        PLAIN_PEERS: splits and "nodes now use TLS between machines, and could not talk to those without it",
        PLAIN_CLIENTS: locks_out and "clients on other machines now need TLS, and would be locked out",
    }
    problems = [
        ConfigProblem(line.partition(" ")[0], f"{why}. To keep the former behaviour, set  {line}")
        for line, why in lines.items()
        if why
    ]
    return ConfigError(f"{evidence} (docs/upgrade.md)", tuple(problems))


async def _knock_at_all(
    settings: Settings, name: str, certificates: Certificates | None, *, tries_plain: bool
) -> list[Knock]:
    """Return the answers of the other nodes that run, and know the secret."""
    answers: list[Knock] = []

    async def knock(callers: list[Caller], address: Address) -> None:
        with suppress(OSError, trio.TooSlowError):
            for caller in callers:
                with suppress(UnprovenError, ConnectionError):
                    line = await caller.call(partial(connect, *address))
                    answer = await exchange(caller, line, Knock(name, settings.peer_tls))
                    if isinstance(answer, Knock):
                        answers.append(answer)
                        return

    async with calling(settings, certificates) as caller:
        plain = evolve(caller, security=evolve(caller.security, settings=evolve(settings.peers, tls=NONE)))
        with trio.move_on_after(ANSWER_S):
            async with trio.open_nursery() as knocks:
                for address in await addresses_in(settings, but=name):
                    knocks.start_soon(knock, [caller, plain] if tries_plain else [caller], address)
    return answers
