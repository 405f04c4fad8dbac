"""What a node concludes about its data when it starts.

It compares what its directory has noted (`last_run.py`, `members_file.py`), or what its last run in the same
process knew, with what its storage has. Processes and the simulator only supply these values.
"""

from attrs import evolve, field, frozen

from trio_dynomite.membership.stored import decode_stored, is_beside_disks

COMPLETE = "complete"
"""The files have every write."""
WRITTEN = "written"
"""The operating system has every write, so they are lost only with the machine."""
BEHIND = "behind"
"""The files may lack writes: they are a snapshot of a running node, or a backup."""
NOTE_S = 1.0
"""Between two notes of the write counter. After a kill, only a copy from before the last one is noticed."""
FIRST_NOTE_S = 0.25
"""The same until there is a counter. An empty server soon gets one, and no loss is noticed without it."""


@frozen
class LastRun:
    """What a node's directory says about its last run."""

    engine: str
    state: str
    boot: str = ""
    place: str = field(default="", kw_only=True)
    """Where the data is, if not in the directory."""
    write_counter: int = field(default=0, kw_only=True)
    """`Store.write_counter` when the note was written; 0 if it is unknown."""

    def is_whole(self, boot: str) -> bool:
        """Whether the files should have every write, if the machine is in this boot now."""
        return self.state == COMPLETE or (self.state == WRITTEN and self.boot == boot)


@frozen
class Start:
    """The conclusions so far. Each method returns them with more evidence."""

    may_lack_writes: bool = False
    """The records may be older than the last write that the node acknowledged."""
    has_lost_data: bool = False
    """A file was damaged, the storage has gone back before `write_counter`, or the data was only in memory
    and other nodes may keep theirs."""
    write_counter: int = 0
    """The storage had at least this `Store.write_counter`."""
    members: bytes = b""
    """The last members of the node, with whatever storage."""
    has_new_engine: bool = field(default=False, kw_only=True)
    """The node has last run with another engine, so members in this one's storage are older."""
    is_unsaved: bool = field(default=False, kw_only=True)
    """The node has lost its data only because it had no snapshot yet, or never syncs. No file was damaged."""
    lost_files: str = ""
    """What the files in the node's directory have lost although the settings promise it; "" if nothing."""
    other_data: str = ""
    """Describes data that another engine has left in the node's directory."""
    is_superseded: bool = False
    """Whether that engine has run since the records were written, so that its data is newer."""

    @property
    def is_whole(self) -> bool:
        """Whether nothing shows a loss. Otherwise, a stop before the node serves must keep the signs."""
        return not (self.may_lack_writes or self.has_lost_data)

    def behind_if(self, is_behind: bool) -> Start:
        """Add a sign that the storage lacks writes."""
        return evolve(self, may_lack_writes=self.may_lack_writes or is_behind)

    def beside(self, other_data: str, *, is_newer: bool) -> Start:
        """Add what another engine has left."""
        return evolve(self, other_data=other_data, is_superseded=is_newer)

    def after(self, last: LastRun | None, members: bytes, *, engine: str, place: str, boot: str) -> Start:
        """Add the directory's note and its copy of the members. The other arguments describe this run."""
        if last is None:
            return self
        start = self.behind_if(last.engine != engine or not last.is_whole(boot))
        is_same_storage = (last.engine, last.place) == (engine, place)
        if self.lost_files and is_same_storage and last.state == WRITTEN and last.boot != boot:
            # A power failure tears logs. If it has taken more than it may, `on_disk` finds that.
            start = evolve(start, has_lost_data=False, lost_files="")
        write_counter = last.write_counter if is_same_storage else start.write_counter
        return evolve(
            start,
            write_counter=write_counter,
            members=members,
            has_new_engine=last.engine not in ("", engine),
        )

    def remembering(self, members: bytes) -> Start:
        """Add the directory's members, if the node's data has ended with its last run."""
        if not is_beside_disks(members):
            return self
        return evolve(self, may_lack_writes=True, has_lost_data=True, members=members)

    def without_snapshot(self, members: bytes) -> Start:
        """Add that there is no snapshot. A node that was killed before its first one has lost all its data.

        It had none to lose if its members name no cluster yet."""
        if not (self.may_lack_writes and (decode_stored(members).founders or is_beside_disks(members))):
            return self
        return evolve(self, has_lost_data=True, is_unsaved=not self.has_lost_data, members=members)

    def on_server(self, write_counter: int, *, has_restarted: bool) -> Start:
        """Add what the storage server has. After a restart, its files may have lacked the last writes."""
        has_lost_data = self.has_lost_data or write_counter < self.write_counter
        return evolve(self, has_lost_data=has_lost_data).behind_if(has_lost_data or has_restarted)

    def on_disk(self, write_counter: int, *, counts_unsynced: bool = False) -> Start:
        """Add what the files in the node's directory have, unless a loss is known already.

        If the counter `counts_unsynced` writes, a power failure is expected to set it back."""
        if write_counter >= self.write_counter or self.has_lost_data:
            return self
        if counts_unsynced and self.may_lack_writes:
            return evolve(self, has_lost_data=True, is_unsaved=True)
        return self.without("files are missing, or older than the node's last run")

    def without(self, lost_files: str) -> Start:
        """Add a loss in these files."""
        return evolve(self, may_lack_writes=True, has_lost_data=True, lost_files=lost_files)

    def next_run(self, write_counter: int, members: bytes, *, has_caught_up: bool) -> Start:
        """Begin anew, from the end of a run that has lost its storage server, which may have restarted."""
        has_lost_data = self.has_lost_data and not has_caught_up
        return Start(True, has_lost_data, write_counter or self.write_counter, members or self.members)

    def newer_members(self, stored: bytes) -> bytes:
        """Choose between the storage's members and the copy."""
        is_outdated = self.has_lost_data or self.has_new_engine
        return (self.members or stored) if is_outdated else (stored or self.members)
