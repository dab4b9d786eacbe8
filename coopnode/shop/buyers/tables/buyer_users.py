"""Buyers who sign in on this site, with their sign-in links, sessions and passkeys. Nothing is shared with admins."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.rows import StoredIn
from coopnode.shop.users.tables.users import PasskeyTable

_ACCOUNT_TABLES = ("buyer_addresses", "buyer_checkouts")
_WHERE_UNUSED = "WHERE created_at_ms >= ? AND email <> ''"


@StoredIn("buyer_users", key="id", renamed={"user_id": "id"})
class BuyerUserRow(Struct, frozen=True):
    """A person who can sign in to a buyer account."""

    user_id: int
    account_id: int
    """Their personal account, which owns orders, addresses and lists."""
    email: str
    """Verified, in lowercase."""
    name: str
    phone: str
    created_at_ms: int
    last_sign_in_ms: int


@StoredIn("buyer_sign_in_links", key="id", renamed={"link_id": "id"})
class SignInLinkRow(Struct, frozen=True):
    """A request for a sign-in link. The link's token is derived from `link_id` and is not stored."""

    link_id: bytes
    email: str
    """Empty if the request was over a limit or the link has been used."""
    language: str
    next_path: str
    created_at_ms: int


class BuyerUserTable(PasskeyTable):
    """Access to the `buyer_users`, `buyer_sign_in_links`, `buyer_sessions` and `buyer_passkeys` tables."""

    _passkey_table = "buyer_passkeys"

    def save(self, user: BuyerUserRow) -> None:
        """Insert or update a user."""
        self._save(user)

    def is_personal(self, account_id: int) -> bool:
        """Return whether an account is one user's own, and not an organization's."""
        sql = "SELECT 1 FROM buyer_users WHERE account_id = ?"
        return self._exists(sql, (account_id,))

    def get(self, user_id: int) -> BuyerUserRow | None:
        """Return the user with this ID, or None."""
        return self._select_one(BuyerUserRow, "WHERE id = ?", (user_id,))

    def find(self, email: str) -> BuyerUserRow | None:
        """Return the user with this lowercase address, or None."""
        return self._select_one(BuyerUserRow, "WHERE email = ?", (email,))

    def has_any(self) -> bool:
        """Return whether any buyer has an account."""
        return self._exists("SELECT 1 FROM buyer_users LIMIT 1")

    def list_inactive_accounts(self, before_ms: int) -> list[int]:
        """Return the IDs of the personal accounts to which nobody has signed in since *before_ms*."""
        sql = "SELECT account_id FROM buyer_users WHERE last_sign_in_ms < ? ORDER BY 1"
        return [row[0] for row in self._execute(sql, (before_ms,))]

    def delete_account(self, account_id: int) -> None:
        """Delete an account with its users and all that is stored for it. Its orders become guest orders."""
        users = "FROM buyer_users WHERE account_id = ?"
        self._execute(f"DELETE FROM buyer_sign_in_links WHERE email IN (SELECT email {users})", (account_id,))
        for table in ("buyer_sessions", "buyer_passkeys"):
            self._execute(f"DELETE FROM {table} WHERE user_id IN (SELECT id {users})", (account_id,))
        for table in (*_ACCOUNT_TABLES, "buyer_users"):
            self._execute(f"DELETE FROM {table} WHERE account_id = ?", (account_id,))

    # Sign-in links

    def add_link(self, link: SignInLinkRow) -> None:
        """Store a request for a sign-in link."""
        self._insert(link)

    def get_link(self, link_id: bytes, since_ms: int) -> SignInLinkRow | None:
        """Return an unused link that was requested since *since_ms*, or None."""
        return self._select_one(SignInLinkRow, f"{_WHERE_UNUSED} AND id = ?", (since_ms, link_id))

    def list_links(self, email: str, since_ms: int) -> list[SignInLinkRow]:
        """Return an address's unused links that were requested since *since_ms*."""
        return self._select(SignInLinkRow, f"{_WHERE_UNUSED} AND email = ? ORDER BY created_at_ms", (since_ms, email))

    def revoke_links(self, email: str) -> None:
        """Invalidate all links to an address. They still count as requests."""
        self._execute("UPDATE buyer_sign_in_links SET email = '', next_path = '' WHERE email = ?", (email,))

    # Sessions

    def add_session(self, token_hash: bytes, user_id: int, now_ms: int) -> None:
        """Store a new session."""
        self._execute(
            "INSERT INTO buyer_sessions (token_hash, user_id, created_at_ms) VALUES (?, ?, ?)",
            (token_hash, user_id, now_ms),
        )

    def get_session(self, token_hash: bytes) -> tuple[int, int] | None:
        """Return a session's user ID and start in ms, or None."""
        sql = "SELECT user_id, created_at_ms FROM buyer_sessions WHERE token_hash = ?"
        row = self._execute(sql, (token_hash,)).fetchone()
        return None if row is None else (row[0], row[1])

    def delete_session(self, token_hash: bytes) -> None:
        """End one session."""
        self._execute("DELETE FROM buyer_sessions WHERE token_hash = ?", (token_hash,))

    def delete_user_sessions(self, user_id: int) -> None:
        """End all sessions of a user."""
        self._execute("DELETE FROM buyer_sessions WHERE user_id = ?", (user_id,))

    def delete_expired(self, links_before_ms: int, sessions_before_ms: int) -> None:
        """Delete the links and sessions that were created before these times."""
        self._execute("DELETE FROM buyer_sign_in_links WHERE created_at_ms < ?", (links_before_ms,))
        self._execute("DELETE FROM buyer_sessions WHERE created_at_ms < ?", (sessions_before_ms,))

    def sign_out_all(self) -> None:
        """Delete all links and sessions."""
        self._execute("DELETE FROM buyer_sign_in_links")
        self._execute("DELETE FROM buyer_sessions")
