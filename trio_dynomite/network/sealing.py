"""Sealed gossip: datagrams that only a node which knows the cluster's secret can make, or also read.

    0xD8 | 0 | 16 bytes of HMAC-SHA256 | numbered                    authenticated
    0xD8 | 1 | 12 random bytes | numbered in AES-256-GCM             encrypted, too
    numbered: 8 random bytes of the sender's run | 8 bytes of a number | datagram

The numbers of a run grow, and each is accepted once. So a replayed datagram gets
no answer, and changes nothing. A node that has just started knows no numbers yet: what it takes then is
outdated, which its incarnations show.
"""

import hmac
import os
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.proof import key_of

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

_MAGIC = 0xD8
_SIGNED, _ENCRYPTED = bytes([_MAGIC, 0]), bytes([_MAGIC, 1])
_MAC_BYTES, _NONCE_BYTES, _RUN_BYTES, _NUMBER_BYTES = 16, 12, 8, 8
LATE_MAX = 1024
"""How many newer datagrams of its sender may overtake one; those to other nodes count, too."""
RUNS_MAX = 16_384
"""Runs whose numbers are remembered."""


@define
class _Run:
    """The numbers that came of one run."""

    newest: int = -1
    seen: int = 0
    """A bit for each of the last `LATE_MAX` numbers; the lowest is that of the newest."""

    def takes(self, number: int) -> bool:
        """Whether this number has not come before."""
        ahead = number - self.newest
        if ahead > 0:
            self.seen = (self.seen << min(ahead, LATE_MAX) | 1) & ((1 << LATE_MAX) - 1)
            self.newest = number
            return True
        bit = 1 << -ahead if -ahead < LATE_MAX else 0
        if not bit or self.seen & bit:
            return False
        self.seen |= bit
        return True


@define(eq=False)
class Seal:
    """Authenticates, and optionally encrypts, the datagrams of one node."""

    secret: bytes = field(repr=False)
    encrypts: bool
    strict: bool
    """Take sealed datagrams only; else others, too, and send each in both forms while the cluster changes."""
    _key: bytes = field(init=False, repr=False)
    _cipher: AESGCM | None = field(default=None, init=False, repr=False)
    _run: bytes = field(factory=lambda: os.urandom(_RUN_BYTES))
    _sent: int = 0
    _runs: dict[bytes, _Run] = field(factory=dict)
    """The runs of other nodes, the most recently heard one last."""

    def __attrs_post_init__(self) -> None:
        self._key = key_of(self.secret, b"gossip")

    def with_own_numbers(self) -> Seal:
        """Return a seal for another sender in this process."""
        return Seal(self.secret, self.encrypts, self.strict)

    def close(self, data: bytes) -> list[bytes]:
        """Return the datagrams to send for `data`."""
        self._sent += 1
        numbered = self._run + self._sent.to_bytes(_NUMBER_BYTES, "big") + data
        if self.encrypts:
            nonce = os.urandom(_NONCE_BYTES)
            sealed = _ENCRYPTED + nonce + self._aead.encrypt(nonce, numbered, _ENCRYPTED)
        else:
            sealed = _SIGNED + self._mac(numbered) + numbered
        return [sealed] if self.strict else [sealed, data]

    def open(self, data: bytes) -> bytes | None:
        """Return the content of a datagram; None if it is forged or replayed."""
        numbered: bytes | None
        if data[:2] == _SIGNED:
            numbered = data[2 + _MAC_BYTES :]
            if not hmac.compare_digest(data[2 : 2 + _MAC_BYTES], self._mac(numbered)):
                return None
        elif data[:2] == _ENCRYPTED:
            numbered = self._decrypted(data[2 : 2 + _NONCE_BYTES], data[2 + _NONCE_BYTES :])
        else:
            return None if self.strict else data
        return None if numbered is None else self._new(numbered)

    def _new(self, numbered: bytes) -> bytes | None:
        """The datagram, if its number has not come before."""
        name, data = numbered[:_RUN_BYTES], numbered[_RUN_BYTES + _NUMBER_BYTES :]
        run = self._runs.pop(name, None) or _Run()
        self._runs[name] = run
        if len(self._runs) > RUNS_MAX:
            del self._runs[next(iter(self._runs))]
        number = int.from_bytes(numbered[_RUN_BYTES : _RUN_BYTES + _NUMBER_BYTES], "big")
        return data if run.takes(number) else None

    def _decrypted(self, nonce: bytes, data: bytes) -> bytes | None:
        from cryptography.exceptions import InvalidTag

        try:
            return self._aead.decrypt(nonce, data, _ENCRYPTED)
        except InvalidTag, ValueError:  # the second: it is too short
            return None

    def _mac(self, data: bytes) -> bytes:
        return hmac.digest(self._key, data, "sha256")[:_MAC_BYTES]

    @property
    def _aead(self) -> AESGCM:
        if self._cipher is None:
            from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # most nodes only sign

            self._cipher = AESGCM(key_of(self.secret, b"gossip encryption"))
        return self._cipher
