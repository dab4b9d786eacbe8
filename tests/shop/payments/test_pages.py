"""Paying on a running node: the payment page, the API, Stripe's webhook, verification and the admin pages."""

from __future__ import annotations

from pathlib import Path

import aiohttp
import pytest
import segno
from click.testing import CliRunner

from coopnode.node.cli import main
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, OrderChanges
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod, ListPaymentMethods, PaymentMethodSettings
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.shop.payments.paying_shop import IBAN, buy, get_sale, shop
from tests.support.admin_session import log_in_admin
from tests.support.bank_files import parse_valid_pain
from tests.support.guest_browser import GuestBrowser
from tests.support.html_pages import parse_page
from tests.support.stripe_server import API_KEY
from tests.support.web_harness import RunningNode

__all__ = ["shop"]


PRINTED_IBAN = "DE89 3704 0044 0532 0130 00"


async def test_transfer_shows_account_reference_and_epc_code_at_once(shop: RunningNode) -> None:
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("pickup")))
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("transfer", iban=IBAN)))
    guest, path = await buy(shop, payment_method0="transfer")
    assert path.endswith("/pay")
    response = await guest.get(path)
    reference = (await get_sale(shop)).payment.reference
    assert PRINTED_IBAN in response.text
    assert f"{reference[:4]} {reference[4:8]}" in response.text
    payload = f"BCD\n002\n1\nSCT\n\nThe Mill\n{IBAN}\nEUR5\n\n{reference}"  # EPC069-12, with a structured reference
    expected = segno.make_qr(payload.encode(), error="m", boost_error=False)
    assert expected.svg_inline(scale=3, border=4, omitsize=True, light="#fff") in response.text
    assert (await guest.post(path, {"order": (await get_sale(shop)).id, "action": "report_payment"})).status == 303
    assert "You reported a payment of €5.00" in (await guest.page(path)).text
    assert (await guest.get(path.replace("/pay", "x/pay"))).status == 404


async def test_payment_page_asks_about_a_proposed_change(shop: RunningNode) -> None:
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("transfer", iban=IBAN)))
    guest, path = await buy(shop, payment_method0="transfer")
    sale = await get_sale(shop)
    sale = await shop.node.execute(AmendOrder(sale.id, OrderChanges(quantities=[(sale.lines[0].sku, 3)])))
    assert sale.pending_amendment is not None
    assert "Decline change" in (await guest.page(path)).text
    await guest.post(path, {"order": sale.id, "action": "accept_amendment", "amendment": sale.pending_amendment.id})
    assert "Amount due: €7.50" in (await guest.page(path)).text


async def test_checkout_says_when_payment_requires_pickup(shop: RunningNode) -> None:
    await shop.node.execute(SetShippingMethod("Parcel", 0, "EUR"))
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("pickup")))
    guest = GuestBrowser(shop)
    await guest.add_to_cart((shop.node.context.member_id.hex(), "flour", 2))
    assert "takes payment only at pickup" in (await guest.page("/cart/checkout")).text
    page = await guest.page((await guest.check_out()).headers["Location"])
    assert ("awaiting your approval" in page.text, "Pay at pickup" in page.text) == (True, True)


async def test_api_lists_methods_and_orders_with_one(shop: RunningNode) -> None:
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("invoice", members_only=True)))
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("pickup")))
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("link", "Pay", url="https://pay.example/mill")))
    member = shop.node.context.member_id.hex()
    item = {"sku": "flour", "quantity": 2}
    estimate = await shop.request("POST", "/api/v1/cart/estimate", json={"items": [{"member": member, **item}]})
    assert [method["name"] for method in estimate.json()["seller_carts"][0]["payment_methods"]] == ["pickup", "Pay"]
    order = {"member": member, "items": [item], "max_total": {"minor": 500, "currency": "EUR"}, "payment_method": "Pay"}
    response = await shop.request("POST", "/api/v1/checkout", json={"orders": [order], "customer": {"name": "Gil"}})
    payment = response.json()["orders"][0]["payment"]
    assert (payment["status"], payment["url"]) == ("unpaid", "https://pay.example/mill")


async def test_verification_shows_the_signed_account(shop: RunningNode, tmp_path: Path) -> None:
    """The seller has only entered an IBAN for invoices, and has not issued one yet."""
    await shop.node.execute(SetInvoiceSettings(iban=IBAN))
    _, path = await buy(shop)
    data = await (await shop.client.get(f"{shop.url}{path}/{(await get_sale(shop)).id}/file")).read()

    async def upload(file: bytes, status: int) -> str:
        form = aiohttp.FormData()
        form.add_field("file", file, filename="order.coopnode")
        return parse_page(await shop.request("POST", "/order/verify", data=form), status).text

    assert PRINTED_IBAN in await upload(data, 200)
    assert "not a valid order record" in await upload(data.replace(IBAN.encode(), b"DE02120300000000202051"), 400)
    (file := tmp_path / "order.coopnode").write_bytes(data)
    coop_id = shop.node.context.require_coop().coop_id.hex()
    assert f"The Mill, IBAN {IBAN}" in CliRunner().invoke(main, ["verify", str(file), "--coop", coop_id]).output


@pytest.mark.parametrize(
    ("url", "is_test"),
    [
        ("https://buy.stripe.com/test_aEU5kD", True),
        ("https://www.sandbox.paypal.com/ncp/payment/X", True),
        ("https://buy.stripe.com/aEU5kD", False),
    ],
)
async def test_fixed_payment_page_in_a_sandbox_is_marked(shop: RunningNode, url: str, is_test: bool) -> None:
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("link", url=url)))
    guest, path = await buy(shop)
    assert ("Test mode" in (await guest.get(path)).text) is is_test
    assert bool((await shop.node.execute(ListPaymentMethods())).test_methods) is is_test


async def test_seller_manages_methods_without_seeing_secrets_again(shop: RunningNode) -> None:
    admin = await log_in_admin(shop)
    path = "/admin/payments"
    assert "currently pay at pickup or by invoice" in parse_page(await admin.get(path)).text
    refused = await admin.post_form(path, kind="stripe", api_key=API_KEY, webhook_secret="wrong")
    assert (refused.status, "starts with whsec_" in refused.text, API_KEY in refused.text) == (400, True, False)
    assert (await admin.post_form(path, kind="stripe", api_key=API_KEY)).status == 303
    assert (await admin.post_form(path, kind="transfer", iban=IBAN, due_days="7", members_only="on")).status == 303
    assert API_KEY not in (await admin.get(f"{path}?name=stripe")).text
    assert (await admin.post_form(f"{path}/remove", name="stripe")).status == 303
    page = parse_page(await admin.get(f"{path}?name=transfer"))
    assert "Bank transfer in advance, due in 7 days" in page.text
    assert {IBAN, "7"} <= set(page.attribute_values("input", "value"))


async def test_seller_sets_guest_limits_and_blocks_a_node(shop: RunningNode) -> None:
    admin = await log_in_admin(shop)
    path = "/admin/guests"
    member = shop.node.context.member_id.hex()
    assert (await admin.post_form(path, stock_percent="half", payment_days="3", pickup_days="5")).status == 400
    assert (
        await admin.post_form(path, stock_percent="20", confirmed_percent="60", payment_days="3", pickup_days="5")
    ).status == 303
    assert (await admin.post_form(f"{path}/block", buyer=member)).status == 303
    assert {"20", "3", "5", member} <= set(parse_page(await admin.get(path)).attribute_values("input", "value"))
    assert (await admin.post_form(f"{path}/block", buyer=member, unblock="1")).status == 303
    assert member not in parse_page(await admin.get(path)).attribute_values("input", "value")


async def test_transfer_file_from_the_page_and_the_api(shop: RunningNode) -> None:
    await shop.node.execute(AddPaymentMethod(PaymentMethodSettings("transfer", iban=IBAN)))
    guest, path = await buy(shop)
    path = path.replace("/pay", "/transfers")
    account = {"account_holder": "Gil", "iban": "NL91ABNA0417164300"}
    api_path = path.replace("/order/", "/api/v1/orders/")
    for response in (await guest.post(path, account), await shop.request("POST", api_path, json=account)):
        root = parse_valid_pain(response.text)
        assert (root.findtext(".//InstdAmt"), root.findtext(".//CdtrAcct/Id/IBAN")) == ("5.00", IBAN)
        assert response.headers["Cache-Control"] == "no-store"
    rejected = await guest.post(path, account | {"iban": "NL92ABNA0417164300"})
    assert (rejected.status, "check digits" in rejected.text, PRINTED_IBAN in rejected.text) == (400, True, True)
    assert (await shop.request("POST", api_path.replace("/transfers", "x/transfers"), json=account)).status == 404
