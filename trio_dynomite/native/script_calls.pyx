"""Runs the commands of scripts by their native functions, without a Python frame; also those of a transaction that
Python runs.

Of a script, it takes only keys on which that may run any command (`Calls.reached`). It adds undeclared keys while
all keys have one primary. Otherwise, Python checks the first use of each.
"""

cimport cython
from cpython.object cimport PyObject
from libc.stdint cimport uint8_t

from trio_dynomite.commands.repeats import UNCOUNTED
from trio_dynomite.data.inverses import Replaced
from trio_dynomite.data.long_string import LONG

from trio_dynomite.native.buffers cimport add, add_array, as_bytes, release
from trio_dynomite.native.clients cimport ReplicaSet
from trio_dynomite.native.effects cimport Effects
from trio_dynomite.native.fields cimport field_of, read
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.placing cimport Placer
from trio_dynomite.native.records cimport Entry
from trio_dynomite.native.requests cimport ARGUMENTS_MAX
from trio_dynomite.native.ring cimport Place
from trio_dynomite.native.table cimport REGULAR, Command

cdef enum:
    BUDGET = 1 << 20  # after commands with so many bytes, Python runs one, since it checks the script's time
    BYTES_A_CALL = 4096

cdef size_t _UNCOUNTED = UNCOUNTED


@cython.final
cdef class ScriptCalls:
    """Serves the scripts of one node."""

    def __init__(self, Runner runner not None, Tallies tallies not None, calls) -> None:
        self.runner, self.tallies, self.calls = runner, tallies, calls
        self.database, self.reached = field_of(calls, "database"), field_of(calls, "reached")
        self.is_unrestricted = field_of(calls, "is_unrestricted")
        self.effects, self.replaced = field_of(runner.host, "effects"), field_of(runner.host, "replaced")

    def begin(self, host, bint may_write):
        """Return itself for a script or transaction on this keyspace, or None if Python must run all its commands."""
        cdef Runner runner = self.runner
        if host is not runner.host or runner.cache is not None or runner.placer.ring is None:
            return None
        if runner.wants_events or host.wants_events:
            return None
        runner.keyspace.look_at_watchers(host.store)
        runner.keyspace.string_max, self.may_write, self.budget = host.string_max, may_write, BUDGET
        return self

    def run_all(self, host, list entries, in_python) -> tuple:
        """Run the commands of a transaction until their replies exceed `UNCOUNTED`. Return the array so far, the
        number of its replies, and the size of the last. `in_python` takes the entries without a native function."""
        cdef Buffer out = Buffer(NULL, 0, 0)
        cdef int resp = host.resp
        cdef bytes reply
        cdef size_t start, before, done = 0
        try:
            add_array(&out, len(entries))
            start = before = out.size
            for entry in entries:
                if out.size - start > _UNCOUNTED:
                    break
                before, done = out.size, done + 1
                if not (type(entry) is list and _run_queued(self, entry, &out, resp)):
                    self.runner.to_python()
                    reply = in_python(entry)
                    add(&out, <const char*>reply, len(reply))
            return as_bytes(&out), done, out.size - before
        finally:
            release(&out)
            self.runner.keyspace.effects = None
            self.runner.to_python()

    cdef bint run(self, Request* request, Buffer* out) except -1:
        """Run a command, and add its reply in RESP2. Return False if Python must."""
        cdef Runner runner = self.runner
        cdef Keyspace keyspace = runner.keyspace
        cdef Command command = runner.placer.commands.find(request)
        cdef int at
        if self.budget < 0:
            self.budget = BUDGET
            return False
        if not _is_native(command) or read(self.database):
            return False
        effects = read(self.effects) if command.writes else None
        if command.writes and not (self.may_write and (effects is None or type(effects) is Effects)):
            return False
        if not _place(self, command, request):
            return False
        keyspace.now_ms, keyspace.replaced = read(runner.now_ms), read(self.replaced)
        try:
            if not runner.run_natively(<Effects>effects, command, request, out, 2):
                return False
        finally:
            keyspace.replaced = keyspace.effects = None  # also if a record cannot be read
            runner.to_python()
        if not command.calls:
            self.tallies.used.append(command)
        command.calls += 1
        self.budget -= BYTES_A_CALL + out.size
        for at in range(request.count):
            self.budget -= request.sizes[at]
        return True


cdef bint _is_native(Command command) noexcept:
    if command is None or command.form != REGULAR or command.is_internal or command.step != 1:
        return False
    return command.native != NULL or command.on_collection != NULL


cdef void _find_keys(Command command, Request* request) noexcept:
    request.command, request.first, request.step = <PyObject*>command, command.first, 1
    request.last = command.last if command.last > 0 else request.count + command.last


cdef bint _run_queued(ScriptCalls calls, list args, Buffer* out, int resp) except -1:
    """Run a command of a transaction. Return False if Python must."""
    cdef Runner runner = calls.runner
    cdef Request request
    cdef bytes arg
    cdef int at
    if not 0 < len(args) <= ARGUMENTS_MAX:
        return False
    request.count = len(args)
    for at in range(request.count):
        arg = args[at]
        request.args[at], request.sizes[at] = arg, len(arg)
    cdef Command command = runner.placer.commands.find(&request)
    if not _is_native(command):
        return False
    effects = read(calls.effects) if command.writes else None
    if effects is not None and type(effects) is not Effects:
        return False
    _find_keys(command, &request)
    if not _keep(calls, command, &request):
        return False
    runner.keyspace.now_ms, runner.keyspace.replaced = read(runner.now_ms), read(calls.replaced)
    try:
        return runner.run_natively(<Effects>effects, command, &request, out, resp)
    finally:
        runner.keyspace.replaced = None


cdef bint _reach(ScriptCalls calls, bytes key) except -1:
    """Add an undeclared key to those that the script has reached, if `Calls.may_touch` would surely allow it."""
    cdef Runner runner = calls.runner
    cdef Placer placer = runner.placer
    cdef const uint8_t* name = key
    if not read(calls.is_unrestricted) or name[0] == 0xFF or runner.keyspace.is_locked(name, len(key)):
        return False
    if len(placer.replica_sets) > 1 or placer.homes is not None:
        return False
    executor = runner.executor
    if (<ReplicaSet>placer.replica_sets[0]).owner is not executor.replica_set:
        return False
    (<dict?>executor.found)[key] = (<dict?>executor.found_in_turn)[key] = None
    (<set>read(calls.reached)).add(key)
    return True


cdef bint _place(ScriptCalls calls, Command command, Request* request) except -1:
    """Find the keys of a script's request. Return False if it may not use them yet."""
    cdef int at
    _find_keys(command, request)
    for at in range(request.first, request.last + 1):
        key = request.args[at][:request.sizes[at]]
        if key not in <set?>read(calls.reached) and not _reach(calls, key):
            return False
    return _keep(calls, command, request)


cdef bint _keep(ScriptCalls calls, Command command, Request* request) except -1:
    """Find the slot of a request. If it may be undone, keep the records that it writes, as `Undo.keep` does."""
    cdef dict replaced = read(calls.replaced)
    cdef Keyspace keyspace = calls.runner.keyspace
    cdef Entry* entry
    cdef Place place = Place(0, 0)
    cdef int at
    cdef bint keeps = command.writes and replaced is not None
    for at in range(request.last, request.first - 1, -1):
        calls.runner.placer.ring.locate(request.args[at], request.sizes[at], &place)
        key = request.args[at][:request.sizes[at]] if keeps else None
        if keeps and key not in replaced:
            entry = keyspace.table.find(place.slot, request.args[at], request.sizes[at])
            if entry != NULL and entry.value_size > LONG:
                return False  # Python's patch divides it, so that no later script copies it
            replaced[key] = Replaced(place.slot, None if entry == NULL else keyspace.table.record(entry))
    request.slot = place.slot
    return True
