"""Admin authentication: one-time login links, sessions and the passphrase.

Only hashes of tokens are stored. Creating a login link requires access to the control socket, and all other access
derives from a link. The optional passphrase is throttled against guessing; links keep working while it is locked.
"""

from __future__ import annotations

import hashlib
import hmac
from collections import OrderedDict

from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.storage import Transaction
from coopnode.storage.tables.sessions import SessionRow
from coopnode.web.middleware.rate_limit import MAX_TRACKED_CLIENTS

MINUTE_MS = 60_000
DAY_MS = 86_400_000
LOGIN_LINK_TTL_MS = 10 * MINUTE_MS
"""Validity of a link from `coopnode login`."""
SESSION_IDLE_TIMEOUT_MS = 14 * DAY_MS
"""A session expires after this long without use."""
SESSION_MAX_AGE_MS = 90 * DAY_MS
"""A session expires after this long in any case."""
LAST_SEEN_INTERVAL_MS = 10 * MINUTE_MS
"""Granularity of a session's last-seen time."""
TOKEN_BYTES = 32
MIN_PASSPHRASE_CHARS, MAX_PASSPHRASE_CHARS = 12, 200
"""Allowed passphrase length."""
MAX_FREE_ATTEMPTS = 5
MAX_LOCKOUT_MS = 15 * MINUTE_MS
PASSPHRASE_META_KEY = "admin_passphrase"  # noqa: S105 - (a key name)
SALT_BYTES = 16


def get_session_cookie_name(member_id: bytes) -> str:
    """Return the session cookie's name. It is unique per member because cookies are shared across ports."""
    return f"coopnode_{member_id.hex()[:12]}"


def create_login_token(tx: Transaction, env: Environment) -> str:
    """Create a single-use login token, valid for `LOGIN_LINK_TTL_MS`."""
    token = env.random_bytes(TOKEN_BYTES).hex()
    tx.sessions.add_login_link(_hash_token(token), env.now_ms() + LOGIN_LINK_TTL_MS)
    return token


def is_valid_login_token(tx: Transaction, token: str, now_ms: int) -> bool:
    """Return whether a login token is valid, without consuming it."""
    return tx.sessions.is_login_link_valid(_hash_token(token), now_ms)


def redeem_login_token(tx: Transaction, env: Environment, token: str, user_agent: str) -> str | None:
    """Consume a login token and return a new session token, or None if it is invalid."""
    if not tx.sessions.consume_login_link(_hash_token(token), env.now_ms()):
        return None
    return create_session(tx, env, user_agent)


def create_session(tx: Transaction, env: Environment, user_agent: str) -> str:
    """Create a session for an authenticated member and return its token, which is always new."""
    now_ms = env.now_ms()
    tx.sessions.delete_expired(now_ms - SESSION_MAX_AGE_MS, now_ms - SESSION_IDLE_TIMEOUT_MS, now_ms)
    token = env.random_bytes(TOKEN_BYTES).hex()
    tx.sessions.add(SessionRow(_hash_token(token), now_ms, now_ms, user_agent[:200]))
    return token


def find_session(tx: Transaction, token: str, now_ms: int) -> SessionRow | None:
    """Return the unexpired session for a token, or None."""
    session = tx.sessions.get(_hash_token(token))
    if (
        session is None
        or now_ms - session.created_at_ms > SESSION_MAX_AGE_MS
        or now_ms - session.last_seen_ms > SESSION_IDLE_TIMEOUT_MS
    ):
        return None
    return session


def end_session(tx: Transaction, token: str) -> None:
    """End the session with this token."""
    tx.sessions.delete(_hash_token(token))


def get_csrf_token(session_token: str) -> str:
    """Derive the CSRF token from a session token."""
    return hmac.new(session_token.encode(), b"coopnode form", hashlib.sha256).hexdigest()


def is_valid_csrf_token(session_token: str, candidate: str) -> bool:
    """Return whether a CSRF token belongs to this session."""
    return hmac.compare_digest(get_csrf_token(session_token).encode(), candidate.encode())


# Passphrase


def set_passphrase(tx: Transaction, env: Environment, passphrase: str) -> None:
    """Set the login passphrase, or remove it if empty. Raises InvalidInputError."""
    if not passphrase:
        tx.meta.set(PASSPHRASE_META_KEY, None)
        return
    if not MIN_PASSPHRASE_CHARS <= len(passphrase) <= MAX_PASSPHRASE_CHARS:
        raise InvalidInputError(
            "The passphrase must have {minimum} to {maximum} characters. A few words are easy to remember.",
            minimum=MIN_PASSPHRASE_CHARS,
            maximum=MAX_PASSPHRASE_CHARS,
        )
    salt = env.random_bytes(SALT_BYTES)
    tx.meta.set(PASSPHRASE_META_KEY, salt + _derive_key(passphrase, salt))


def has_passphrase(tx: Transaction) -> bool:
    """Return whether an admin login passphrase is set."""
    return tx.meta.get(PASSPHRASE_META_KEY) is not None


def verify_passphrase(tx: Transaction, candidate: str) -> bool:
    """Return whether the passphrase is correct. Takes about 100 ms, so call it on a reader thread."""
    stored = tx.meta.get(PASSPHRASE_META_KEY)
    if stored is None or len(candidate) > MAX_PASSPHRASE_CHARS:
        return False
    return hmac.compare_digest(stored[SALT_BYTES:], _derive_key(candidate, stored[:SALT_BYTES]))


def _derive_key(passphrase: str, salt: bytes) -> bytes:
    """Hash with scrypt, which takes about 100 ms and 32 MiB."""
    return hashlib.scrypt(passphrase.encode(), salt=salt, n=2**15, r=8, p=1, maxmem=2**26, dklen=32)


class LoginThrottle:
    """Exponential backoff for wrong passphrases, per client, so that a guesser cannot lock out the owner.

    A guesser with many addresses is bounded by the cost of scrypt and the minimum length. Links are not affected.
    """

    def __init__(self) -> None:
        self._failures: OrderedDict[str | None, tuple[int, int]] = OrderedDict()
        """Client key -> (consecutive failures, locked until this time in ms)."""

    def begin_attempt(self, client: str | None, now_ms: int) -> None:
        """Count an attempt as failed in advance, so that concurrent ones count too. Raises NodeError while locked."""
        count, locked_until_ms = self._failures.get(client, (0, 0))
        if now_ms < locked_until_ms:
            raise NodeError(
                "Too many failed attempts. Try again in {minutes} min, or use `coopnode login`.",
                minutes=-(-(locked_until_ms - now_ms) // MINUTE_MS),
                status=429,
                code="too_many_attempts",
            )
        excess = count + 1 - MAX_FREE_ATTEMPTS
        lockout_ms = 0 if excess < 0 else min(MAX_LOCKOUT_MS, MINUTE_MS << min(excess, 10))
        self._failures[client] = count + 1, now_ms + lockout_ms
        self._failures.move_to_end(client)
        if len(self._failures) > MAX_TRACKED_CLIENTS:
            self._failures.popitem(last=False)

    def record_success(self, client: str | None) -> None:
        """Forget a client's failures."""
        self._failures.pop(client, None)


def _hash_token(token: str) -> bytes:
    return hashlib.sha256(token.encode(errors="replace")).digest()
