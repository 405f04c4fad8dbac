"""Whatever a script does, it ends, within its time and its memory, and the node goes on."""

import random
from collections.abc import Callable

import pytest

from trio_dynomite.commands.scripting.machine import Growth

from .conftest import Clock, Node

SLOW = b"Script ran for too long and was stopped."

ENDLESS = [
    "while true do end",
    "local function f() return f() end f()",
    "while true do pcall(function() while true do end end) end",
    "while true do pcall(pcall, pcall, error) end",
    "local function f() pcall(f) f() end f()",
    "local function f() pcall(f) return f() end f()",
    "local function f() xpcall(f, f) return f() end f()",
    "xpcall(function() while true do end end, function() while true do end end)",
    "while true do coroutine.wrap(function() while true do end end)() end",
    "while true do coroutine.resume(coroutine.create(function() while true do end end)) end",
    "local c = coroutine.create(function() while true do pcall(function() while true do end end) end end)"
    " while true do coroutine.resume(c) end",
    "local function f() coroutine.resume(coroutine.create(f)) while true do end end f()",
    "load(function() return ' ' end)",
    "load(function() while true do end end)",
    "string.gsub(('x'):rep(1000), 'x', function() while true do end end)",
    "table.sort({1, 2, 3}, function() while true do end end)",
    "return setmetatable({}, {__index=function() while true do end end}).x",
    "return setmetatable({}, {__concat=function() while true do end end}) .. 'x'",
    "tostring(setmetatable({}, {__tostring=function() while true do end end}))",
    "pcall(error, setmetatable({}, {__index=function() while true do end end}))",
    "while true do redis.pcall('get', 'k') end",
    "while true do collectgarbage() end",
    "table.insert({}, -2147483648, 1)",
    "while true do cjson.encode({1, 2, 3}) end",
    "string.find(('a'):rep(5000), '.-.-.-.-b')",
    "local s = ('a'):rep(5000) s:find('.-.-.-.-b')",
    "local s = ('a'):rep(5000) s:gsub('(.-).-.-.-b', '')",
    "string.match(('a'):rep(5000), '(.*)(.*)(.*)%1%2b')",
    "string.gsub(('a'):rep(5000), '(.-).-.-.-b', '')",
    "for _ in string.gmatch(('a'):rep(5000), '.*.*.*.*b') do end",
    "string.find(('a'):rep(60), ('a?'):rep(60) .. ('a'):rep(61))",
    "string.find(('('):rep(500000), '%b()')",
    "string.find(('a'):rep(2000000), ('a'):rep(1000000) .. 'b', 1, true)",
]


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("script", ENDLESS)
def test_an_endless_script_is_stopped(make_node: Callable[..., Node], clock: Clock, script: str) -> None:
    clock.step_s = 0.1
    node = make_node(time_max_s=2.0)
    assert SLOW in node.eval(script)
    assert node.eval("return 1") == b":1\r\n"


@pytest.mark.parametrize("script", ["error(setmetatable({}, {__index=function() while true do end end}))"])
def test_script_whose_error_object_loops_forever_is_stopped(
    make_node: Callable[..., Node], clock: Clock, script: str
) -> None:
    clock.step_s = 0.1
    node = make_node(time_max_s=2.0)
    assert node.eval(script) == b"-ERR unknown error\r\n"
    assert node.eval("return 1") == b":1\r\n"


def test_script_time_limit_starts_again_for_each_run(make_node: Callable[..., Node], clock: Clock) -> None:
    clock.step_s = 0.1
    node = make_node(time_max_s=2.0)
    for _ in range(10):
        assert node.eval("for i = 1, 5000 do end return 'done'") == b"$4\r\ndone\r\n"


@pytest.mark.parametrize("call", ["redis.call", "redis.pcall"])
def test_a_script_of_few_slow_commands_is_stopped_in_time(
    make_node: Callable[..., Node], clock: Clock, call: str
) -> None:
    def take_time(*_: object) -> None:
        clock.now_s += 0.25

    node = make_node({"runs": take_time}, time_max_s=2.0, quick_clock=clock)

    assert SLOW in node.eval(f"for i = 1, 50 do {call}('incr', 'k') end")
    assert 2 < clock.now_s < 3
    assert node.ks.get(b"k") is None
    assert node.eval(f"for i = 1, 7 do {call}('incr', 'k') end return 1") == b":1\r\n"


def test_slow_first_command_counts_towards_the_script_time_limit(
    make_node: Callable[..., Node], clock: Clock
) -> None:
    def take_time(*_: object) -> None:
        clock.now_s += 3

    node = make_node({"runs": take_time}, time_max_s=2.0, quick_clock=clock)
    clock.now_s = 1.0

    assert SLOW in node.eval("redis.call('incr', 'k') redis.call('incr', 'k')")


@pytest.mark.parametrize("script", ["return 1", "return ARGV"])
def test_an_aborted_run_with_many_arguments_or_results_leaves_lua_usable(node: Node, script: str) -> None:
    reply = node.eval(script, *["a"] * 2000)
    node.host.is_futile = lambda _: True
    futile = node.eval(script, *["a"] * 2000)
    assert futile == reply or SLOW in futile

    node.host.is_futile = None
    assert node.eval("return 1") == b":1\r\n"


def test_writes_of_a_stopped_script_are_undone(make_node: Callable[..., Node], clock: Clock) -> None:
    clock.step_s = 0.1
    node = make_node(time_max_s=2.0)
    node.eval("redis.call('set', 'k', 'v') while true do end")
    assert node.ks.get(b"k") is None


def test_function_load_of_an_endless_library_times_out(node: Node, clock: Clock) -> None:
    clock.step_s = 0.1
    with pytest.raises(Exception, match="FUNCTION LOAD timeout"):
        node.host.libraries.check(b"#!lua name=l\nwhile true do end", replace=False)


GREEDY = [
    "coroutine.wrap(function() local s = 'x' while true do s = s .. s end end)()",
    "return string.rep('x', 1e9)",
    "local s = 'x' while true do s = s .. s end",
    "local t = {} while true do t[#t + 1] = 1 end",
    "local t = {} while true do t[#t + 1] = {} end",
    "local t = {} while true do t[#t + 1] = 'x' .. #t end",
    "local t = {} for i = 1, 60 do t = {t, t} end return t",
    "local t = {} for i = 1, 60 do t = {t, t} end return cjson.encode(t)",
    "local t = {} for i = 1, 14 do t = {t, t, t, t} end return cmsgpack.pack(t)",
    "return ('x'):rep(1e6):gsub('x', 'yyyyyyyyyyyyyyyyyy')",
    "collectgarbage('stop') while true do local t = {} end",
    "local t = {} while true do t[#t + 1] = redis.call('get', 'big') .. #t end",
    "local t = {} while true do t[#t + 1] = coroutine.create(function() end) end",
    "return loadstring('return \"' .. ('x'):rep(1e7) .. '\"')",
]


def test_large_garbage_does_not_fill_the_memory(make_node: Callable[..., Node]) -> None:
    node = make_node(memory_max=8 << 20)
    assert node.eval("local s = ('x'):rep(3e5) for i = 1, 100 do local t = s .. i end return 1") == b":1\r\n"


def test_collectgarbage_step_in_a_script_collects_in_small_steps(node: Node) -> None:
    steps = "collectgarbage() local n = 1 while not collectgarbage('step') do n = n + 1 end return n > 10"
    assert node.eval(steps) == b":1\r\n"
    assert node.eval("collectgarbage('setpause', 100) return collectgarbage('setstepmul', 1)") == b":200\r\n"


@pytest.mark.slow
@pytest.mark.parametrize("script", GREEDY)
def test_script_over_the_memory_limit_fails_and_is_rolled_back(
    make_node: Callable[..., Node], script: str
) -> None:
    node = make_node(memory_max=4 << 20)
    node.ks.put(b"big", b"x" * 100_000)
    assert b"not enough memory" in node.eval("redis.call('SET', 'k', 1) " + script)
    assert node.ks.get(b"k") is None
    assert node.eval("return ('x'):rep(1e6):sub(1, 3)") == b"$3\r\nxxx\r\n"


CATCHERS = [
    "pcall(greedy)",
    "pcall(pcall, greedy)",
    "xpcall(greedy, function() return 1 end)",
    "xpcall(error, greedy)",
    "coroutine.resume(coroutine.create(greedy))",
    "coroutine.resume(coroutine.create(function() pcall(greedy) end))",
    "pcall(coroutine.wrap(greedy))",
    "load(greedy)",
    "loadstring(('a = function() end '):rep(4e4))",
    "pcall(string.rep, 'x', 1e7)",
]


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("catcher", CATCHERS)
@pytest.mark.parametrize("growth", ["t = {t}", "t = t .. t"])
def test_a_script_cannot_catch_its_lack_of_memory(
    make_node: Callable[..., Node], catcher: str, growth: str
) -> None:
    node = make_node(memory_max=4 << 20)
    greedy = f"local function greedy() local t = 'x' while true do {growth} end end"
    reply = node.eval(f"{greedy} redis.call('SET', 'k', 1) {catcher} redis.call('SET', 'k', 2) return 1")
    assert b"not enough memory" in reply
    assert node.ks.get(b"k") is None
    assert node.eval("return select(2, pcall(error, 'own', 0))") == b"$3\r\nown\r\n"


def test_script_or_arguments_larger_than_the_lua_memory_limit_are_refused(
    make_node: Callable[..., Node],
) -> None:
    node = make_node(memory_max=2 << 20)
    assert b"not enough memory" in node.ask("EVAL", "return ARGV[1] .. 'x'", "0", b"x" * (3 << 20))
    assert b"not enough memory" in node.ask("EVAL", "return " + "1," * (1 << 20), "0")
    assert node.eval("return 1") == b":1\r\n"


def test_a_reply_that_is_larger_than_the_memory_ends_the_script_only(make_node: Callable[..., Node]) -> None:
    node = make_node(memory_max=2 << 20)
    node.ks.put(b"big", b"x" * (3 << 20))
    assert b"not enough memory" in node.eval("local v = redis.call('get', 'big') return v .. v")
    assert node.eval("return 1") == b":1\r\n"


FILLS = ["t[#t + 1] = {}", "t[#t + 1] = ('x'):rep(10) .. #t", "t[#t + 1] = ('x'):rep(10000) .. #t", "t = {t}"]
CROSSINGS = [
    "redis.call('get', 'k')",
    "redis.call('lrange', 'l', '0', '-1')",
    "redis.call({}, {}, {})",
    "redis.call('nope')",
    "redis.call('del', unpack(keys))",
    "redis.sha1hex('x')",
    "redis.log(1, 'text')",
    "redis.acl_check_cmd('get', 'k')",
    "redis.setresp(3)",
    "coroutine.wrap(function() return redis.call('get', 'k') end)()",
    "loadstring('return 1')()",
    "os.clock()",
    "cjson.decode('[1, 2, {}]')",
    "error({err='x'})",
]


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(40))
def test_calls_to_python_survive_a_full_lua_memory(make_node: Callable[..., Node], seed: int) -> None:
    """A refusal there would end the process: the filled memory is put to everything that crosses."""
    rng = random.Random(seed)
    node = make_node(memory_max=1 << 20)
    node.ks.list_at(b"l").push([b"x" * 50] * 100, left=False)
    node.ks.put(b"k", b"v" * rng.randrange(1, 3000))
    # The end of the memory would stop the script, so the last kilobytes are filled in small steps.
    steps = [(rng.choice(FILLS), 800), ("t = {t}", 1024 - rng.uniform(0.2, 4))]
    fill = "collectgarbage('stop') " + "".join(
        f"while collectgarbage('count') < {kilobytes} do {step} end " for step, kilobytes in steps
    )
    crossings = "".join(
        f"pcall(function() local x = {rng.choice(CROSSINGS)} end) " for _ in range(rng.randrange(1, 30))
    )
    node.eval(
        "local keys, t = {}, {} for i = 1, 60 do keys[i] = 'k' .. i end " + fill + crossings + "return t"
    )
    assert node.eval("return 1") == b":1\r\n"


@pytest.mark.slow
def test_memory_of_finished_scripts_is_freed(make_node: Callable[..., Node]) -> None:
    node = make_node(memory_max=16 << 20)
    node.eval("return 1")
    machine = node.host.scripts.machine
    for size in range(200):
        node.eval(f"local t = {{}} for i = 1, 1000 do t[i] = ('x'):rep({size}) .. i end return #t")
    node.eval("collectgarbage() return 1")
    assert machine.memory_used < 2 << 20


def test_a_long_repetition_has_every_copy(node: Node) -> None:
    script = "return ARGV[1]:rep(tonumber(ARGV[2]))"
    for text, count in [(b"ab", 257), (b"abc", 4099), (b"xy" * 300, 1), (b"xy" * 300, 7.9), (b"a", 2050)]:
        wanted = text * int(count)
        assert node.ask("EVAL", script, "0", text, str(count)) == b"$%d\r\n%b\r\n" % (len(wanted), wanted)


@pytest.mark.parametrize(
    "call", ["s:upper()", "s:lower()", "s:reverse()", "s:find('xy')", "redis.sha1hex(s)"]
)
def test_the_time_is_checked_before_work_on_a_long_string(
    make_node: Callable[..., Node], clock: Clock, call: str
) -> None:
    clock.step_s = 1.0
    node = make_node(time_max_s=5.0)
    assert SLOW in node.eval(f"local s = ('x'):rep(2 ^ 20 + 1) for i = 1, 8 do local _ = {call} end")


def test_the_arguments_of_a_command_count_as_often_as_they_are_passed(make_node: Callable[..., Node]) -> None:
    node = make_node(memory_max=32 << 20)
    script = "local s, t = ('x'):rep(2 ^ 20), {} for i = 1, ARGV[1] do t[i] = s end"
    script += " return redis.pcall('rpush', 'k', unpack(t))"
    assert b"not enough memory" in node.eval(script, "33")
    assert node.eval(script, "3") == b":3\r\n"


def test_a_script_that_grows_the_process_is_undone(make_node: Callable[..., Node], clock: Clock) -> None:
    clock.step_s = 0.03
    growth = Growth(lambda: 100 << 20, lambda: len(node.ks.list_at(b"k")) << 20)
    node = make_node(growth=growth, time_max_s=1000)
    script = "for i = 1, ARGV[1] do redis.call('rpush', 'k', 'v') for _ = 1, 1000 do end end return 1"
    assert node.eval(script, "1000") == b"-ERR Error running script, not enough memory\r\n"
    assert node.ks.kind(b"k") is None
    assert node.eval(script, "90") == node.eval(script, "90") == b":1\r\n"
