"""What the public may see of a co-op's decisions."""

from dataclasses import replace

import pytest

from coopnode.protocol.encoding import encode
from coopnode.protocol.governance.blocks import BlockHeader
from coopnode.protocol.governance.effects import EFFECTS
from coopnode.protocol.governance.state import CoopState, PolicyEntry
from coopnode.protocol.governance.state_restoration import restore_state
from coopnode.protocol.governance.visibility import is_about_person, iter_public_openings, redact_state
from tests.protocol.builders import make_coop

pytestmark = pytest.mark.quick


def test_effects_about_a_person() -> None:
    personal = {"grant_vote", "elect", "recall", "admit", "reinstate", "rekey", "suspend", "expel", "hold", "appeal"}
    assert {kind for kind in EFFECTS if is_about_person(kind)} == personal


def test_unknown_effect_counts_as_personal() -> None:
    assert is_about_person("censure")


def test_poll_is_public_only_if_publicity_preceded_the_proposal_and_the_opening_block() -> None:
    coop = make_coop(2)
    proposal = coop.make_proposal()
    before = coop.state
    written_ms = proposal.revision // 1_000
    after = coop.commit_block(coop.make_open_action(proposal))

    def with_publicity(state: CoopState, since_ms: int) -> CoopState:
        return replace(state, policy_entries={"publicity": PolicyEntry("public", 0, since_ms)})

    def list_public(since_ms: int) -> list[bytes]:
        return list(iter_public_openings(with_publicity(before, since_ms), with_publicity(after, since_ms)))

    assert list_public(written_ms) == [proposal.statement_id]
    assert list_public(written_ms + 1) == []
    assert list(iter_public_openings(before, with_publicity(after, written_ms))) == []


def test_public_entries_do_not_show_who_missed_a_poll() -> None:
    coop = make_coop(3)
    present = coop.commit_block()
    entry = present.members[present.active[0]]
    absent = replace(present.with_member(replace(entry, absent_since_ms=5)), absence_salt=b"salt")
    rows = dict(absent.rows())
    assert rows.pop(b"absences") == encode([b"salt", entry.member_id + bytes(7) + b"\x05"])
    assert rows == dict(present.rows())
    assert all(b"salt" not in value for _, value in redact_state(absent))

    header = BlockHeader(0, present.slot, bytes(32), present.time_ms, absent.state_hash, bytes(32))
    assert restore_state(absent.rows(), coop.genesis, header).rows() == absent.rows()
    assert absent.with_member(entry).state_hash == present.state_hash
