"""Admin sessions and one-time login links. Only hashes of tokens are stored.

A session token has two parts. The first identifies the browser's session for as long as it lasts, and the CSRF token
derives from it. The second is replaced when the user authenticates again, which locks out a copy of the cookie without
invalidating the forms in other tabs.
"""

from __future__ import annotations

import hashlib
import hmac

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.common.permissions import Permission, Role, get_permissions
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.runtime.rpc_schemas import CreateLoginLink, CreateLoginLinkForHost, LoginLink
from coopnode.node.state import destinations
from coopnode.node.state.destination_settings import list_unconfirmed_settings
from coopnode.node.state.rpc import node_operation
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS, MINUTE_MS
from coopnode.shop.users import users
from coopnode.shop.users.tables.sessions import SessionRow, SessionTable
from coopnode.shop.users.tables.users import UserRow, UserTable

LOGIN_LINK_TTL_MS = 10 * MINUTE_MS
"""Validity of a link from `coopnode login`."""
INVITATION_TTL_MS = 3 * DAY_MS
"""Validity of the link for a new or reset user."""
FRESH_MS = 10 * MINUTE_MS
"""How long after confirming their identity or opening a login link a user may make sensitive changes."""
SESSION_IDLE_TIMEOUT_MS = 14 * DAY_MS
"""A session expires after this long without use."""
SESSION_MAX_AGE_MS = 30 * DAY_MS
"""A session expires after this long in any case."""
LAST_SEEN_INTERVAL_MS = 10 * MINUTE_MS
"""Granularity of a session's last-seen time."""
TOKEN_BYTES = 32
SESSION_ID_BYTES = 16


class UserSession(Struct, frozen=True):
    """A valid session with its user, as read for one request."""

    session: SessionRow
    user: UserRow
    needs_second_factor: bool
    """Whether the user is limited to their own account until they add one."""
    recovery_id: bytes | None = None
    """The latest recovery when the session was read; see `AdminAuth.require_no_recovery_since`."""

    @property
    def permissions(self) -> frozenset[Permission]:
        """What the user may do now."""
        return (
            frozenset()
            if self.needs_second_factor
            else get_permissions(Role(self.user.role), can_vote=self.user.can_vote)
        )

    def can(self, permission: Permission) -> bool:
        """Return whether the user has a permission."""
        return permission in self.permissions


def get_device_cookie_name(member_id: bytes) -> str:
    """Return the name of the cookie that marks a browser in which a user has logged in before."""
    return f"device_{member_id.hex()[:12]}"


# Login links


async def create_login_link(node: NodeRuntime, request: CreateLoginLink) -> LoginLink:
    """Create a login link. Raises NodeError if the user is unknown or disabled."""
    ttl_ms = INVITATION_TTL_MS if request.is_invitation else LOGIN_LINK_TTL_MS

    def create(tx: Transaction) -> tuple[str, str]:
        user = users.require_user(tx, request.username) if request.username else users.ensure_owner(tx)
        return user.username, create_login_token(tx, node.context.env, user, ttl_ms)

    username, token = await node.write(create)
    config = node.context.config
    unconfirmed = await node.read(list_unconfirmed_settings, node.context.data_dir, config)
    public_url = "" if "public_url" in unconfirmed else config.public_url  # A thief's site would get the token.
    base_urls = dict.fromkeys((node.local_url, public_url.rstrip("/")))
    return LoginLink([f"{base_url}/login/{token}" for base_url in base_urls if base_url], ttl_ms // MINUTE_MS, username)


def create_login_token(
    tx: Transaction, env: Environment, user: UserRow | None = None, ttl_ms: int = LOGIN_LINK_TTL_MS
) -> str:
    """Create a single-use login token for a user, by default the owner. Raises NodeError if they are disabled."""
    user = user or users.ensure_owner(tx)
    if user.is_disabled:
        raise NodeError("The user '{name}' is disabled. Enable them first.", name=user.username)
    token = env.random_bytes(TOKEN_BYTES).hex()
    tx.table(SessionTable).add_login_link(_hash_token(token), user.user_id, env.now_ms() + ttl_ms)
    return token


def find_login_user(tx: Transaction, token: str, now_ms: int) -> UserRow | None:
    """Return the user of a valid login token without consuming it, or None."""
    return _get_enabled_user(tx, tx.table(SessionTable).find_login_link(_hash_token(token), now_ms))


def consume_login_token(tx: Transaction, token: str, now_ms: int) -> UserRow | None:
    """Consume a login token and return its user, or None if it is invalid."""
    return _get_enabled_user(tx, tx.table(SessionTable).consume_login_link(_hash_token(token), now_ms))


# Sessions


def create_session(
    tx: Transaction, env: Environment, user_agent: str, user: UserRow | None = None, *, is_fresh: bool = False
) -> str:
    """Create a session for an authenticated user, by default the owner, and return its token, which is always new."""
    user = user or users.ensure_owner(tx)
    now_ms = env.now_ms()
    tx.table(SessionTable).delete_expired(now_ms - SESSION_MAX_AGE_MS, now_ms - SESSION_IDLE_TIMEOUT_MS, now_ms)
    token = env.random_bytes(SESSION_ID_BYTES + TOKEN_BYTES).hex()
    fresh_until_ms = now_ms + FRESH_MS if is_fresh else 0
    tx.table(SessionTable).add(
        SessionRow(_hash_token(token), user.user_id, now_ms, now_ms, fresh_until_ms, user_agent[:200])
    )
    tx.table(UserTable).record_login(user.user_id, now_ms)
    return token


def find_session(tx: Transaction, token: str, now_ms: int) -> UserSession | None:
    """Return the unexpired session for a token, or None. The user is read each time, so changes apply at once."""
    session = tx.table(SessionTable).get(_hash_token(token)) if token else None
    if session is None or is_expired(session, now_ms):
        return None
    user = _get_enabled_user(tx, session.user_id)
    if user is None:
        return None
    return UserSession(session, user, users.needs_second_factor(tx, user), destinations.get_recovery_id(tx))


def require_session(tx: Transaction, token: str, now_ms: int) -> UserSession:
    """Like `find_session`, but raises NodeError (401)."""
    current = find_session(tx, token, now_ms)
    if current is None:
        raise session_expired_error()
    return current


def session_expired_error() -> NodeError:
    """Return the error for a form that is submitted without a valid session."""
    return NodeError("Your session has expired. Log in and try again.", status=401, code="login_required")


def is_expired(session: SessionRow, now_ms: int) -> bool:
    """Return whether a session is too old or has been idle too long."""
    return (
        now_ms - session.created_at_ms > SESSION_MAX_AGE_MS or now_ms - session.last_seen_ms > SESSION_IDLE_TIMEOUT_MS
    )


def refresh_session(tx: Transaction, env: Environment, token: str) -> str:
    """Mark a session as freshly authenticated and return the token that replaces *token*."""
    session = require_session(tx, token, env.now_ms()).session
    tx.table(SessionTable).delete(session.token_hash)
    return reissue_session(tx, env, token, replace(session, fresh_until_ms=env.now_ms() + FRESH_MS))


def end_other_sessions(tx: Transaction, env: Environment, token: str) -> str:
    """End the user's other sessions and login links, and return the token that replaces *token*."""
    session = require_session(tx, token, env.now_ms()).session
    tx.table(SessionTable).delete_for_user(session.user_id)
    return reissue_session(tx, env, token, session)


def end_session(tx: Transaction, token: str) -> None:
    """End the session with this token."""
    tx.table(SessionTable).delete(_hash_token(token))


def get_session_id(session_token: str) -> str:
    """Return the part of a session token that stays the same for the whole session."""
    return session_token[: 2 * SESSION_ID_BYTES]


def get_csrf_token(session_token: str) -> str:
    """Derive the CSRF token from a session token."""
    return hmac.new(get_session_id(session_token).encode(), b"coopnode form", hashlib.sha256).hexdigest()


def is_valid_csrf_token(session_token: str, candidate: str) -> bool:
    """Return whether a CSRF token belongs to this session."""
    return hmac.compare_digest(get_csrf_token(session_token).encode(), candidate.encode())


def reissue_session(tx: Transaction, env: Environment, token: str, session: SessionRow) -> str:
    """Store a session that has been deleted, and return the token that replaces *token*."""
    new_token = get_session_id(token) + env.random_bytes(TOKEN_BYTES).hex()
    tx.table(SessionTable).add(replace(session, token_hash=_hash_token(new_token)))
    return new_token


def _get_enabled_user(tx: Transaction, user_id: int | None) -> UserRow | None:
    user = None if user_id is None else tx.table(UserTable).get(user_id)
    return None if user is None or user.is_disabled else user


def _hash_token(token: str) -> bytes:
    return hashlib.sha256(token.encode(errors="replace")).digest()


OPERATIONS = (
    node_operation(CreateLoginLink, create_login_link),
    node_operation(CreateLoginLinkForHost, create_login_link),
)
