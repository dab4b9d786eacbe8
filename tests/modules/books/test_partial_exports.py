"""Exports of consecutive periods add up to the export of the whole, or are marked as provisional."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from datetime import date, timedelta
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.inputs import parse_date_ms
from coopnode.modules.books.rpc_schemas import CloseBooks, ExportBooks
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from tests.modules.books.bookkeeping import complete, export, open_shop, report, sell_for_cash, set_time
from tests.support.order_environment import OrderEnvironment, run

Story = dict[str, list[tuple[str, dict[str, Any]]]]
"""An order's events, by day."""

PAY_HALF = "confirm_payment", {"amount_minor": 1_725}
DELIVER = "shipment", {"status": "delivered"}
DELIVER_PAN = "shipment", {"status": "delivered", "lines": [[0, 1]]}


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    yield (shop := open_shop(tmp_path))
    shop.net.close()


def list_postings(env: OrderEnvironment, period: str) -> Counter[bytes]:
    """Return the journal's rows without their first column, which numbers the entries of each file."""
    return Counter(row.partition(b",")[2] for row in export(env, "journal", period).splitlines()[1:])


def export_weekly(env: OrderEnvironment, story: Story, *, closes: bool = False) -> Counter[bytes]:
    """Live through March and April, and export each week on the morning after it."""
    order = sell_for_cash(env, is_paid=False, is_handed_over=False)
    exported = Counter[bytes]()
    for monday in (date(2027, 3, 1) + timedelta(weeks=week) for week in range(9)):
        sunday = monday + timedelta(days=6)
        for day in sorted(day for day in story if str(monday) <= day <= str(sunday)):
            set_time(env, f"{day}T10:00Z")
            for kind, fields in story[day]:
                env.send_event("anna", order, kind, **fields)
        set_time(env, f"{sunday + timedelta(days=1)}T06:00Z")
        period = f"{monday}..{sunday}"
        complete(env, period)
        if closes:
            run(env, CloseBooks, period=period)
        exported += list_postings(env, period)
    return exported


@pytest.mark.parametrize(
    "story",
    [
        {"2027-03-03": [PAY_HALF], "2027-03-17": [PAY_HALF]},
        {"2027-03-03": [PAY_HALF, PAY_HALF], "2027-03-17": [DELIVER]},
        {"2027-03-03": [PAY_HALF], "2027-03-17": [("cancel", {}), ("refund", {})]},
        {"2027-03-03": [PAY_HALF], "2027-04-07": [DELIVER], "2027-04-21": [PAY_HALF]},
        {"2027-03-03": [PAY_HALF, PAY_HALF], "2027-04-07": [DELIVER_PAN], "2027-04-21": [DELIVER]},
        {"2027-03-03": [PAY_HALF], "2027-04-07": [DELIVER_PAN], "2027-04-21": [PAY_HALF]},
    ],
    ids=["installments", "delivered", "refunded", "rest paid later", "two deliveries", "paid ahead again"],
)
def test_advance_is_exported_once(env: OrderEnvironment, story: Story) -> None:
    assert export_weekly(env, story) == list_postings(env, "2027")


def test_advance_is_cleared_on_the_day_of_the_delivery(env: OrderEnvironment) -> None:
    export_weekly(env, {"2027-03-03": [PAY_HALF, PAY_HALF], "2027-04-07": [DELIVER]})
    assert report(env, "tax_due") == [("DE", 450, 0, 450, 450)]
    assert report(env, "tax_due", "2027-04-01..2027-04-07") == [("DE", 0, 0, 0, 0)]


@pytest.mark.parametrize("country", ["DE", "GB"])
def test_closed_weeks_add_up_despite_an_early_invoice(env: OrderEnvironment, country: str) -> None:
    run(env, SetInvoiceSettings, country=country, **({"postcode": "LS1 4AP"} if country == "GB" else {}))
    story: Story = {
        "2027-03-03": [("invoice", {}), PAY_HALF],
        "2027-03-17": [DELIVER_PAN],
        "2027-04-07": [DELIVER],
    }
    assert export_weekly(env, story, closes=True) == list_postings(env, "2027")
    assert report(env, "result", "2027") == [("EUR", 3_000, 0, 3_000)]


@pytest.mark.parametrize(
    ("first", "second"), [("2027-03-01..2027-03-15", "2027-03-16..2027-04-30"), ("2027-03", "2027-04")]
)
def test_late_entry_for_an_exported_day_is_in_the_next_export(env: OrderEnvironment, first: str, second: str) -> None:
    order = sell_for_cash(env, is_paid=False)
    set_time(env, "2027-04-02T10:00Z")
    complete(env)
    run(env, CloseBooks, period=first)
    exported = list_postings(env, first)
    env.send_event("anna", order, "confirm_payment", paid_ms=parse_date_ms("2027-03-10"))
    set_time(env, "2027-05-02T10:00Z")
    run(env, CloseBooks, period=second)
    assert b"payment" in export(env, "journal", second)
    assert exported + list_postings(env, second) == list_postings(env, "2027")


@pytest.mark.parametrize("file_format", ["journal", "datev", "zip", "quickbooks"])
def test_export_is_provisional_until_all_its_days_are_closed(env: OrderEnvironment, file_format: str) -> None:
    def get_marks(period: str) -> tuple[bool, bool]:
        file = run(env, ExportBooks, period=period, format=file_format, consultant=1_001, client=7)
        return "provisional" in file["filename"], "Close it and export again" in str(file["warnings"])

    sell_for_cash(env)
    set_time(env, "2027-05-02T10:00Z")
    assert get_marks("2027-03") == (True, True)
    run(env, CloseBooks, period="2027-03-01..2027-03-07")
    assert get_marks("2027-03-01..2027-03-07") == (False, False)
    assert get_marks("2027-03-01..2027-03-08") == (True, True)
    run(env, CloseBooks, period="2027-03")
    assert get_marks("2027-03") == (False, False)
    assert get_marks("2027-03-01..2027-04-30") == (True, True)
