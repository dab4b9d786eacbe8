"""Builds the liveness report of a running or stopped node from stored statements and blocks.

It is read from one database snapshot, so it survives restarts. The consensus engine belongs to the writer thread, and
is asked only what no database can tell: whether this run has met another member yet.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

from msgspec import structs

from coopnode.common.confusables import clean_name
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.node.governance.operator_alerts import is_key_refused
from coopnode.node.p2p import peer_clocks
from coopnode.node.p2p.join import load_application
from coopnode.node.runtime.liveness import continuation, findings, models
from coopnode.node.state.consensus import block_dates, chain_forks, mempool
from coopnode.node.state.consensus.engine import RECOVERY_NONCE_KEY, RECOVERY_REVISION_KEY
from coopnode.node.state.consensus.heartbeats import find_silent_members
from coopnode.node.state.consensus.statement_pruning import iter_included_statements
from coopnode.node.state.consensus.tally import list_polls_to_count
from coopnode.node.state.consensus.teller_replacement import ReconveneCalls, load_calls
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.consensus_message_limits import CONSENSUS_TOPIC
from coopnode.node.state.ingest.pipeline import get_object_id
from coopnode.node.state.ingest.statement_rules import ValidationContext, get_ballot_list_time_ms
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import (
    actions,
    blocks,
    invitation,
    parameters,
    presence,
    scheduled_effects,
    statements,
    versions,
)
from coopnode.protocol.governance.actions import Action
from coopnode.protocol.governance.reconvene import get_rule
from coopnode.protocol.governance.simplex import max_faulty, quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.limits import MAX_INVITATION_USES, SLOT_TIMEOUT_MS
from coopnode.protocol.p2p.overlay import is_full_mesh

if TYPE_CHECKING:
    from coopnode.node.runtime.node_runtime import NodeRuntime

MIN_STALL_MS = 30_000
"""How long a due block may take before that counts as a stall, unless too few tellers are connected."""


async def get_report(node: NodeRuntime) -> models.LivenessReport:
    """Return the liveness report of a running node."""
    return await node.read(build_report, node.context, list_connected_members(node))


def list_connected_members(node: NodeRuntime) -> list[bytes] | None:
    """Return the connected members, or None while the node makes its first connections. Call on the event loop."""
    connected = node.cut_off_monitor.list_connected_members()
    coop = node.context.coop
    has_peers = node.context.is_member and coop is not None and len(coop.state.current) > 1
    return None if has_peers and not connected and node.cut_off_monitor.check() is None else connected


def build_report(tx: Transaction, context: NodeContext, connected: Collection[bytes] | None) -> models.LivenessReport:
    """Return whether the co-op can record decisions, as this node sees it.

    *connected* holds the IDs of the connected members. It is None for a node that is stopped or starting, which may
    have missed blocks and therefore never reports a stall.
    """
    if context.coop is None or versions.is_left_behind(context.coop.state):  # An alert says so.
        return models.LivenessReport()
    validation = ValidationContext(tx, context.coop, context.system_env.now_ms())
    if context.has_left:
        return models.LivenessReport([findings.describe_departure(validation.state.name)])
    if not context.is_member:
        is_applicant = context.member_id not in validation.state.members
        return (
            _build_applicant_report(validation, is_running=connected is not None)
            if is_applicant
            else models.LivenessReport()
        )
    calls = find_reconvene_calls(validation)
    due_ms = get_due_since_ms(validation, calls)
    since_ms = None
    missing = set[bytes]()
    # An alert names these causes. Blaming the other tellers as well would mislead.
    clocks = peer_clocks.get_comparison(tx)
    if connected is not None and not (is_key_refused(tx, context) or clocks.is_outvoted):
        since_ms, missing = _find_stall(validation, context.member_id, connected, due_ms, calls)
    state = validation.state
    stall = None
    candidates = state.members.teller_candidates
    reconvene = describe_calls(tx, context, calls, missing)
    declined = {member_id for member_id in state.active if state.get_seat(member_id).is_declined}
    tellers = models.TellerAvailability(
        total=len(state.tellers),
        quorum=quorum_size(len(state.tellers)),
        missing=_name_members(tx, context, missing.intersection(state.tellers)),
        silence_ms=presence.get_silence_ms(state, is_dormant=False),
        unready=_name_members(tx, context, set(state.active) - candidates - declined),
        standby=_name_members(tx, context, state.standby_candidates),
        declined=_name_members(tx, context, declined),
    )
    if since_ms is not None:
        remaining = candidates - missing
        can_reconvene = get_rule(state).is_majority(remaining)
        remedy = _choose_remedy(tellers, reconvene, can_reconvene=can_reconvene, is_connected=bool(connected))
        stall = models.DecisionStall(since_ms, remedy, len(remaining), can_reconvene)
    summary = list(findings.describe_liveness(tellers, reconvene, stall, _name_members(tx, context, state.tellers)))
    if stall is not None and (applicants := _list_admissible_applicants(validation)):
        summary.append(findings.describe_waiting_applicants(applicants))
    if restored := _find_restored_tellers(validation):
        summary.append(findings.describe_restored_tellers(_name_members(tx, context, restored)))
    if clocks.lead_minutes and not clocks.is_outvoted:
        summary.append(findings.describe_wrong_clocks(_name_members(tx, context, clocks.lead_minutes)))
    if connected is None and due_ms is not None and _is_overdue(validation, due_ms):
        summary.insert(0, findings.describe_unconfirmed_stall(due_ms))
    # Only a node that is connected to the tellers can rule out that they are lost.
    sees_quorum = connected is not None and (
        is_full_mesh(len(state.current)) or len({context.member_id, *connected} & set(state.tellers)) >= tellers.quorum
    )
    is_waiting = stall is not None or tellers.spare < 0 or bool(reconvene.callers) or not sees_quorum
    plan = _plan_continuation(
        validation, context, reconvene, missing, is_waiting=is_waiting, is_connected=bool(connected)
    )
    is_held_up = context.consensus.heartbeats.is_node_running and _is_waiting_sole_teller(validation, context)
    if is_held_up and clocks.is_outvoted:
        plan = continuation.plan_overruling_clocks(_name_members(tx, context, clocks.lead_minutes))
    elif is_held_up and not connected:
        plan = continuation.plan_resuming(_name_members(tx, context, set(state.current) - {context.member_id}))
        summary = [structs.replace(item, text=plan.text) if item.code == "stalled" else item for item in summary]
    return models.LivenessReport(summary, tellers, reconvene, stall, plan)


def _is_waiting_sole_teller(validation: ValidationContext, context: NodeContext) -> bool:
    """Return whether this node records no decision until it has met another member."""
    if validation.state.tellers != (context.member_id,) or len(validation.state.current) == 1:
        return False
    return validation.tx.meta.get(RECOVERY_NONCE_KEY) is not None or context.consensus.catch_up.is_waiting_alone(
        validation.state
    )


def _plan_continuation(
    validation: ValidationContext,
    context: NodeContext,
    reconvene: models.ReconveneProgress,
    missing: set[bytes],
    *,
    is_waiting: bool,
    is_connected: bool,
) -> models.Continuation:
    """Return how to go on without the `missing` members, if decisions wait or may be waiting."""
    postponed = block_dates.get_postponed(validation.tx)
    if postponed is not None and postponed.needs_consent:
        return continuation.plan_following(_name_members(validation.tx, context, postponed.signers), postponed.time_ms)
    if not is_waiting or validation.state.tellers == (context.member_id,):
        return _plan_without_absentees(validation, context)
    rule = get_rule(validation.state)
    missing_members = _name_members(validation.tx, context, missing)
    remaining = rule.electorate - missing
    if rule.is_majority(remaining):
        return continuation.plan_reconvening(missing_members, reconvene, len(remaining))
    # To a node that is cut off, everybody seems to be gone.
    are_gone = is_connected and not rule.is_majority(rule.electorate - find_silent_members(validation, missing))
    return continuation.plan_successor(missing_members, are_gone=are_gone)


def _plan_without_absentees(validation: ValidationContext, context: NodeContext) -> models.Continuation:
    """Return the plan for a co-op in which nobody is missing, but the members' minutes may differ."""
    forks = chain_forks.load_forks(validation.tx, validation.state)
    if not forks:
        return continuation.plan_nothing()
    name = context.get_trading_names(validation.tx).get_name(forks[0].member_id)
    return models.Continuation("none", chain_forks.describe_fork(forks[0], name))


def describe_calls(
    tx: Transaction, context: NodeContext, calls: ReconveneCalls | None, missing: Collection[bytes] = ()
) -> models.ReconveneProgress:
    """Return how far the members' calls to reconvene have come. `missing` are the members that seem to be offline."""
    rule = get_rule(context.require_state())
    callers = {} if calls is None else calls.calls
    start_ms = None if calls is None else calls.start_ms
    own_call = callers.get(context.member_id)
    # A restored teller signs for the new tellers only if it has called since.
    restored_ms = tx.meta.get_int(RECOVERY_REVISION_KEY) // 1_000
    has_called = own_call is not None and own_call.fields["updated_at_ms"] >= restored_ms
    return models.ReconveneProgress(
        callers=_name_members(tx, context, callers),
        required_calls=rule.get_majority_size(has_senior=rule.senior in callers or rule.senior not in missing),
        join_threshold=rule.join_threshold,
        wait_ms=rule.majority_wait_ms,
        supermajority_calls=rule.supermajority_size,
        supermajority_wait_ms=rule.wait_ms,
        tie_breaker=None if len(rule.electorate) % 2 else _name_members(tx, context, [rule.senior])[0],
        resumes_at_ms=start_ms,
        is_overdue=start_ms is not None and start_ms + MIN_STALL_MS <= context.system_env.now_ms(),
        can_call=context.member_id in rule.electorate and not has_called,
    )


def _find_stall(
    validation: ValidationContext,
    own_id: bytes,
    connected: Collection[bytes],
    due_ms: int | None,
    calls: ReconveneCalls | None,
) -> tuple[int | None, set[bytes]]:
    """Return since when decisions have been stalled (None if they are not), and the members that seem to be offline."""
    state = validation.state
    if is_full_mesh(len(state.current)):
        missing = find_disconnected_members(validation, own_id, connected)
        if len(set(state.tellers) - missing) < quorum_size(len(state.tellers)):
            # No block can be made, so there is no point in waiting for one. A call shows that a member needs one.
            return due_ms or (None if calls is None else min(calls.received_ms.values())), missing
    else:
        missing = find_skipped_tellers(validation) | find_silent_members(validation, state.tellers)
        if len(set(state.tellers) - missing) < quorum_size(len(state.tellers)):
            missing |= find_silent_members(validation, state.members.teller_candidates)  # Whether a majority remains.
        missing -= {own_id, *connected}
    if due_ms is None or not _is_overdue(validation, due_ms):
        return None, missing
    silent = find_silent_tellers(validation) - {own_id}
    if calls is not None and calls.start_ms is not None:
        silent -= set(connected)  # Late in the waiting period, even tellers who are back sign nothing.
    # A restored teller is silent because it waits for the others to record its return, so it is they who are missing.
    if waiting := _find_restored_tellers(validation).intersection(connected):
        return due_ms, (silent | missing) - waiting
    return due_ms, silent | (missing - set(state.tellers))


def _find_restored_tellers(validation: ValidationContext) -> set[bytes]:
    """Return the tellers that abstain until a block records their return."""
    return {
        statement.member_id for statement in validation.iter_statements(statements.RETURN.encode(), statements.RETURN)
    }


def _is_overdue(validation: ValidationContext, due_ms: int) -> bool:
    # Working tellers may first have to wait out f offline leaders in a row, with a timeout that doubles each time.
    return validation.now_ms - due_ms >= max(
        MIN_STALL_MS, SLOT_TIMEOUT_MS << (max_faulty(len(validation.state.tellers)) + 1)
    )


def _choose_remedy(
    tellers: models.TellerAvailability, reconvene: models.ReconveneProgress, *, can_reconvene: bool, is_connected: bool
) -> models.Remedy:
    if not tellers.missing:
        return "diagnose" if reconvene.resumes_at_ms is None or reconvene.is_overdue else "wait"
    if can_reconvene:
        return "reconvene" if reconvene.resumes_at_ms is None else "wait"
    return "return" if is_connected else "connect"


def _name_members(tx: Transaction, context: NodeContext, member_ids: Iterable[bytes]) -> list[NamedMember]:
    members = map(CatalogReader(tx, context).get_named_member, member_ids)
    return sorted(members, key=lambda member: member.member_name)


def _build_applicant_report(validation: ValidationContext, *, is_running: bool) -> models.LivenessReport:
    """Explain what an application waits for. An applicant sees only the public state, so cannot tell who is missing."""
    text, application = load_application(validation.tx)
    if text is None or application is None:
        return models.LivenessReport()
    obstacle = _find_obstacle(validation, invitation.parse_invitation(text).statement.signed.to_bytes(), application)
    due_ms = get_due_since_ms(validation, None)
    if obstacle == "tellers":
        due_ms = due_ms or max(statements.decode_statement(application).revision // 1_000, validation.state.time_ms)
    is_waiting = obstacle not in ("invitation", "rejected")
    if is_running and is_waiting and due_ms is not None and _is_overdue(validation, due_ms):
        total = len(validation.state.tellers)
        return models.LivenessReport([findings.describe_stalled_admission(due_ms, quorum_size(total), total)])
    return models.LivenessReport([findings.describe_admission(obstacle, is_running=is_running)])


def _find_obstacle(
    validation: ValidationContext, signed_invitation: bytes, application: bytes
) -> models.AdmissionObstacle:
    """Return why the tellers would not admit an applicant now, by running the action that they would run."""
    if parameters.get_choice_parameter(validation.state.policy, "admission") == "vote":
        # Since rules version 2, a rejection sets the public count of the invitation's uses to the maximum.
        invitation_id = statements.decode_statement(application).fields["invitation"]
        return "rejected" if validation.state.invitation_uses.get(invitation_id) == MAX_INVITATION_USES else "vote"
    action = {"kind": "admit", "invitation": signed_invitation, "application": application}
    try:
        actions.apply_actions([action], build_next_state(validation), validation.coop.build_block_context())
    except ProtocolError as error:
        return "attestations" if error.reason is RejectionReason.CRITERIA_UNMET else "invitation"
    return "tellers"


def find_reconvene_calls(validation: ValidationContext) -> ReconveneCalls | None:
    """Return the largest group of calls that name the same block, which need not be final, or None without calls."""
    stored = validation.iter_statements(statements.RECONVENE.encode(), statements.RECONVENE)
    # The roster after a block that is not final is known only to the engine, and rarely differs.
    states = {call.fields["parent"]: replace(validation.state, block_id=call.fields["parent"]) for call in stored}
    groups = (group for group in load_calls(validation.tx, states).values() if group.calls)
    return max(groups, key=lambda group: len(group.calls), default=None)


def get_due_since_ms(validation: ValidationContext, calls: ReconveneCalls | None) -> int | None:
    """Return since when the tellers have owed a block, or None if the co-op is idle.

    Something that waits for members, such as a proposal without enough seconders, is not due.
    """
    state = validation.state
    times = [
        scheduled_effects.next_due_ms(state),
        None if calls is None or calls.start_ms is None else max(calls.received_ms.values()),
        *(get_ballot_list_time_ms(poll, state) for poll in list_polls_to_count(validation)),
        *_iter_action_times_ms(validation),
    ]
    due_ms = min((time_ms for time_ms in times if time_ms is not None and time_ms <= validation.now_ms), default=None)
    return None if due_ms is None else max(due_ms, state.time_ms)


def build_next_state(validation: ValidationContext) -> CoopState:
    """Return the state on which the actions of a block that is proposed now would run."""
    state = validation.state
    return scheduled_effects.begin_block(
        replace(state, slot=state.slot + 1, time_ms=max(validation.now_ms, state.time_ms))
    )


def _select_next_actions(validation: ValidationContext) -> list[Action]:
    """Return the actions that a block which is proposed now could include, apart from counts and evidence."""
    candidates = mempool.iter_candidate_actions(validation, evidence=(), get_count_actions=tuple, online_since_ms={})
    return mempool.select_actions(build_next_state(validation), candidates, validation.coop.build_block_context())


def _list_admissible_applicants(validation: ValidationContext) -> list[NamedMember]:
    """Return the applicants who lack only a block."""
    admissions = (action for action in _select_next_actions(validation) if action["kind"] == "admit")
    applications = (statements.decode_statement(action["application"]) for action in admissions)
    return [NamedMember(item.member_id.hex(), clean_name(item.fields["name"])) for item in applications]


def _iter_action_times_ms(validation: ValidationContext) -> Iterator[int]:
    """Yield, for each action that the next block could include, when the last of its statements arrived."""
    for action in _select_next_actions(validation):
        signed = (*iter_included_statements(action), *action.get("log", ()))
        items = (validation.tx.gossip_items.get_by_id(get_object_id(data)) for data in signed)
        yield max((item.received_ms for item in items if item is not None), default=validation.now_ms)


def find_silent_tellers(validation: ValidationContext) -> set[bytes]:
    """Return the tellers that have not voted in the current round, or not listed the ballots of a closed poll.

    Meaningful only once a block is overdue: by then, every working teller has done so.
    """
    state = validation.state
    silent = set[bytes]()
    latest_slots = dict.fromkeys(state.tellers, state.slot)
    for item in validation.tx.gossip_items.list_by_topic(CONSENSUS_TOPIC):
        vote = statements.decode_statement(item.data)
        if vote.fields["teller_epoch"] == state.teller_epoch and vote.member_id in latest_slots:
            latest_slots[vote.member_id] = max(latest_slots[vote.member_id], vote.fields["slot"])
    # A round that an honest teller has reached, so that a faulty one cannot blame the others by voting far ahead.
    current_slot = sorted(latest_slots.values(), reverse=True)[max_faulty(len(state.tellers))]
    polls = list_polls_to_count(validation)
    if current_slot > state.slot or not polls:  # no round starts for a count until a quorum has listed the ballots
        silent = {teller for teller, slot in latest_slots.items() if slot < max(current_slot, state.slot + 1)}
    for poll in polls:
        lists = validation.iter_statements(poll.poll_id, statements.BALLOT_LIST)
        silent |= set(state.tellers) - {ballot_list.member_id for ballot_list in lists}
    return silent


def find_skipped_tellers(validation: ValidationContext) -> set[bytes]:
    """Return the tellers that missed their latest turn to propose a block and have signed no certificate since."""
    state = validation.state
    skipped = set[bytes]()
    slot_count = 2 * len(state.tellers)
    previous_slot = None
    for data in validation.tx.blocks.list_after(state.slot - slot_count, slot_count):
        certificate = blocks.decode_certificate(data)
        for block in certificate.blocks:
            if block.teller_epoch == state.teller_epoch:
                skipped.update(map(state.get_leader, range((previous_slot or block.slot) + 1, block.slot)))
                skipped.discard(block.leader)
                previous_slot = block.slot
        skipped -= {final.member_id for final in certificate.finals}
    return skipped


def find_disconnected_members(validation: ValidationContext, own_id: bytes, connected: Collection[bytes]) -> set[bytes]:
    """Return the teller candidates to which a node in a full mesh should have a connection, but has none.

    Two members that both lack a direct address need not be connected, so they say nothing about each other.
    """
    contacts = validation.iter_statements(statements.CONTACT.encode(), statements.CONTACT)
    indirect = {
        contact.member_id
        for contact in contacts
        if not contact.fields["endpoints"] or contact.fields.get("circuit_relays")
    }
    exempt = indirect if connected and own_id in indirect else set()
    return set(validation.state.members.teller_candidates) - {own_id, *connected, *exempt}
