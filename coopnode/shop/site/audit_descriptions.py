"""Plain descriptions of audit log entries, for the admin pages and security notices."""

from __future__ import annotations

from functools import cache
from typing import Any

from coopnode.common.features import list_manifests
from coopnode.common.i18n import Message
from coopnode.common.rpc import RpcRequest, get_operation_name, list_request_types
from coopnode.node.runtime.registry import find_operation

_SENSITIVE_DESCRIPTIONS = {
    "login.recovery_code": Message("Used a recovery code"),
    "key.recover": Message("Replaced the shop's signing key"),
    "invoice.settings.set": Message("Changed the bank details on invoices"),
    "order.submit_action": Message("Sent a payment link to a customer"),
    "vote.propose": Message("Proposed a payment or a change of a member's key"),
}
"""For actions that are not operations, and operations that only some arguments make sensitive."""
_ROUTINE_DESCRIPTIONS = {
    "settings.save_general": Message("Changed the general settings"),
    "settings.save": Message("Changed the general settings"),  # its name in release 0.3
    "invoice.settings.set": Message("Changed the invoice settings"),
}


def describe_sensitive_action(action: str) -> Message:
    """Describe what a sensitive entry recorded."""
    operation = find_operation(action)
    for request_type in [operation.request_type] if operation else _list_web_operations():
        if get_operation_name(request_type) == action and request_type.sensitive_action:
            return request_type.sensitive_action
    return _SENSITIVE_DESCRIPTIONS.get(action, Message("Changed credentials, bank details, keys or users"))


def describe_action(action: str, *, is_sensitive: bool) -> Message | None:
    """Describe an action that succeeded, or return None for a routine one without a description.

    One handler can make both kinds of change: saving the invoice settings is sensitive only with new bank details.
    """
    return describe_sensitive_action(action) if is_sensitive else _ROUTINE_DESCRIPTIONS.get(action)


@cache
def _list_web_operations() -> list[type[RpcRequest[Any]]]:
    manifests = (manifest for manifest in list_manifests() if manifest.has_file("web_operations"))
    return [request for manifest in manifests for request in list_request_types(manifest.import_file("web_operations"))]
