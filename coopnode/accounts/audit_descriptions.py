"""Plain descriptions of audit log entries, for the admin pages and security notices."""

from __future__ import annotations

from coopnode.common.i18n import Message

_SENSITIVE_ACTIONS: tuple[tuple[Message, *tuple[str, ...]], ...] = (
    (Message("Invited a user"), "user.add", "users.invite_user"),
    (Message("Changed a user's access"), "user.set", "users.change_user"),
    (Message("Changed the two-factor requirement"), "user.second_factor", "users.set_second_factor_policy"),
    (Message("Removed a user"), "user.remove"),
    (Message("Reset a user's credentials"), "user.reset"),
    (Message("Changed their password"), "account.set_password"),
    (Message("Removed their password"), "account.remove_password"),
    (Message("Added a passkey"), "account.add_passkey"),
    (Message("Removed a passkey"), "account.remove_passkey"),
    (Message("Added an authenticator app"), "account.enable_totp"),
    (Message("Removed an authenticator app"), "account.disable_totp"),
    (Message("Created new recovery codes"), "account.replace_recovery_codes"),
    (Message("Used a recovery code"), "login.recovery_code"),
    (Message("Created an API token"), "token.add", "integrations.add_token"),
    (Message("Revoked an API token"), "token.revoke"),
    (Message("Added, changed or removed a webhook"), "integrations.submit"),
    (Message("Added a webhook"), "webhook.add"),
    (Message("Changed a webhook"), "webhook.set", "webhook.rotate"),
    (Message("Removed a webhook"), "webhook.remove"),
    (Message("Replaced the shop's signing key"), "key.rotate", "key.recover", "keys.rotate_key"),
    (Message("Changed the key file's passphrase"), "key.protect", "keys.set_passphrase"),
    (Message("Exported the recovery sheet"), "key.recovery_sheet"),
    (Message("Created a backup"), "backup.snapshot", "settings.back_up"),
    (Message("Downloaded a backup"), "settings.download_backup"),
    (Message("Changed email, address, backup or advanced settings"), "settings.save"),
    (Message("Changed the bank details on invoices"), "invoices.save_settings", "invoice.settings.set"),
    (Message("Changed a payment method or its bank details"), "payment.add", "payments.save_payment_method"),
    (Message("Removed a payment method"), "payment.remove", "payments.remove_payment_method"),
    (
        Message("Changed bank details or mandates for direct debits"),
        *("treasury.grant_mandate", "treasury.request_mandates", "direct_debits.submit"),
    ),
    (Message("Changed the co-op's bank account"), "treasury.set_account", "treasury_statements.set_account"),
    (Message("Sent a payment link to a customer"), "orders.post_order_event"),
    (Message("Proposed a payment or a change of a member's key"), "governance.submit_proposal"),
    (Message("Asked to leave the co-op"), "membership.leave_coop"),
    (Message("Moved the shop to a successor co-op"), "succession.move"),
    (Message("Requested an export of the shop and its keys"), "tenant_export.request_export"),
    (Message("Created a hosted shop"), "host.add", "tenants.add_tenant"),
    (Message("Managed a hosted shop or created a login link for it"), "host.login", "tenants.manage_tenant"),
    (Message("Closed the hosted shop"), "tenant_export.close_tenant"),
)
_SENSITIVE_DESCRIPTIONS = {action: text for text, *actions in _SENSITIVE_ACTIONS for action in actions}
_ROUTINE_DESCRIPTIONS = {
    "settings.save": Message("Changed the general settings"),
    "invoices.save_settings": Message("Changed the invoice settings"),
}


def describe_sensitive_action(action: str) -> Message:
    """Describe what a sensitive entry recorded."""
    return _SENSITIVE_DESCRIPTIONS.get(action, Message("Changed credentials, bank details, keys or users"))


def describe_action(action: str, *, is_sensitive: bool) -> Message | None:
    """Describe an action that succeeded, or return None for a routine one without a description.

    One handler can make both kinds of change: saving the invoice settings is sensitive only with new bank details.
    """
    return describe_sensitive_action(action) if is_sensitive else _ROUTINE_DESCRIPTIONS.get(action)
