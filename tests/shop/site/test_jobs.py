"""The job queue on a running node: a bad job delays no other, the operator sees it, and email keeps to its quotas."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from coopnode.common.features import get_index
from coopnode.node.runtime import job_runner
from coopnode.node.runtime.doctor.data_directory_checks import run_checks
from coopnode.node.runtime.registry import get_job_kind
from coopnode.node.runtime.rpc_schemas import ListFailedJobs
from coopnode.node.state.isolation import MAX_SET_ASIDE_PER_MEMBER, set_aside
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.buyers.guests.emails import QueuedEmail, erase_emails, queue_email
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable
from coopnode.shop.orders.rpc_schemas import EraseCustomerData
from tests.shop.site.mailing_shop import check_out, list_recipients, queue, shop
from tests.support.admin_session import log_in_admin
from tests.support.smtp import FakeSmtpServer, smtp
from tests.support.web_harness import RunningNode, wait_until

__all__ = ["shop", "smtp"]


def test_every_registered_kind_is_declared() -> None:
    for name, ((manifest, file),) in get_index("jobs").items():
        assert get_job_kind(name) in manifest.import_file(file).JOB_KINDS


async def test_bad_email_delays_no_other(shop: RunningNode, smtp: FakeSmtpServer) -> None:
    odd = "=?utf-8?q??=@corp.example"
    now_ms = shop.node.context.env.now_ms()
    assert await check_out(shop, odd) == 400
    await queue(shop, odd)
    await shop.node.write(
        lambda tx: tx.table(NotificationTable).add(b"", "email_limit", "?", now_ms, frozenset({DeliveryChannel.EMAIL}))
    )
    await queue(shop, "a@example.org")
    await check_out(shop, "Gil@Mühle.example")
    assert sorted(await list_recipients(shop, smtp)) == ["Gil@xn--mhle-0ra.example", "a@example.org"]
    assert not any(email["Bcc"] for email in smtp.received)
    assert (await shop.node.execute(ListFailedJobs())).counts == {"email": 1, "notification_email": 1}
    await shop.node.write(erase_emails, odd)
    assert await shop.node.read(lambda tx: tx.jobs.count(kind="email")) == 0


async def test_hanging_email_is_overtaken(
    shop: RunningNode, smtp: FakeSmtpServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    release = asyncio.Event()
    handle = smtp.handle_RCPT

    async def stall(server: Any, session: Any, envelope: Any, address: str, options: list[str]) -> str:
        if address.startswith("slow"):
            await release.wait()
        return await handle(server, session, envelope, address, options)

    monkeypatch.setattr(smtp, "handle_RCPT", stall)
    monkeypatch.setattr(job_runner, "SLOW_JOB_S", 0.02)
    await queue(shop, "slow@example.org")
    await queue(shop, "fast@example.org")
    await wait_until(lambda: bool(smtp.received))
    release.set()
    assert await list_recipients(shop, smtp) == ["fast@example.org", "slow@example.org"]


@pytest.mark.on_file
async def test_operator_sees_retries_and_discards_failed_jobs(shop: RunningNode, smtp: FakeSmtpServer) -> None:
    context = shop.node.context
    admin = await log_in_admin(shop)
    other = next(member for member in context.require_state().members if member != context.member_id)
    name = await shop.node.read(lambda tx: context.get_trading_names(tx).get_name(other))

    def flood(tx: Transaction) -> None:
        for number in range(100):
            set_aside(tx, "x", str(number // 2), KeyError("Gil"), 1, member_id=other)

    smtp.replies = ["550 no"]
    await queue(shop, "a@example.org")
    await shop.node.write(flood)
    assert await list_recipients(shop, smtp) == []
    page = (await admin.get("/admin/jobs")).text
    assert [text in page for text in ("SMTP code 550", "KeyError", name, "Gil")] == [True, True, True, False]
    assert f"Failed background jobs: {MAX_SET_ASIDE_PER_MEMBER + 1}" in (await admin.get("/admin")).text
    assert 'coopnode_failed_jobs{kind="email"} 1' in (await shop.get("/metrics")).text
    report = run_checks(context.data_dir, context.env, None, None)
    assert any(result.component == "jobs" and name in result.message for result in report.results)
    for action, job, status in (
        ("retry", "x", 409),
        ("discard", "x", 303),
        ("retry", "email", 303),
        ("retry", "999", 404),
    ):
        assert (await admin.post_form(f"/admin/jobs/{action}", job=job)).status == status
    assert await list_recipients(shop, smtp) == ["a@example.org"]
    assert "No failed jobs." in (await admin.get("/admin/jobs")).text


async def test_orders_in_a_buyers_name_lose_no_confirmation(
    shop: RunningNode, smtp: FakeSmtpServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    for _ in range(9):
        await check_out(shop, "gil@example.org")
    assert len(await list_recipients(shop, smtp)) == 8
    await check_out(shop, "gil@example.org", "198.51.100.2")
    assert len(await list_recipients(shop, smtp)) == 9
    tomorrow_ms = shop.node.context.env.now_ms() + 25 * 3_600_000
    monkeypatch.setattr(type(shop.node.context.env), "now_ms", lambda _: tomorrow_ms)
    assert len(await list_recipients(shop, smtp)) == 10


async def test_erasing_a_customer_erases_their_unsent_email(shop: RunningNode, smtp: FakeSmtpServer) -> None:
    smtp.replies = 2 * ["550 no"]
    await check_out(shop, "gil@example.org")
    (confirmation,) = await shop.node.read(lambda tx: tx.jobs.list_latest(1))
    email = QueuedEmail("gil@example.org", "en", "Payment", "IBAN", purpose=EmailPurpose.PAYMENT)
    await shop.node.write(queue_email, shop.node.context, email, thread_id=confirmation.subject_id)
    await shop.node.execute(EraseCustomerData(confirmation.subject_id.hex(), force=True))
    assert "gil@" not in str(await shop.node.read(lambda tx: tx.jobs.list_latest(9)))
