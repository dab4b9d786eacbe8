"""The owner is notified when the ports for HTTPS cannot be opened."""

from __future__ import annotations

import socket
from pathlib import Path

from coopnode.shop.notifications import security
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from tests.node.runtime.https.listening import listening_node
from tests.support.pebble import LOCALHOST
from tests.support.ports import find_free_port


async def test_port_in_use_is_reported_once_a_day(tmp_path: Path) -> None:
    with socket.create_server((LOCALHOST, 0)) as other:
        async with listening_node(tmp_path, find_free_port(), other.getsockname()[1]) as node:
            arguments = node.context, "", DeliveryChannel.EMAIL
            (warning,) = await node.read(
                lambda tx: security.get_certificate_warnings(node.certificates, tx, *arguments)
            )
            assert f"probably a web server, is using port {other.getsockname()[1]}" in warning.body["text"]
            await node.write(security.mark_warning_sent, node.context, warning.notification_id, DeliveryChannel.EMAIL)
            assert (
                await node.read(lambda tx: security.get_certificate_warnings(node.certificates, tx, *arguments)) == []
            )
