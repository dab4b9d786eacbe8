"""The local view of the co-op: founding data (genesis), state after the latest block, and members' keys.

The view is immutable, so any thread may read it. A new finalized block or key change produces a new one.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace

from msgspec import Struct, structs

from coopnode.common.errors import NodeError
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto import identity
from coopnode.protocol.crypto.identity import IdentityStatement, MemberIdentity
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import block_validation, blocks, state, state_proofs, state_restoration, versions
from coopnode.protocol.governance.actions.validation_inputs import BallotLookup, BlockContext, no_ballots
from coopnode.protocol.governance.blocks import CoopGenesis, FinalityCertificate
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.p2p.items import ItemKind

log = logging.getLogger(__name__)
SNAPSHOT_INTERVAL_SLOTS = 32
"""Number of consensus rounds (slots) between snapshots of the co-op state."""
UNAPPLIED_VERSION_PREFIX = "rules_after_"
"""With a block ID, the key in `meta` for `CoopState.unapplied_version`."""
ROSTER_PROOF_KEY = "roster_proof"
"""Key in `meta`: the latest proof of the public state, kept until the node receives its first block."""


class LocalCoopView(Struct, frozen=True):
    """The co-op's founding data, current state and members' keys: all that is needed to validate signed data."""

    genesis: CoopGenesis
    state: CoopState
    identities: Mapping[bytes, MemberIdentity]
    preview_slot: int = 0
    """If not 0, this node has no blocks, which are for members only, and `state` is the public state at this slot.

    `roster.slot` and `roster.block_id` then name the genesis, which is where the node's own chain ends.
    """

    @property
    def coop_id(self) -> bytes:
        """The co-op ID."""
        return self.genesis.coop_id

    @property
    def origin_id(self) -> bytes:
        """The ID with which direct messages, goal room entries and testimonials are signed."""
        return self.genesis.origin_id

    def get_identity(self, member_id: bytes) -> MemberIdentity | None:
        """Return a member's public keys and key history, or None if they are unknown."""
        return self.identities.get(member_id)

    def is_former_member(self, member_id: bytes) -> bool:
        """Return whether the roster lists a member as having left or been expelled."""
        return member_id in self.state.members and not self.state.is_member(member_id)

    def build_block_context(self, get_ballots: BallotLookup = no_ballots) -> BlockContext:
        """Return the lookups of member keys and ballots that are needed to validate blocks."""
        return BlockContext(self.get_identity, get_ballots)

    def apply_certificate(
        self, certificate: FinalityCertificate, get_ballots: BallotLookup = no_ballots
    ) -> LocalCoopView:
        """Verify the next batch of finalized blocks and return the resulting view of the co-op.

        Raises ProtocolError as specified in protocol/spec/consensus.md.
        """
        new_state = block_validation.verify_certificate(certificate, self.state, self.build_block_context(get_ballots))
        return structs.replace(
            self,
            state=new_state,
            identities={**self.identities, **self.build_block_context().get_updated_identities(new_state)},
        )

    def with_identities(self, new_identities: Mapping[bytes, MemberIdentity]) -> LocalCoopView:
        """Return a copy of this view of the co-op with the members' keys replaced by *new_identities*."""
        return structs.replace(self, identities=new_identities)


def coop_from_genesis(genesis: CoopGenesis) -> LocalCoopView:
    """Return the view of a co-op at its founding: its genesis, initial state and founders' keys."""
    return LocalCoopView(
        genesis, state.create_genesis_state(genesis), {founder.member_id: founder for founder in genesis.founders}
    )


def coop_from_roster_proof(genesis: CoopGenesis, data: bytes) -> LocalCoopView:
    """Return an outsider's view of a co-op. Raises ProtocolError for an invalid proof, NodeError for newer rules."""
    with explain_unsupported_rules():
        public, identities = state_proofs.verify_roster_proof(data, genesis.coop_id)
    coop_state = replace(public, slot=0, block_id=genesis.coop_id, outcomes={})
    return LocalCoopView(genesis, coop_state, identities, preview_slot=public.slot)


def load_coop(tx: Transaction) -> LocalCoopView | None:
    """Load the co-op's state and members' keys from the database; return None if the node has no co-op.

    The latest snapshot is verified against the block that commits to it, and later blocks are replayed.
    """
    bundle = tx.blocks.get_genesis()
    if bundle is None:
        return None
    coop_id = tx.meta.get("coop_id")
    assert coop_id is not None
    coop = _load_snapshot(tx, coop_from_genesis(blocks.verify_genesis(bundle, coop_id)))
    if (roster_proof := tx.meta.get(ROSTER_PROOF_KEY)) is not None:
        coop = coop_from_roster_proof(coop.genesis, roster_proof)
    logs = _load_identity_logs(tx)
    coop = coop.with_identities({**coop.identities, **_reduce_identity_logs(logs, coop)})
    for data in tx.blocks.list_after(coop.state.slot, 1_000_000):
        require_supported_rules(coop.state)
        with explain_unsupported_rules():
            coop = replay_certificate(tx, coop, data)
    if version := tx.meta.get_int(UNAPPLIED_VERSION_PREFIX + coop.state.block_id.hex()):
        coop = structs.replace(coop, state=replace(coop.state, unapplied_version=version))
    return coop.with_identities({**coop.identities, **_reduce_identity_logs(logs, coop)})


def replay_certificate(tx: Transaction, coop: LocalCoopView, data: bytes) -> LocalCoopView:
    """Apply a stored certificate, and then `add_later_key_changes`. Raises ProtocolError."""
    return add_later_key_changes(tx, coop, coop.apply_certificate(blocks.decode_certificate(data)))


def add_later_key_changes(tx: Transaction, before: LocalCoopView, after: LocalCoopView) -> LocalCoopView:
    """Add the stored key changes that build on those which a certificate has just recorded.

    A key change that needs a vote counts only once it is recorded, and a later one may have signed the next block.
    """
    for member_id, member_identity in after.identities.items():
        if member_identity is not before.identities.get(member_id):
            after = after.with_identities({**after.identities, **load_identities(tx, after, member_id)})
    return after


@contextmanager
def explain_unsupported_rules() -> Iterator[None]:
    """Turn UnsupportedRulesError into a NodeError, so that neither a peer nor the network is blamed."""
    try:
        yield
    except versions.UnsupportedRulesError as error:
        raise NodeError(
            "The co-op uses rules version {version}, which this version of coopnode lacks. Install a newer one.",
            version=error.version,
        ) from error


def require_supported_rules(state: CoopState) -> None:
    """Raise NodeError if the co-op has activated rules that this software lacks."""
    if versions.is_left_behind(state):
        with explain_unsupported_rules():
            versions.check_supported(state.needed_version)


def save_snapshot_if_due(tx: Transaction, coop: LocalCoopView) -> None:
    """Save a periodic snapshot of the co-op state, so that startup need not replay years of blocks."""
    state = coop.state
    if state.slot >= tx.blocks.get_state_slot() + SNAPSHOT_INTERVAL_SLOTS:
        tx.blocks.save_state(state.slot, encode([list(row) for row in state.rows()]))


def _load_snapshot(tx: Transaction, initial: LocalCoopView) -> LocalCoopView:
    stored = tx.blocks.get_state()
    if stored is None:
        return initial
    slot, data = stored
    certificate = tx.blocks.get_by_slot(slot)
    assert certificate is not None, "a snapshot is stored together with its block"
    try:
        block = next(candidate for candidate in blocks.decode_certificate(certificate).blocks if candidate.slot == slot)
        return structs.replace(
            initial, state=state_restoration.restore_state(decode(data, len(data)), initial.genesis, block)
        )
    except ProtocolError as error:
        log.warning("The state snapshot is damaged (%s); replaying all blocks", error)
        return initial


def load_identities(
    tx: Transaction, coop: LocalCoopView, member_id: bytes | None = None
) -> dict[bytes, MemberIdentity]:
    """Compute the current keys of one or all members from their stored key changes.

    Includes members that are not on the roster yet.
    """
    return _reduce_identity_logs(_load_identity_logs(tx, member_id), coop)


def load_all_keys(tx: Transaction, source: Transaction, coop: LocalCoopView, member_id: bytes) -> MemberIdentity:
    """Return an identity that accepts every key of a known member, here or in *source*, a copy of this node.

    A copy may have signed with a key that has lost to a rival, such as that of a second restore from one backup file.
    """
    log = [
        statement
        for database in (tx, source)
        for statement in _load_identity_logs(database, member_id).get(member_id, ())
    ]
    return _reduce_identity_logs({member_id: log}, coop)[member_id].with_any_branch()


def _load_identity_logs(tx: Transaction, member_id: bytes | None = None) -> dict[bytes, list[IdentityStatement]]:
    return identity.group_by_member(
        identity.decode_identity_statement(item.data)
        for item in tx.gossip_items.list_by_kind(ItemKind.IDENTITY, member_id)
    )


def _reduce_identity_logs(
    logs: Mapping[bytes, list[IdentityStatement]], coop: LocalCoopView
) -> dict[bytes, MemberIdentity]:
    return {
        member_id: identity.resolve_identity(log, member_id, get_recorded_identity_id(coop.state, member_id))
        for member_id, log in logs.items()
    }


def get_recorded_identity_id(state: CoopState, member_id: bytes) -> bytes | None:
    """Return the ID of the member's latest key change that a block records, if any."""
    entry = state.members.get(member_id)
    return None if entry is None else entry.identity_id
