"""A transfer is spent once, even if the backup is older than its assignment."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.bank.rpc_schemas import CreditBankTransaction, IgnoreBankTransaction, ReopenBankTransaction
from coopnode.modules.books.rpc_schemas import CloseBooks, GetBookReport
from tests.modules.bank.statements import assign, buy, decide, import_files, list_transactions, to_camt
from tests.modules.trade_accounts.trade_environment import get_balances, set_terms
from tests.shop.payments.payment_steps import get_state
from tests.support.bank_files import bank_csv
from tests.support.message_recovery import back_up, catch_up, restore
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

FILE = to_camt((950, "Thanks"))


def spend(shop: OrderEnvironment, order: str, target: str, **fields: bool) -> None:
    (transaction,) = list_transactions(shop)
    if target == "credit":
        decide(shop, CreditBankTransaction, transaction, customer="bert", **fields)
    else:
        assign(shop, transaction, order, **fields)


def count_money(shop: OrderEnvironment, *orders: str) -> int:
    return int(get_balances(shop)["prepaid"] + sum(950 - get_state(shop, order)[1] for order in orders))


@pytest.mark.parametrize("first", ["credit", "order"])
@pytest.mark.parametrize("second", ["credit", "order"])
@pytest.mark.parametrize("is_late", [False, True])
def test_second_assignment(
    shop: OrderEnvironment, monkeypatch: pytest.MonkeyPatch, first: str, second: str, is_late: bool
) -> None:
    orders = shop.buy(), shop.buy()
    set_terms(shop)
    import_files(shop, FILE)
    back_up(shop, "anna")
    spend(shop, orders[0], first)
    with monkeypatch.context() as patch:
        if is_late:
            patch.setattr(type(shop.post), "deliver_all", lambda *_: None)
        restore(shop, "anna")
        if is_late:
            with pytest.raises(InvalidInputError, match="Confirm that you had not assigned it"):
                spend(shop, orders[1], second)
            (waiting,) = list_transactions(shop)
            assert (bool(waiting["restore_warning"]), waiting["allocations"]) == (True, [])
        spend(shop, orders[1], second, not_assigned_before=is_late)
    catch_up(shop, "anna")
    if is_late and "order" in (first, second):
        assert "counts twice" in str(shop.post.execute("anna", rpc(GetBookReport))["warnings"])
        with pytest.raises(InvalidInputError, match="counts twice"):
            shop.post.execute("anna", rpc(CloseBooks), period="2026-12")
        import_files(shop, to_camt((-1, "Bank fee")))
        (transaction,) = list_transactions(shop)
        with pytest.raises(InvalidInputError, match="before and after a restore"):
            decide(shop, IgnoreBankTransaction, transaction)
        decide(shop, ReopenBankTransaction, transaction)
        spend(shop, orders[1], second, not_assigned_before=True)
    assert (count_money(shop, *orders), list_transactions(shop)) == (950, [])
    shop.post.execute("anna", rpc(CloseBooks), period="2026-12")


@pytest.mark.parametrize("target", ["credit", "order"])
@pytest.mark.parametrize(
    ("file", "reasons"), [(FILE, []), (bank_csv((950, "SEPA Thanks")), ["possible_duplicate"])], ids=["same", "other"]
)
def test_second_import(shop: OrderEnvironment, target: str, file: bytes, reasons: list[str]) -> None:
    order = shop.buy()
    set_terms(shop)
    back_up(shop, "anna")
    import_files(shop, FILE)
    spend(shop, order, target)
    restore(shop, "anna")
    import_files(shop, file)
    assert (count_money(shop, order), [row["review_reason"] for row in list_transactions(shop)]) == (950, reasons)


@pytest.mark.parametrize("target", ["credit", "order"])
def test_reassigned_transfer_is_not_matched_again(
    shop: OrderEnvironment, monkeypatch: pytest.MonkeyPatch, target: str
) -> None:
    (named, reference) = buy(shop)
    other = shop.buy()
    set_terms(shop)
    back_up(shop, "anna")
    import_files(shop, file := to_camt((950, reference)))
    decide(shop, ReopenBankTransaction, list_transactions(shop, "matched")[0])
    spend(shop, other, target)
    with monkeypatch.context() as patch:
        patch.setattr(type(shop.post), "deliver_all", lambda *_: None)
        restore(shop, "anna")
        assert import_files(shop, file) == {"review": 1}
    catch_up(shop, "anna")
    import_files(shop, file)
    assert (count_money(shop, named, other), get_state(shop, named)[1], list_transactions(shop)) == (950, 950, [])


def test_order_placed_after_a_restore_is_matched(shop: OrderEnvironment) -> None:
    _, old = buy(shop)
    back_up(shop, "anna")
    restore(shop, "anna")
    order, new = buy(shop)
    assert import_files(shop, to_camt((950, old), (950, new))) == {"matched": 1, "review": 1}
    assert get_state(shop, order) == ("paid", 0)
