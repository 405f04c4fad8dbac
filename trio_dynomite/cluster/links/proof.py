"""The proof that both ends of a connection know the cluster's secret, without saying it.

    caller                      answering node
    MAGIC, a random number  →
                            ←   MAGIC, another one
    HMAC of both            →
                            ←   HMAC of both, or zeros

The numbers are new for each connection, so what was recorded on one proves nothing on the next.
"""

import hmac
from contextlib import suppress

from attrs import define, field

from trio_dynomite.errors import DynomiteError
from trio_dynomite.protocol.frames import MISTAKES, FrameReader
from trio_dynomite.protocol.messages import UNPROVEN, Refuse, read_answer

MAGIC = b"\xd7peer"
NONCE_BYTES = 32
_MAC_BYTES = 32
_DIGEST = "sha256"
_CALLER, _ANSWERER = b"caller", b"answerer"
_NO = bytes(_MAC_BYTES)


class ProofError(DynomiteError):
    """The other end does not know the secret, or refuses the proof."""


def key_of(secret: bytes, purpose: bytes) -> bytes:
    """Derive a key for one purpose, so that a proof cannot be reused for another."""
    return hmac.digest(secret, purpose, _DIGEST)


@define(eq=False)
class Proof:
    """One end of the proof. It is pure: `nonce` is its random number."""

    key: bytes
    nonce: bytes
    is_caller: bool
    is_done: bool = False
    """The other end has proved that it knows the secret."""
    rest: bytes = b""
    """The bytes that followed the proof."""
    _theirs: bytes | None = None
    _data: bytearray = field(factory=bytearray)

    def start(self) -> bytes:
        """Return the caller's first message."""
        return MAGIC + self.nonce

    def feed(self, data: bytes) -> bytes:
        """Return the answer to these bytes. Raises ProofError, whose second argument must be sent."""
        self._data += data
        answer = b""
        if self._theirs is None and (piece := self._take(len(MAGIC) + NONCE_BYTES)) is not None:
            self._theirs = piece[len(MAGIC) :]
            answer = self._mac(_CALLER) if self.is_caller else MAGIC + self.nonce
        if self._theirs is not None and (piece := self._take(_MAC_BYTES)) is not None:
            if not hmac.compare_digest(piece, self._mac(_ANSWERER if self.is_caller else _CALLER)):
                raise ProofError("it has a different peers.secret", b"" if self.is_caller else _NO)
            self.is_done, self.rest = True, bytes(self._data)
            answer += b"" if self.is_caller else self._mac(_ANSWERER)
        return answer

    def _take(self, size: int) -> bytes | None:
        """The next `size` bytes, once they are there. Raises ProofError when they are none of a proof."""
        if self._theirs is None and not MAGIC.startswith(self._data[: len(MAGIC)]):
            raise ProofError(self._why_no_proof(), b"")
        if len(self._data) < size:
            return None
        taken = bytes(self._data[:size])
        del self._data[:size]
        return taken

    def _why_no_proof(self) -> str:
        """A node that demands TLS answers a proof with a refusal, although it may know the secret."""
        with suppress(*MISTAKES):
            for kind, fields in FrameReader().feed(bytes(self._data)) if self.is_caller else ():
                if isinstance(answer := read_answer(kind, fields), Refuse) and answer.code == UNPROVEN:
                    return f"it refused: {answer.reason}"
        return "it knows no peers.secret"

    def _mac(self, role: bytes) -> bytes:
        assert self._theirs is not None
        nonces = self.nonce + self._theirs if self.is_caller else self._theirs + self.nonce
        return hmac.digest(self.key, role + nonces, _DIGEST)
