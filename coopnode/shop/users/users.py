"""User management. A node that has users always has an enabled owner."""

from __future__ import annotations

import logging
import re

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.common.permissions import ROLE_PERMISSIONS, Permission, Role
from coopnode.common.unicode import normalize_unicode
from coopnode.node.governance.members import founding
from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.shop.users import rpc_schemas
from coopnode.shop.users.tables.sessions import SessionTable
from coopnode.shop.users.tables.users import UserRow, UserTable

log = logging.getLogger(__name__)
DEFAULT_OWNER_NAME = "owner"
MAX_USERNAME_CHARS = 64
LAST_USER_ID_META_KEY = "last_user_id"
"""IDs are never reused, so a new user inherits nothing from a removed one."""
SECOND_FACTOR_META_KEY = "second_factor_required"
_USERNAME = re.compile(rf"\w[\w.@+-]{{0,{MAX_USERNAME_CHARS - 1}}}")


def normalize_username(text: str) -> str:
    """Return the form in which a username is stored, so that case and surrounding spaces do not matter."""
    return normalize_unicode("NFKC", text).strip().lower()


def parse_username(text: str) -> str:
    """Return the normalized name for a new user. Raises InvalidInputError."""
    username = normalize_username(text)
    if not _USERNAME.fullmatch(username):
        raise InvalidInputError(
            "Enter a username of up to {maximum} letters and digits without spaces, or an email address.",
            maximum=MAX_USERNAME_CHARS,
        )
    return username


def find_user(tx: Transaction, text: str) -> UserRow | None:
    """Return the user with this name, or None. *text* may be anything that a visitor typed."""
    username = normalize_username(text)
    return tx.table(UserTable).find(username) if _USERNAME.fullmatch(username) else None


def require_user(tx: Transaction, username: str) -> UserRow:
    """Return the user with this name. Raises NotFoundError."""
    user = find_user(tx, username)
    if user is None:
        raise NotFoundError("There is no user named '{name}'.", name=truncate_input(username))
    return user


def create_first_owner(tx: Transaction, username: str = DEFAULT_OWNER_NAME, password_hash: str = "") -> UserRow:
    """Create a node's first user: an owner with the right to vote.

    *password_hash* comes from `passwords.hash_new_password`. Raises NodeError if there is a user already.
    """
    if tx.table(UserTable).list_all():
        raise NodeError("This shop already has an owner. Log in instead.")
    owner = replace(_create_user(tx, parse_username(username), Role.OWNER, can_vote=True), password_hash=password_hash)
    tx.table(UserTable).update(owner)
    return owner


def ensure_owner(tx: Transaction) -> UserRow:
    """Return the longest-standing enabled owner. On a node without users, create one without credentials."""
    return next(iter(_list_enabled_owners(tx)), None) or create_first_owner(tx)


def needs_second_factor(tx: Transaction, user: UserRow) -> bool:
    """Return whether a user must add a passkey or an authenticator app before they may do anything else."""
    return _is_password_insufficient(tx, user) and not tx.table(UserTable).list_passkeys(user.user_id)


def must_use_passkey(tx: Transaction, user: UserRow) -> bool:
    """Return whether a user's password is refused, because it would bypass the second factor that they have."""
    return _is_password_insufficient(tx, user) and bool(tx.table(UserTable).list_passkeys(user.user_id))


def _is_password_insufficient(tx: Transaction, user: UserRow) -> bool:
    return not user.totp_secret and bool(tx.meta.get_int(SECOND_FACTOR_META_KEY))


def build_user_view(tx: Transaction, user: UserRow) -> rpc_schemas.UserView:
    """Describe a user without their secrets."""
    return rpc_schemas.UserView(
        user.username,
        Role(user.role),
        user.can_vote,
        user.is_disabled,
        has_password=bool(user.password_hash),
        has_totp=bool(user.totp_secret),
        passkeys=len(tx.table(UserTable).list_passkeys(user.user_id)),
        last_login_ms=user.last_login_ms or None,
    )


def _create_user(tx: Transaction, username: str, role: Role, *, can_vote: bool) -> UserRow:
    user_id = tx.meta.get_int(LAST_USER_ID_META_KEY) + 1
    tx.meta.set_int(LAST_USER_ID_META_KEY, user_id)
    return tx.table(UserTable).add(user_id, username, role.value, can_vote=can_vote)


def _list_users(tx: Transaction, _context: NodeContext, _request: rpc_schemas.ListUsers) -> rpc_schemas.UserList:
    views = [build_user_view(tx, user) for user in tx.table(UserTable).list_all()]
    return rpc_schemas.UserList(views, bool(tx.meta.get_int(SECOND_FACTOR_META_KEY)))


def _set_second_factor_policy(
    tx: Transaction, context: NodeContext, request: rpc_schemas.SetSecondFactorPolicy
) -> rpc_schemas.UserList:
    tx.meta.set_int(SECOND_FACTOR_META_KEY, int(request.is_required))
    for user in tx.table(UserTable).list_all():
        if user.password_hash and must_use_passkey(tx, user):  # a session may have begun with the password alone
            tx.table(SessionTable).delete_for_user(user.user_id)
    return _list_users(tx, context, rpc_schemas.ListUsers())


def _add_user(tx: Transaction, _context: NodeContext, request: rpc_schemas.AddUser) -> rpc_schemas.UserView:
    username = parse_username(request.username)
    if request.role is not Role.OWNER:
        ensure_owner(tx)
    if tx.table(UserTable).find(username) is not None:
        raise InvalidInputError("There is already a user named '{name}'.", name=username)
    return build_user_view(tx, _create_user(tx, username, request.role, can_vote=request.can_vote))


def _set_user(tx: Transaction, context: NodeContext, request: rpc_schemas.SetUser) -> rpc_schemas.UserView:
    user = require_user(tx, request.username)
    changed = replace(
        user,
        role=user.role if request.role is None else request.role.value,
        can_vote=user.can_vote if request.can_vote is None else request.can_vote,
        is_disabled=user.is_disabled if request.is_disabled is None else request.is_disabled,
    )
    if changed.is_disabled or changed.role != Role.OWNER:
        _require_other_owner(tx, user)
    tx.table(UserTable).update(changed)
    if changed.is_disabled:
        tx.table(SessionTable).delete_for_user(user.user_id)
    if changed.is_disabled or changed.role != Role.OWNER:
        _revoke_owner_secrets(tx, context, user)
    if changed.is_disabled or not changed.can_vote:
        _revoke_known_invitations(tx, context, user)
    if lost := _get_role_permissions(user) - _get_role_permissions(changed):
        hooks.revoke_user_secrets.run_with_disabled(tx, context, user.username, lost)
    return build_user_view(tx, changed)


def remove_user(tx: Transaction, context: NodeContext, request: rpc_schemas.RemoveUser) -> rpc_schemas.UserView:
    """Delete a user and revoke what they could have kept. Raises NodeError for the last owner."""
    user = require_user(tx, request.username)
    _require_other_owner(tx, user)
    view = build_user_view(tx, user)
    tx.table(SessionTable).delete_for_user(user.user_id)
    tx.table(UserTable).delete(user.user_id)
    _revoke_owner_secrets(tx, context, user)
    _revoke_known_invitations(tx, context, user)
    hooks.revoke_user_secrets.run_with_disabled(tx, context, user.username, _get_role_permissions(user))
    return view


def _get_role_permissions(user: UserRow) -> frozenset[Permission]:
    return frozenset(() if user.is_disabled else ROLE_PERMISSIONS[Role(user.role)])


def _revoke_owner_secrets(tx: Transaction, context: NodeContext, user: UserRow) -> None:
    """Revoke what *user* could have made and kept: login links for other accounts, and a pending recovery sheet."""
    if user.role == Role.OWNER and not user.is_disabled:
        tx.table(SessionTable).delete_login_links()
        # A sole owner is only ever reset, and may have lost the password along with the sheet.
        if any(owner.user_id != user.user_id for owner in _list_enabled_owners(tx)):
            context.cancel_sheet_request(tx)


def _revoke_known_invitations(tx: Transaction, context: NodeContext, user: UserRow) -> None:
    """Revoke the invitations that *user* could read, with which they could join the co-op and vote again."""
    if user.can_vote and not user.is_disabled:
        try:
            founding.revoke_open_invitations(tx, context)
        except NodeError as error:  # Locking someone out must always work.
            log.warning("The invitations that %s could read were not revoked: %s", user.username, error)


def _reset_user(tx: Transaction, context: NodeContext, request: rpc_schemas.ResetUser) -> rpc_schemas.UserView:
    user = replace(require_user(tx, request.username), password_hash="", totp_secret=b"", recovery_codes="")
    tx.table(UserTable).update(user)
    for passkey in tx.table(UserTable).list_passkeys(user.user_id):
        tx.table(UserTable).delete_passkey(user.user_id, passkey.credential_id)
    tx.table(SessionTable).delete_for_user(user.user_id)
    _revoke_owner_secrets(tx, context, user)
    _revoke_known_invitations(tx, context, user)
    # An intruder in the account has had all of its permissions.
    hooks.revoke_user_secrets.run_with_disabled(tx, context, user.username, _get_role_permissions(user))
    return build_user_view(tx, user)


def _list_enabled_owners(tx: Transaction) -> list[UserRow]:
    return [user for user in tx.table(UserTable).list_all() if user.role == Role.OWNER and not user.is_disabled]


def _require_other_owner(tx: Transaction, user: UserRow) -> None:
    if _list_enabled_owners(tx) == [user]:
        raise NodeError(
            "'{name}' is the last owner. Make another user an owner first.", name=user.username, code="last_owner"
        )


OPERATIONS = (
    query(rpc_schemas.ListUsers, _list_users),
    mutation(rpc_schemas.AddUser, _add_user),
    mutation(rpc_schemas.SetUser, _set_user),
    mutation(rpc_schemas.RemoveUser, remove_user),
    mutation(rpc_schemas.ResetUser, _reset_user),
    mutation(rpc_schemas.SetSecondFactorPolicy, _set_second_factor_policy),
)
