"""Operations that only admin pages perform: what users do with their own account."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class ShowAccount(RpcRequest[None], tag="account.show_account"):
    """Show the user's credentials and sessions, or the setup of an authenticator app."""

    permission = Permission.ADMIN_ACCESS


class SetPassword(RpcRequest[None], tag="account.set_password"):
    """Set the user's password."""

    permission = Permission.ADMIN_ACCESS
    sensitive_action = Message("Changed their password")


class RemovePassword(RpcRequest[None], tag="account.remove_password"):
    """Remove the user's password."""

    permission = Permission.ADMIN_ACCESS
    sensitive_action = Message("Removed their password")


class AddPasskey(RpcRequest[None], tag="account.add_passkey"):
    """Register a passkey."""

    permission = Permission.ADMIN_ACCESS
    sensitive_action = Message("Added a passkey")


class RemovePasskey(RpcRequest[None], tag="account.remove_passkey"):
    """Remove a passkey."""

    permission = Permission.ADMIN_ACCESS
    sensitive_action = Message("Removed a passkey")


class EnableTotp(RpcRequest[None], tag="account.enable_totp"):
    """Add an authenticator app."""

    permission = Permission.ADMIN_ACCESS
    sensitive_action = Message("Added an authenticator app")


class DisableTotp(RpcRequest[None], tag="account.disable_totp"):
    """Remove the authenticator app."""

    permission = Permission.ADMIN_ACCESS
    sensitive_action = Message("Removed an authenticator app")


class ReplaceRecoveryCodes(RpcRequest[None], tag="account.replace_recovery_codes"):
    """Replace the user's recovery codes."""

    permission = Permission.ADMIN_ACCESS
    sensitive_action = Message("Created new recovery codes")


class EndSession(RpcRequest[None], tag="account.end_session"):
    """Log out another of the user's browsers."""

    permission = Permission.ADMIN_ACCESS


class ConfirmIdentity(RpcRequest[None], tag="login.confirm_identity"):
    """Authenticate again before a sensitive action."""

    permission = Permission.ADMIN_ACCESS


class LogOut(RpcRequest[None], tag="login.log_out"):
    """End the current session."""

    permission = Permission.ADMIN_ACCESS
