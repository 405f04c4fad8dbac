"""Replies as `redis-cli` shows them: for people, for programs, and as JSON.

Source: `cliFormatReplyTTY` and `cliFormatReplyRaw` in redis-cli.c.
"""

from typing import Any

from attrs import frozen

from trio_dynomite.admin.words import clean

_SHORT = {
    **{byte: chr(byte) for byte in range(32, 127)},
    ord("\\"): r"\\",
    ord('"'): r"\"",
    ord("\n"): r"\n",
    ord("\r"): r"\r",
    ord("\t"): r"\t",
    7: r"\a",
    8: r"\b",
}
_AGGREGATES = {b"*": ("array", ")"), b"%": ("hash", "#"), b"~": ("set", "~"), b">": ("push", ")")}
_ERRORS = (b"-", b"!")


@frozen
class Reply:
    """One reply."""

    mark: bytes
    """The byte of RESP that tells its type."""
    text: bytes | None = None
    """The value of a simple reply; None for nil."""
    parts: tuple[Reply, ...] | None = None
    """The elements of an aggregate; in a map, keys and values alternate."""

    @property
    def is_error(self) -> bool:
        """Whether the reply is an error."""
        return self.mark in _ERRORS


def parse(data: bytes) -> Reply:
    """The reply that `data` is, as `ReplyScanner` cuts it."""
    return _read(data, 0)[0]


def _read(data: bytes, start: int) -> tuple[Reply, int]:
    end = data.index(b"\r\n", start)
    mark, text, at = data[start : start + 1], data[start + 1 : end], end + 2
    if mark == b"|":  # attributes are not shown
        for _ in range(2 * int(text)):
            at = _read(data, at)[1]
        return _read(data, at)
    if mark == b"_" or (text == b"-1" and mark in b"$*"):
        return Reply(mark), at
    if mark in (b"$", b"=", b"!"):
        size = int(text)
        return Reply(mark, data[at : at + size]), at + size + 2
    if mark not in _AGGREGATES:
        return Reply(mark, text), at
    parts = []
    for _ in range(int(text) * (2 if mark == b"%" else 1)):
        part, at = _read(data, at)
        parts.append(part)
    return Reply(mark, parts=tuple(parts)), at


def for_people(reply: Reply, indent: str = "") -> str:
    """With types, numbers before elements, and quotes around what has any bytes."""
    if reply.parts is not None:
        return _listed(reply, reply.parts, indent)
    if reply.text is None:
        return "(nil)"
    if reply.mark == b"$":
        return '"' + "".join([_SHORT.get(byte) or f"\\x{byte:02x}" for byte in reply.text]) + '"'
    if reply.mark == b"#":
        return "(true)" if reply.text == b"t" else "(false)"
    text = harmless(_shown(reply)) if reply.mark == b"=" else clean(_decoded(_shown(reply)))
    kind = {b"-": "(error) ", b"!": "(error) ", b":": "(integer) ", b",": "(double) "}.get(reply.mark, "")
    return kind + text


def harmless(text: bytes) -> str:
    """Lines of text, with escapes in the place of what would control a terminal."""
    return "\n".join([clean(line.removesuffix("\r")) for line in _decoded(text).split("\n")])


def _decoded(text: bytes) -> str:
    return text.decode("utf-8", "backslashreplace")


def _listed(reply: Reply, parts: tuple[Reply, ...], indent: str) -> str:
    name, sign = _AGGREGATES[reply.mark]
    if not parts:
        return f"(empty {name})"
    step = 2 if reply.mark == b"%" else 1
    width = len(str(len(parts) // step))
    inner = indent + " " * (width + 2)
    lines = []
    for at in range(0, len(parts), step):
        shown = " => ".join([for_people(part, inner) for part in parts[at : at + step]])
        lines.append(f"{indent if at else ''}{at // step + 1:>{width}}{sign} {shown}")
    return "\n".join(lines)


def raw(reply: Reply) -> bytes:
    """The bytes alone, a line an element."""
    if reply.parts is None:
        return _shown(reply)
    step = 2 if reply.mark == b"%" else 1
    pairs = [reply.parts[at : at + step] for at in range(0, len(reply.parts), step)]
    return b"\n".join([b" ".join([raw(part) for part in pair]) for pair in pairs])


def as_json(reply: Reply) -> Any:
    """What `json.dumps` takes; bytes that are no UTF-8 are escaped."""
    if reply.parts is not None:
        parts = [as_json(part) for part in reply.parts]
        if reply.mark != b"%":
            return parts
        return {str(key): value for key, value in zip(parts[::2], parts[1::2], strict=True)}
    if reply.text is None:
        return None
    if reply.mark == b":":
        return int(reply.text)
    if reply.mark == b"#":
        return reply.text == b"t"
    text = _decoded(_shown(reply))
    return {"error": text} if reply.is_error else text


def _shown(reply: Reply) -> bytes:
    """The text of a reply; of a verbatim one without its format."""
    text = reply.text or b""
    return text[4:] if reply.mark == b"=" else text
