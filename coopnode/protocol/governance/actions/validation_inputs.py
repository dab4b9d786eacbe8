"""Data that block validation needs besides the previous co-op state: members' keys and ballots."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from coopnode.protocol.crypto import identity
from coopnode.protocol.crypto.identity import IdentityStatement, MemberIdentity
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import IdentityLookup, SignedStatement

BallotLookup = Callable[[dict[str, Any]], Sequence[SignedStatement] | None]
"""Returns the verified ballots of a `count` action, ordered by voter.

None means that they are unavailable and the count is trusted as signed by the tellers.
"""


def no_ballots(count: dict[str, Any]) -> None:
    """Look up no ballots, so that the tellers' signed counts are trusted instead of being recounted."""


class BlockContext(Struct, frozen=True):
    """Identity and ballot lookups used during block validation."""

    get_identity: IdentityLookup
    get_ballots: BallotLookup = no_ballots

    accepts_any_branch: bool = False

    def get_updated_identities(self, state: CoopState) -> dict[bytes, MemberIdentity]:
        """Return the key history of each member who got a new signing key in the blocks just applied to `state`."""
        logs: dict[bytes, list[IdentityStatement]] = {}
        for member_id, statement in state.new_identity_statements:
            logs.setdefault(member_id, []).append(statement)
        identities = {}
        for member_id, log in logs.items():
            current = self.get_identity(member_id)
            recorded_id = state.members[member_id].identity_id
            identities[member_id] = identity.resolve_identity(
                [*(current.branches if current else ()), *log], member_id, recorded_id
            )
        return identities

    def with_block_identities(self, state: CoopState) -> BlockContext:
        """Return a copy of this context that also knows the member keys that the latest blocks introduced."""
        updated = self.get_updated_identities(state)
        if not updated:
            return self
        extended = replace(self, get_identity=lambda member_id: updated.get(member_id) or self.get_identity(member_id))
        return extended.for_finalized_blocks() if self.accepts_any_branch else extended

    def for_finalized_blocks(self) -> BlockContext:
        """Return a copy of this context for validating blocks that are final, or that other tellers may finalize.

        If a member has published conflicting key changes, the copy accepts all of those keys. The tellers who signed
        the blocks may have seen a different change than we did.
        """

        def get_identity(member_id: bytes) -> MemberIdentity | None:
            current = self.get_identity(member_id)
            return None if current is None else current.with_any_branch()

        return replace(self, get_identity=get_identity, accepts_any_branch=True)
