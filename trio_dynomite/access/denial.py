"""The reasons for refusing a request, with Redis's error texts, because clients parse them.

Errors for the client name no key and no channel, so that it cannot probe for them. Those for an administrator
(ACL DRYRUN) do. Source: `getAclErrorMessage` in Valkey's `acl.c`.
"""

import enum

from attrs import frozen

from trio_dynomite.protocol.replies import text_of

NOT_AUTHENTICATED = "NOAUTH Authentication required."


class Reason(enum.IntEnum):
    """The permission that a user lacks. If selectors give several reasons, the highest one is reported."""

    DATABASE = 1
    COMMAND = 2
    KEY = 3
    CHANNEL = 4
    PATTERN = 5  # the right to read every key, which SORT with BY or GET needs; not of a selector, not logged
    AUTH = 6  # in the log only: a wrong password


_WORDS = {
    Reason.DATABASE: "No permissions to access database",
    Reason.KEY: "No permissions to access a key",
    Reason.CHANNEL: "No permissions to access a channel",
}
_SINCE_QUEUED = {
    Reason.COMMAND: "no permission to execute the command or subcommand",
    Reason.KEY: "no permission to touch the specified keys",
    Reason.CHANNEL: "no permission to access one of the channels used as arguments",
}


@frozen
class Denial:
    """A request that a user may not send."""

    reason: Reason
    user: bytes
    command: str
    """The spec's name."""
    object: bytes
    """The forbidden key, channel or database; for a command its name, for a pattern the option with it."""

    @property
    def reply(self) -> str:
        """The error for the client."""
        return self._pattern() if self.reason is Reason.PATTERN else f"NOPERM {self._words()}"

    @property
    def reply_since_queued(self) -> str:
        """The error in EXEC's reply for a command that was still allowed when it was queued."""
        if self.reason is Reason.PATTERN:
            return self._pattern()
        why = _SINCE_QUEUED.get(self.reason, "no permission")
        return (
            "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call."
            f" This command is no longer allowed for the following reason: {why}"
        )

    @property
    def all_words(self) -> str:
        """The error for an administrator, who may see the names of keys and channels."""
        who, what = text_of(self.user), text_of(self.object)
        if self.reason is Reason.COMMAND:
            return self._words()
        if self.reason is Reason.DATABASE:
            return f"User {who} has no permissions to access database {what}"
        return f"User {who} has no permissions to access the '{what}' {self.reason.name.lower()}"

    def _words(self) -> str:
        if self.reason is Reason.COMMAND:
            return f"User {text_of(self.user)} has no permissions to run the '{self.command}' command"
        return _WORDS[self.reason]

    def _pattern(self) -> str:
        return f"ERR {text_of(self.object)} option of SORT denied due to insufficient ACL permissions."
