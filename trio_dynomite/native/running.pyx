"""Run a placed request on this node's copy: by a native function (`commands.pyx`, `collections.pyx`), or else by its
Python function. It never fails to run one.

Native functions work on a copy of the node's clock. `to_python` gives the clock back before Python code runs, and
`to_core` reads it again. So a row of requests of one kind costs no conversions.
"""

cimport cython
from libc.stdint cimport int64_t, uint8_t, uint64_t

from trio_dynomite.commands.repeats import TOO_LARGE, UNCOUNTED
from trio_dynomite.commands.transaction_replies import TransactionReplies
from trio_dynomite.data.record import COUNTS
from trio_dynomite.protocol.replies import error as error_reply

from trio_dynomite.native.buffers cimport Buffer, Packed, add, add_array, add_integer
from trio_dynomite.native.clients cimport ReplicaSet
from trio_dynomite.native.commands cimport ALL, ARRAY, SUM, Native
from trio_dynomite.native.effects cimport Effects
from trio_dynomite.native.eviction cimport Evictor
from trio_dynomite.native.fields cimport assign, field_of, read
from trio_dynomite.native.keyspace cimport EVICTED, EXPIRED, GENERIC, NEW, STRING, Keyspace
from trio_dynomite.native.placing cimport Placer, open_transaction
from trio_dynomite.native.records cimport IS_OBJECT, Entry, Stamp, stamp_as_int, stamp_from_int
from trio_dynomite.native.requests cimport ARGUMENTS_MAX, Request, arguments_of, read_packed
from trio_dynomite.native.ring cimport Place
from trio_dynomite.native.server_cache cimport ServerCache
from trio_dynomite.native.table cimport IRREGULAR, TRANSACTION, Command

cdef size_t _UNCOUNTED = UNCOUNTED
cdef size_t _ELEMENTS_BYTES = 1 << 20  # what a command is expected to take of a large collection
cdef bytes _TOO_LARGE = error_reply(TOO_LARGE)


@cython.final
cdef class Runner:
    """Runs the requests of one core, between `enter` and `leave`."""

    def __init__(self, Placer placer not None, executor, sender, eviction, notice, not_read) -> None:
        """`executor` runs commands in Python on the same store, and `sender` sends the batches of replica sets.
        `notice` calls the blocked commands that wait for written keys. `not_read` is `storage.reads.NOT_READ`."""
        self.keyspace, self.placer, self.executor, self.sender = placer.keyspace, placer, executor, sender
        self.notice, self.not_read = notice, not_read
        self.evictor = Evictor(placer, eviction, sender)
        self.host, self.clock = executor.keyspace, executor.keyspace.clock
        self.last, self.now_ms, self.is_pythons = field_of(self.clock, "last"), field_of(self.clock, "now_ms"), True
        self.lead_ms, self.store = field_of(self.clock, "lead_ms"), field_of(self.host, "store")
        self.string_max, self.event_classes = field_of(self.host, "string_max"), field_of(self.host, "event_classes")
        if isinstance(self.keyspace.table.source, ServerCache):
            self.cache = self.keyspace.table.source

    cdef int enter(self) except -1:
        """Read what Python code may have changed."""
        cdef Keyspace keyspace = self.keyspace
        keyspace.now_ms = self.began_ms = read(self.now_ms)
        keyspace.string_max = read(self.string_max)
        keyspace.look_at_watchers(read(self.store))
        letters = read(self.event_classes)
        if letters is not self.event_letters:
            self.event_letters, self.wants_events = letters, bool(letters)
            keyspace.event_classes = (
                GENERIC * ("g" in letters) | STRING * ("$" in letters) | NEW * ("n" in letters)
                | EXPIRED * ("x" in letters) | EVICTED * ("e" in letters)
            )
        self.is_pythons, self.least_clock, self.has_news = True, 0, False
        if self.placer.scripts:
            self.placer.scripts.clear()
        self.noticed = 0 if keyspace.written is None else len(keyspace.written)
        return 0

    cdef int leave(self) except -1:
        """Leave Python's clock with the newest timestamp, and at the time of its turn."""
        self.to_python()
        if <int64_t>read(self.now_ms) != self.began_ms:
            assign(self.now_ms, self.began_ms)
        self.least_clock = 0
        return 0

    cdef int to_python(self) except -1:
        """Prepare for Python code: update its clock, and publish the events so far."""
        cdef Keyspace keyspace = self.keyspace
        cdef list events = keyspace.events
        cdef Py_ssize_t at
        if not self.is_pythons:
            self.is_pythons = True
            assign(self.last, stamp_as_int(max(keyspace.clock, self.least_clock), keyspace.node))
            assign(self.now_ms, keyspace.now_ms)
        if events:
            keyspace.events, self.has_news = [], True
            for at in range(0, len(events), 2):
                self.host.event(events[at], events[at + 1])
        return 0

    cdef int to_core(self) except -1:
        """Prepare for a native write, or for a change of the time."""
        cdef Stamp last
        if self.is_pythons:
            self.is_pythons = False
            last = stamp_from_int(read(self.last))
            self.keyspace.clock, self.keyspace.node = last.clock, last.node
        return 0

    cdef int keep_time(self) except -1:
        """As `Coordinator.keep_time`."""
        self.to_python()
        self.executor.keep_time()
        return self._follow_time()

    cdef int _follow_time(self) except -1:
        """Take over the time if Python has moved it on."""
        cdef int64_t now_ms = self.clock.now_ms
        if now_ms > self.keyspace.now_ms:
            self.keyspace.now_ms = self.began_ms = now_ms
        return 0

    cdef int make_room(self, Request* request) except -1:
        """Evict keys before a write that runs here. Return 0 if memory is full and no key could be evicted:
        then Python decides about the write."""
        cdef Keyspace keyspace = self.keyspace
        if keyspace.usage is None or keyspace.usage.excess() <= 0:
            return 1
        self.to_core()
        keyspace.clock = max(keyspace.clock, self.least_clock)
        cdef int evicted = self.evictor.make_room(request)
        self.has_news |= self.evictor.has_effects
        return evicted

    cdef int run(self, ReplicaSet replica_set, Request* request, Buffer* out, int resp) except -1:
        """Run a request and append its reply. The effects of a write are added to the replica set's batch."""
        cdef Command command = <Command>request.command
        if command.writes and replica_set.effects is None and not replica_set.is_alone:
            replica_set.effects = replica_set.owner.batch.effects
        cdef size_t grown = self.grown
        cdef int64_t effect_bytes = _bytes_of(replica_set.effects), used = self.keyspace.table.used
        if command.form == TRANSACTION:
            self._run_transaction(replica_set, request, out, resp)
        elif self.cache is not None:
            _run_on_server(self, replica_set, command, request, out, resp)
        elif self.keyspace.table.source is not None:
            _run_on_disk(self, replica_set, command, request, out, resp)
        elif not self.run_natively(replica_set.effects, command, request, out, resp):
            self.call(replica_set, command, request, out, resp)
        self.grown = grown + max(_bytes_of(replica_set.effects) - effect_bytes, self.keyspace.table.used - used, 0)
        if command.writes and (request.last >= request.first + request.step or command.form == TRANSACTION):
            if replica_set.effects is not None:
                replica_set.owner.batch.is_joint = True
        if (
            command.writes and replica_set.effects is not None and not replica_set.is_dirty
            and replica_set.effects.count
        ):
            replica_set.is_dirty = self.has_news = True
            self.sender.dirty.append(replica_set.owner)
        return 0

    cdef int wake(self) except -1:
        """Run the blocked commands that wait for what was written, before any other request runs."""
        cdef list written = self.keyspace.written
        if written is not None and len(written) > self.noticed and self.keyspace.awaited:
            self.to_python()
            self.notice()
            self._follow_time()
            self.noticed = len(written)
        return 0

    cdef int _run_transaction(self, ReplicaSet replica_set, Request* request, Buffer* out, int resp) except -1:
        cdef Packed data
        cdef Request one
        cdef int count = open_transaction(request, &data)
        if self.keyspace.usage is not None:
            self.evictor.owner.found_room()  # else its scripts could be refused for what it writes itself
        if _needs_undo(self, request) or _may_have_expiry_events(self, request):
            self.has_news = True  # its scripts may publish
            return self.call(replica_set, <Command>request.command, request, out, resp)
        cdef size_t start = out.size, before
        cdef bint has_written = False
        add_array(out, count)
        replies = None
        self.is_in_transaction, self.has_held_time = True, False
        try:
            for _ in range(count):
                if not read_packed(&data, &one) or self.placer.place(None, &one) is not replica_set:
                    raise RuntimeError("a transaction has changed since it was checked")
                if replies is not None and not has_written and out.size - start > self.host.reply_max:
                    out.size = start
                    add(out, <const char*>_TOO_LARGE, len(_TOO_LARGE))
                    break
                has_written |= (<Command>one.command).writes
                if replies is not None:
                    _run_counted(self, replies, replica_set, &one, out, resp)
                    continue
                before = out.size
                self.run(replica_set, &one, out, resp)
                if out.size - start > _UNCOUNTED:
                    replies = TransactionReplies(self.host)
                    replies.note((<Command>one.command).spec, arguments_of(&one), out.size - before)
        finally:
            if replies is not None:
                replies.close()
            self.is_in_transaction = False
            if self.has_held_time:
                self.executor.is_in_transaction = False
        return self.keep_time() if self.has_held_time else 0

    # Native functions

    cdef int run_natively(self, Effects effects, Command command, Request* request, Buffer* out, int resp) except -1:
        """Return 0 if the Python function must run the request. Then nothing has changed."""
        cdef Keyspace keyspace = self.keyspace
        cdef size_t before = out.size
        cdef uint64_t hits = keyspace.hits, misses = keyspace.misses
        cdef bint may_use_collection = _may_use_collection(self, command)
        if command.native == NULL and not may_use_collection:
            return 0
        if command.writes:
            self.to_core()
            keyspace.effects, keyspace.clock = effects, max(keyspace.clock, self.least_clock)
        cdef int is_done = command.native != NULL and self._run_on_strings(command, request, out, resp)
        if not is_done and may_use_collection:
            is_done = self._run_on_collection(command, request, out, resp)
        if command.writes:
            keyspace.effects = None
        elif out.size - before > _UNCOUNTED and out.size - before > self.host.reply_max:
            is_done = False
        if not is_done:
            out.size, keyspace.hits, keyspace.misses = before, hits, misses
        elif keyspace.table.source is not None and keyspace.is_followed and keyspace.hits != hits:
            _note_reads(self, command, request)
        return is_done

    cdef int _run_on_strings(self, Command command, Request* request, Buffer* out, int resp) except -1:
        if request.count > command.native.most:
            return 0
        if command.writes and self._has_expiry_event(request.slot, request.args[1], request.sizes[1]):
            return 0
        if command.many == ARRAY or request.last >= request.first + request.step:
            return self._run_for_each(command, request, out, resp)
        return command.native.run(self.keyspace, request.slot, request, out, resp)

    cdef int _run_on_collection(self, Command command, Request* request, Buffer* out, int resp) except -1:
        cdef Place place
        if request.count > command.on_collection.most:
            return 0
        if request.last > request.first:
            self.placer.ring.locate(request.args[request.first + 1], request.sizes[request.first + 1], &place)
            self.keyspace.second_slot = place.slot
        return command.on_collection.run(self.keyspace, request.slot, request, out, resp)

    cdef int _run_for_each(self, Command command, Request* request, Buffer* out, int resp) except -1:
        """Run a command for each of its keys, and join the replies."""
        cdef int step = request.step, at = 1, total = 0
        cdef Place[ARGUMENTS_MAX] places
        cdef Entry* entry
        cdef Request one
        cdef size_t before
        cdef Native* native = command.native
        # Everything that could stop a write is checked first: Python would repeat it for all keys.
        while at < request.count:
            self.placer.ring.locate(request.args[at], request.sizes[at], &places[at])
            entry = self.keyspace.table.find(places[at].slot, request.args[at], request.sizes[at])
            if entry != NULL and entry.form & IS_OBJECT:
                # Only the first key may be a collection, since nothing has changed yet if its function declines.
                if at > 1 or command.many != SUM or not _may_use_collection(self, command):
                    return 0
                native = command.on_collection
            if command.writes and self._has_expiry_event(places[at].slot, request.args[at], request.sizes[at]):
                return 0
            at += step
        if command.many == ARRAY:
            add_array(out, request.count - 1)
        before = out.size
        one.count = 1 + step
        at = 1
        while at < request.count:
            if out.size - before > _UNCOUNTED:  # only MGET keeps its replies
                return 0
            one.args[1], one.sizes[1] = request.args[at], request.sizes[at]
            if step == 2:
                one.args[2], one.sizes[2] = request.args[at + 1], request.sizes[at + 1]
            if not native.run(self.keyspace, places[at].slot, &one, out, resp):
                assert not command.writes or native != command.native
                return 0
            native = command.native
            if command.many == SUM:
                total += out.data[before + 1] == c"1"  # the reply was :0 or :1
            if command.many != ARRAY:
                out.size = before
            at += step
        if command.many == SUM:
            add_integer(out, total)
        elif command.many == ALL:
            add(out, b"+OK\r\n", 5)
        return 1

    cdef bint _has_expiry_event(self, int slot, const uint8_t* key, size_t size) except -1:
        """Whether a key has expired unnoticed, and somebody wants to hear of that. Python publishes it."""
        return self.keyspace.event_classes & (EXPIRED | NEW) and self.keyspace.is_due(slot, key, size)

    # Python functions

    cdef int call(self, ReplicaSet replica_set, Command command, Request* request, Buffer* out, int resp) except -1:
        """Let the executor run a command. In the frequent case, which has one key and no events, all that it
        would do is to set four fields."""
        cdef list args = (self.placer.words if command.form == IRREGULAR else None) or arguments_of(request)
        cdef bytes reply
        host = self.host
        self.to_python()
        if command.has_one_key and not self.wants_events:
            host.key, host.slot, host.resp = args[command.first], request.slot, resp
            if command.writes:
                host.looked, host.effects = self.not_read, replica_set.effects
            else:
                host.looked = None
            try:
                reply = command.spec.handler(host, args)
            except Exception as error:
                reply = self.executor.failed(command.spec, error)
            if <size_t>len(reply) > _UNCOUNTED:
                reply = self.executor.unless_too_long(command.spec, reply)
        else:
            owner = replica_set.owner
            if self.is_in_transaction:
                self.executor.is_in_transaction = self.has_held_time = True
            reply = self.executor.execute(command.spec, args, resp, owner, owner.batch if command.writes else None)
            self.has_news |= self.wants_events or (command.form == IRREGULAR and _may_have_sent(self, command))
            self._follow_time()
        return add(out, <const char*>reply, len(reply))


cdef bint _may_have_expiry_events(Runner runner, Request* request) except -1:
    """Like `Runner._has_expiry_event`, for all keys of a transaction. Python lets them expire before it begins."""
    cdef Keyspace keyspace = runner.keyspace
    cdef Place place
    cdef int at
    if not keyspace.event_classes & (EXPIRED | NEW):
        return False
    for at in range(request.first, request.last + 1):
        runner.placer.ring.locate(request.args[at], request.sizes[at], &place)
        if keyspace.table.held(place.slot, request.args[at], request.sizes[at]) == NULL:
            if keyspace.table.source is not None:
                return True
        elif keyspace.is_due(place.slot, request.args[at], request.sizes[at]):
            return True
    return False


cdef int _run_counted(
    Runner runner, replies, ReplicaSet replica_set, Request* request, Buffer* out, int resp
) except -1:
    """Run a command of a transaction, unless its `replies` would repeat too much."""
    spec, args = (<Command>request.command).spec, arguments_of(request)
    cdef size_t before = out.size
    cdef bytes refusal = replies.refusal(spec, args)
    if refusal is not None:
        return add(out, <const char*>refusal, len(refusal))
    if request.count > 2 and not (<Command>request.command).writes:  # only Python counts what it repeats itself
        runner.call(replica_set, <Command>request.command, request, out, resp)
        runner.has_news |= runner.cache is not None and runner.cache.has_others_changed()
    else:
        runner.run(replica_set, request, out, resp)
    replies.note(spec, args, out.size - before)
    return 0


cdef bint _needs_undo(Runner runner, Request* request) except -1:
    """Whether a transaction has a write, and names values that may be too large. Only Python can undo it."""
    cdef Packed data
    cdef Request one
    cdef bint writes = False
    cdef size_t size = 0
    for _ in range(open_transaction(request, &data)):
        if read_packed(&data, &one) and runner.placer.place(None, &one) is not None:
            writes |= (<Command>one.command).writes
            size += _bytes_named(runner, &one)
    return writes and size > _UNCOUNTED


cdef size_t _bytes_named(Runner runner, Request* request) except? 0:
    """Estimate what a placed request takes of its values. Only the core knows them without the disk."""
    cdef Place place = Place(request.slot, 0)
    cdef Entry* entry
    cdef size_t size = 0
    cdef int at = request.first
    while at <= request.last:
        if at > request.first:
            runner.placer.ring.locate(request.args[at], request.sizes[at], &place)
        entry = runner.keyspace.table.held(place.slot, request.args[at], request.sizes[at])
        if entry == NULL:
            size += 0 if runner.keyspace.table.source is None else _ELEMENTS_BYTES
        elif entry.form & IS_OBJECT:
            size += _bytes_taken((<Command>request.command).spec, runner.keyspace.table.record(entry)[COUNTS])
        else:
            size += entry.value_size
        at += request.step
    return size


cdef size_t _bytes_taken(spec, body) except? 0:
    if spec.has_one_key and "denyoom" in spec.flags:  # it only adds
        return 0
    cdef size_t size = getattr(body, "core_size", 0) or _UNCOUNTED // 2
    return size if spec.may_slice else min(size, _ELEMENTS_BYTES)


cdef inline int64_t _bytes_of(Effects effects) noexcept:
    return 0 if effects is None else effects.buffer.size


cdef inline bint _may_use_collection(Runner runner, Command command) noexcept:
    return (
        command.on_collection != NULL and not runner.wants_events and runner.cache is None
        and runner.keyspace.merger is not None
    )


cdef bint _may_have_sent(Runner runner, Command command) except -1:
    """A script may publish, but not by a native function."""
    return command is not runner.placer.commands.evalsha or runner.host.scripts.calls.has_run


cdef int _note_reads(Runner runner, Command command, Request* request) except -1:
    """The entries of a table that is a cache have no room for uses, so `HotKeys` has them."""
    cdef int at = request.first
    if not command.writes and runner.host.accesses is not None:
        while at <= request.last:
            runner.host.accesses.note_read(request.slot, request.args[at][:request.sizes[at]])
            at += request.step
    return 0


cdef int _run_on_disk(
    Runner runner, ReplicaSet replica_set, Command command, Request* request, Buffer* out, int resp
) except -1:
    """Run a command. A record that cannot be read fails only this request."""
    cdef size_t before = out.size
    cdef bytes reply
    try:
        if runner.run_natively(replica_set.effects, command, request, out, resp):
            return 0
    except Exception as error:
        out.size, runner.keyspace.effects = before, None
        runner.to_python()
        reply = runner.executor.failed(command.spec, error)
        return add(out, <const char*>reply, len(reply))
    return runner.call(replica_set, command, request, out, resp)


cdef int _run_on_server(
    Runner runner, ReplicaSet replica_set, Command command, Request* request, Buffer* out, int resp
) except -1:
    """Run a command by its native function if all its keys are in the table, or else by its Python function."""
    cdef ServerCache cache = runner.cache
    cdef bint is_native = command.native != NULL, is_blind = is_native and cache.begin_overwrite(request)
    cdef Place place = Place(request.slot, 0)
    cdef int at = request.first
    while is_native and at <= request.last:
        if at > request.first:
            runner.placer.ring.locate(request.args[at], request.sizes[at], &place)
        is_native = cache.table.held(place.slot, request.args[at], request.sizes[at]) != NULL
        at += request.step
    try:
        if not (is_native and runner.run_natively(replica_set.effects, command, request, out, resp)):
            runner.call(replica_set, command, request, out, resp)
            runner.has_news |= cache.has_others_changed()
    finally:
        if is_blind:
            cache.end_overwrite(request)
    return 0
