"""The users of the admin pages and their credentials."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("users", key="id", renamed={"user_id": "id"})
class UserRow(Struct, frozen=True):
    """A person who can log in to the admin pages. IDs are never reused."""

    user_id: int
    username: str
    role: str
    can_vote: bool
    is_disabled: bool = False
    password_hash: str = ""
    """In PHC string format, or "" if the user has no password."""
    totp_secret: bytes = b""
    """Encrypted, or empty if the user has no authenticator app."""
    totp_step: int = 0
    """The time step of the last accepted one-time code."""
    recovery_codes: str = ""
    """The hashes of the unused recovery codes, in hex and separated by spaces."""
    last_login_ms: int = 0
    """0 if the user has never logged in."""


@StoredIn("passkeys", key="credential_id")
class PasskeyRow(Struct, frozen=True):
    """A WebAuthn credential."""

    credential_id: bytes
    user_id: int
    hostname: str
    """The relying party ID. Browsers offer the passkey only on this host."""
    label: str
    public_key: bytes
    sign_count: int
    challenge_ms: int
    """When the last accepted challenge was issued."""


class PasskeyTable(FeatureTable):
    """Access to the passkeys of one kind of user."""

    _passkey_table: str

    def save_passkey(self, passkey: PasskeyRow) -> None:
        """Insert or replace a passkey."""
        self._save(passkey, table=self._passkey_table)

    def get_passkey(self, credential_id: bytes) -> PasskeyRow | None:
        """Return the passkey with this ID, or None."""
        return self._select_one(PasskeyRow, "WHERE credential_id = ?", (credential_id,), table=self._passkey_table)

    def list_passkeys(self, user_id: int) -> list[PasskeyRow]:
        """Return a user's passkeys, by label."""
        clauses = "WHERE user_id = ? ORDER BY label, credential_id"
        return self._select(PasskeyRow, clauses, (user_id,), table=self._passkey_table)

    def delete_passkey(self, user_id: int, credential_id: bytes) -> None:
        """Delete a passkey if it belongs to this user."""
        self._execute(
            f"DELETE FROM {self._passkey_table} WHERE user_id = ? AND credential_id = ?", (user_id, credential_id)
        )


class UserTable(PasskeyTable):
    """Access to the `users` and `passkeys` tables."""

    _passkey_table = "passkeys"

    def add(self, user_id: int, username: str, role: str, *, can_vote: bool) -> UserRow:
        """Store a new user without credentials."""
        user = UserRow(user_id, username, role, can_vote)
        self._insert(user)
        return user

    def update(self, user: UserRow) -> None:
        """Overwrite a stored user."""
        self._update(user)

    def record_login(self, user_id: int, now_ms: int) -> None:
        """Set the time of a user's last login."""
        self._execute("UPDATE users SET last_login_ms = ? WHERE id = ?", (now_ms, user_id))

    def get(self, user_id: int) -> UserRow | None:
        """Return the user with this ID, or None."""
        return self._select_one(UserRow, "WHERE id = ?", (user_id,))

    def find(self, username: str) -> UserRow | None:
        """Return the user with this normalized name, or None."""
        return self._select_one(UserRow, "WHERE username = ?", (username,))

    def list_all(self) -> list[UserRow]:
        """Return all users, oldest first."""
        return self._select(UserRow, "ORDER BY id")

    def delete(self, user_id: int) -> None:
        """Delete a user and their passkeys."""
        self._execute("DELETE FROM passkeys WHERE user_id = ?", (user_id,))
        self._execute("DELETE FROM users WHERE id = ?", (user_id,))
