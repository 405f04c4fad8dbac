"""Transactions on keys of any primaries: one node of the datacenter locks the keys, and runs them.

The **commit log** is a hidden list, and its primary is the **transaction coordinator**. A **key lock** is a
hidden record beside a key, written by the key's primary, the **participant**. There is one transaction
coordinator, so there are no deadlocks and no conflicts to retry. `tests/properties/test_locks_model.py` shows
that each of these rules is needed:

1. No command runs on a key whose lock the node knows, and a replica with a lock confirms no read
   (`recalls.py`).
2. Every reply, also of a read, waits until a majority has a later write of the commit log
   (`txn_coordinator.py`).
3. Effects go to their participants only after that commit.
4. A key is not locked or unlocked while the commit log has effects for it that no majority has merged. So a
   lock ends in a later write than these effects.
5. A new transaction coordinator first writes the commit log, which supersedes a commit that nobody
   acknowledged (`commit_log.py`).
6. A participant ignores a call with a lower fencing token than the lock's (`participant.py`).
7. Each request for a lock writes it again, which supersedes an unlock that nobody acknowledged.
8. The first patch of a value from an earlier primary is sent as the whole value, if a write that nobody
   acknowledged may still replace what it builds on (`copies.py`). So its lock sends no excerpt.
9. A transaction coordinator drops its copies if another may have come between (`routing/term.py`).

A large MSET, DEL or read locks its keys in **groups** (`groups.py`). For these rules, a group is one key.
"""
