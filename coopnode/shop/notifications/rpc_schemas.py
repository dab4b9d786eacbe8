"""The request for a test email, and its result."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class ChannelTestResult(Struct):
    """The outcome of a test notification on one channel."""

    channel: str
    error: str
    """Empty if the notification was sent."""


class NotificationTestReport(Struct):
    """The outcome of a test notification on every configured channel."""

    channels: list[ChannelTestResult]


class SendTestNotification(RpcRequest[NotificationTestReport], tag="notify"):
    """Send the operator a test notification."""

    permission = Permission.SECURITY_WRITE
