"""Anti-entropy between two nodes: they compare all that they know of members, in datagrams of normal size.

The hashes of names form a circle, which is cut into equal parts. One node sends the digest of the whole
circle (`COMPARE`). If it differs, the other node answers with the digests of many parts. The first node then
sends its members in the parts that differ (`PAGE`, one for each range of hashes), and gets back the members
of which the other has a newer version.

No state is kept between datagrams. A comparison sends a limited number of pages, from a random position. The
rest follows in later comparisons, which start immediately while they bring changes.
"""

from typing import TYPE_CHECKING

from attrs import define
from msgspec import Raw

from trio_dynomite.membership.messages import (
    DIGEST_BYTES,
    HASH_MAX,
    Address,
    Compare,
    Kind,
    Page,
)
from trio_dynomite.membership.outbox import Outbox
from trio_dynomite.membership.table import Record, Table
from trio_dynomite.membership.updates import Updates

if TYPE_CHECKING:
    import random

PARTS_MAX = 128
FEW = 8
"""A table of this size or less is sent whole."""
PAGES_MAX = 16
"""The most pages in answer to one datagram."""
_PAGE_HEAD = 64
_ENTRY_EXTRA = 10
"""Bytes for a member's age, and for the pair of both."""

Stretch = tuple[int, int]
"""The first and last hash of a range."""


@define(eq=False)
class Exchange:
    """The comparisons of one node."""

    table: Table
    outbox: Outbox
    updates: Updates
    rng: random.Random
    brought_news: bool = False
    """The last pages contained changes, so the next comparison starts soon."""

    def start(self, address: Address, name: str = "") -> None:
        """Compare with the node at `address`."""
        self._compare(address, 1, name)

    def _compare(self, address: Address, parts: int, name: str) -> None:
        digests = b"".join(digest.to_bytes(DIGEST_BYTES, "big") for digest in self.table.digests(parts))
        self.outbox.send(address, Kind.COMPARE, digests, to=name)

    def compared(self, message: Compare, address: Address, now_s: float) -> None:
        """Handle a peer's digests: answer if this node's differ."""
        theirs = [
            int.from_bytes(message.digests[at : at + DIGEST_BYTES], "big")
            for at in range(0, len(message.digests) // DIGEST_BYTES * DIGEST_BYTES, DIGEST_BYTES)
        ]
        parts = len(theirs)
        if parts & (parts - 1) or parts > PARTS_MAX:
            return
        ours = self.table.digests(parts)
        differing = [at for at in range(parts) if ours[at] != theirs[at]]
        if differing and parts == 1 and len(self.table.records) > FEW:
            self._compare(address, PARTS_MAX, message.sender)
        elif differing:
            self._send(address, message.sender, _stretches(differing, parts), now_s)

    def _send(self, address: Address, name: str, stretches: list[Stretch], now_s: float) -> None:
        turn = self.rng.randrange(len(stretches))
        pages: list[tuple[Stretch, list[Record]]] = []
        for first, last in stretches[turn:] + stretches[:turn]:
            pages += self._pages(first, last, self.table.between(first, last))
        turn = self.rng.randrange(len(pages)) if len(pages) > PAGES_MAX else 0
        for stretch, records in (pages[turn:] + pages[:turn])[:PAGES_MAX]:
            self._send_page(address, name, stretch, records, now_s, is_answer=False)

    def _pages(self, first: int, last: int, records: list[Record]) -> list[tuple[Stretch, list[Record]]]:
        """Divide a range so that the members of each piece fit in a datagram."""
        pages: list[tuple[Stretch, list[Record]]] = []
        chosen: list[Record] = []
        room = self._room()
        for record in records:
            size = len(record.encoded.data) + _ENTRY_EXTRA
            if chosen and size > room:
                pages.append(((first, record.encoded.place - 1), chosen))
                first, chosen, room = record.encoded.place, [], self._room()
            chosen.append(record)
            room -= size
        pages.append(((first, last), chosen))
        return pages

    def _room(self) -> int:
        return self.table.settings.datagram_bytes - _PAGE_HEAD - len(self.table.me)

    def _send_page(
        self,
        address: Address,
        name: str,
        stretch: Stretch,
        records: list[Record],
        now_s: float,
        *,
        is_answer: bool,
    ) -> None:
        first, last = (place.to_bytes(DIGEST_BYTES, "big") for place in stretch)
        entries = [(Raw(record.encoded.data), max(0.0, now_s - record.since_s)) for record in records]
        self.outbox.send(address, Kind.PAGE, first, last, entries, is_answer, to=name)

    def paged(self, message: Page, address: Address, now_s: float) -> None:
        """Handle a peer's members: apply them, and answer with those that are newer here."""
        before = self.table.epoch
        first, last = int.from_bytes(message.first, "big"), int.from_bytes(message.last, "big")
        known: dict[str, tuple[int, int]] = {}
        for wire, age_s in message.entries:
            member = wire.member()
            known[member.name] = member.precedence
            self.updates.apply_entry(member, age_s, message.sender, now_s)
        self.brought_news |= self.table.epoch != before
        if message.is_answer or first > last:
            return
        better = [
            record
            for record in self.table.between(first, last)
            if record.member.precedence > known.get(record.member.name, (-1, 0))
        ]
        if better:
            for stretch, records in self._pages(first, last, better)[:PAGES_MAX]:
                self._send_page(address, message.sender, stretch, records, now_s, is_answer=True)


def _stretches(parts: list[int], count: int) -> list[Stretch]:
    """The ranges of hashes for some of `count` equal parts."""
    width = (HASH_MAX + 1) // count
    stretches: list[Stretch] = []
    for part in parts:
        first, last = part * width, (part + 1) * width - 1
        if stretches and stretches[-1][1] + 1 == first:
            stretches[-1] = (stretches[-1][0], last)
        else:
            stretches.append((first, last))
    return stretches
