"""Recognize that a member holds other final blocks than this node, and replace ours at the operator's request.

Honest members can fork only if every teller forgets what it has signed, which in practice means a sole teller that
starts from an old disk image. Nothing is replaced without consent, because a dishonest teller can make such a chain at
will. See protocol/spec/consensus.md §10.4.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress

import msgspec
from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.node.state import local_coop_state
from coopnode.node.state.consensus import missed_counts
from coopnode.node.state.consensus.statement_pruning import ARCHIVED_KINDS, iter_included_statements
from coopnode.node.state.consensus.teller_replacement import CONFIRMED_CALLS_KEY, STOPPED_AT_KEY
from coopnode.node.state.ingest.consensus_message_limits import CONSENSUS_TOPIC
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import blocks, statements
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.state import ASSOCIATE, NEWCOMER, CoopState
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS

_FORKS_KEY = "chain_forks"
"""Key in `meta`: a list of `ChainFork`, at most one for each member."""
_ALL_BLOCKS = 1_000_000


class ChainFork(Struct, frozen=True):
    """A member's valid chain that neither extends ours nor is part of it."""

    member_id: bytes
    shared_slot: int
    """The last of our certificates that both chains share ends here."""
    since_ms: int
    """The date of the earliest block that only one of them has."""
    replacement: list[bytes]
    """Their certificates after `shared_slot` if their chain prevails, otherwise empty."""


def has_block(tx: Transaction, slot: int, block_id: bytes) -> bool:
    """Return whether a block is part of this node's chain. Slot 0 is the genesis, which every session shares."""
    if slot == 0 or tx.blocks.contains(slot, block_id):
        return True
    return block_id in _get_block_ids([*map(blocks.decode_certificate, tx.blocks.list_after(slot, 1))])


def find_fork(
    tx: Transaction, coop: LocalCoopView, member_id: bytes, chain: Sequence[bytes], now_ms: int
) -> ChainFork | None:
    """Compare a member's whole *chain* of certificates with ours. Return None unless it is valid and has forked.

    A chain that ends in the future is left to `block_dates`.
    """
    with suppress(ProtocolError):
        theirs = [*map(blocks.decode_certificate, chain)]
        ours = [*map(blocks.decode_certificate, tx.blocks.list_after(0, _ALL_BLOCKS))]
        our_ids = _get_block_ids(ours)
        their_ids = _get_block_ids(theirs)
        if not ours or coop.state.block_id in their_ids:
            return None
        tip = _replay(coop, theirs)
        if not theirs or tip.block_id in our_ids or tip.time_ms > now_ms + MAX_CLOCK_SKEW_MS:
            return None
        shared_slot = max((slot for slot, block_id in tx.blocks.list_ids() if block_id in their_ids), default=0)
        our_rank = _rank(ours, their_ids, shared_slot, coop.state)
        their_rank = _rank(theirs, our_ids, shared_slot, coop.state)
        later = [data for data, item in zip(chain, theirs, strict=True) if item.blocks[-1].slot > shared_slot]
        since_ms = min(our_rank.first_block_ms, their_rank.first_block_ms)
        return ChainFork(member_id, shared_slot, since_ms, later if their_rank.prevails_over(our_rank) else [])
    return None


class _BranchRank(Struct, frozen=True):
    signer_count: int
    first_block_ms: int
    first_block_id: bytes

    def prevails_over(self, other: _BranchRank) -> bool:
        """Prefer what more members have signed, and then what was there first: the later branch forgot something."""
        own = self.signer_count, other.first_block_ms, other.first_block_id
        return own > (other.signer_count, self.first_block_ms, self.first_block_id)


def _rank(
    chain: Sequence[FinalityCertificate], other_ids: set[bytes], shared_slot: int, state: CoopState
) -> _BranchRank:
    """Rank what only *chain* has. Signers count only if our *state* gave them a vote, since a forger can add some."""
    branch = [
        certificate
        for certificate in chain
        if certificate.blocks[-1].slot > shared_slot and certificate.blocks[-1].block_id not in other_ids
    ]
    signers = {vote.member_id for certificate in branch for vote in (*certificate.finals, *certificate.calls)}
    first = next(block for certificate in branch for block in certificate.blocks if block.block_id not in other_ids)
    entries = (state.members[signer] for signer in signers if signer in state.members)
    signer_count = sum(entry.status not in (ASSOCIATE, NEWCOMER) for entry in entries)
    return _BranchRank(signer_count, first.time_ms, first.block_id)


def _get_block_ids(chain: Sequence[FinalityCertificate]) -> set[bytes]:
    return {block.block_id for certificate in chain for block in certificate.blocks}


def _replay(coop: LocalCoopView, chain: Sequence[FinalityCertificate]) -> CoopState:
    replayed = local_coop_state.coop_from_genesis(coop.genesis).with_identities(coop.identities)
    for certificate in chain:
        replayed = replayed.apply_certificate(certificate)
    return replayed.state


def load_forks(tx: Transaction, state: CoopState) -> list[ChainFork]:
    """Return the known forks with current members, those that this node should follow first."""
    data = tx.meta.get(_FORKS_KEY)
    forks = [] if data is None else msgspec.msgpack.decode(data, type=list[ChainFork])
    return sorted((fork for fork in forks if state.is_member(fork.member_id)), key=lambda fork: not fork.replacement)


def describe_fork(fork: ChainFork, name: str) -> Message:
    """Say who has to act. *name* is that of the member who holds the other chain."""
    if fork.replacement:
        return Message("Your minutes differ from those of {name}: run `coopnode recover`.", name=name)
    return Message("{name} has other minutes: ask them to run `coopnode recover`.", name=name)


def save_fork(tx: Transaction, state: CoopState, member_id: bytes, fork: ChainFork | None) -> None:
    """Record how a member's chain differs from ours, or with None that it does not."""
    forks = [other for other in load_forks(tx, state) if other.member_id != member_id] + ([fork] if fork else [])
    tx.meta.set(_FORKS_KEY, msgspec.msgpack.encode(forks) if forks else None)


def discard_branch(tx: Transaction, fork: ChainFork) -> list[bytes]:
    """Delete our blocks after the fork, and return the proposals, ballots and other statements that they had used up.

    The caller must reload the co-op's state, import `fork.replacement` and then submit those statements again.
    """
    used: list[bytes] = []
    for certificate in map(blocks.decode_certificate, tx.blocks.list_after(fork.shared_slot, _ALL_BLOCKS)):
        for action in (action for block in certificate.blocks for action in block.actions):
            if action["kind"] == "admit":
                used.append(action["invitation"])
            used.extend(iter_included_statements(action))
            if action["kind"] == "count":
                used.extend(_reopen_poll(tx, action["poll"]))
    tx.blocks.truncate_after(fork.shared_slot)
    for item in tx.gossip_items.list_by_topic(CONSENSUS_TOPIC):
        tx.gossip_items.delete(item.item_id)
    for key in (_FORKS_KEY, STOPPED_AT_KEY, CONFIRMED_CALLS_KEY):
        tx.meta.set(key, None)
    tx.peers.clear_cursors()  # Peers still hold what was invalid on the discarded branch.
    return used


def _reopen_poll(tx: Transaction, poll_id: bytes) -> Iterator[bytes]:
    for kind in (statements.BALLOT, *ARCHIVED_KINDS):
        yield from tx.poll_archive.list_statements(poll_id, kind)
    tx.poll_archive.delete_statements(poll_id, statements.BALLOT)
    missed_counts.forget_missed_count(tx, poll_id)
