# Clients that watch keys, track them, or are within a transaction. A part of `core.pyx`.
#
# Their state stays in their sessions. So Python can take over at any request, and the core only calls it.

cdef bint _answer_in_session(Core core, Client client, Command command, const uint8_t* at, Request* request) except -1:
    """Let the session answer the request at `at` now (`server/shortcuts.py`). Return False if it cannot."""
    cdef Tallies tallies = core.tallies
    cdef bint is_queued = client.is_queueing
    if command is None or client.division is not None or not core.placer.is_within_limits(request):
        return False
    core.runner.to_python()
    cdef bytes reply = core.shortcuts.answer(client.session, client, arguments_of(request))
    if reply is None:
        return False
    add(&client.out, <const char*>reply, len(reply))
    client.last = command
    if is_queued:  # EXEC counts it as a command
        tallies.count_requests(client, 1)
    else:
        tallies.count(command)
        tallies.lap(client, at, request.end - at)
    return True


cdef inline bint _is_for_session(Client client, Command asked, Request* request, const uint8_t* end) noexcept:
    """Whether a request is one of `_answer_in_session`. MULTI is, if its commands have yet to come."""
    if client.is_queueing:
        return asked is None or asked.form != EXEC
    return asked is not None and (asked.form == SESSION or (asked.form == MULTI and request.end == end))


cdef ReplicaSet _place_transaction(Core core, Client client, Request* request):
    """Place the transaction of a MULTI that has all its commands behind it, or that of an EXEC."""
    if not (client.is_watching or client.is_queueing):
        return core.placer.place_transaction(client, request, core.end, ())
    if client.division is not None or not core.shortcuts.may_execute(client.session):
        return None
    watched = client.session.state.watched
    if watched and core.runner.cache is not None:
        return None  # only Python waits for a storage server to tell the versions
    if client.is_queueing:
        return core.placer.place_queued(client, request, client.session.state.transaction.requests, watched)
    return core.placer.place_transaction(client, request, core.end, watched)


cdef int _take_over_transaction(Core core, Client client, ReplicaSet replica_set, Request* request) except? -100:
    """As `Core._need`, for a transaction of which the session has a part. Unless it is declined, it must be taken.

    Watched keys are checked here, so it must run here and now. Python answers if one has changed."""
    cdef int need = core._need(client, replica_set, request)
    if need == DECLINED or need == LATER or (need == AWAY and client.session.state.watched):
        return DECLINED
    core.runner.to_python()
    return need if core.shortcuts.hand_over(client.session, client) else DECLINED


cdef int _lap_of_exec(Core core, Client client) except -1:
    """End the lap of a transaction that came in pieces. Its requests were counted as they came."""
    cdef int queued = core.tallies.number - 1
    core.tallies.lap(client, core.placer.spelled.data, core.placer.spelled.size)
    return core.tallies.count_requests(client, -queued)


cdef int _need_in_mode(Core core, Client client, Command asked, ReplicaSet replica_set, Request* request) except? -100:
    """As `Core._need`. No reply may wait: an invalidation could overtake it."""
    if asked.form != REGULAR or client.division is not None or replica_set is core.placer.several:
        return DECLINED
    if client.is_watching and not asked.writes and not _is_as_new_as_versions(core, client, replica_set, request):
        return DECLINED
    return DECLINED if core._need(client, replica_set, request) else 0


cdef bint _is_as_new_as_versions(Core core, Client client, ReplicaSet replica_set, Request* request) except -1:
    """Whether this node answers a read as `atomic.versions` promises: as the primary, at the write level."""
    cdef int acks = replica_set.acks[client.write_level]
    return acks == 0 or (acks > 0 and client.write_level == DC_QUORUM and core._is_leased(replica_set, request))


cdef int _remember(Client client, Request* request) except -1:
    """Have the keys of a read tracked, after its reply: that may invalidate others."""
    cdef size_t marked = 0 if client.prefix is None else len(client.prefix)
    cdef list keys = []
    cdef int at = request.first
    while at <= request.last:
        keys.append(request.args[at][marked:request.sizes[at]])
        at += request.step
    client.remember(keys)
    return 0
