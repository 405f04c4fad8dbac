"""MSETEX: what is set, when it expires, and which refusal comes first."""

import pytest

from tests.keyspace import Events, Run
from trio_dynomite.commands.table import lookup
from trio_dynomite.storage.keyspace import StoreKeyspace


def test_msetex_gives_all_keys_the_same_ttl(ks: StoreKeyspace, run: Run, events: Events) -> None:
    assert run("MSETEX 2 a 1 b 2 PX 500") == b":1\r\n"
    assert (ks.get(b"a"), ks.get(b"b")) == (b"1", b"2")
    assert ks.expires_ms(b"a") == ks.expires_ms(b"b") == ks.now_ms + 500
    assert events == [("set", b"a"), ("expire", b"a"), ("set", b"b"), ("expire", b"b")]


def test_msetex_keepttl_keeps_the_ttl_of_each_key(ks: StoreKeyspace, run: Run) -> None:
    ks.put(b"a", b"0", ks.now_ms + 1000)
    run("MSETEX 2 a 1 b 2 KEEPTTL")
    assert (ks.expires_ms(b"a"), ks.expires_ms(b"b")) == (ks.now_ms + 1000, 0)
    run("MSETEX 1 a 2")
    assert ks.expires_ms(b"a") == 0


@pytest.mark.parametrize(("condition", "done"), [("NX", b":0\r\n"), ("XX", b":0\r\n"), ("", b":1\r\n")])
def test_msetex_nx_and_xx_apply_to_all_keys_together(
    ks: StoreKeyspace, run: Run, condition: str, done: bytes
) -> None:
    ks.list_at(b"old").push([b"x"], left=True)
    assert run(f"MSETEX 2 new 1 old 2 {condition}") == done
    assert (ks.kind(b"new"), ks.kind(b"old")) == (("string", "string") if condition == "" else (None, "list"))


@pytest.mark.parametrize(
    ("line", "refusal"),
    [
        ("MSETEX 0 k v", b"-ERR invalid numkeys value or out of range"),
        ("MSETEX x k v", b"-ERR invalid numkeys value or out of range"),
        ("MSETEX 2147483648 k v", b"-ERR invalid numkeys value or out of range"),
        ("MSETEX 2147483647 k v", b"-ERR syntax error"),
        ("MSETEX 2 k v NX", b"-ERR syntax error"),
        ("MSETEX 1 k v NX XX", b"-ERR syntax error"),
        ("MSETEX 1 k v GET", b"-ERR syntax error"),
        ("MSETEX 1 k v IFEQ x", b"-ERR syntax error"),
        ("MSETEX 1 k v EX 0 NX", b"-ERR invalid expire time in 'msetex' command"),
        ("MSETEX 1 k v EX x NX", b"-ERR value is not an integer or out of range"),
    ],
)
def test_msetex_refuses_bad_arguments_before_it_reads_any_key(run: Run, line: str, refusal: bytes) -> None:
    run("SET k v")
    assert run(line) == refusal


@pytest.mark.parametrize(
    ("line", "keys"),
    [("MSETEX 2 a 1 b 2 NX", [b"a", b"b"]), ("MSETEX 3 a 1 b 2 NX", []), ("MSETEX x a 1", [])],
)
def test_msetex_has_a_key_at_every_second_argument(line: str, keys: list[bytes]) -> None:
    args = [word.encode() for word in line.split()]
    assert lookup(args).keys(args) == keys
