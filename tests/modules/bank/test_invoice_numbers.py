"""Invoice numbers, short payments and top-ups. The default order is 7.50 EUR at 7 % tax and 2.00 EUR at 19 %."""

from __future__ import annotations

from typing import Any
from xml.etree import ElementTree

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.bank.rpc_schemas import (
    CreditBankTransaction,
    OffsetBankTransaction,
    ReopenBankTransaction,
    SettleBankTransaction,
)
from coopnode.modules.books.rpc_schemas import GetBookReport
from coopnode.modules.trade_accounts.rpc_schemas import IssueMonthlyInvoice
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import CreateOrder, SubmitOrderAction
from tests.modules.bank.statements import REVERSAL, assign, buy, decide, import_files, list_transactions, to_camt
from tests.modules.books.bookkeeping import report
from tests.modules.trade_accounts.trade_environment import get_balances, load_invoice_file, set_terms, ship_orders
from tests.shop.orders.amending import amend
from tests.shop.payments.payment_steps import get_state
from tests.support.bank_files import bank_csv, camt, camt_entry
from tests.support.order_environment import ADDRESS, OrderEnvironment
from tests.support.rpc import rpc

PAID = ("paid", 0)
UNPAID = ("unpaid", 950)


def invoice(shop: OrderEnvironment, order: str, **fields: Any) -> str:
    return str(shop.send_event("anna", order, "invoice", **fields)["invoices"][-1]["number"])


def lose_import_history(shop: OrderEnvironment) -> None:
    for table in ("bank_transactions", "bank_allocations"):
        shop.net["anna"].context.write(lambda tx, name: tx.connection.execute(f"DELETE FROM {name}"), table)


@pytest.mark.parametrize("separator", ["-", " ", ""])
def test_invoice_number_and_amount_are_recorded_once(shop: OrderEnvironment, separator: str) -> None:
    order = shop.buy()
    entry = 950, f"Invoice{invoice(shop, order).lower().replace('-', separator)}, thanks"
    assert import_files(shop, bank_csv(entry)) == {"matched": 1}
    assert import_files(shop, to_camt(entry)) == {"duplicate": 1}
    lose_import_history(shop)
    assert import_files(shop, bank_csv(entry)) == {"matched": 1, "outcomes": ["duplicate"]}
    assert import_files(shop, camt(camt_entry(*entry, day="2027-01-25"))) == {"review": 1}
    assert get_state(shop, order) == PAID


def test_doubtful_invoice_numbers_are_never_recorded(shop: OrderEnvironment) -> None:
    order = shop.buy()
    other = shop.buy()
    number = invoice(shop, order)
    entries = (
        camt_entry(949, number),
        camt_entry(951, number),
        camt_entry(-950, number),
        camt_entry(950, number, currency="CHF"),
        camt_entry(950, number, more=REVERSAL),
        camt_entry(950, f"{number}7"),
        camt_entry(950, f"{number} order {shop.view_order('anna', other)['number']}"),
        camt_entry(950, f"{number} {invoice(shop, other)}"),
    )
    assert import_files(shop, camt(*entries)) == {"review": len(entries)}
    assert get_state(shop, order) == get_state(shop, other) == UNPAID


def test_typo_does_not_pay_a_neighbors_invoice(shop: OrderEnvironment) -> None:
    number = invoice(shop, shop.buy(customer={"name": "Ada", "shipping_address": {"name": "Ada"} | ADDRESS}))
    shop.buy()
    assert import_files(shop, to_camt((950, number))) == {"review": 1}


@pytest.mark.parametrize("is_ambiguous", [False, True])
def test_invoice_number_never_pays_another_order(shop: OrderEnvironment, is_ambiguous: bool) -> None:
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), prefix="R-")
    other = shop.buy()
    order = shop.buy()
    number = invoice(shop, order)
    if is_ambiguous:
        sql = "UPDATE orders SET number = ? WHERE thread = ?"
        shop.net["anna"].context.write(lambda tx: tx.connection.execute(sql, (number, bytes.fromhex(other))))
        assert import_files(shop, to_camt((950, number))) == {"review": 1}
        with pytest.raises(InvalidInputError, match="fits several orders"):
            assign(shop, list_transactions(shop)[0], number)
    else:
        import_files(shop, to_camt((950, "Thanks")))
        assign(shop, list_transactions(shop)[0], number)
    assert (get_state(shop, other), get_state(shop, order)) == (UNPAID, UNPAID if is_ambiguous else PAID)


@pytest.mark.parametrize("text", ["{0}, {1}", "{reference} {1}", "Both"])
def test_one_transfer_pays_several_invoices(shop: OrderEnvironment, text: str) -> None:
    (first, reference) = buy(shop)
    second = shop.buy(("salt", 1))
    numbers = invoice(shop, first), invoice(shop, second)
    for _ in range(2):
        import_files(shop, to_camt((1_050, text.format(*numbers, reference=reference))))
        if text == "Both":
            assign(shop, list_transactions(shop)[0], ", ".join(numbers))
        assert (get_state(shop, first), get_state(shop, second), list_transactions(shop)) == (PAID, PAID, [])
        lose_import_history(shop)


@pytest.mark.parametrize("amount_minor", [1_500, 1_470])
def test_monthly_invoice_number_pays_all_its_orders(shop: OrderEnvironment, amount_minor: int) -> None:
    set_terms(shop, credit_limit="100", monthly_invoice=True)
    orders = ship_orders(shop, [("flour", 2)], [("flour", 4)])
    (number,) = shop.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")["numbers"]
    import_files(shop, to_camt((amount_minor, number)))
    if amount_minor < 1_500:
        settled = decide(shop, SettleBankTransaction, list_transactions(shop)[0])
        assert [item["amount"]["minor"] for item in settled["allocations"]] == [490, 980]
    assert [get_state(shop, order) for order in orders] == [PAID, PAID]


@pytest.mark.parametrize("has_reference", [False, True])
@pytest.mark.parametrize("price_minor", [200, 199])
def test_corrected_monthly_invoice_is_paid_with_its_replacement(
    shop: OrderEnvironment, has_reference: bool, price_minor: int
) -> None:
    set_terms(shop, credit_limit="100", monthly_invoice=True)
    orders = ship_orders(shop, [("flour", 2)], [("flour", 4)])
    (number,) = shop.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")["numbers"]
    reference = ElementTree.fromstring(load_invoice_file(shop, "anna", orders[0])).findtext(".//{*}PaymentID", "")
    amend(shop, orders[0], prices={"flour": price_minor})
    shop.send_event("anna", orders[0], "credit_note")
    shop.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")
    is_exact = price_minor == 200
    result = import_files(shop, to_camt((1_400, reference if has_reference else number)))
    assert result == {"matched" if is_exact else "review": 1}
    assert [get_state(shop, order) == PAID for order in orders] == [is_exact] * 2


@pytest.mark.parametrize("automatic", [False, True])
@pytest.mark.parametrize("status", ["matched", "review"])
def test_short_payment_is_settled_with_a_credit_note(shop: OrderEnvironment, status: str, automatic: bool) -> None:
    shop.net.run_operation("anna", rpc(SetInvoiceSettings), automatic=automatic)
    order, reference = buy(shop)
    number = invoice(shop, order)
    import_files(shop, to_camt((931, reference if status == "matched" else number)))
    (transaction,) = list_transactions(shop, status)
    assert transaction["shortfall"]["minor"] == 19
    shop.post.execute("anna", rpc(SubmitOrderAction), order=order, action="shipment", ship_unpaid=True)
    shop.net.clock.tick(31 * 24 * 60)
    with pytest.raises(InvalidInputError, match="has changed"):
        decide(shop, SettleBankTransaction, transaction, expected_minor=18)
    assert decide(shop, SettleBankTransaction, transaction)["status"] == "matched"
    with pytest.raises(InvalidInputError, match="not a small short payment"):
        decide(shop, SettleBankTransaction, transaction)
    note = ElementTree.fromstring(load_invoice_file(shop, "bert", order, "credit-note"))
    assert (note.findtext(".//{*}PayableAmount"), note.findtext("{*}TaxTotal/{*}TaxAmount")) == ("0.19", "0.02")
    assert report(shop, "sales", "2027-01")[0][-1] == 931
    assert get_state(shop, order) == PAID


def read_credit_note(shop: OrderEnvironment, order: str) -> tuple[str | None, str | None]:
    note = ElementTree.fromstring(load_invoice_file(shop, "anna", order, "credit-note"))
    return note.findtext(".//{*}PayableAmount"), note.findtext("{*}TaxTotal/{*}TaxAmount")


@pytest.mark.parametrize("story", ["by_number", "by_reference", "both_invoiced"])
def test_cash_discount_is_for_the_goods_of_the_paid_invoice(shop: OrderEnvironment, story: str) -> None:
    set_terms(shop, credit_limit="1000")
    order, reference = buy(shop, ("flour", 8), ("salt", 10))
    first = invoice(shop, order, lines=[[0, 8]])
    second = invoice(shop, order) if story == "both_invoiced" else ""
    import_files(shop, to_camt((1_900, reference if story == "by_reference" else first)))
    (transaction,) = list_transactions(shop, "matched" if story == "by_reference" else "review")
    decide(shop, SettleBankTransaction, transaction, expected_minor=100)
    with pytest.raises(InvalidInputError, match="not a small short payment"):
        decide(shop, SettleBankTransaction, transaction)
    assert (read_credit_note(shop, order), get_state(shop, order)[1]) == (("1.00", "0.07"), 1_000)
    import_files(shop, to_camt((950, second or invoice(shop, order))))
    decide(shop, SettleBankTransaction, list_transactions(shop)[0], expected_minor=50)
    assert (read_credit_note(shop, order), get_state(shop, order)) == (("0.50", "0.08"), PAID)


def test_cash_discounts_on_a_divided_line_are_granted_with_its_last_payment(shop: OrderEnvironment) -> None:
    set_terms(shop, credit_limit="1000")
    order = shop.buy(("flour", 8))
    import_files(shop, to_camt((980, invoice(shop, order, lines=[[0, 4]]))))
    with pytest.raises(InvalidInputError, match="settle the order's last payment"):
        decide(shop, SettleBankTransaction, list_transactions(shop)[0])
    assign(shop, list_transactions(shop)[0], order)
    import_files(shop, to_camt((980, invoice(shop, order))))
    decide(shop, SettleBankTransaction, list_transactions(shop)[0], expected_minor=40)
    assert get_state(shop, order) == PAID


def test_goods_that_are_not_invoiced_yet_are_no_shortfall(shop: OrderEnvironment) -> None:
    set_terms(shop, credit_limit="1000")
    order, reference = buy(shop, ("flour", 8), ("salt", 1))
    invoice(shop, order, lines=[[0, 8]])
    import_files(shop, to_camt((2_000, reference)))
    assert list_transactions(shop, "matched")[0]["shortfall"] is None


def test_cash_discount_on_a_monthly_invoice_spares_a_later_delivery(shop: OrderEnvironment) -> None:
    set_terms(shop, credit_limit="100", monthly_invoice=True)
    (whole,) = ship_orders(shop, [("flour", 2)])
    divided = shop.buy(("flour", 4), ("salt", 5))
    shop.send_event("anna", divided, "shipment", lines=[[0, 4]])
    shop.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")
    reference = ElementTree.fromstring(load_invoice_file(shop, "anna", whole)).findtext(".//{*}PaymentID", "")
    shop.send_event("anna", divided, "shipment")
    shop.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")
    import_files(shop, to_camt((1_470, reference)))
    decide(shop, SettleBankTransaction, list_transactions(shop, "matched")[0], expected_minor=30)
    assert (get_state(shop, whole), get_state(shop, divided)[1]) == (PAID, 500)


def owe_refund(shop: OrderEnvironment, overpaid_minor: int) -> str:
    order = shop.buy(("flour", 1))
    shop.send_event("anna", order, "confirm_payment", amount_minor=250 + overpaid_minor)
    return order


@pytest.mark.parametrize("status", ["matched", "review"])
def test_deducted_refunds_are_offset_and_not_granted_again(shop: OrderEnvironment, status: str) -> None:
    earlier = [owe_refund(shop, minor) for minor in (30, 45)]
    order, reference = buy(shop)
    number = invoice(shop, order)
    import_files(shop, to_camt((875, reference if status == "matched" else number)))
    (transaction,) = list_transactions(shop, status)
    assert (transaction["shortfall"], len(transaction["offsets"])) == (None, 2)
    with pytest.raises(InvalidInputError, match="Offset that first"):
        decide(shop, SettleBankTransaction, transaction)
    assert decide(shop, OffsetBankTransaction, transaction, expected_minor=75)["status"] == "matched"
    assert [get_state(shop, sale) for sale in (*earlier, order)] == [PAID] * 3
    assert report(shop, "sales", "2027-01")[0][-1] == 950
    decide(shop, ReopenBankTransaction, transaction)
    assert [get_state(shop, sale)[1] for sale in (*earlier, order)] == [-30, -45, 950]


def test_refund_and_cash_discount_are_deducted_from_a_monthly_invoice(shop: OrderEnvironment) -> None:
    earlier = owe_refund(shop, 400)
    set_terms(shop, credit_limit="100", monthly_invoice=True)
    orders = ship_orders(shop, [("flour", 2)], [("flour", 4)])
    (number,) = shop.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")["numbers"]
    import_files(shop, to_camt((1_070, number)))
    transaction = decide(shop, OffsetBankTransaction, list_transactions(shop)[0])
    assert (transaction["shortfall"]["minor"], transaction["offsets"]) == (30, [])
    settled = decide(shop, SettleBankTransaction, transaction)
    assert [item["amount"]["minor"] for item in settled["allocations"]] == [-400, 490, 980]
    assert [get_state(shop, order) for order in (earlier, *orders)] == [PAID] * 3


@pytest.mark.parametrize(("name", "offset_count"), [("Clara Muster", 1), ("Ada Lovelace", 0)])
def test_guests_refund_is_offset_only_for_a_payer_of_that_name(
    shop: OrderEnvironment, name: str, offset_count: int
) -> None:
    sale = {"items": [{"sku": "flour", "quantity": 4}], "customer": {"name": name, "email": "clara@example.org"}}
    earlier, order = (shop.post.execute("anna", rpc(CreateOrder), **sale) for _ in range(2))
    shop.send_event("anna", earlier["id"], "confirm_payment", amount_minor=1_050)
    import_files(shop, to_camt((950, order["payment"]["reference"])))
    assert len(list_transactions(shop, "matched")[0]["offsets"]) == offset_count


def test_refund_that_is_due_is_recorded_by_its_invoice_number(shop: OrderEnvironment) -> None:
    order = owe_refund(shop, 30)
    assert import_files(shop, to_camt((-30, invoice(shop, order)))) == {"matched": 1, "outcomes": ["refunded"]}
    assert get_state(shop, order) == PAID


def credit_flour(shop: OrderEnvironment) -> tuple[str, str]:
    """Return a paid order and the number of its credit note for 1.50 EUR."""
    order = shop.buy()
    invoice(shop, order)
    shop.send_event("anna", order, "confirm_payment")
    amend(shop, order, discount_minor=150)
    return order, shop.send_event("anna", order, "credit_note")["credit_notes"][-1]["number"]


def test_refund_is_recorded_by_its_credit_note_number(shop: OrderEnvironment) -> None:
    order, number = credit_flour(shop)
    entries = (-150, f"Refund {number}"), (-151, f"Supplier {number}")
    assert import_files(shop, bank_csv(*entries)) == {"matched": 1, "outcomes": ["refunded"], "unrelated": 1}
    assert get_state(shop, order) == PAID


def test_other_debits_for_credit_notes_are_reviewed(shop: OrderEnvironment) -> None:
    (_, first), (_, second), (refunded, third) = (credit_flour(shop) for _ in range(3))
    shop.send_event("anna", refunded, "refund")
    assert import_files(shop, bank_csv((-100, first), (-300, f"{first} {second}"), (-150, third))) == {"review": 3}


@pytest.mark.parametrize(("paid_minor", "is_warned"), [(935, True), (936, False)])
def test_discount_for_exactly_the_tax_has_a_warning(shop: OrderEnvironment, paid_minor: int, is_warned: bool) -> None:
    import_files(shop, to_camt((paid_minor, invoice(shop, shop.buy(("flour", 4))))))
    (transaction,) = list_transactions(shop)
    assert bool(transaction["shortfall_warning"]) is is_warned


def test_short_payment_that_names_no_sale_must_be_assigned_first(shop: OrderEnvironment) -> None:
    buy(shop)
    import_files(shop, to_camt((931, "Check 1044")))
    with pytest.raises(InvalidInputError, match="to its order first"):
        decide(shop, SettleBankTransaction, list_transactions(shop)[0])


def test_installment_is_no_short_payment(shop: OrderEnvironment) -> None:
    import_files(shop, to_camt((854, buy(shop)[1])))
    with pytest.raises(InvalidInputError, match="not a small short payment"):
        decide(shop, SettleBankTransaction, list_transactions(shop, "matched")[0])


def test_top_up_counts_once_and_can_be_undone(shop: OrderEnvironment) -> None:
    set_terms(shop)
    import_files(shop, camt(camt_entry(50_000, "Top-up", currency="CHF")))
    with pytest.raises(InvalidInputError, match="no account in CHF"):
        decide(shop, CreditBankTransaction, list_transactions(shop)[0], customer="bert")
    for _ in range(2):
        lose_import_history(shop)
        import_files(shop, to_camt((50_000, "Top-up")))
        transaction = decide(shop, CreditBankTransaction, list_transactions(shop)[0], customer="bert")
        assert (transaction["status"], get_balances(shop)["prepaid"]) == ("matched", 50_000)
    decide(shop, ReopenBankTransaction, transaction)
    assert get_balances(shop)["prepaid"] == 0
    decide(shop, CreditBankTransaction, transaction, customer="bert")
    shop.buy()
    used_minor = 50_000 - get_balances(shop)["prepaid"]
    decide(shop, ReopenBankTransaction, transaction)
    assert (get_balances(shop)["prepaid"], get_balances(shop)["balance"]) == (0, used_minor)


@pytest.mark.parametrize("text", ["Refund {}", "RETURNED DEPOSIT ITEM", "Deposited item returned", "ACH RETURN R01"])
def test_partial_refund_or_bounced_payment_is_reviewed(shop: OrderEnvironment, text: str) -> None:
    order = shop.buy()
    number = invoice(shop, order)
    shop.send_event("anna", order, "confirm_payment")
    entries = (-500, text.format(number)), (-951, f"Supplier {number}"), (-300, "Sales tax return")
    assert import_files(shop, bank_csv(*entries)) == {"review": 1, "unrelated": 2}
    assert import_files(shop, bank_csv(*entries)) == {"duplicate": 1, "unrelated": 2}
    assign(shop, list_transactions(shop)[0], number)
    assert get_state(shop, order)[1] == 500


def test_month_end_warns_of_transactions_under_review(shop: OrderEnvironment) -> None:
    def warns(period: str) -> bool:
        return "to review" in str(shop.net.run_operation("anna", rpc(GetBookReport), period=period)["warnings"])

    order = shop.buy()
    import_files(shop, to_camt((950, "Check 1001")))
    for amount in ("5.00", "4.50"):
        assert list(map(warns, ("2026-12", "2027-01", "2027-02"))) == [False, True, True]
        assign(shop, list_transactions(shop)[0], order, amount=amount)
    assert not warns("2027-01")


@pytest.mark.parametrize("separator", ["-", " ", ""])
def test_refund_by_order_number_is_reviewed(shop: OrderEnvironment, separator: str) -> None:
    order = owe_refund(shop, 30)
    number = shop.view_order("anna", order)["number"].replace("-", separator)
    entries = (-30, f"Refund order {number}"), (-5_000, f"Supplier {number}")
    assert import_files(shop, bank_csv(*entries)) == {"review": 1, "unrelated": 1}
    assign(shop, list_transactions(shop)[0], order)
    assert get_state(shop, order) == PAID
