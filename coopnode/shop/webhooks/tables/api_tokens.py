"""Tokens for the admin API, and the idempotency keys of their requests."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("api_tokens", key="token_hash")
class ApiTokenRow(Struct, frozen=True):
    """A bearer token. Its secret is not stored."""

    token_hash: bytes
    name: str
    scopes: str
    """Permissions, separated by spaces."""
    created_at_ms: int
    expires_at_ms: int | None
    last_used_ms: int | None


@StoredIn("idempotency_keys", key="key_hash")
class IdempotencyRecord(Struct, frozen=True):
    """A successful request that carried an `Idempotency-Key`."""

    key_hash: bytes
    """Covers the token and the key."""
    request_hash: bytes
    created_at_ms: int
    response: bytes | None
    """None if the response was an order, which is not copied because it holds personal data."""


class ApiTokenTable(FeatureTable):
    """Access to the `api_tokens` and `idempotency_keys` tables."""

    def add(self, token: ApiTokenRow) -> bool:
        """Insert a token. Returns False if its name is taken."""
        return self._insert(token, "ON CONFLICT DO NOTHING")

    def get(self, token_hash: bytes) -> ApiTokenRow | None:
        """Return the token with this hash, even if it has expired, or None."""
        return self._select_one(ApiTokenRow, "WHERE token_hash = ?", (token_hash,))

    def list_all(self) -> list[ApiTokenRow]:
        """Return all tokens, sorted by name."""
        return self._select(ApiTokenRow, "ORDER BY name")

    def touch(self, token_hash: bytes, now_ms: int) -> None:
        """Record that a token was used."""
        self._execute("UPDATE api_tokens SET last_used_ms = ? WHERE token_hash = ?", (now_ms, token_hash))

    def delete(self, name: str) -> bool:
        """Delete a token and return whether it existed."""
        return self._execute("DELETE FROM api_tokens WHERE name = ?", (name,)).rowcount > 0

    def get_request(self, key_hash: bytes) -> IdempotencyRecord | None:
        """Return the request that was made with an idempotency key, or None."""
        return self._select_one(IdempotencyRecord, "WHERE key_hash = ?", (key_hash,))

    def list_requests(self) -> list[IdempotencyRecord]:
        """Return all requests whose keys are kept."""
        return self._select(IdempotencyRecord, "ORDER BY key_hash")

    def save_request(self, record: IdempotencyRecord) -> None:
        """Store a request under its idempotency key."""
        self._save(record)

    def delete_requests_before(self, at_ms: int) -> None:
        """Delete the idempotency keys that were first used before *at_ms*."""
        self._execute("DELETE FROM idempotency_keys WHERE created_at_ms < ?", (at_ms,))
