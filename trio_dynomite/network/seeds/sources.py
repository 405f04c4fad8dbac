"""Sources of seeds: the list in the configuration, a file, DNS, or a web page. Each call of `read` gets the
present list.

Errors are reported as `SeedsError` with a reason. The packages for DNS and HTTP belong to the extra `seeds`,
and are imported when they are first needed.
"""

import trio
from attrs import frozen

from trio_dynomite.errors import DynomiteError
from trio_dynomite.membership.seeds import (
    DnsSeeds,
    FileSeeds,
    HttpSeeds,
    ListedSeeds,
    Seed,
    SeedsFrom,
    parse_seeds,
)
from trio_dynomite.network.seeds.fetch import FetchError, fetch
from trio_dynomite.wording import hide_logins

DNS_TIMEOUT_S = 5.0
HTTP_TIMEOUT_S = 5.0
PAGE_MAX = 1 << 20
"""The maximum size of a page."""
OFTEN_S, SELDOM_S = 2.0, 30.0
"""The time between two readings: first for files, then for all other sources (Dynomite:
SEEDS_CHECK_INTERVAL)."""


class SeedsError(DynomiteError):
    """A source did not answer, or its answer is not a list of seeds."""


class NoSeedsError(SeedsError):
    """There is no list of seeds: the server says that it does not exist, or the file has not been written."""


@frozen
class Source:
    """The source that the configuration names."""

    settings: SeedsFrom

    @property
    def is_listed(self) -> bool:
        """Whether the configuration itself lists the seeds."""
        return isinstance(self.settings, ListedSeeds)

    @property
    def period_s(self) -> float:
        """The time between two readings."""
        return OFTEN_S if isinstance(self.settings, FileSeeds) else SELDOM_S

    async def read(self) -> list[Seed]:
        """Return the present seeds. Raises SeedsError."""
        match self.settings:
            case ListedSeeds():
                return list(self.settings.seeds)
            case FileSeeds():
                return await _read_file(self.settings)
            case DnsSeeds():
                return await _read_dns(self.settings)
            case HttpSeeds():
                return await _read_http(self.settings)


async def _read_file(settings: FileSeeds) -> list[Seed]:
    """Return the seeds in a file, which may be written later and may change."""
    try:
        text = await trio.Path(settings.path).read_text(encoding="utf-8-sig")
    except OSError as error:
        kind = NoSeedsError if isinstance(error, FileNotFoundError) else SeedsError
        raise kind(f"{settings.path} cannot be read: {error.strerror}") from None
    except UnicodeDecodeError:
        raise SeedsError(f"{settings.path} is not UTF-8") from None
    return seeds_in(text, settings.path)


async def _read_dns(settings: DnsSeeds) -> list[Seed]:
    """Return the seeds in the A, AAAA, SRV or TXT records of a name."""
    import dns.asyncresolver
    import dns.exception
    import dns.nameserver
    import dns.resolver

    try:
        resolver = dns.asyncresolver.Resolver(configure=not settings.servers)
    except (dns.exception.DNSException, ValueError) as error:  # resolv.conf may be being rewritten
        raise SeedsError(f"DNS, the name servers of this machine: {error}") from None
    if settings.servers:
        resolver.nameservers = [dns.nameserver.Do53Nameserver(*one.address) for one in settings.servers]
    resolver.use_search_by_default = not settings.servers  # the list of resolv.conf
    resolver.lifetime = DNS_TIMEOUT_S
    try:
        answer = await resolver.resolve(settings.name, settings.type)
    except (dns.exception.DNSException, OSError) as error:
        is_absent = isinstance(error, dns.resolver.NXDOMAIN | dns.resolver.NoAnswer)
        kind = NoSeedsError if is_absent else SeedsError
        raise kind(f"DNS, {settings.type} of {settings.name}: {error}") from None
    return _seeds_of(settings, list(answer))


def _seeds_of(settings: DnsSeeds, records: list[object]) -> list[Seed]:
    if settings.type == "TXT":
        texts = [b"".join(record.strings) for record in records]  # type: ignore[attr-defined]
        return seeds_in(b"\n".join(texts).decode("utf-8", "replace"), f"TXT of {settings.name}")
    if settings.type == "SRV":
        found = [(str(record.target), record.port) for record in records]  # type: ignore[attr-defined]
        return [Seed(target.rstrip("."), port) for target, port in found]
    return [Seed(str(record), settings.port) for record in records]


async def _read_http(settings: HttpSeeds) -> list[Seed]:
    """Return the seeds on a page in Dynomite's format, as Florida and Dynomite-manager serve it."""
    shown = hide_logins(settings.url)
    try:
        with trio.fail_after(HTTP_TIMEOUT_S):
            status, page = await fetch(settings.url, PAGE_MAX)
    except trio.TooSlowError:
        raise SeedsError(f"{shown} did not answer in time") from None
    except (FetchError, OSError, ValueError) as error:  # the last for a malformed address
        raise SeedsError(f"{shown}: {error}") from None
    if status != 200:
        raise SeedsError(f"{shown} answered {status}")
    return seeds_in(page.decode("utf-8", "replace"), shown)


def seeds_in(text: str, where: str) -> list[Seed]:
    """Parse a list of seeds. Raises SeedsError if the text contains anything else."""
    seeds, mistakes = parse_seeds(text)
    if mistakes:
        shown = mistakes[0] if len(mistakes[0]) < 200 else mistakes[0][:200] + "…"
        raise SeedsError(f"{where}: {shown}")
    return seeds
