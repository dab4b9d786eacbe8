"""Rules versions: the chain decides which rules apply, not the installed code. See protocol/spec/versions.md.

To change what a block may contain or do, raise SUPPORTED_VERSION and keep the old behavior for earlier states: set
`since` on a new effect or parameter, and test `state.rules_version` anywhere else.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.effect_types import Effect
from coopnode.protocol.governance.parameters import RULES_VERSION
from coopnode.protocol.governance.state import CoopState, VersionEntry
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_REPORTED_MEMBERS

SUPPORTED_VERSION = 2
"""The highest rules version that this software can execute."""


class UnsupportedRulesError(ProtocolError):
    """The co-op uses a rules version that this software lacks."""

    def __init__(self, version: int) -> None:
        super().__init__(RejectionReason.WRONG_VERSION, f"rules version {version} needs a newer coopnode")
        self.version = version


def is_left_behind(state: CoopState) -> bool:
    """Return whether the blocks after `state` follow rules that this software lacks."""
    return state.needed_version > SUPPORTED_VERSION


def may_lack_blocks(state: CoopState, own_id: bytes) -> bool:
    """Return whether this node is left behind, or was and has not yet seen the block that records its upgrade."""
    return state.needed_version > 1 and state.needed_version > min(
        SUPPORTED_VERSION, state.get_supported_version(own_id)
    )


def check_supported(version: int) -> None:
    """Raise UnsupportedRulesError if this software lacks a rules version."""
    if version > SUPPORTED_VERSION:
        raise UnsupportedRulesError(version)


def get_proposed_version(effect: Effect) -> int:
    """Return the rules version that an effect would activate, or 0."""
    value = effect["value"] if effect["kind"] == "set_parameter" and effect["name"] == RULES_VERSION else 0
    return value if isinstance(value, int) else 0


def record_version(statement: SignedStatement, state: CoopState) -> CoopState:
    """Record the version that a member's node supports. Raises ProtocolError (not_member, bad_action)."""
    member_id = statement.member_id
    version = statement.fields["rules"]
    state.require_member(member_id)
    recorded = state.versions.get(member_id)
    if recorded is not None and statement.order <= (recorded.epoch, recorded.revision):
        raise ProtocolError(RejectionReason.BAD_ACTION, "this or a newer announcement is already recorded")
    if version == state.get_supported_version(member_id) or version < state.rules_version:
        raise ProtocolError(RejectionReason.BAD_ACTION, "the version is unchanged or no longer in use")
    return replace(state, versions={**state.versions, member_id: VersionEntry(version, *statement.order)})


def list_outdated_members(state: CoopState, version: int) -> list[bytes]:
    """Return the current members whose nodes do not support a version."""
    return [member_id for member_id in state.current if state.get_supported_version(member_id) < version]


def has_enough_support(state: CoopState, version: int) -> bool:
    """Return whether two thirds of the teller candidates could continue the chain under a version."""
    candidates = state.members.teller_candidates
    upgraded = candidates.difference(list_outdated_members(state, version))
    return 3 * sum(state.members[member_id].ready_ms is not None for member_id in upgraded) >= 2 * len(candidates)


def build_report(state: CoopState) -> dict[str, list[bytes]]:
    """Return the contact fields that tell nodes left behind whom to stop trusting, if there are such nodes."""
    if state.rules_version == 1 or is_left_behind(state) or not list_outdated_members(state, state.rules_version):
        return {}
    entries = sorted(state.members.values(), key=lambda entry: (-entry.since_slot, entry.member_id))
    return {
        "former": [entry.member_id for entry in entries if not entry.is_current][:MAX_REPORTED_MEMBERS],
        "suspended": [entry.member_id for entry in entries if entry.suspended_until_ms][:MAX_REPORTED_MEMBERS],
    }


def apply_reports(state: CoopState, teller_contacts: Sequence[SignedStatement], own_id: bytes) -> CoopState:
    """Return the state with what more than a third of its tellers report; the same object if nothing changes."""

    def find_reported(name: str) -> frozenset[bytes]:
        counts = Counter(member_id for contact in teller_contacts for member_id in set(contact.fields.get(name, ())))
        return frozenset(member_id for member_id, count in counts.items() if 3 * count > len(state.tellers))

    former = find_reported("former") - {own_id}
    suspended = find_reported("suspended")
    is_same = (former, suspended) == (state.reported_former, state.reported_suspended)
    return state if is_same else replace(state, reported_former=former, reported_suspended=suspended)


def unseat_outdated_members(state: CoopState) -> CoopState:
    """Return the state in which only members who support its rules version can be tellers."""
    outdated = list_outdated_members(state, state.rules_version)
    return state.with_members(replace(state.members[member_id], ready_ms=None) for member_id in outdated)
