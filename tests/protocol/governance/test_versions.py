"""Rules versions (protocol/spec/versions.md). The vectors cover announcements and the activating block."""

from __future__ import annotations

import hashlib
from dataclasses import replace

import pytest

from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import actions, block_validation, charter, effects, parameters, statements, versions
from coopnode.protocol.governance.parameters import PARAMETERS, PolicyParameter
from coopnode.protocol.governance.state import PolicyEntry, create_genesis_state
from coopnode.protocol.governance.state_restoration import restore_state
from coopnode.protocol.limits import MAX_POLICY_PARAMETERS
from tests.protocol.builders import CoopHarness, make_coop, make_member, raises_rejection

pytestmark = pytest.mark.quick


LATER_KINDS = {statements.SEAT}
"""The statements, and actions of the same name, that version 1 rejects."""
LATER_FIELDS = {"ballot": {"final"}, "ballot_list": {"attended"}, "elect": {"replace"}}
"""By kind of statement or effect, the optional fields that version 1 rejects although they can be decoded."""


@pytest.fixture(autouse=True)
def support_only_version_1(monkeypatch: pytest.MonkeyPatch) -> None:
    """Start each test with software that has yet to be upgraded."""
    monkeypatch.setattr(versions, "SUPPORTED_VERSION", 1)


def install_next_version(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(versions, "SUPPORTED_VERSION", 2)
    patch.setitem(effects.EFFECTS, "celebrate", replace(effects.EFFECTS["resolve"], since=2))
    patch.setitem(PARAMETERS, "stalls", PolicyParameter(3, "stalls", 1, 9, decision="ordinary", since=2))
    patch.setitem(PARAMETERS, "music", PolicyParameter("no", "music", choices=("no", "yes"), since=2))


def activate(coop: CoopHarness, upgraded: int = 2) -> CoopHarness:
    coop.commit_block(*(coop.make_procedure_action(who, "version", rules=2) for who in coop.members[:upgraded]))
    coop.enact("set_parameter", "yyn", name="rules_version", value=2)
    return coop


def test_version_1_is_frozen() -> None:
    """If this fails, put the change into the unreleased rules version instead of updating the hash."""
    rules = [
        {
            name: [item.default, item.low, item.high, item.step, list(item.choices), item.decision]
            for name, item in PARAMETERS.items()
            if item.since == 1
        },
        {
            kind: [
                sorted(item.fields),
                sorted(set(item.optional_fields or {}) - LATER_FIELDS.get(kind, set())),
                list(item.methods),
                callable(item.decision) or item.decision,
            ]
            for kind, item in effects.EFFECTS.items()
            if item.since == 1
        },
        {
            kind: [sorted(schema.required), sorted(set(schema.optional or {}) - LATER_FIELDS.get(kind, set()))]
            for kind, schema in statements.STATEMENT_SCHEMAS.items()
            if not schema.allow_extra and kind not in LATER_KINDS
        },
        {decision: rule.to_row() for decision, rule in charter.DEFAULT_RULES.items()},
        sorted(actions.ACTION_HANDLERS.keys() - LATER_KINDS),
    ]
    assert hashlib.sha256(encode(rules)).hexdigest()[:16] == "106100c6a33a517a"


def test_old_blocks_keep_their_rules(monkeypatch: pytest.MonkeyPatch) -> None:
    coop = make_coop(music="yes")
    before = coop.enact("set_parameter", name="stalls", value=50)
    activate(coop)
    install_next_version(monkeypatch)
    state = create_genesis_state(coop.genesis)
    for certificate in coop.certificates:
        state = block_validation.verify_certificate(certificate, state, coop.action_context)
    assert state.state_hash == coop.state.state_hash
    assert [parameters.get_int_parameter(item.policy, "stalls") for item in (before, state)] == [3, 9]
    assert [parameters.get_choice_parameter(item.policy, "music") for item in (before, state)] == ["no", "yes"]
    assert coop.open_poll("set_parameter", name="stalls", value=5).decision == "ordinary"


def test_new_effect_waits_for_activation(monkeypatch: pytest.MonkeyPatch) -> None:
    install_next_version(monkeypatch)
    coop = make_coop()
    with raises_rejection(RejectionReason.UNKNOWN_EFFECT):
        coop.open_poll("celebrate")
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        coop.open_poll("set_by_median", name="stalls", method="number")
    assert activate(coop).open_poll("celebrate").decision == "ordinary"


@pytest.mark.parametrize(("members", "upgraded"), [(1, 0), (2, 1), (3, 1), (5, 3)])
def test_activation_needs_two_thirds(members: int, upgraded: int) -> None:
    with raises_rejection(RejectionReason.BAD_ACTION):
        activate(make_coop(members), upgraded)
    assert activate(make_coop(members), upgraded + 1).state.rules_version == 2


def test_full_policy_does_not_prevent_activation() -> None:
    coop = make_coop()
    entry = PolicyEntry(1, 0, 0)
    coop.state = replace(coop.state, policy_entries=dict.fromkeys(map(str, range(MAX_POLICY_PARAMETERS)), entry))
    assert activate(coop).state.rules_version == 2


def test_outdated_teller_returns_after_upgrading(monkeypatch: pytest.MonkeyPatch) -> None:
    coop = activate(make_coop())
    assert versions.is_left_behind(coop.state)
    assert restore_state(coop.state.rows(), coop.genesis, coop.certificates[-1].blocks[0]) == coop.state
    install_next_version(monkeypatch)
    late = coop.members[2]
    assert late not in coop.tellers
    assert versions.may_lack_blocks(coop.state, late.member_id)
    for action in (coop.make_ready_action(late), coop.make_procedure_action(coop.members[0], "version", rules=1)):
        with raises_rejection(RejectionReason.BAD_ACTION):
            coop.commit_block(action)
    coop.commit_block(coop.make_procedure_action(late, "version", rules=2), coop.make_ready_action(late))
    assert late in coop.tellers
    assert not versions.may_lack_blocks(coop.state, late.member_id)

    monkeypatch.setattr(versions, "SUPPORTED_VERSION", 1)
    with raises_rejection(RejectionReason.WRONG_VERSION):
        restore_state(coop.state.rows(), coop.genesis, coop.certificates[-1].blocks[0])


def test_upgraded_nodes_report_only_while_somebody_is_behind(monkeypatch: pytest.MonkeyPatch) -> None:
    coop = make_coop(5)
    assert versions.build_report(coop.state) == {}
    assert versions.build_report(activate(coop, 4).state) == {}
    install_next_version(monkeypatch)
    first, second, *_, late = (coop.state.members[who.member_id] for who in coop.members)
    state = coop.state.with_members([replace(first, status="expelled"), replace(second, suspended_until_ms=1)])
    assert versions.build_report(state) == {"former": [first.member_id], "suspended": [second.member_id]}
    assert versions.build_report(state.with_member(replace(late, status="left"))) == {}


def test_reports_need_more_than_a_third_of_the_tellers() -> None:
    coop = activate(make_coop(4), 3)
    first, second, third, late = (who.member_id for who in coop.members)
    fields = {"name": "A", "endpoints": [], "relays": [], "former": [third, third, late], "suspended": [second]}
    contacts = [coop.sign_statement(who, "contact", **fields) for who in coop.members[:2]]
    assert versions.apply_reports(coop.state, contacts[:1], late) is coop.state
    state = versions.apply_reports(coop.state, contacts, late)
    assert set(state.current) == {first, second, late}
    assert [state.can_sell(member_id) for member_id in (first, second, third)] == [True, False, False]
    assert state.state_hash == coop.state.state_hash
    assert versions.apply_reports(state, [], late).can_sell(third)


def test_announcement_cannot_be_replayed_after_a_rollback() -> None:
    coop = make_coop()
    upgrade, rollback = (coop.make_procedure_action(coop.members[0], "version", rules=rules) for rules in (2, 1))
    coop.commit_block(upgrade, rollback)
    with raises_rejection(RejectionReason.BAD_ACTION):
        coop.commit_block(upgrade)


def test_founders_and_new_members_support_the_active_version(monkeypatch: pytest.MonkeyPatch) -> None:
    install_next_version(monkeypatch)
    coop = make_coop(rules_version=2)
    coop.admit(make_member(9))
    assert len(coop.state.current) == 4
    assert versions.list_outdated_members(coop.state, 2) == []
