"""Plain descriptions of audit log entries, for the admin pages and security notices."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.node.runtime.registry import find_operation

_SENSITIVE_DESCRIPTIONS = {
    "account.set_password": Message("Changed their password"),
    "account.remove_password": Message("Removed their password"),
    "account.add_passkey": Message("Added a passkey"),
    "account.remove_passkey": Message("Removed a passkey"),
    "account.enable_totp": Message("Added an authenticator app"),
    "account.disable_totp": Message("Removed an authenticator app"),
    "account.replace_recovery_codes": Message("Created new recovery codes"),
    "login.recovery_code": Message("Used a recovery code"),
    "key.recover": Message("Replaced the shop's signing key"),
    "settings.download_backup": Message("Downloaded a backup"),
    "settings.save": Message("Changed email, address, backup or advanced settings"),
    "invoice.settings.set": Message("Changed the bank details on invoices"),
    "order.submit_action": Message("Sent a payment link to a customer"),
    "vote.propose": Message("Proposed a payment or a change of a member's key"),
    "tenant_export.request_export": Message("Requested an export of the shop and its keys"),
    "tenant_export.close_tenant": Message("Closed the hosted shop"),
}
"""For actions that are not registered operations, and operations that only some arguments make sensitive."""
_ROUTINE_DESCRIPTIONS = {
    "settings.save": Message("Changed the general settings"),
    "invoice.settings.set": Message("Changed the invoice settings"),
}


def describe_sensitive_action(action: str) -> Message:
    """Describe what a sensitive entry recorded."""
    if (operation := find_operation(action)) and operation.request_type.sensitive_action:
        return operation.request_type.sensitive_action
    return _SENSITIVE_DESCRIPTIONS.get(action, Message("Changed credentials, bank details, keys or users"))


def describe_action(action: str, *, is_sensitive: bool) -> Message | None:
    """Describe an action that succeeded, or return None for a routine one without a description.

    One handler can make both kinds of change: saving the invoice settings is sensitive only with new bank details.
    """
    return describe_sensitive_action(action) if is_sensitive else _ROUTINE_DESCRIPTIONS.get(action)
