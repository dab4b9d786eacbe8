"""RPC requests and results for users and the audit log."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission, Role
from coopnode.common.rpc import RpcRequest


class UserView(Struct):
    """A user, without their secrets."""

    username: str
    role: Role
    can_vote: bool
    is_disabled: bool
    has_password: bool
    has_totp: bool
    passkeys: int
    last_login_ms: int | None


class UserList(Struct):
    """All users, oldest first."""

    users: list[UserView]
    is_second_factor_required: bool


class ListUsers(RpcRequest[UserList], tag="user.list"):
    """List the users."""

    permission = Permission.USERS_READ


class AddUser(RpcRequest[UserView], tag="user.add"):
    """Add a user, who then needs a login link to choose their credentials."""

    permission = Permission.USERS_WRITE
    sensitive_action = Message("Invited a user")
    username: str
    role: Role
    can_vote: bool = False


class SetUser(RpcRequest[UserView], tag="user.set"):
    """Change a user's role or right to vote, or disable them."""

    permission = Permission.USERS_WRITE
    sensitive_action = Message("Changed a user's access")
    # Takes effect at once. None keeps a value.
    username: str
    role: Annotated[Role | None, Option("What the user may see and change.")] = None
    can_vote: Annotated[bool | None, Option("Grant or withdraw the right to vote.", "--vote/--no-vote")] = None
    is_disabled: Annotated[bool | None, Option("Block the user, or let them log in again.", "--disable/--enable")] = (
        None
    )


class RemoveUser(RpcRequest[UserView], tag="user.remove"):
    """Remove a user. Their entries in the audit log stay. If they may vote, open invitations are revoked."""

    permission = Permission.USERS_WRITE
    sensitive_action = Message("Removed a user")
    username: str


class ResetUser(RpcRequest[UserView], tag="user.reset"):
    """Delete a user's password, authenticator app, passkeys, sessions and login links."""

    permission = Permission.USERS_WRITE
    sensitive_action = Message("Reset a user's credentials")
    username: str


class SetSecondFactorPolicy(RpcRequest[UserList], tag="user.second_factor"):
    """Require every user to have a passkey or an authenticator app, or stop requiring it."""

    permission = Permission.USERS_WRITE
    sensitive_action = Message("Changed the two-factor requirement")
    is_required: bool
