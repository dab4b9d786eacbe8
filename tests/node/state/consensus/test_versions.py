"""An activation coincides with other trouble. Emil's node supports only version 1, and the others version 2."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.protocol.governance import statements, versions
from coopnode.protocol.p2p.items import ItemKind
from tests.node.state.consensus.activation import ACTIVATION, outdated
from tests.support.members import InMemoryCoop, decode_statement
from tests.support.reconvening import NAMES, call_reconvene
from tests.support.voting import advance_time, cast_ballots, get_coop_state, heal_network, open_poll, run_poll

__all__ = ["outdated"]


pytestmark = pytest.mark.batch


def restart_emil(net: InMemoryCoop) -> None:
    net.run_operation("emil", get_alerts)  # selects his version
    net.stop("emil")
    net.start("emil")


def test_activation_finalized_by_reconvening(net: InMemoryCoop, outdated: set[str]) -> None:
    cast_ballots(net, open_poll(net, effect=ACTIVATION), anna="yes")
    slot = get_coop_state(net).slot + 1

    def is_lost(_source: str, _target: str, item: Any) -> bool:
        if item.kind is not ItemKind.STATEMENT or "teller_epoch" not in (statement := decode_statement(item)).fields:
            return False
        is_late = statement.kind == statements.FINAL or statement.fields["slot"] > slot
        return bool(is_late and statement.fields["teller_epoch"] < 1_000)

    net.is_lost = is_lost
    advance_time(net)
    net.stop("dora")
    assert get_coop_state(net).rules_version == 1
    call_reconvene(net, "anna", "bert", "cora")
    advance_time(net, 20)
    assert get_coop_state(net).rules_version == 2
    net.fetch_blocks("emil", "anna")
    restart_emil(net)
    assert get_coop_state(net, "emil").rules_version == 1
    assert [alert.code for alert in net.run_operation("emil", get_alerts)] == ["left_behind"]
    assert versions.may_lack_blocks(get_coop_state(net, "emil"), net["emil"].member_id)

    outdated.clear()
    restart_emil(net)
    heal_network(net)
    advance_time(net)
    assert net["emil"].member_id in get_coop_state(net, "emil").tellers
    assert get_coop_state(net, "emil") == get_coop_state(net)


@pytest.mark.usefixtures("outdated")
def test_secret_poll_gets_a_new_key_if_a_trustee_is_left_behind_while_making_it(net: InMemoryCoop) -> None:
    def is_lost(_source: str, _target: str, item: Any) -> bool:
        is_emils = item.kind is ItemKind.STATEMENT and item.author == net["emil"].member_id
        return is_emils and decode_statement(item).fields.get("step") == "deal"

    net.is_lost = is_lost
    cast_ballots(net, open_poll(net, effect=ACTIVATION), anna="yes")
    advance_time(net, 2)
    poll = open_poll(net, secret=True, window_ms=30_000)
    advance_time(net, 3)
    assert get_coop_state(net).rules_version == 2
    assert net["emil"].member_id in get_coop_state(net).polls[bytes.fromhex(poll)].require_secret().trustees
    advance_time(net, 15)
    cast_ballots(net, poll, anna="yes", bert="yes", cora="no")
    advance_time(net, 35)
    assert get_coop_state(net).outcomes[bytes.fromhex(poll)].result.value == "passed"


@pytest.mark.usefixtures("outdated")
def test_node_left_behind_follows_suspension_and_expulsion(net: InMemoryCoop) -> None:
    def get_standing() -> tuple[bool, bool]:
        for name in ("anna", "bert"):
            net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
        restart_emil(net)
        return get_coop_state(net, "emil").is_member(dora), get_coop_state(net, "emil").can_sell(dora)

    dora = net["dora"].member_id
    ballots = dict.fromkeys(NAMES[:3], "yes")
    run_poll(net, ballots, effect=ACTIVATION)
    run_poll(net, ballots, effect={"kind": "suspend", "member": dora.hex(), "for_ms": 10_000})
    assert get_standing() == (True, False)
    advance_time(net, 12)
    assert get_standing() == (True, True)
    run_poll(net, ballots, effect={"kind": "expel", "member": dora.hex()})
    assert get_standing() == (False, False)
