"""Idempotency keys for the admin API and the buyer's API (draft-ietf-httpapi-idempotency-key-header).

A key is stored in the transaction of its request. It therefore exists exactly if the request took effect, and a
concurrent repetition waits for the first one.
"""

from __future__ import annotations

import hmac
import re

from msgspec import Struct

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.storage import Transaction
from coopnode.shop.webhooks.tables.api_tokens import ApiTokenTable, IdempotencyRecord

IDEMPOTENCY_KEY_PATTERN = "^[!-~]{1,255}$"
KEY_LIFETIME_MS = 7 * 24 * 3_600_000
"""Long enough for a till that was switched off over a weekend."""


class RequestFingerprint(Struct, frozen=True):
    """Hashes of a key and its request. They are keyed with the token, so the database cannot confirm a guess."""

    key_hash: bytes
    request_hash: bytes


def compute_fingerprint(token_secret: str, key: str, request: bytes) -> RequestFingerprint:
    """Hash an idempotency key and the canonical form of its request. Raises InvalidInputError."""
    if not re.fullmatch(IDEMPOTENCY_KEY_PATTERN, key):
        raise InvalidInputError("The Idempotency-Key must be 1 to 255 ASCII characters without spaces, such as a UUID.")
    key_hash = hmac.digest(token_secret.encode(), key.encode(), "sha256")
    return RequestFingerprint(key_hash, hmac.digest(token_secret.encode(), key_hash + request, "sha256"))


def find_previous(tx: Transaction, fingerprint: RequestFingerprint, now_ms: int) -> IdempotencyRecord | None:
    """Return the earlier request with this key, if any. Raises NodeError if it was a different one."""
    record = tx.table(ApiTokenTable).get_request(fingerprint.key_hash)
    if record is None or record.created_at_ms < now_ms - KEY_LIFETIME_MS:
        return None
    if record.request_hash != fingerprint.request_hash:
        raise NodeError(
            "This Idempotency-Key was used for a different request. Use a new key for each change.",
            status=422,
            code="idempotency_key_reused",
        )
    return record


def claim_key(tx: Transaction, fingerprint: RequestFingerprint, now_ms: int) -> None:
    """Tie a key to its request, without a response. Raises NodeError if it belongs to a different one."""
    if find_previous(tx, fingerprint, now_ms) is None:
        save_key(tx, fingerprint, now_ms, None)


def save_key(tx: Transaction, fingerprint: RequestFingerprint, now_ms: int, response: bytes | None) -> None:
    """Record that a request has taken effect."""
    record = IdempotencyRecord(fingerprint.key_hash, fingerprint.request_hash, now_ms, response)
    tx.table(ApiTokenTable).save_request(record)
    # After a lost disk, other members bring back the change but not its key, so a retry would repeat it.
    tx.post_commit.needs_backup = True


def purge_expired(tx: Transaction, now_ms: int) -> None:
    """Delete the keys that have expired."""
    tx.table(ApiTokenTable).delete_requests_before(now_ms - KEY_LIFETIME_MS)
