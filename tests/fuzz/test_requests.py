"""Damaged requests of Redis and memcached clients: all readers find the same requests and the same error."""

from functools import partial

from tests.fuzz.spoiling import fuzz
from tests.fuzz.streams import find_the_same
from trio_dynomite.protocol import memcached
from trio_dynomite.server.requests import Limits, RequestReader

ARRAYS = b"""\
*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9\r\na\r\nb\0+(=\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n*0\r\n*-1\r\n\
*4\r\n$6\r\nAPPEND\r\n$0\r\n\r\n$2\r\n\r\n\r\n$12\r\n+123\r\n(45\r\n=\r\n*1\r\n$4\r\nPING\r\n\
"""
OTHER_STRINGS = b"*3\r\n$3\r\nSET\r\n$4\r\na\nbc\r\n+value\r\n*2\r\n=7\r\ntxt:GET\r\n(123\r\n"
INLINE = b"PING\r\n\r\n  SET k 'it\\'s' \"\\x41\\n\\\"\" \r\n*1\r\n$4\r\nPING\r\nECHO \"\" ''\nGET k\r\n"

CLASSIC = b"""\
set a 5 0 3\r\nabc\r\nget  a b \r\n\r\nset c 0 0 2 noreply\r\nxyz\r\nadd d 0 0 400\r\n\
%b\r\ncas f 1 -1 1 77\r\ny\r\ngat 60 a\r\ndelete a 0 noreply\r\nincr n 5\r\nflush_all 10\r\nversion\r\n\
""" % (b"x" * 400)
META = b"""\
ms b 4 T5 q F7\r\na\r\nb\r\nmg YQ== b v t s\r\nms e 2 v v\r\nhi\r\nma n N0 J13 D5 q\r\n\
md b I T9 k O12\r\nmn\r\nme b\r\n\
ms YQ== 2 b MA C7\r\nhi\r\n\
"""


class PythonReader(RequestReader):
    """Never uses the native core."""

    def _read_usual(self, data, start, commands):
        return start


def test_redis_readers_agree_on_damaged_requests() -> None:
    makers = (partial(PythonReader, Limits()), partial(RequestReader, Limits()))
    fuzz(lambda data: find_the_same(data, *makers), [ARRAYS, OTHER_STRINGS, INLINE])


def test_the_memcached_reader_reads_damaged_requests_alike_however_they_are_cut() -> None:
    make = partial(memcached.RequestReader, item_max=300, unfinished_max=10_000)
    fuzz(lambda data: find_the_same(data, make), [CLASSIC, META])
