"""Stripe's webhook and the import of bank statements on a running node."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from typing import Any

import aiohttp
import pytest

from coopnode.modules.bank.rpc_schemas import ListBankTransactions
from coopnode.modules.stripe import jobs as stripe_reconciler
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod, PaymentMethodSettings
from tests.shop.payments.paying_shop import IBAN, buy, get_sale, shop
from tests.support.admin_session import log_in_admin
from tests.support.bank_files import camt, camt_entry
from tests.support.guest_browser import GuestBrowser
from tests.support.html_pages import parse_page
from tests.support.jobs import run_due_jobs
from tests.support.stripe_server import (
    API_KEY,
    TEST_API_KEY,
    WEBHOOK_SECRET,
    StripeServer,
    running_stripe,
    sign_webhook,
)
from tests.support.web_harness import RunningNode

__all__ = ["shop"]


@pytest.fixture
async def stripe(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[StripeServer]:
    """Stripe as the shop's only method. Polling is too slow to notice a payment during a test."""
    monkeypatch.setattr(stripe_reconciler, "MIN_INTERVAL_MS", stripe_reconciler.MAX_INTERVAL_MS)
    async with running_stripe(monkeypatch, shop.node.context.env.now_ms) as server:
        await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("stripe"), API_KEY, WEBHOOK_SECRET))
        yield server


async def wait_for_stripe(shop: RunningNode) -> None:
    """Wait until every requested check with Stripe has finished."""
    await run_due_jobs(shop.node.jobs)


async def test_webhook_cannot_be_forged_or_replayed(shop: RunningNode, stripe: StripeServer) -> None:
    async def post_webhook(options: Any) -> int:
        response = await shop.request("POST", "/webhooks/stripe", **options)
        await wait_for_stripe(shop)
        return response.status

    await buy(shop)
    await wait_for_stripe(shop)
    session = stripe.last_session
    assert await post_webhook(sign_webhook({**session, "payment_status": "paid"})) == 204, "signed, but not true"
    stripe.pay(session)
    genuine = sign_webhook(session)
    for forged in (
        sign_webhook(session, secret="whsec_guess"),
        sign_webhook(session, age_s=3_600),
        genuine | {"data": genuine["data"] + " "},
        genuine | {"headers": {"Stripe-Signature": "t=1,v1=é"}},
        {"data": b"\xff"},
    ):
        assert await post_webhook(forged) == 401
    assert await post_webhook(sign_webhook({"metadata": {"coopnode_order": "0" * 32}})) == 204, "another shop's order"
    assert (await get_sale(shop)).payment.status == "unpaid"
    for _ in range(2):
        assert await post_webhook(sign_webhook(session)) == 204
        payment = (await get_sale(shop)).payment
        assert (payment.status, len(payment.transactions)) == ("paid", 1)


async def test_access_token_is_kept_from_stripe_and_the_seller(shop: RunningNode, stripe: StripeServer) -> None:
    guest, path = await buy(shop)
    await wait_for_stripe(shop)
    assert path.split("/")[2] not in str(stripe.calls)
    return_path = stripe.last_session["success_url"].removeprefix(shop.url)
    assert "You can close this page" in (await GuestBrowser(shop).page(return_path)).text
    text = (await guest.page((await guest.get(return_path)).headers["Location"])).text
    assert ("Do not pay again" in text, "checkout.stripe.com" in text) == (True, False)


async def test_test_mode_is_shown_everywhere_and_pays_nothing(shop: RunningNode, stripe: StripeServer) -> None:
    admin = await log_in_admin(shop)
    assert "test mode" not in (await admin.get("/admin")).text.lower()
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("stripe"), TEST_API_KEY))
    guest, path = await buy(shop)
    await wait_for_stripe(shop)
    assert "Test mode" in (await guest.get(path)).text
    stripe.pay(stripe.last_session)
    await shop.request("POST", "/webhooks/stripe", **sign_webhook(stripe.last_session))
    await wait_for_stripe(shop)

    sale = await get_sale(shop)
    assert (sale.payment.status, sale.payment.transactions) == ("unpaid", ())
    for page in ("/admin", "/admin/payments", f"/admin/orders/{sale.id}"):
        assert "test mode" in (await admin.get(page)).text.lower(), page
    returned = (await guest.get(f"{path}?paid={sale.id}")).text
    assert ("Test mode" in returned, "Do not pay again" in returned) == (True, False)
    assert "A test payment has succeeded" in (await guest.get(path.removesuffix("/pay"))).text


async def test_seller_refunds_a_card_payment_once(shop: RunningNode, stripe: StripeServer) -> None:
    await buy(shop)
    await wait_for_stripe(shop)
    stripe.pay(stripe.last_session)
    await shop.request("POST", "/webhooks/stripe", **sign_webhook(stripe.last_session))
    await wait_for_stripe(shop)
    admin = await log_in_admin(shop)
    order = await get_sale(shop)
    assert "Refund through Stripe" in (await admin.get(f"/admin/orders/{order.id}")).text
    for status in (303, 400):
        form = {"amount": "1.50", "currency": "EUR", "version": str(order.version)}
        assert (await admin.post_form(f"/admin/orders/{order.id}/refund", **form)).status == status
        await wait_for_stripe(shop)
    assert [entry.amount.minor for entry in (await get_sale(shop)).payment.transactions] == [500, -150]


async def test_bank_page_imports_and_decides(shop: RunningNode) -> None:
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("transfer", iban=IBAN)))
    await buy(shop)
    admin = await log_in_admin(shop)
    sale = await get_sale(shop)
    data = camt(camt_entry(700, "&lt;b&gt;Flour"), *[camt_entry(-1, "x" * 100_000)] * 3, balances=(0, 1))
    assert (await admin.post_form("/admin/bank", form="forged")).status == 403
    assert "Choose a file first" in (await admin.post_form("/admin/bank")).text
    upload = aiohttp.FormData({"form": admin.form})
    upload.add_field("file", data, filename="statement.xml")  # larger than other forms may be
    headers = {"Cookie": admin.cookie, "Origin": shop.url}
    page = (await shop.request("POST", "/admin/bank", data=upload, headers=headers)).text
    (version,) = re.findall(r'name="file" value="([0-9a-f]+)"', page)
    assert "Import anyway" in (await admin.post_form("/admin/bank/continue", file=version)).text
    page = (await admin.post_form("/admin/bank/continue", file=version, confirmed=version)).text
    assert ("Debits unrelated to orders" in page, "<b>" in page) == (True, False)
    transaction = (await shop.node.execute(ListBankTransactions())).transactions[0].id
    assert "does not exist" in (await admin.post_form("/admin/bank/assign", transaction=transaction, order="x")).text
    await admin.post_form("/admin/bank/assign", transaction=transaction, order=sale.number, amount="5")
    assert "Not assigned: €2.00" in parse_page(await admin.get("/admin/bank")).text
    await admin.post_form("/admin/bank/ignore", transaction=transaction)
    assert "The order is paid" in (await admin.get("/admin/bank?status=ignored")).text
    await admin.post_form("/admin/bank/reopen", transaction=transaction)
    assert (await get_sale(shop)).payment.status == "unpaid"
