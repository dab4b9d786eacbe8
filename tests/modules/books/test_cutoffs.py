"""A month's sales are what happened in it, whenever the invoices and credit notes are issued."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from random import Random

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import parse_date_ms
from coopnode.modules.books.rpc_schemas import CloseBooks, GetBookReport
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from tests.modules.books.bookkeeping import complete, export, open_shop, report, sell_for_cash, set_time
from tests.shop.orders.amending import amend
from tests.support.order_environment import OrderEnvironment, run
from tests.support.rpc import rpc

MONTHS = ("2027-03", "2027-04", "2027-05")


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    yield (shop := open_shop(tmp_path))
    shop.net.close()


def get_gross_minor(env: OrderEnvironment, month: str) -> int:
    return sum(row[-1] for row in report(env, "sales", month))


def close(env: OrderEnvironment, month: str) -> None:
    complete(env, month)
    run(env, CloseBooks, period=month)


@pytest.mark.parametrize("is_invoiced", [False, True])
@pytest.mark.parametrize(("returned", "april_net_minor"), [(1, -1_000), (10, -10_500)])
def test_return_in_the_next_month_changes_nothing_in_this_one(
    env: OrderEnvironment, is_invoiced: bool, returned: int, april_net_minor: int
) -> None:
    order = env.buy(("PAN", 20))
    env.send_event("anna", order, "shipment")
    if is_invoiced:
        env.send_event("anna", order, "invoice")
    env.send_event("anna", order, "receive_return", lines=[[0, 10]])
    set_time(env, "2027-04-04T10:00Z")
    env.send_event("anna", order, "receive_return", lines=[[0, returned]])
    close(env, "2027-03")
    assert report(env, "tax") == [("DE", "S", "19", 10_500, 1_995)]
    assert report(env, "balance") == [("EUR", 12_495)]
    assert report(env, "tax", "2027-04") == [("DE", "S", "19", april_net_minor, april_net_minor * 19 // 100)]
    assert b"warnings.txt" not in export(env, "zip")


def test_buyer_books_the_cost_in_the_same_months_and_deducts_tax_with_the_invoice(env: OrderEnvironment) -> None:
    env.post.execute("bert", rpc(SetInvoiceSettings), country="DE")
    order = env.buy(("PAN", 20))
    env.send_event("anna", order, "shipment")
    set_time(env, "2027-04-04T10:00Z")
    env.send_event("anna", order, "receive_return", lines=[[0, 8]])
    complete(env)
    tables = [env.post.execute("bert", rpc(GetBookReport), period=month)["tables"] for month in MONTHS[:2]]
    amounts = [table["purchases"]["rows"][0]["amounts"] for table in tables]
    assert [(net["minor"], input_tax["minor"]) for net, *_, input_tax in amounts] == [(20_500, 0), (-8_000, 2_375)]


@pytest.mark.parametrize("is_credited", [False, True])
@pytest.mark.parametrize(("action", "net_minor"), [("receive_return", 2_500), ("cancel", 4_500), ("discount", 3_700)])
def test_invoice_ahead_of_the_delivery_books_only_what_was_supplied(
    env: OrderEnvironment, action: str, net_minor: int, is_credited: bool
) -> None:
    order = env.buy(("PAN", 10))
    env.send_event("anna", order, "invoice")
    env.send_event("anna", order, "shipment", lines=[[0, 4]])
    if action == "discount":
        amend(env, order, discount_bp=2_000)
    else:
        env.send_event("anna", order, action, lines=[[0, 2]])
    if is_credited:
        env.send_event("anna", order, "credit_note")
    set_time(env, "2027-04-04T10:00Z")
    env.send_event("anna", order, "receive_return", lines=[[0, 1]])
    close(env, "2027-03")
    assert report(env, "tax") == [("DE", "S", "19", net_minor, net_minor * 19 // 100)]
    assert report(env, "result") == [("EUR", net_minor, 0, net_minor)]
    total = env.send_event("anna", order, "shipment")["total"]
    complete(env, "2027-04")
    assert get_gross_minor(env, "2027") == total["minor"]


def test_receivables_name_each_open_invoice(env: OrderEnvironment) -> None:
    order = env.buy(("PAN", 10))
    for fields in ({"lines": [[0, 4]]}, {}):
        env.send_event("anna", order, "shipment", **fields)
        env.send_event("anna", order, "invoice", **fields)
    env.send_event("anna", order, "confirm_payment", amount_minor=760)
    rows = [(row[1], row[-1]) for row in report(env, "receivables")]
    assert rows == [("INV-27-00001", 4_000), ("INV-27-00002", 6 * 1_190 + 595)]


def test_goodwill_is_booked_on_the_day_of_its_refund(env: OrderEnvironment) -> None:
    order = sell_for_cash(env)
    set_time(env, "2027-05-03T10:00Z")
    env.send_event("anna", order, "refund", amount_minor=1_000, paid_ms=parse_date_ms("2027-04-20"))
    assert [get_gross_minor(env, month) for month in MONTHS] == [3_450, -1_000, 0]


@pytest.mark.parametrize("seed", [*range(8), 14, 69])
def test_any_history_is_booked_as_it_happened(env: OrderEnvironment, seed: int) -> None:
    """After the delivery, each month's sales are the change in the order's total."""
    random = Random(seed)
    order = env.buy(("PAN", 20), ("MILK", 20))
    env.send_event("anna", order, "shipment")
    totals_minor = [0]
    for index, month in enumerate(MONTHS):
        set_time(env, f"{month}-10T10:00Z")
        for action in random.choices(("return", "discount", "fee", "invoice", "credit_note", "close"), k=4):
            if action == "return":
                env.send_event("anna", order, "receive_return", lines=[[random.randrange(2), random.randint(1, 2)]])
            elif action == "discount":
                amend(env, order, discount_minor=1_000)
            elif action == "close":
                for earlier in MONTHS[:index]:
                    close(env, earlier)
            else:
                with suppress(InvalidInputError):  # There may be nothing to change or to issue.
                    if action == "fee":
                        amend(env, order, shipping_fee_minor=400 - 200 * index)
                    else:
                        env.send_event("anna", order, action)
        totals_minor.append(env.view_order("anna", order)["total"]["minor"])
    set_time(env, "2027-06-10T10:00Z")
    booked_minor = 0
    for month, total_minor in zip(MONTHS, totals_minor[1:], strict=True):
        close(env, month)
        booked_minor += get_gross_minor(env, month)
        assert booked_minor == pytest.approx(total_minor, abs=2), month  # Discounts are rounded for each part.
    assert booked_minor == totals_minor[-1]


def test_purchases_keep_the_tax_status_of_their_day(env: OrderEnvironment) -> None:
    def set_status(**fields: str) -> list[int]:
        """Return each month's input tax afterward."""
        env.post.execute("bert", rpc(SetInvoiceSettings), **fields)
        tables = [env.post.execute("bert", rpc(GetBookReport), period=month)["tables"] for month in MONTHS]
        return [table["purchases"]["rows"][0]["amounts"][-1]["minor"] for table in tables]

    env.post.execute("bert", rpc(SetInvoiceSettings), country="DE", vat_id="DE136695976")
    for month in MONTHS:
        set_time(env, f"{month}-20T10:00Z")
        order = env.buy(("PAN", 2))
        env.send_event("anna", order, "shipment")
        env.send_event("anna", order, "invoice")
    set_time(env, "2027-06-03T10:00Z")
    (tax_minor,) = set(set_status())
    assert tax_minor > 0
    assert set_status(exemption_reason="Small business") == [tax_minor] * 3
    assert set_status(exemption_reason="") == [tax_minor] * 3, "a mistake is undone"
    assert set_status(exemption_reason="Small business", tax_status_since="2027-04-01") == [tax_minor, 0, 0]
    assert set_status(tax_status_since="2027-05-01") == [tax_minor, tax_minor, 0]
    assert set_status(exemption_reason="") == [tax_minor, tax_minor, 0]
