"""Order notifications by webhook and email: sent once each, and free of personal data."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from email.message import EmailMessage
from pathlib import Path
from typing import Any

import pytest

from coopnode.common import config
from coopnode.common.config import NodeConfig
from coopnode.common.errors import NodeError
from coopnode.common.smtp_server import SmtpServer
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.notifications import delivery, scheduler
from coopnode.shop.notifications.channels import send_test_notification
from coopnode.shop.notifications.rpc_schemas import ChannelTestResult
from coopnode.shop.notifications.tables.notifications import REMOTE_GUEST_SCOPE, NotificationTable
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.operations import load_order_view
from coopnode.shop.orders.rpc_schemas import CorrectCustomer
from tests.shop.notifications.scheduling import let_scheduler_run
from tests.support import order_environment
from tests.support.buyer_browser import find_path
from tests.support.email_text import get_text
from tests.support.jobs import run_due_jobs
from tests.support.message_recovery import catch_up
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.smtp import PASSWORD, FakeSmtpServer, mail_settings, smtp
from tests.support.web_harness import RunningNode, wait_until
from tests.support.webhooks import WebhookInbox, inbox, subscribe_to_notifications

__all__ = ["inbox", "smtp"]


@pytest.fixture
def market(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[OrderEnvironment]:
    scenario = order_environment.create_environment(tmp_path, **getattr(request, "param", {}))
    yield scenario
    scenario.net.close()


def configure(market: OrderEnvironment, name: str, **settings: Any) -> None:
    context = market.net[name].context
    context.config = replace(context.config, **settings)


@asynccontextmanager
async def running_notifier(market: OrderEnvironment, name: str = "anna") -> AsyncIterator[RunningNode]:
    async with serve_member(market.net, name) as node:
        task = asyncio.create_task(scheduler.run_notification_scheduler(node.node, poll_interval_s=0.01))
        try:
            yield node
        finally:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task


async def test_seller_is_notified_once_per_channel(
    market: OrderEnvironment, inbox: WebhookInbox, smtp: FakeSmtpServer
) -> None:
    subscribe_to_notifications(market.net, "anna", inbox.url)
    configure(market, "anna", **mail_settings(smtp))
    order = market.buy()
    async with running_notifier(market) as node:
        await wait_until(lambda: len(inbox.received) == len(smtp.received) == 1)
        await let_scheduler_run(node)
    assert len(inbox.received) == len(smtp.received) == 1
    body = inbox.notifications[0]
    email_message = smtp.received[0]
    assert (body["kind"], body["event"], body["order"], body["number"]) == ("order", "place_order", order, "2027-00001")
    assert (email_message["Subject"], email_message["To"]) == ("You have a new order: 2027-00001.", "anna@mill.example")
    assert f"/admin/orders/{order}" in get_text(email_message)
    assert smtp.logins == [PASSWORD.encode()]
    assert not [word for word in ("Clara", "Muster", "Flour", "Mill Lane", "bert") if word in str(body)]
    assert not [word for word in ("Clara", "Muster", "Mill Lane") if word in email_message.as_string()]
    assert all(word in get_text(email_message) for word in ("Flour", "Total: €", "parcel"))


@pytest.mark.parametrize("turns", range(6))
async def test_node_can_stop_during_smtp_reply(market: OrderEnvironment, smtp: FakeSmtpServer, turns: int) -> None:
    configure(market, "anna", **mail_settings(smtp))
    market.buy()
    async with serve_member(market.net, "anna"):
        await smtp.has_mail.wait()
        for _ in range(turns):
            await asyncio.sleep(0)
    assert not [task for task in asyncio.all_tasks() if task.get_name().startswith("job")]


async def test_temporarily_rejected_email_is_retried(
    market: OrderEnvironment, smtp: FakeSmtpServer, caplog: pytest.LogCaptureFixture
) -> None:
    smtp.replies = ["451 later", "250 OK"]
    configure(market, "anna", **mail_settings(smtp))
    with caplog.at_level(logging.DEBUG):
        async with running_notifier(market) as node:
            await let_scheduler_run(node)
            market.buy()
            await wait_until(lambda: not smtp.replies[1:])
            await let_scheduler_run(node)
            assert not smtp.received
            market.net.clock.tick(minutes=1.1)
            node.node.jobs.wake()
            await wait_until(lambda: len(smtp.received) == 1)
    log_text = " ".join(record.getMessage() for record in caplog.records if record.name.startswith("coopnode"))
    assert "451" in log_text
    assert PASSWORD not in log_text
    assert "mill.example" not in log_text


async def test_permanently_rejected_email_is_not_retried(market: OrderEnvironment, smtp: FakeSmtpServer) -> None:
    smtp.replies = ["550 nobody"]
    configure(market, "anna", **mail_settings(smtp))
    market.buy()
    async with running_notifier(market) as node:
        await wait_until(lambda: not smtp.replies)
        await let_scheduler_run(node)
        market.net.clock.tick(minutes=120)
        await let_scheduler_run(node)
    assert not smtp.received


async def test_password_is_not_sent_to_remote_server_without_tls(
    market: OrderEnvironment, smtp: FakeSmtpServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first test is the control: a server on the local network does not need TLS."""
    monkeypatch.setattr(SmtpServer, "is_local", False)
    configure(market, "anna", **mail_settings(smtp))
    market.buy()
    async with running_notifier(market) as node:
        await let_scheduler_run(node)
    assert not smtp.logins
    assert not smtp.received


async def test_operator_can_send_test_notifications(market: OrderEnvironment, smtp: FakeSmtpServer) -> None:
    configure(market, "anna", **mail_settings(smtp))
    async with serve_member(market.net) as node:
        assert await send_test_notification(node.node) == [ChannelTestResult("email", error="")]
        configure(market, "anna", smtp_server="127.0.0.1:1")
        (mail,) = await send_test_notification(node.node)
    assert "Could not connect to the mail server" in mail.error
    subject = smtp.received[0]["Subject"].lstrip()  # the parser keeps the space of a fold right after the colon
    assert subject == "anna: this is a test. You will be notified of votes and orders this way."


def order_as_guest(market: OrderEnvironment, site: str = "bert") -> str:
    """Order from Anna as a guest of a member's site, and return the order's ID."""
    share = SellerOrderDraft(market.net["anna"].member_id, (("salt", 1),), PriceLimit(10_000, "EUR"))
    customer = {"name": "Dora", "email": "dora@example.org"}
    where = {"language": "de-CH"}
    market.post.execute(
        site, checkout.check_out, access_token="28-signs", drafts=[share], customer=customer, destination=where
    )
    return str(market.list_orders("anna")["orders"][0]["id"])


def get_email_status(market: OrderEnvironment, order: str) -> str:
    market.net.clock.tick(minutes=61)  # past every backoff
    market.post.execute("bert", lambda *_: None)  # delivers what Bert's node has queued
    view = market.post.execute(
        "anna", lambda tx, context: load_order_view(MessageBox(tx, context), bytes.fromhex(order), OrderSide.SELLER)
    )
    return str(view.email_status.code)


async def can_open_order(node: RunningNode, email: EmailMessage) -> bool:
    path = find_path(email, "/order/")
    page = await node.get(path)
    api = await node.get(path.replace("/order/", "/api/v1/orders/"))
    assert "28-signs" not in page.text + api.text, "the checkout's own token cannot be revoked"
    assert (page.status, api.status) in ((200, 200), (404, 404))
    assert (await node.get(path[:-8] + 8 * "A")).status == 404
    return page.status == 200


def list_stand_in_quotas(market: OrderEnvironment, order: str) -> list[EmailPurpose | None]:
    """Return the quota of each email that Anna is about to send to Bert's guest, oldest first."""
    context = market.net["anna"].context
    jobs = context.database.read(
        lambda tx: tx.table(NotificationTable).list_unsent_emails(bytes.fromhex(order), REMOTE_GUEST_SCOPE)
    )
    emails = [context.database.read(delivery.build_notification, context, job, "") for job in reversed(jobs)]
    return [email.recipient.purpose for email in emails if email and email.recipient]


@pytest.mark.parametrize(("site", "status"), [("anna", "sent"), ("bert", "no_server")])
async def test_correction_cuts_off_a_mistyped_address(
    market: OrderEnvironment, smtp: FakeSmtpServer, site: str, status: str
) -> None:
    configure(market, site, **mail_settings(smtp))
    order = order_as_guest(market, site)
    async with serve_member(market.net, site) as node:
        await run_due_jobs(node.node.jobs)
        (mistyped,) = (email for email in smtp.received if email["To"] == "dora@example.org")
        assert "28-signs" not in get_text(mistyped)
        assert await can_open_order(node, mistyped)
        smtp.received.clear()
        market.post.execute("anna", rpc(CorrectCustomer), order=order, customer={"email": "nora@example.org"})
        market.send_event("anna", order, "comment", text="Hello")
        for _ in range(2):  # The update waits for the confirmation.
            market.net.clock.tick(minutes=1)
            await run_due_jobs(node.node.jobs)
        assert not await can_open_order(node, mistyped)
        assert get_email_status(market, order) == status
        links = {(email["To"], await can_open_order(node, email)) for email in smtp.received}
    assert links == ({("nora@example.org", True)} if status == "sent" else set())


async def test_seller_emails_the_corrected_address_of_another_sites_guest(
    market: OrderEnvironment, smtp: FakeSmtpServer
) -> None:
    for member in ("anna", "bert"):
        configure(market, member, **mail_settings(smtp))
    order = order_as_guest(market)
    market.post.execute("anna", rpc(CorrectCustomer), order=order, customer={"email": "nora@example.org"})
    market.send_event("anna", order, "comment", text="Hello")
    assert list_stand_in_quotas(market, order).count(EmailPurpose.ORDER) == 1, "the confirmation"
    async with serve_member(market.net, "anna") as node:
        await run_due_jobs(node.node.jobs)
        assert get_email_status(market, order) == "sent"
    texts = [get_text(email) for email in smtp.received if email["To"] == "nora@example.org"]
    assert "Hello" in texts[-1]
    assert not any("/order/" in text for text in texts)


@pytest.mark.parametrize("sender", ["anna", "bert"])
async def test_erasure_stops_email_and_the_seller_sees_it(
    market: OrderEnvironment, smtp: FakeSmtpServer, sender: str
) -> None:
    configure(market, sender, **mail_settings(smtp))
    order = order_as_guest(market)
    market.post.execute("bert", checkout.erase_guest_data, access_token="28-signs")
    market.send_event("anna", order, "comment", text="Hello")
    assert get_email_status(market, order) == "stopped"
    assert list_stand_in_quotas(market, order) == []


@pytest.mark.parametrize("market", [{"auto_accept": False}], indirect=True)
async def test_unaccepted_order_cannot_use_the_quota_for_updates(
    market: OrderEnvironment, smtp: FakeSmtpServer
) -> None:
    configure(market, "anna", **mail_settings(smtp))
    order = order_as_guest(market)
    market.send_event("anna", order, "comment", text="Hello")
    assert set(list_stand_in_quotas(market, order)) == {EmailPurpose.ORDER}
    market.send_event("anna", order, "accept")
    market.send_event("anna", order, "comment", text="Hello again")
    assert list_stand_in_quotas(market, order)[-2:] == [EmailPurpose.ORDER, EmailPurpose.ORDER_UPDATE]


async def test_recovered_events_are_not_emailed_again(market: OrderEnvironment, smtp: FakeSmtpServer) -> None:
    net = market.net
    order = order_as_guest(market)
    net.back_up("anna", "backup")
    net.start("anna")
    catch_up(market, "anna")
    market.send_event("anna", order, "comment", text="Hello")
    market.post.run_maintenance()
    net.connect("anna")
    net.stop("anna")
    net.restore("anna", "backup")
    net.start("anna")
    configure(market, "anna", **mail_settings(smtp))
    catch_up(market, "anna")
    assert "Hello" in str(market.send_event("anna", order, "comment", text="Back again"))
    assert len(list_stand_in_quotas(market, order)) == 1


async def test_guest_of_another_site_is_told_until_they_stop_it(market: OrderEnvironment, smtp: FakeSmtpServer) -> None:
    configure(market, "bert", **mail_settings(smtp))
    order = order_as_guest(market)
    assert market.list_orders("bert", side="buyer")["total"] == 0, "guest orders are not listed as the member's"
    market.send_event("anna", order, "comment", text="Hello <b>")
    async with serve_member(market.net, "bert") as node:
        await run_due_jobs(node.node.jobs)
        _confirmation, update = smtp.received
        assert update["To"] == "dora@example.org"
        assert "Bestellung" in update["Subject"]
        assert "> Hello <b>" in get_text(update)
        assert "Hello &lt;b&gt;" in (update.get_body(("html",)) or update).get_content()
        stop_path = update["List-Unsubscribe"].strip("<>").removeprefix(node.url)
        assert (await node.get(stop_path)).status == 200
        assert get_email_status(market, order) == "sent", "a GET by a link scanner stops nothing"
        assert (await node.request("POST", stop_path, data={"List-Unsubscribe": "One-Click"})).status == 200
        await wait_until(lambda: get_email_status(market, order) == "stopped")
        assert await can_open_order(node, update)
        market.send_event("anna", order, "cancel")
        await run_due_jobs(node.node.jobs)
    assert len(smtp.received) == 2


def test_seller_sees_that_neither_node_has_a_mail_server(market: OrderEnvironment) -> None:
    assert get_email_status(market, order_as_guest(market)) == "no_server"


async def test_seller_emails_for_a_site_without_a_mail_server(market: OrderEnvironment, smtp: FakeSmtpServer) -> None:
    def list_emails() -> list[EmailMessage]:
        return [email for email in smtp.received if email["To"] == "dora@example.org"]

    configure(market, "anna", **mail_settings(smtp))
    order = order_as_guest(market)
    market.send_event("anna", order, "comment", text="Hello")
    async with serve_member(market.net, "anna") as node:
        await run_due_jobs(node.node.jobs)
        confirmation, update = list_emails()
        assert "Bestellbestätigung von anna" in confirmation["Subject"]
        assert "Dora" not in get_text(confirmation)
        assert "> Hello" in get_text(update)
        assert get_email_status(market, order) == "sent"
        stop_path = update["List-Unsubscribe"].strip("<>").removeprefix(node.url)
        assert (await node.request("POST", stop_path, data={"List-Unsubscribe": "One-Click"})).status == 200
        assert get_email_status(market, order) == "stopped"
        market.send_event("anna", order, "cancel")
        await run_due_jobs(node.node.jobs)
    assert len(list_emails()) == 2


async def test_seller_sees_a_long_refusal_that_loses_nothing(market: OrderEnvironment, smtp: FakeSmtpServer) -> None:
    smtp.replies = 1_000 * ["451 later"]
    configure(market, "bert", **mail_settings(smtp))
    order = order_as_guest(market)
    market.net["bert"].context.write(lambda tx: tx.connection.execute("UPDATE jobs SET attempts = 200").rowcount)
    async with serve_member(market.net, "bert") as node:
        await run_due_jobs(node.node.jobs)
        await wait_until(lambda: get_email_status(market, order) == "stopped")
        await run_due_jobs(node.node.jobs)
        smtp.replies = []
        market.net.clock.tick(minutes=61)
        await run_due_jobs(node.node.jobs)
        await wait_until(lambda: get_email_status(market, order) == "sent")
    assert len(smtp.received) == 1


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({"email": "nobody"}, "must be an address"),
        ({"smtp_server": "mail.example"}, "requires 'email'"),
        ({"language": "xx"}, "must be one of en, de, fr"),
    ],
)
def test_invalid_mail_settings_are_reported(tmp_path: Path, settings: dict[str, Any], expected: str) -> None:
    path = tmp_path / "config.toml"
    config.save_config(path, NodeConfig(**settings))
    with pytest.raises(NodeError, match=expected):
        config.load_config(path)


def test_password_is_not_in_errors_or_repr(tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    path.write_text("smtp_password = 12345678\n", "utf-8")
    with pytest.raises(NodeError) as error:
        config.load_config(path)
    assert "12345678" not in str(error.value)
    assert PASSWORD not in repr(NodeConfig(smtp_password=PASSWORD))
