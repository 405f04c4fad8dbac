"""When the leader makes a backup, and when it reports that there is none. Times are Unix seconds."""

from attrs import define

from trio_dynomite.config.backup import Backup

_AGAIN_S, _SELDOM_S = 60.0, 3600.0
"""After so long, a failed backup is repeated, and the destination is read again."""


@define
class Schedule:
    """What one node knows while it is the leader."""

    settings: Backup
    since_s: float
    newest_s: float = 0.0
    """When the newest backup of the cluster began; 0: it has none."""
    failure: str = ""
    failed_s: float = 0.0
    """Of the last attempt. Only a backup that began later makes up for it."""
    look_s: float = 0.0
    """When `is_due` must be asked."""

    def is_due(self, newest_s: float, now_s: float) -> bool:
        """Take what the destination has. Intervals count from 1970, so a restart delays no backup."""
        every_s = self.settings.every
        if newest_s > self.failed_s:
            self.failure = ""
        self.newest_s, self.look_s = newest_s, now_s + _SELDOM_S
        if not every_s:
            return False
        self.look_s = min(self.look_s, (now_s // every_s + 1) * every_s)
        return bool(self.failure) or now_s // every_s > newest_s // every_s

    def made(self, began_s: float) -> None:
        """Note a new backup."""
        self.newest_s, self.failure = began_s, ""

    def failed(self, why: str, now_s: float) -> None:
        """Note that an attempt has failed."""
        self.failure, self.failed_s = why, now_s
        self.look_s = now_s + min(self.settings.every or _AGAIN_S, _AGAIN_S)

    def why_old(self, now_s: float) -> str:
        """Return which limit the age of the newest backup exceeds; "" if none."""
        age_s, every_s = now_s - (self.newest_s or self.since_s), self.settings.every
        if every_s:
            return "twice backup.every" if age_s > 2 * every_s + _AGAIN_S else ""
        return "backup.max_age" if 0 < self.settings.max_age < age_s else ""
