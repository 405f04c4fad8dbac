"""The methods for users and their permissions."""

from typing import Any

from trio_dynomite.client.arguments import natural, password_rules, rules
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import denials, ok, text, texts, user_facts
from trio_dynomite.client.spec import Keys, Sender, Value, Words, command_method


class AccessMethods[S: (str, bytes)](Sender[S]):
    """Commands on users and their permissions."""

    @command_method
    def acl_setuser(
        self,
        username: str,
        enabled: bool = False,
        nopass: bool = False,
        passwords: Keys | None = None,
        hashed_passwords: Keys | None = None,
        categories: Keys | None = None,
        commands: Keys | None = None,
        keys: Keys | None = None,
        channels: Keys | None = None,
        selectors: list[Any] | None = None,
        reset: bool = False,
        reset_keys: bool = False,
        reset_channels: bool = False,
        reset_passwords: bool = False,
    ) -> bool:
        """Create a user, or add rules to an existing one. Returns True.

        Args:
            enabled: Whether the user may log in. Without it, an existing user is switched off.
            nopass: Accept any password.
            passwords, hashed_passwords: Each begins with "+" to add it, or "-" to remove it. Hashes are
                SHA-256.
            categories, commands: Each begins with "+" to allow it, or "-" to forbid it: "+@read", "-keys".
            keys, channels: Glob patterns of those that the user may use.
            selectors: Further permissions, as pairs of a command's rule and a pattern of keys.
            reset, reset_keys, reset_channels, reset_passwords: First drop all rules, or those of one kind.

        Raises:
            DataError: A rule lacks its sign, or `nopass` comes with passwords.
        """
        words: Words = [b"ACL", b"SETUSER", username]
        if reset:
            words.append(b"RESET")
        if reset_keys:
            words.append(b"RESETKEYS")
        if reset_channels:
            words.append(b"RESETCHANNELS")
        if reset_passwords:
            words.append(b"RESETPASS")
        words += (
            "on" if enabled else "off",
            *password_rules(passwords, hashed_passwords, nopass),
            *rules(categories, commands, keys, channels, selectors),
        )
        return self._run(COMMANDS["acl|setuser"], words, None, ok)

    @command_method
    def acl_getuser(self, username: str) -> dict[str, Any] | None:
        """A user's rules as a dict, or None if there is no such user."""
        return self._run(COMMANDS["acl|getuser"], (b"ACL", b"GETUSER", username), None, user_facts)

    @command_method
    def acl_deluser(self, *username: str) -> int:
        """Remove users, and end their connections. Returns how many of them existed."""
        return self._run(COMMANDS["acl|deluser"], (b"ACL", b"DELUSER", *username), None, None)

    @command_method
    def acl_users(self) -> list[str]:
        """The names of all users."""
        return self._run(COMMANDS["acl|users"], (b"ACL", b"USERS"), None, texts)

    @command_method
    def acl_list(self) -> list[str]:
        """A line of rules for each user, as an ACL file has it."""
        return self._run(COMMANDS["acl|list"], (b"ACL", b"LIST"), None, texts)

    @command_method
    def acl_whoami(self) -> str:
        """The user as whom this client has logged in."""
        return self._run(COMMANDS["acl|whoami"], (b"ACL", b"WHOAMI"), None, text)

    @command_method
    def acl_dryrun(self, username: str, *args: Value) -> S:
        """OK if a user may run the command with the words `args`, or else the reason. Nothing runs."""
        return self._run(COMMANDS["acl|dryrun"], (b"ACL", b"DRYRUN", username, *args), None, None)

    @command_method
    def acl_cat(self, category: str | None = None) -> list[str]:
        """The categories that rules can name, or the commands in one of them."""
        words: Words = [b"ACL", b"CAT"]
        if category is not None:
            words.append(category)
        return self._run(COMMANDS["acl|cat"], words, None, texts)

    @command_method
    def acl_genpass(self, bits: int | None = None) -> str:
        """A random password in hexadecimal digits, of 256 bits or of `bits`."""
        words: Words = [b"ACL", b"GENPASS"]
        if bits is not None:
            words.append(natural(bits, 4096))
        return self._run(COMMANDS["acl|genpass"], words, None, text)

    @command_method
    def acl_log(self, count: int | None = None) -> list[dict[str, Any]]:
        """A dict for each of the latest `count` refused commands and logins, the newest first."""
        words: Words = [b"ACL", b"LOG"]
        if count is not None:
            words.append(natural(count))
        return self._run(COMMANDS["acl|log"], words, None, denials)

    @command_method
    def acl_log_reset(self) -> bool:
        """Empty the list of `acl_log`. Returns True."""
        return self._run(COMMANDS["acl|log"], (b"ACL", b"LOG", b"RESET"), None, ok)

    @command_method
    def acl_load(self) -> bool:
        """Let a Redis replace all users by those in its ACL file. trio-dynomite refuses this."""
        return self._run(COMMANDS["acl|load"], (b"ACL", b"LOAD"), None, ok)

    @command_method
    def acl_save(self) -> bool:
        """Let a Redis write all users to its ACL file. trio-dynomite refuses this."""
        return self._run(COMMANDS["acl|save"], (b"ACL", b"SAVE"), None, ok)

    @command_method
    def acl_help(self) -> list[str]:
        """The server's own description of ACL, line by line."""
        return self._run(COMMANDS["acl|help"], (b"ACL", b"HELP"), None, texts)
