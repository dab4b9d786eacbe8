"""A running shop that sends email to a local server."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import pytest

from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.buyers.guests.emails import QueuedEmail, queue_email
from coopnode.shop.cart import checkout_service
from coopnode.shop.orders import notifications
from tests.support.jobs import run_due_jobs
from tests.support.sample_coop import create_default_coop
from tests.support.smtp import FakeSmtpServer, mail_settings
from tests.support.web_harness import RunningNode, running_node


@pytest.fixture
async def shop(tmp_path: Path, smtp: FakeSmtpServer) -> AsyncIterator[RunningNode]:
    with (
        closing(create_default_coop(tmp_path)) as coop,
        patch.object(checkout_service, "SELLER_WAIT_MS", 0),
        patch.object(notifications, "FIRST_EMAIL_WAIT_MS", 0),
    ):
        async with running_node(coop.shops[0]) as node:
            node.node.context.config = replace(node.node.context.config, **mail_settings(smtp))
            yield node


async def queue(shop: RunningNode, address: str, sender: str = "") -> None:
    email = QueuedEmail(address, "en", "=?utf-8?q?=0ABcc:_x@y.org?=", "Hello", "", EmailPurpose.INVITATION, sender)
    await shop.node.write(queue_email, shop.node.context, email)


async def check_out(shop: RunningNode, address: str, client: str = "198.51.100.1") -> int:
    order = {"member": shop.node.context.member_id.hex(), "items": [{"sku": "w1", "quantity": 1}]}
    body = {"orders": [order], "customer": {"name": "Gil", "email": address, "phone": "030 123456"}}
    return (await shop.request("POST", "/api/v1/checkout", json=body, headers={"X-Forwarded-For": client})).status


async def list_recipients(shop: RunningNode, smtp: FakeSmtpServer) -> list[str]:
    await run_due_jobs(shop.node.jobs)
    return [email["To"] for email in smtp.received]
