# Blocking pops that run or wait here. A part of `core.pyx`; `server/waiting_pops.py` says who keeps one that waits.
#
# The core serves only the head of a wait queue, and stops at the first key where it cannot. Python calls the queues
# afterwards in any case. So the order is that of Python alone.

cdef int _need_of_pop(Core core, Client client, ReplicaSet replica_set, Request* request) except? -100:
    """As `Core._need`, for a request of `Placer.place_pop` whose records are here. WAITING: it may wait here."""
    cdef Supply supply = EMPTY
    cdef int at = request.first
    while supply == EMPTY and at <= request.last:
        supply = core.placer.supply_at(request, at)
        at += 1
    if supply == UNSURE or (supply == FULL and core.keyspace.is_awaited(request.args[at - 1], request.sizes[at - 1])):
        return DECLINED
    cdef int need = core._need(client, replica_set, request)
    if supply == FULL:
        return DECLINED if need == AWAY else need
    if need < 0 or request.end != core.end or client.division is not None or client.until_ms != INFINITY:
        return DECLINED
    return DECLINED if core.runner.wants_events or core.placer.homes is not None else WAITING


cdef bint _begin_to_wait(Core core, Client client, ReplicaSet replica_set, const uint8_t* at, Request* request) except -1:
    """Enter the pop at `at` in its queues. Return False if Python must take it."""
    spec = (<Command>request.command).spec
    pop = core.make_pop(client, replica_set.owner, spec, arguments_of(request), at[:request.end - at])
    if not pop.wait(core.now_ns / 1e9):
        return False
    core.keyspace.look_at_watchers(core.runner.host.store)  # it lists written keys from now on
    return True


cdef int _wake(Core core) except -1:
    """Run the blocked commands that wait for what was written, before any other request runs."""
    cdef list written = core.keyspace.written
    cdef Py_ssize_t at = core.runner.noticed
    while written is not None and at < len(written) and core.keyspace.awaited and _serve_queue(core, written[at]):
        at += 1
    return core.runner.wake()


cdef bint _serve_queue(Core core, bytes key) except -1:
    """Run the pops at the head of a key's queue while it has something. Return False if Python must go on."""
    cdef list queue = core.keyspace.awaited.get(key)
    cdef Supply supply = FULL
    while queue and supply == FULL:
        pop = queue[0].in_core
        supply = UNSURE if pop is None else _run_pop(core, pop, key)
    return supply != UNSURE


cdef Supply _run_pop(Core core, object pop, bytes key) except? UNSURE:
    """Run a waiting pop if this key is FULL for it. This happens within another client's request."""
    cdef Client client = pop.client
    cdef list args = pop.args
    cdef Request request
    cdef bytes word
    cdef int at
    if not (core.is_on and client.is_free) or core.pauses_writes:
        return UNSURE
    request.count = len(args)
    for at in range(request.count):
        word = args[at]
        request.args[at], request.sizes[at] = word, len(word)
    core.placer.place(None, &request)
    cdef ReplicaSet replica_set = core.placer.place_pop(None, &request)
    if replica_set is None or replica_set.owner is not pop.replica_set:
        return UNSURE
    cdef Supply supply = core.placer.supply_at(&request, args.index(key, request.first))
    if supply != FULL:
        return supply
    cdef int need = core._need_on(client, replica_set, &request)
    if need < 0:
        return UNSURE
    cdef Py_ssize_t first = replica_set.batch_size() if need else 0
    core._reply_to(replica_set, &request, client.resp)
    if need:
        replica_set.mark_quorum(first)
    pop.ran(as_bytes(&core.reply), need)
    return FULL
