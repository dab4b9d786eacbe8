"""The minutes: a readable view of the co-op's chain of blocks, with decisions and voters.

Finalized blocks never change, so `MinutesCache` reads the chain incrementally. Member names are resolved at render
time. See `audit` for verification.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import partial
from weakref import WeakKeyDictionary

from msgspec import Struct

from coopnode.common import i18n
from coopnode.node.governance import labels, schemas
from coopnode.node.governance.block_summary import BlockChange, summarize_block
from coopnode.node.governance.labels import NameResolver, PhraseRenderer
from coopnode.node.governance.procedure.history import compare_wording
from coopnode.node.governance.supersession import DecisionLog
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import block_validation, blocks, reconvene, statements, visibility
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.blocks import Block, CoopGenesis, FinalityCertificate
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import CoopState, create_genesis_state

BATCH_SIZE = 500
"""Finality certificates (finalized blocks with the tellers' signatures) loaded per query."""
MAX_LISTED_VOTERS = 50
"""Public lists of blocks name the voters only up to this number. Single blocks and exports name all."""


class BlockSummary(Struct, frozen=True):
    """A finalized block and its changes."""

    slot: int
    block_id: bytes
    time_ms: int
    teller_epoch: int
    leader: bytes | None
    """The member that proposed the block; None for genesis."""
    signers: tuple[bytes, ...]
    """Tellers whose signatures on this or a later block finalized it."""
    changes: tuple[BlockChange, ...]


class ChainSummary(Struct, frozen=True):
    """What the finalized blocks record."""

    state: CoopState
    """The co-op's state after the last block."""
    blocks: tuple[BlockSummary, ...]
    """All blocks, genesis first."""
    last_tallies: Mapping[bytes, tuple[BlockSummary, BlockChange]]
    """Poll ID -> the block and the change that record its latest tally."""
    decisions: DecisionLog
    public_polls: frozenset[bytes] = frozenset()
    """IDs of the polls that opened while the charter chose full publicity."""

    def get_last_count(self, poll_id: bytes) -> BlockChange | None:
        """Return the change that records a poll's latest tally, if it has one."""
        return self.last_tallies[poll_id][1] if poll_id in self.last_tallies else None


class MinutesCache:
    """Thread-safe cache of the summaries of all finalized blocks."""

    def __init__(self) -> None:
        self._cached: ChainSummary | None = None

    def get_chain(self, tx: Transaction, context: NodeContext) -> ChainSummary:
        """Return the summary of all finalized blocks. Raises NodeError if the node has no co-op."""
        coop = context.require_coop()
        chain = self._cached
        if chain is None or not tx.blocks.contains(chain.state.slot, chain.state.block_id):  # as after a rewind
            chain = _summarize_genesis(coop.genesis)
        identities = coop.build_block_context().for_finalized_blocks()
        load_ballots = partial(tx.poll_archive.list_statements, kind=statements.BALLOT)
        while certificates := tx.blocks.list_after(chain.state.slot, BATCH_SIZE):
            # Work on copies, because other threads may be reading the cached summary.
            state = chain.state
            summaries = list(chain.blocks)
            last_tallies = dict(chain.last_tallies)
            decisions = chain.decisions
            public_polls = set(chain.public_polls)
            for certificate in map(blocks.decode_certificate, certificates):
                signers = tuple(sorted(vote.member_id for vote in certificate.finals))
                for block, before, after in replay_certificate(certificate, state, identities):
                    header = (block.slot, block.block_id, block.time_ms, block.teller_epoch, block.leader)
                    # One cache serves all regions of a language, because filling one replays the whole chain.
                    with i18n.use_locale(i18n.get_locale()), i18n.use_country(""):
                        changes = summarize_block(block, before, after, load_ballots)
                    summary = BlockSummary(*header, signers, (*_iter_reconvening(certificate, block), *changes))
                    summaries.append(summary)
                    for change in summary.changes:
                        if change.poll is not None and change.tally is not None:
                            last_tallies[change.poll.poll_id] = summary, change
                    public_polls.update(visibility.iter_public_openings(before, after))
                    state = after
                    decisions = decisions.with_block(before, after)
            chain = ChainSummary(state, tuple(summaries), last_tallies, decisions, frozenset(public_polls))
        self._cached = chain
        return chain


def _iter_reconvening(certificate: FinalityCertificate, block: Block) -> Iterator[BlockChange]:
    """Yield an entry if `block` is the first one after the members replaced the tellers."""
    index = block_validation.find_reconvene_index(certificate)
    if index is not None and block in certificate.blocks[index : index + 1]:
        text = labels.make_phrase(
            "{members} went on without the members who were offline.",
            members=labels.join_members(sorted({call.member_id for call in certificate.calls})),
        )
        yield BlockChange("reconvened", text)


def _summarize_genesis(genesis: CoopGenesis) -> ChainSummary:
    state = create_genesis_state(genesis)
    founders = labels.make_phrase(
        "The co-op is founded by {members}.", members=labels.join_members(sorted(state.members))
    )
    changes = [BlockChange("founded", founders)]
    if genesis.predecessors:
        text = labels.make_phrase(
            "It is founded as the successor of the co-op with ID {id}, whose minutes are kept separately.",
            id=genesis.predecessors[-1].hex(),
        )
        changes.append(BlockChange("succession", text))
    summary = BlockSummary(0, state.block_id, state.time_ms, 0, None, (), tuple(changes))
    return ChainSummary(state, (summary,), {}, DecisionLog())


_CACHES: WeakKeyDictionary[NodeContext, dict[str, MinutesCache]] = WeakKeyDictionary()


def get_minutes_cache(context: NodeContext) -> MinutesCache:
    """Return the node's shared cache of the minutes for the current locale."""
    return _CACHES.setdefault(context, {}).setdefault(i18n.get_locale(), MinutesCache())


def replay_certificate(
    certificate: FinalityCertificate, before: CoopState, identities: BlockContext
) -> Iterator[tuple[Block, CoopState, CoopState]]:
    """Yield each block of a verified finality certificate, with the co-op's state before and after it."""
    state = epoch_state = before
    epoch_start = block_validation.find_reconvene_index(certificate)
    for index, block in enumerate(certificate.blocks):
        if index == epoch_start:
            state = epoch_state = reconvene.build_state(state, {call.member_id for call in certificate.calls})
        if block_validation.has_teller_change(state, epoch_state):
            return  # the rest are empty blocks that only finalize the change of tellers
        after = block_validation.execute_block(state, epoch_state, block.slot, block.time_ms, block.actions, identities)
        after = replace(after, block_id=block.block_id)
        identities = identities.with_block_identities(after)
        yield block, before, after
        before = state = after


# Rendering


def serialize_block(
    summary: BlockSummary, decisions: DecisionLog, renderer: PhraseRenderer, *, all_voters: bool = True
) -> schemas.MinutesBlockSchema:
    """Render a block as minutes. Long voter lists are omitted unless `all_voters` is set."""
    return schemas.MinutesBlockSchema(
        block=summary.slot,
        id=summary.block_id.hex(),
        time_ms=summary.time_ms,
        teller_epoch=summary.teller_epoch,
        leader=None if summary.leader is None else summary.leader.hex(),
        leader_name=None if summary.leader is None else renderer.get_name(summary.leader),
        signed_by=tuple(map(renderer.get_name, summary.signers)),
        entries=tuple(
            _serialize_change(change, decisions, renderer, all_voters=all_voters) for change in summary.changes
        ),
    )


def serialize_recorded_tally(change: BlockChange, get_name: NameResolver) -> schemas.TallySchema | None:
    """Return the vote count that an entry of the minutes records, if any."""
    if change.poll is None or change.tally is None:
        return None
    fields = labels.with_candidate_names(change.poll.proposal.fields, get_name)
    return labels.serialize_tally(change.tally, fields, needs_quorum=not change.poll.is_own_key_request)


def serialize_successors(decisions: DecisionLog, poll_id: bytes) -> tuple[schemas.LaterDecisionSchema, ...]:
    """Return the decisions that replaced all or part of a poll's decision, oldest first."""
    return tuple(
        schemas.LaterDecisionSchema(id=later.poll_id.hex(), title=later.title, block=later.slot)
        for later in decisions.successors.get(poll_id, ())
    )


def _serialize_change(
    change: BlockChange, decisions: DecisionLog, renderer: PhraseRenderer, *, all_voters: bool
) -> schemas.MinutesEntrySchema:
    poll = change.poll
    voted = None
    absent = None
    holders: dict[bytes, bytes] = {}
    if poll is not None and change.tally is not None and (all_voters or len(poll.voters) <= MAX_LISTED_VOTERS):
        voter_ids = frozenset(change.voted)
        voted = renderer.get_sorted_names(voter_ids)
        holders = poll.get_represented(voter_ids)
        absent = renderer.get_sorted_names(poll.electorate - voter_ids - holders.keys())
    enacted_id = poll.poll_id if poll is not None and change.kind == "enacted" else None
    return schemas.MinutesEntrySchema(
        kind=change.kind,
        text=renderer.render(change.phrase),
        poll=None if poll is None else poll.poll_id.hex(),
        title=None if poll is None else poll.proposal.fields["title"],
        wording=_serialize_wording(poll, renderer.get_name) if poll is not None and change.is_decisive else None,
        tally=serialize_recorded_tally(change, renderer.get_name),
        changes=()
        if poll is None or change.amended is None
        else compare_wording(poll.proposal.fields, change.amended.fields, renderer.get_name),
        voted=voted,
        represented=tuple(
            sorted(f"{renderer.get_name(giver)} ({renderer.get_name(holder)})" for giver, holder in holders.items())
        ),
        absent=absent,
        voters_omitted=change.tally is not None and voted is None,
        standing=None if enacted_id is None else decisions.get_state(enacted_id),
        superseded_by=() if enacted_id is None else serialize_successors(decisions, enacted_id),
    )


def _serialize_wording(poll: PollState, get_name: NameResolver) -> schemas.ProposalWordingSchema:
    fields = labels.with_candidate_names(poll.proposal.fields, get_name)
    return schemas.ProposalWordingSchema(
        text=fields["text"], effect=labels.serialize_effect(poll.effect, get_name), options=tuple(fields["options"])
    )
