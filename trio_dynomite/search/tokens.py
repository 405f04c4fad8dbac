"""The tokens of the query language, and the values that they spell.

A whole clause such as `@field:{a|b}` is one token, because each step in Python costs a microsecond. No
repetition backtracks, so the time grows only with the length of the query.
"""

import re

from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import text_of
from trio_dynomite.search.arguments import NUMBER, shown

QUERY_MAX = 1 << 20
"""The bytes of a query. A parameter that stands for a word or a tag counts each time."""

_PARTS = {
    b"word": rb"(?:[\w\x80-\xff]++|\\.)++",
    b"quoted": rb'(?:[^"\\]++|\\.)*+',
    b"number": rb"[-+]?(?:\$\w++|%b)" % NUMBER,
}


def _pattern(pattern: bytes) -> re.Pattern[bytes]:
    return re.compile(pattern % _PARTS, re.VERBOSE | re.DOTALL)


_TOKEN = _pattern(rb"""
    (?: [\x00-\x20\x7f,.'!\#^&+/?`<>]++ | =+(?!>) )*+
    (?: @(?P<field>%(word)b) \s*+
        (?: : \s*+ (?P<tags> \{ (?P<tag_list> (?:[^}\\"]++ | \\. | "%(quoted)b")*+ ) \} )
          | : \s*+ (?P<range> \[ \s*+ (?P<above>\()? \s*+ (?P<low>%(number)b)
                              (?: [\s,]++ (?P<below>\()? \s*+ (?P<high>%(number)b) )? \s*+ \] )
          | : \s*+ (?P<near> \[ \s*+ (?i:VECTOR_RANGE) \s++ (?P<radius>%(number)b)
                             \s++ (?P<vector>\$\w++) \s*+ \] )
          | (?P<scope> (?P<more_fields> (?: \| \s*+ %(word)b \s*+ ){0,1023}+ ) : (?! \s*+ [\[{] ) )
          | (?P<comparison> (?P<operator> [=!<>]= | [<>] ) \s*+ (?P<operand>%(number)b) (?![\w.]) ) )
      | (?P<end>\Z) | (?P<open>\() | (?P<close>\)) | (?P<or>\|) | (?P<optional>~)
      | (?P<knn> => \s*+ \[ \s*+ (?i:KNN) \s (?P<knn_words> (?:[^\]\\]++ | \\.)*+ ) \] )
      | (?P<attributes> => \s*+ \{ (?P<attribute_list> (?:[^}\\]++ | \\.)*+ ) \} )
      | (?P<missing> (?i:ismissing) \s*+ \( \s*+ @(?P<missing_field>%(word)b) \s*+ \) )
      | (?P<wildcard> w'[^']*+' )
      | (?P<fuzzy> %%++ \$? %(word)b %% )
      | (?P<word> (?P<left>\*)?
                  (?P<text> -?\d++ (?:\.\d++)? (?![\w\x80-\xff\\]) | \$\w++ | %(word)b ) (?P<right>\*)? )
      | (?P<phrase> "(?P<quoted>%(quoted)b)" )
      | (?P<not>-) | (?P<star>\*) | (?P<other>.) )
""")
TAG = _pattern(rb"""
    \s*+ (?: (?P<wildcard> w'[^']*+' )
           | (?P<left>\*)?
             (?: "(?P<quoted>%(quoted)b)" | '(?P<single> (?:[^'\\]++ | \\.)*+ )' | (?P<parameter>\$\w++)
               | (?P<plain> (?: [^|*$"{\\\s]++ | \\. | \s++ (?![|*]|\Z) )++ ) )
             (?P<right>\*)? )
    \s*+ (?: (?P<more>\|) | \Z )
""")
NOT_ONLY_PLAIN_TAGS = re.compile(rb"""["'$*{]|\\[\\|\s]""")
NAME = _pattern(rb"%(word)b")
ATTRIBUTE = _pattern(rb"\s*+ \$(\w++) \s*+ : \s*+ ( (?:[^;\s\\]++ | \\.)++ ) \s*+ (?: ;\s*+ | \Z )")
KNN_WORD = _pattern(rb"(?:[^\s\\]++ | \\.)++")


def unescaped(text: bytes) -> bytes:
    """Remove the backslashes that escape a character."""
    return b"\\".join([part.replace(b"\\", b"") for part in text.split(b"\\\\")])


class Tokens:
    """A query, the token at which its parser stands, and its parameters."""

    __slots__ = ("_bytes_left", "_next", "_parameters", "dialect", "kind", "token")

    token: re.Match[bytes]
    kind: str | None
    """The name of the token's outermost group."""

    def __init__(self, text: bytes, dialect: int, parameters: dict[bytes, bytes] | None) -> None:
        self._bytes_left = QUERY_MAX - len(text)
        if self._bytes_left < 0:
            raise _too_long()
        self.dialect = dialect
        self._parameters = parameters
        self._next = _TOKEN.finditer(text).__next__
        self.token = token = self._next()
        self.kind = token.lastgroup

    def advance(self) -> None:
        """Go to the next token. The current one must not be the end."""
        self.token = token = self._next()
        self.kind = token.lastgroup

    def error(self, what: str = "Syntax error", near: bytes = b"", hint: str = "") -> CommandError:
        """Return an error at the current token."""
        token = self.token
        at = token.start("field") - 1 if token["field"] else token.start(self.kind or 0)
        return CommandError(f"{what} at offset {at} near {shown(near or token.string[at : at + 30])}{hint}")

    def need_dialect_2(self) -> None:
        """Raise CommandError in dialect 1."""
        if self.dialect == 1:
            raise self.error(hint=" (this needs DIALECT 2)")

    def value(self, word: bytes) -> bytes:
        """Return what a word spells, or the value of the parameter that it names."""
        if not word.startswith(b"$"):
            return unescaped(word)
        self.need_dialect_2()
        value = self._parameters.get(word[1:]) if self._parameters else None
        if value is None:
            raise CommandError(f"No such parameter `{shown(word[1:])}`")
        return value

    def text(self, word: bytes) -> str:
        """Return that value as a word or a tag."""
        value = self.value(word)
        if word.startswith(b"$"):
            self._bytes_left -= len(value)
            if self._bytes_left < 0:
                raise _too_long()
        return text_of(value)


def _too_long() -> CommandError:
    return CommandError(f"ERR the query is longer than {QUERY_MAX} bytes")
