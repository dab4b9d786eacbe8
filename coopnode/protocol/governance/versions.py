"""Rules versions: the chain decides which rules apply, not the installed code. See protocol/spec/versions.md.

To change what a block may contain or do, raise SUPPORTED_VERSION and keep the old behavior for earlier states: set
`since` on a new effect or parameter, and test `state.rules_version` anywhere else.
"""

from __future__ import annotations

from dataclasses import replace

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.effect_types import Effect
from coopnode.protocol.governance.parameters import RULES_VERSION
from coopnode.protocol.governance.state import CoopState, VersionEntry
from coopnode.protocol.governance.statements import SignedStatement

SUPPORTED_VERSION = 1
"""The highest rules version that this software can execute."""


def is_left_behind(state: CoopState) -> bool:
    """Return whether the blocks after `state` follow rules that this software lacks."""
    return state.rules_version > SUPPORTED_VERSION


def may_lack_blocks(state: CoopState, own_id: bytes) -> bool:
    """Return whether this node is left behind, or was and has not yet seen the block that records its upgrade."""
    return state.rules_version > 1 and min(SUPPORTED_VERSION, state.get_supported_version(own_id)) < state.rules_version


def check_supported(version: int) -> None:
    """Raise ProtocolError (wrong_version) if this software lacks a rules version."""
    if version > SUPPORTED_VERSION:
        raise ProtocolError(
            RejectionReason.WRONG_VERSION, f"the co-op uses rules version {version}; install a newer coopnode"
        )


def get_proposed_version(effect: Effect) -> int:
    """Return the rules version that an effect would activate, or 0."""
    value = effect["value"] if effect["kind"] == "set_parameter" and effect["name"] == RULES_VERSION else 0
    return value if isinstance(value, int) else 0


def record_version(statement: SignedStatement, state: CoopState) -> CoopState:
    """Record the version that a member's node supports. Raises ProtocolError (not_member, bad_action)."""
    member_id, version = statement.member_id, statement.fields["rules"]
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


def unseat_outdated_members(state: CoopState) -> CoopState:
    """Return the state in which only members who support its rules version can be tellers."""
    outdated = list_outdated_members(state, state.rules_version)
    return state.with_members(replace(state.members[member_id], ready_ms=None) for member_id in outdated)
