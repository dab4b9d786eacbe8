"""The co-op's bank account, and a treasurer whom the members no longer trust."""

from __future__ import annotations

from datetime import UTC, timedelta
from typing import Any

import pytest

from coopnode.common.errors import NodeError
from coopnode.common.i18n import to_date
from coopnode.node.governance.members.rpc_schemas import LeaveCoop, RotateKey
from coopnode.node.governance.procedure.rpc_schemas import ResignOffice
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.ledger.periods import get_month
from coopnode.shop.treasury.books import CoopBooks
from coopnode.shop.treasury.rpc_schemas import GetStatement, RecordJournalEntry, SetTreasuryAccount
from tests.support.dashboard import get_tasks
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc
from tests.support.voting import advance_time, run_poll

IBAN = "DE02120300000000202051"
OTHER_IBAN = "DE89370400440532013000"
OTHERS = {"anna": "yes", "bert": "yes"}

pytestmark = pytest.mark.batch


def elect(net: InMemoryCoop, name: str) -> None:
    effect = {"kind": "elect", "office": "treasurer", "candidates": [name], "term_ms": 365 * DAY_MS, "replace": True}
    run_poll(net, {"anna": [0], "bert": [0]}, effect=effect, method="approval")


def set_account(net: InMemoryCoop, name: str, iban: str) -> None:
    net.run_operation(name, rpc(SetTreasuryAccount), account={"name": "Co-op", "iban": iban, "bic": ""})


def get_iban(net: InMemoryCoop) -> str:
    return str((net.run_operation("bert", rpc(GetStatement))["account"] or {}).get("iban", ""))


def is_asked_for_account(net: InMemoryCoop, name: str) -> bool:
    return "bank account" in str(get_tasks(net[name].context))


@pytest.fixture
@set_up_once
def coop(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop("anna", "bert", "cara", policy={"leave_ms": 14 * DAY_MS})
    elect(net, "cara")
    set_account(net, "cara", IBAN)
    assert get_iban(net) == IBAN
    return net


@pytest.mark.parametrize(
    "effect", [{"kind": "suspend", "for_ms": DAY_MS}, {"kind": "expel"}, {"kind": "recall", "office": "treasurer"}]
)
def test_removed_treasurer_loses_their_account_and_powers(coop: InMemoryCoop, effect: dict[str, Any]) -> None:
    run_poll(coop, OTHERS, effect=effect | {"member": "cara"})
    assert get_iban(coop) == ""
    with pytest.raises(NodeError, match="Only the treasurer"):
        set_account(coop, "cara", IBAN)
    if effect["kind"] == "expel":
        coop.stop("cara")
    elect(coop, "anna")
    assert is_asked_for_account(coop, "anna")
    set_account(coop, "anna", OTHER_IBAN)
    assert get_iban(coop) == OTHER_IBAN


def test_leaving_before_a_removal_does_not_keep_the_account(coop: InMemoryCoop) -> None:
    coop.run_operation("cara", rpc(LeaveCoop))
    coop.clock.tick(15 * 24 * 60)
    advance_time(coop, 10)
    assert get_iban(coop) == ""


def test_successor_must_enter_the_account_again(coop: InMemoryCoop) -> None:
    elect(coop, "anna")
    assert get_iban(coop) == ""
    assert is_asked_for_account(coop, "anna")


def test_resigning_before_a_recall_does_not_keep_the_account(coop: InMemoryCoop) -> None:
    coop.run_operation("cara", rpc(ResignOffice), office="treasurer")
    advance_time(coop, 10)
    assert get_iban(coop) == ""


def test_account_lapses_with_the_key_that_entered_it(coop: InMemoryCoop) -> None:
    coop.run_operation("cara", rpc(RotateKey))
    advance_time(coop, 10)
    assert get_iban(coop) == ""
    assert is_asked_for_account(coop, "cara")
    set_account(coop, "cara", OTHER_IBAN)
    assert get_iban(coop) == OTHER_IBAN


def test_successor_is_asked_for_the_account_before_its_author_leaves(coop: InMemoryCoop) -> None:
    coop.run_operation("cara", rpc(LeaveCoop))
    assert not is_asked_for_account(coop, "cara")
    elect(coop, "anna")
    assert [is_asked_for_account(coop, name) for name in ("anna", "bert")] == [True, False]
    set_account(coop, "anna", IBAN)
    assert not is_asked_for_account(coop, "anna")


def test_successor_books_a_payment_from_before_their_term(coop: InMemoryCoop) -> None:
    elect(coop, "anna")
    today = to_date(coop["anna"].context.env.now_ms(), UTC)
    paid_on = today - timedelta(days=40)
    fee = {"kind": "fee", "amount": "10", "member": "bert"}
    coop.run_operation("anna", rpc(RecordJournalEntry), **fee, date=str(paid_on))
    with pytest.raises(NodeError, match="more than a year ago"):
        coop.run_operation("anna", rpc(RecordJournalEntry), **fee, date=str(today - timedelta(days=400)))
    advance_time(coop, 10)
    context = coop["bert"].context
    (entry,) = context.database.read(lambda tx: CoopBooks(tx, context).recorded)
    assert (entry.day, entry.statement_month) == (paid_on, get_month(paid_on))


def test_former_members_statement_says_that_it_is_outdated(coop: InMemoryCoop) -> None:
    coop.run_operation("bert", rpc(LeaveCoop))
    assert not coop.run_operation("bert", rpc(GetStatement))["has_left"]
    coop.clock.tick(15 * 24 * 60)
    advance_time(coop, 10)
    assert coop.run_operation("bert", rpc(GetStatement))["has_left"]
