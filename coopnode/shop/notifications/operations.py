"""The operation that tests the email settings."""

from __future__ import annotations

from coopnode.node.state.host import NodeHost
from coopnode.node.state.rpc import node_operation
from coopnode.shop.notifications import channels
from coopnode.shop.notifications.rpc_schemas import NotificationTestReport, SendTestNotification


async def send_test_notification(node: NodeHost, request: SendTestNotification) -> NotificationTestReport:
    """Send the operator a test email, and report how that went."""
    return NotificationTestReport(await channels.send_test_notification(node))


OPERATIONS = (node_operation(SendTestNotification, send_test_notification, is_read_only=True),)
