"""Derives from stored statements and blocks what is due and which tellers take part.

Everything is read from one database snapshot, so it survives restarts and needs no access to the consensus engine,
which belongs to the writer thread.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import replace

from coopnode.core.consensus import mempool
from coopnode.core.consensus.statement_pruning import iter_included_statements
from coopnode.core.consensus.tally import list_polls_to_count
from coopnode.core.consensus.teller_replacement import ReconveneCalls, load_calls
from coopnode.core.ingest.consensus_message_limits import CONSENSUS_TOPIC
from coopnode.core.ingest.pipeline import get_object_id
from coopnode.core.ingest.statement_rules import ValidationContext, get_ballot_list_time_ms
from coopnode.protocol.governance import blocks, scheduled_effects, statements
from coopnode.protocol.governance.simplex import max_faulty
from coopnode.protocol.governance.state import CoopState


def find_reconvene_calls(ctx: ValidationContext) -> ReconveneCalls | None:
    """Return the largest group of calls that name the same block, which need not be final, or None without calls."""
    stored = ctx.iter_statements(statements.RECONVENE.encode(), statements.RECONVENE)
    # The roster after a block that is not final is known only to the engine, and rarely differs.
    states = {call.fields["parent"]: replace(ctx.roster, block_id=call.fields["parent"]) for call in stored}
    groups = (group for group in load_calls(ctx.tx, states).values() if group.calls)
    return max(groups, key=lambda group: len(group.calls), default=None)


def get_due_since_ms(ctx: ValidationContext, calls: ReconveneCalls | None) -> int | None:
    """Return since when the tellers have owed a block, or None if the co-op is idle.

    Something that waits for members, such as a proposal without enough seconders, is not due.
    """
    state = ctx.roster
    times = [
        scheduled_effects.next_due_ms(state),
        None if calls is None or calls.start_ms is None else max(calls.received_ms.values()),
        *(get_ballot_list_time_ms(poll, state) for poll in list_polls_to_count(ctx)),
        *_iter_action_times_ms(ctx),
    ]
    due_ms = min((time_ms for time_ms in times if time_ms is not None and time_ms <= ctx.now_ms), default=None)
    return None if due_ms is None else max(due_ms, state.time_ms)


def build_next_state(ctx: ValidationContext) -> CoopState:
    """Return the state on which the actions of a block that is proposed now would run."""
    state = ctx.roster
    return scheduled_effects.begin_block(replace(state, slot=state.slot + 1, time_ms=max(ctx.now_ms, state.time_ms)))


def _iter_action_times_ms(ctx: ValidationContext) -> Iterator[int]:
    """Yield, for each action that the next block could include, when the last of its statements arrived."""
    candidates = mempool.iter_candidate_actions(ctx, evidence=(), get_count_actions=tuple)
    for action in mempool.select_actions(build_next_state(ctx), candidates, ctx.membership.build_block_context()):
        signed = (*iter_included_statements(action), *action.get("log", ()))
        items = (ctx.tx.gossip_items.get_by_id(get_object_id(data)) for data in signed)
        yield max((item.received_ms for item in items if item is not None), default=ctx.now_ms)


def find_silent_tellers(ctx: ValidationContext) -> set[bytes]:
    """Return the tellers that have not voted in the current round, or not listed the ballots of a closed poll.

    Meaningful only once a block is overdue: by then, every working teller has done so.
    """
    state, silent = ctx.roster, set[bytes]()
    latest_slots = dict.fromkeys(state.tellers, state.slot)
    for item in ctx.tx.gossip_items.list_by_topic(CONSENSUS_TOPIC):
        vote = statements.decode_statement(item.data)
        if vote.fields["teller_epoch"] == state.teller_epoch and vote.member_id in latest_slots:
            latest_slots[vote.member_id] = max(latest_slots[vote.member_id], vote.fields["slot"])
    # A round that an honest teller has reached, so that a faulty one cannot blame the others by voting far ahead.
    current_slot = sorted(latest_slots.values(), reverse=True)[max_faulty(len(state.tellers))]
    polls = list_polls_to_count(ctx)
    if current_slot > state.slot or not polls:  # no round starts for a count until a quorum has listed the ballots
        silent = {teller for teller, slot in latest_slots.items() if slot < max(current_slot, state.slot + 1)}
    for poll in polls:
        lists = ctx.iter_statements(poll.poll_id, statements.BALLOT_LIST)
        silent |= set(state.tellers) - {ballot_list.member_id for ballot_list in lists}
    return silent


def find_skipped_tellers(ctx: ValidationContext) -> set[bytes]:
    """Return the tellers that missed their latest turn to propose a block and have signed no certificate since."""
    state, skipped = ctx.roster, set[bytes]()
    slot_count, previous_slot = 2 * len(state.tellers), None
    for data in ctx.tx.blocks.list_after(state.slot - slot_count, slot_count):
        certificate = blocks.decode_certificate(data)
        for block in certificate.blocks:
            if block.teller_epoch == state.teller_epoch:
                skipped.update(map(state.get_leader, range((previous_slot or block.slot) + 1, block.slot)))
                skipped.discard(block.leader)
                previous_slot = block.slot
        skipped -= {final.member_id for final in certificate.finals}
    return skipped


def find_disconnected_members(ctx: ValidationContext, own_id: bytes, connected: Collection[bytes]) -> set[bytes]:
    """Return the teller candidates to which a node in a full mesh should have a connection, but has none.

    Two members that both lack a direct address need not be connected, so they say nothing about each other.
    """
    contacts = ctx.iter_statements(statements.CONTACT.encode(), statements.CONTACT)
    indirect = {
        contact.member_id
        for contact in contacts
        if not contact.fields["endpoints"] or contact.fields.get("circuit_relays")
    }
    exempt = indirect if connected and own_id in indirect else set()
    return set(ctx.roster.members.teller_candidates) - {own_id, *connected, *exempt}
