"""Matching bank statements with orders. The default order is 9.50 EUR."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.bank import operations
from coopnode.modules.bank.rpc_schemas import IgnoreBankTransaction, ReopenBankTransaction
from coopnode.shop.payments import recording
from tests.modules.bank.statements import REVERSAL, assign, buy, import_files, list_transactions, to_camt
from tests.shop.payments.payment_steps import get_state
from tests.support.bank_files import bank_csv, camt, camt_entry, mt940
from tests.support.dashboard import get_tasks
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc


def test_every_entry_is_accounted_for(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    entries = (
        camt_entry(950, f"Flour {reference[:6].lower()} {reference[6:]}"),
        camt_entry(5_000, "Grant"),
        camt_entry(-90_000, "Rent"),
        camt_entry(950, reference, status="PDNG"),
    )
    counts = import_files(shop, camt(*entries, balances=(100_000, 15_950)))
    assert counts == {"matched": 1, "review": 1, "unrelated": 1, "pending": 1}
    assert get_state(shop, order) == ("paid", 0)
    assert [item["review_reason"] for item in list_transactions(shop)] == ["no_reference"]
    assert get_tasks(shop.net["anna"].context) == {"Bank transactions to review": 1}


@pytest.mark.parametrize(
    ("amounts", "currency", "outcome", "state"),
    [
        ((400,), "EUR", "partial", ("partly_paid", 550)),
        ((1_000,), "EUR", "overpaid", ("refund_due", -50)),
        ((950, 950), "EUR", "overpaid", ("refund_due", -950)),
        ((950,), "CHF", "other_currency", ("unpaid", 950)),
    ],
    ids=["partial", "too large", "two identical transfers", "other currency"],
)
def test_wrong_payments_are_recorded_and_reported(
    shop: OrderEnvironment, amounts: tuple[int, ...], currency: str, outcome: str, state: tuple[str, int]
) -> None:
    order, reference = buy(shop)
    data = camt(*(camt_entry(amount, reference, currency=currency) for amount in amounts))
    assert import_files(shop, data) == {"matched": len(amounts), "outcomes": [outcome]}
    assert import_files(shop, data) == {"duplicate": len(amounts)}
    assert get_state(shop, order) == state


def test_late_payment_counts_with_its_booking_date(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    shop.net.clock.tick(9 * 24 * 60)
    assert get_state(shop, order) == ("overdue", 950)
    import_files(shop, camt(camt_entry(950, reference, day="2027-01-23")))
    assert get_state(shop, order) == ("paid", 0)
    assert shop.view_order("bert", order)["payment"]["transactions"][0]["paid_ms"] == 1_800_705_600_000


def test_payment_for_a_canceled_order_is_due_back_until_its_refund_is_imported(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    shop.send_event("bert", order, "cancel")
    assert import_files(shop, to_camt((950, reference)))["outcomes"] == ["order_closed"]
    assert get_state(shop, order) == ("refund_due", -950)
    assert import_files(shop, to_camt((-950, f"Refund {reference}")))["outcomes"] == ["refunded"]
    assert get_state(shop, order) == ("refunded", 0)


@pytest.mark.parametrize("days", [0, 400])
def test_payment_for_an_expired_order_is_a_task(shop: OrderEnvironment, days: int) -> None:
    order, reference = buy(shop)
    for wait_days in (14, days):
        shop.net.clock.tick(wait_days * 24 * 60)
        shop.post.run_maintenance()
    assert shop.view_order("anna", order)["display_status"] == "expired"
    assert import_files(shop, to_camt((950, reference)))["outcomes"] == ["order_closed"]
    assert get_state(shop, order) == ("refund_due", -950)
    assert [row["next_action"] for row in shop.list_orders("anna", needs_action=True)["orders"]] == ["refund"]


def test_assigned_debit_does_not_lower_the_price(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    import_files(shop, to_camt((950, reference), (-300, reference)))
    (transaction,) = list_transactions(shop)
    assign(shop, transaction, order)
    assert get_state(shop, order) == ("partly_paid", 300)
    shop.post.execute("anna", rpc(ReopenBankTransaction), transaction=transaction["id"])
    assert get_state(shop, order) == ("paid", 0)


def test_reversal_reopens_the_order_and_other_debits_are_asked_about(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    entries = camt_entry(-950, reference, more=REVERSAL), camt_entry(950, reference)
    assert import_files(shop, camt(*entries)) == {"matched": 2, "outcomes": ["reversed"]}
    assert import_files(shop, to_camt((-300, reference)), camt(camt_entry(-70, "Back", more=REVERSAL))) == {"review": 2}
    assert {item["review_reason"] for item in list_transactions(shop)} == {"unexpected_debit", "no_reference"}
    assert get_state(shop, order) == ("unpaid", 950)


@pytest.mark.parametrize(("first", "second"), [(to_camt, mt940), (mt940, bank_csv), (bank_csv, to_camt)])
def test_same_statement_in_two_formats_is_imported_once(
    shop: OrderEnvironment, first: Callable[..., bytes], second: Callable[..., bytes]
) -> None:
    order, reference = buy(shop)
    entries = (475, reference), (475, reference), (475, "Thanks for the flour")
    assert import_files(shop, first(*entries)) == {"matched": 2, "review": 1, "outcomes": ["partial"]}
    assert import_files(shop, second(*entries)) == {"duplicate": 3}
    assert get_state(shop, order) == ("paid", 0)


def test_overlapping_statements_add_only_what_is_new(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    first = camt_entry(100, reference)
    later = camt_entry(100, reference, day="2027-01-15")
    assert import_files(shop, camt(first), camt(first))["duplicate"] == 1
    counts = import_files(shop, camt(first, first, later))
    assert (counts["duplicate"], counts["matched"]) == (1, 2)
    assert get_state(shop, order) == ("partly_paid", 650)


def test_identical_transfers_in_separate_files_are_told_apart(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    first, second = (camt_entry(100, reference, more=f"<AcctSvcrRef>{name}</AcctSvcrRef>") for name in "AB")
    assert import_files(shop, camt(first))["matched"] == 1
    assert import_files(shop, camt(first, account="DE02120300000000202051"))["matched"] == 1
    assert import_files(shop, camt(second)) == {"review": 1}
    assert assign(shop, list_transactions(shop)[0], order)["status"] == "matched"
    assert import_files(shop, camt(second, first)) == {"duplicate": 2}
    assert get_state(shop, order) == ("partly_paid", 650)


def test_possible_duplicates_wait_for_a_decision(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    entry = camt_entry(400, reference, day="2027-01-13")
    import_files(shop, camt(entry, balances=(0, 400)))
    for data in (camt(entry, balances=(400, 800)), bank_csv((400, reference))):  # continued; dated a day later
        assert import_files(shop, data) == {"review": 1}
        assert import_files(shop, data) == {"duplicate": 1}
    assert [item["review_reason"] for item in list_transactions(shop)] == ["possible_duplicate"] * 2
    assert get_state(shop, order) == ("partly_paid", 550)


def test_payment_entered_by_hand_is_not_counted_twice(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    shop.send_event("anna", order, "confirm_payment")
    assert import_files(shop, to_camt((950, reference))) == {"review": 1}
    (transaction,) = list_transactions(shop)
    assert transaction["review_reason"] == "recorded_by_hand"
    shop.post.execute("anna", rpc(IgnoreBankTransaction), transaction=transaction["id"])
    assert (len(list_transactions(shop, "ignored")), get_state(shop, order)) == (1, ("paid", 0))
    with pytest.raises(InvalidInputError, match="already settled"):
        assign(shop, transaction, order)


def test_one_transfer_pays_several_orders_only_if_it_is_their_total(shop: OrderEnvironment) -> None:
    (first, first_reference) = buy(shop)
    (second, second_reference) = buy(shop, ("salt", 1))
    text = f"{first_reference} {second_reference}"
    assert import_files(shop, to_camt((1_000, text), (1_050, text))) == {"matched": 1, "review": 1}
    assert (get_state(shop, first), get_state(shop, second)) == (("paid", 0), ("paid", 0))
    assert list_transactions(shop)[0]["review_reason"] == "several_orders"


def test_suggestions_are_ranked_and_never_recorded(shop: OrderEnvironment) -> None:
    (flour, reference) = buy(shop)
    (salt, _) = buy(shop, ("salt", 1))
    typo = reference[:10] + ("0" if reference[10] != "0" else "1") + reference[11:]
    number = shop.view_order("anna", salt)["number"].replace("-", " ")
    assert import_files(shop, to_camt((100, typo), (950, f"Order {number}"), (951, "Thanks"))) == {"review": 3}
    ranked = {
        item["amount"]["minor"]: [row["order"] for row in item["suggestions"]] for item in list_transactions(shop)
    }
    assert (ranked[100], ranked[950], set(ranked[951])) == ([flour, salt], [salt, flour], {flour, salt})


@pytest.mark.parametrize(
    ("text", "evidence"),
    [
        ("E-TRANSFER RECEIVED CLARA MUSTER CA8fK2Lm", ["same amount", "similar name"]),
        ("Autodeposit: muster, clara", ["same amount", "similar name"]),
        ("E-TRANSFER RECEIVED CLARA ROTH", ["same amount"]),
    ],
)
def test_suggestion_finds_the_payer_in_the_text(shop: OrderEnvironment, text: str, evidence: list[str]) -> None:
    buy(shop)
    statement = to_camt((950, text)).replace(b"<Nm>Clara Muster</Nm>", b"")
    assert import_files(shop, statement) == {"review": 1}
    (transaction,) = list_transactions(shop)
    (suggestion,) = transaction["suggestions"]
    assert [message["id"] for message in suggestion["evidence"]] == evidence


def test_suggestion_points_out_a_payment_entered_by_hand(shop: OrderEnvironment) -> None:
    order, _ = buy(shop)
    shop.send_event("anna", order, "confirm_payment", amount_minor=400)
    number = shop.view_order("anna", order)["number"]
    assert import_files(shop, to_camt((400, f"Order {number}"), (300, f"Order {number}"))) == {"review": 2}
    last_clues = {
        item["amount"]["minor"]: item["suggestions"][0]["evidence"][-1]["id"] for item in list_transactions(shop)
    }
    assert last_clues == {400: "this amount was already entered by hand", 300: "similar name"}


def test_transaction_is_assigned_in_parts_and_undone(shop: OrderEnvironment) -> None:
    first = shop.buy()
    second = shop.buy()
    import_files(shop, to_camt((1_900, "Both orders")))
    (transaction,) = list_transactions(shop)
    assert assign(shop, transaction, first, amount="9,50")["unallocated"]["minor"] == 950
    with pytest.raises(InvalidInputError, match="has changed"):
        assign(shop, transaction, first, amount="9,50", expected_minor=1_900)
    with pytest.raises(InvalidInputError, match=r"up to €9\.50"):
        assign(shop, transaction, second, amount="10")
    assert assign(shop, transaction, second)["status"] == "matched"
    assert (get_state(shop, first), get_state(shop, second)) == (("paid", 0), ("paid", 0))
    reopened = shop.post.execute("anna", rpc(ReopenBankTransaction), transaction=transaction["id"])
    assert (reopened["status"], reopened["allocations"]) == ("review", [])
    assign(shop, transaction, first)
    assert (get_state(shop, first), get_state(shop, second)) == (("refund_due", -950), ("unpaid", 950))


def test_statement_that_does_not_add_up_needs_confirmation(shop: OrderEnvironment) -> None:
    data = camt(camt_entry(950, buy(shop)[1]), balances=(0, 1_000))
    with pytest.raises(InvalidInputError, match=r"off by 0\.50 EUR"):
        import_files(shop, data)
    assert import_files(shop, data, ignore_balances=True) == {"matched": 1}


def fail_for_order(patch: pytest.MonkeyPatch, order: str, error: Exception) -> None:
    record_payment = recording.record_payment

    def record_or_fail(mailbox: Any, thread_id: bytes, *arguments: Any) -> Any:
        if thread_id.hex() == order:
            raise error
        return record_payment(mailbox, thread_id, *arguments)

    patch.setattr(recording, "record_payment", record_or_fail)


@pytest.mark.parametrize(
    ("batch_size", "queued", "counts"),
    [(2, 0, {"matched": 3}), (1, 2, {"matched": 2, "duplicate": 3})],
    ids=["first batch", "later batch"],
)
def test_import_that_crashed_is_completed_by_importing_again(
    shop: OrderEnvironment, monkeypatch: pytest.MonkeyPatch, batch_size: int, queued: int, counts: dict[str, int]
) -> None:
    orders = dict(buy(shop) for _ in range(3))
    data = camt(
        *(camt_entry(950, reference, day=f"2027-01-0{day}") for day, reference in enumerate(orders.values(), 1))
    )
    monkeypatch.setattr(operations, "BATCH_SIZE", batch_size)
    with monkeypatch.context() as patch:
        fail_for_order(patch, list(orders)[1], MemoryError())
        with pytest.raises(MemoryError):
            import_files(shop, data)
    assert [item["review_reason"] for item in list_transactions(shop)] == ["queued"] * queued
    assert import_files(shop, data) == counts
    assert [get_state(shop, order) for order in orders] == [("paid", 0)] * 3


def test_order_that_refuses_a_payment_does_not_hold_up_the_others(shop: OrderEnvironment) -> None:
    (first, first_reference) = buy(shop)
    (second, second_reference) = buy(shop)
    with pytest.MonkeyPatch.context() as patch:
        fail_for_order(patch, second, NodeError("Still recovering."))
        assert import_files(shop, to_camt((950, first_reference), (950, second_reference))) == {
            "matched": 1,
            "review": 1,
        }
    assign(shop, list_transactions(shop)[0], second)
    assert (get_state(shop, first), get_state(shop, second)) == (("paid", 0), ("paid", 0))


def test_orders_recognize_their_payments_after_the_import_history_is_lost(shop: OrderEnvironment) -> None:
    """A restore from backup recovers the orders from the buyers, but not what was imported."""
    (first, first_reference) = buy(shop)
    (second, second_reference) = buy(shop)
    entries = (100, first_reference), (100, first_reference), (1_700, f"{first_reference} {second_reference}")
    import_files(shop, to_camt(*entries[:2]))
    import_files(shop, to_camt(entries[2]), to_camt((500, "No reference")))
    assign(shop, list_transactions(shop)[0], second)
    for table in ("bank_transactions", "bank_allocations"):
        shop.net["anna"].context.write(lambda tx, name: tx.connection.execute(f"DELETE FROM {name}"), table)
    assert import_files(shop, mt940(*entries), to_camt((500, "No reference")))["outcomes"] == ["duplicate"] * 4
    transaction = next(item for item in list_transactions(shop) if item["amount"]["minor"] == 500)
    assert assign(shop, transaction, second)["allocations"][0]["outcome"] == "duplicate"
    assert (get_state(shop, first), get_state(shop, second)) == (("paid", 0), ("refund_due", -500))


def test_overlapping_statements_in_one_file_credit_once(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    first = camt_entry(100, reference)
    later = camt_entry(200, reference, day="2027-01-15")
    counts = import_files(shop, camt(first, balances=(0, 100)), camt(first, later, balances=(0, 300)))
    assert (counts["matched"], counts.get("duplicate")) == (2, 1)
    assert get_state(shop, order) == ("partly_paid", 650)


def test_identical_transfers_on_the_pages_of_one_statement_all_count(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    pages = [camt(camt_entry(100, reference), balances=(minor, minor + 100)) for minor in (0, 100, 200)]
    assert import_files(shop, *pages)["matched"] == 3
    assert import_files(shop, *pages) == {"duplicate": 3}
    assert get_state(shop, order) == ("partly_paid", 650)


def test_batch_without_amounts_is_not_credited_to_the_one_order_it_names(shop: OrderEnvironment) -> None:
    order, reference = buy(shop)
    other = "<TxDtls><RmtInf><Ustrd>Donation</Ustrd></RmtInf></TxDtls></NtryDtls>"
    assert import_files(shop, camt(camt_entry(50_000, reference).replace("</NtryDtls>", other))) == {"review": 1}
    assert get_state(shop, order) == ("unpaid", 950)


@pytest.mark.parametrize(("checks", "deposit"), [((400,), 400), ((950,), 950), ((950, 950), 1900), ((950, 950), 950)])
def test_deposit_of_checks_is_not_assigned_unasked(
    shop: OrderEnvironment, checks: tuple[int, ...], deposit: int
) -> None:
    orders = [buy(shop)[0] for _ in checks]
    for order, minor in zip(orders, checks, strict=True):
        shop.send_event("anna", order, "confirm_payment", amount_minor=minor)
    import_files(shop, to_camt((deposit, "Deposit")))
    (transaction,) = list_transactions(shop)
    with pytest.raises(InvalidInputError, match="already entered by hand"):
        assign(shop, transaction, ",".join(orders))
    assert get_state(shop, orders[0])[1] == 950 - checks[0]
    assign(shop, transaction, orders[0], separate_payment=True)
    assert get_state(shop, orders[0])[1] == 950 - checks[0] - deposit


def test_returned_payment_of_several_orders_is_taken_off_all_of_them(shop: OrderEnvironment) -> None:
    orders, references = zip(buy(shop), buy(shop), strict=True)
    assert import_files(shop, to_camt((1900, " ".join(references)))) == {"matched": 1}
    import_files(shop, to_camt((-1900, f"Returned item {' '.join(references)}")))
    (transaction,) = list_transactions(shop)
    with pytest.raises(InvalidInputError, match="Assign it in parts"):
        assign(shop, transaction, ",".join(orders), amount="10")
    assign(shop, transaction, ",".join(orders))
    assert ([get_state(shop, order)[1] for order in orders], list_transactions(shop)) == ([950, 950], [])
