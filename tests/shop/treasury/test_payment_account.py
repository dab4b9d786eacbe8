"""The co-op's bank account, and a treasurer whom the members no longer trust."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.treasury.rpc_schemas import GetStatement, SetTreasuryAccount
from tests.support.dashboard import get_tasks
from tests.support.members import InMemoryCoop, set_initial_policy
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
def coop(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> InMemoryCoop:
    set_initial_policy(monkeypatch, {"leave_ms": 14 * DAY_MS})
    net.create_coop("anna", "bert", "cara")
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


def test_account_outlasts_an_ordinary_handover(coop: InMemoryCoop) -> None:
    elect(coop, "anna")
    assert get_iban(coop) == IBAN
    assert not is_asked_for_account(coop, "anna")


def test_successor_is_asked_for_the_account_before_its_author_leaves(coop: InMemoryCoop) -> None:
    coop.run_operation("cara", rpc(LeaveCoop))
    assert not is_asked_for_account(coop, "cara")
    elect(coop, "anna")
    assert [is_asked_for_account(coop, name) for name in ("anna", "bert")] == [True, False]
    set_account(coop, "anna", IBAN)
    assert not is_asked_for_account(coop, "anna")
