"""Operations on the co-op's roster, applications and attestations, and on this node's own membership."""

from __future__ import annotations

from coopnode.common.confusables import clean_name
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message, _
from coopnode.node.governance import proposal_builder
from coopnode.node.governance import service as governance_service
from coopnode.node.governance.members.rpc_schemas import (
    AcceptReconvening,
    ApplicationList,
    AttestationView,
    AttestMember,
    AvailableName,
    CallToReconvene,
    CheckName,
    FollowOtherChain,
    GetRoster,
    GetTellers,
    LeaveCoop,
    ListApplications,
    MemberRoster,
    MembershipApplication,
    MembershipChange,
    ObjectToMember,
    ReactivateMembership,
    RewindChain,
    SupportMember,
)
from coopnode.node.governance.procedure.operations import list_own_offices
from coopnode.node.governance.schemas import TellersResponse
from coopnode.node.governance.views import GovernanceView
from coopnode.node.p2p import peer_clocks
from coopnode.node.state.consensus import block_dates, chain_forks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import parameters, statements
from coopnode.protocol.limits import MAX_BLOCK_AGE_MS
from coopnode.protocol.p2p.items import ItemKind


def get_roster(tx: Transaction, context: NodeContext, request: GetRoster) -> MemberRoster:
    """Return the members and their status."""
    return MemberRoster(GovernanceView(tx, context).list_roster())


def get_tellers(tx: Transaction, context: NodeContext, request: GetTellers) -> TellersResponse:
    """Return the tellers and the holders of other elected offices."""
    return GovernanceView(tx, context).get_tellers()


def list_applications(tx: Transaction, context: NodeContext, request: ListApplications) -> ApplicationList:
    """Return the pending membership applications and their unmet criteria."""
    state = context.require_state()
    names = context.get_trading_names(tx)
    now_ms = context.system_env.now_ms()
    criteria = parameters.get_criteria(state.policy) if parameters.get_int_parameter(state.policy, "attesters") else {}
    applications = []
    for application in proposal_builder.get_pending_applications(tx):
        member_id = application.member_id
        fields = application.fields
        invitation = tx.gossip_items.get_by_slot(ItemKind.STATEMENT, fields["invitation"])
        inviter = None if invitation is None else statements.decode_statement(invitation).member_id
        applications.append(
            MembershipApplication(
                member=member_id.hex(),
                name=clean_name(fields["name"]),
                similar_names=list(map(names.get_name, names.find_similar(fields["name"], member_id))),
                updated_at_ms=application.revision // 1_000,
                is_associate=bool(fields.get("associate")),
                invited_by=None if inviter is None else names.get_name(inviter),
                unmet_criteria=[name for name in criteria if not state.meets_criterion(member_id, name, now_ms)],
            )
        )
    return ApplicationList(parameters.get_choice_parameter(state.policy, "admission"), applications)


def attest_member(tx: Transaction, context: NodeContext, request: AttestMember) -> AttestationView:
    """Attest that a member or applicant meets a membership criterion. An `until_ms` of 0 revokes that."""
    criteria = parameters.get_criteria(context.require_state().policy)
    criterion = request.criterion
    if criterion not in criteria:
        raise InvalidInputError(
            "Unknown criterion '{criterion}'. Adopted criteria: {criteria}.",
            criterion=criterion,
            criteria=", ".join(criteria) or Message("none"),
        )
    subject_id = proposal_builder.resolve_member_or_applicant(tx, context, request.member)
    if subject_id == context.member_id:
        raise InvalidInputError("You cannot attest for yourself. Ask another member.")
    fields = {"about": subject_id, "criterion": criterion, "until_ms": request.until_ms, "reason": request.reason}
    context.sign_statement(tx, statements.ATTESTATION, fields)
    context.process_pending(tx)
    name = proposal_builder.get_display_name(tx, context, subject_id)
    return AttestationView(subject_id.hex(), name, criterion, criteria[criterion], request.until_ms)


def check_name(tx: Transaction, context: NodeContext, request: CheckName) -> AvailableName:
    """Check a trading name. Raises InvalidInputError (name_taken)."""
    context.check_name(tx, request.name)
    return AvailableName(request.name)


def _apply_change(tx: Transaction, context: NodeContext) -> MembershipChange:
    context.process_pending(tx)
    return MembershipChange(context.require_state().name)


def leave_coop(tx: Transaction, context: NodeContext, request: LeaveCoop) -> MembershipChange:
    """Give notice to leave the co-op."""
    state = context.require_state()
    if state.active == (context.member_id,):
        raise NodeError(
            Message("You are the only active member, so nobody could record your departure. Stop the node instead.")
        )
    if state.is_indispensable(context.member_id):
        raise NodeError(Message("Only your node can record decisions. Leave once another member's node can."))
    context.sign_statement(tx, statements.LEAVE, {"slot": state.slot, "reason": request.reason})
    offices = list(list_own_offices(context))
    return MembershipChange(_apply_change(tx, context).coop, offices)


def reactivate_membership(tx: Transaction, context: NodeContext, request: ReactivateMembership) -> MembershipChange:
    """Restore the voting rights of this member, dormant after a period of inactivity, or cancel its notice to leave."""
    state = context.require_state()
    entry = state.members.get(context.member_id)
    if entry is None or not state.can_reactivate(entry):
        raise NodeError(Message("This member is not dormant and does not need reactivating."))
    context.sign_statement(tx, statements.REACTIVATE, {"slot": state.slot})
    return _apply_change(tx, context)


def call_to_reconvene(tx: Transaction, context: NodeContext, request: CallToReconvene) -> MembershipChange:
    """Sign a call to replace unresponsive tellers; it takes effect once enough members have signed one."""
    if context.member_id not in context.require_state().members.teller_candidates:
        raise NodeError(
            Message(
                "Only a voting member whose node was running before can ask to go on. Ask one of them, and keep this "
                "node running."
            )
        )
    if not context.consensus.has_standing_call(tx):  # A new call would restart the waiting period.
        fields = {
            "parent": context.consensus.get_tip_block_id(tx),
            "updated_at_ms": context.system_env.now_ms(),
            "group": b"",
        }
        context.sign_statement(tx, statements.RECONVENE, fields)
    return _apply_change(tx, context)


def support_member(tx: Transaction, context: NodeContext, request: SupportMember) -> MembershipChange:
    """Support a newcomer on probation. Raises NodeError."""
    newcomer_id = _find_newcomer(tx, context, request.member)
    if context.require_state().probations[newcomer_id].supporter_id == context.member_id:
        raise InvalidInputError("You already count as a supporter. They need the support of someone else.")
    context.sign_statement(tx, statements.SUPPORT, {"newcomer": newcomer_id})
    return _apply_change(tx, context)


def object_to_member(tx: Transaction, context: NodeContext, request: ObjectToMember) -> MembershipChange:
    """Open a poll on whether a newcomer on probation gets a vote. Raises NodeError."""
    member_id = _find_newcomer(tx, context, request.member)
    title = _("Should {name} get a vote?", name=context.get_trading_names(tx).get_name(member_id))
    draft = governance_service.ProposalDraft(title, effect={"kind": "grant_vote", "member": member_id})
    governance_service.submit_proposal(tx, context, draft)
    return _apply_change(tx, context)


def _find_newcomer(tx: Transaction, context: NodeContext, text: str) -> bytes:
    governance_service.require_voting_rights(context)
    member_id = proposal_builder.resolve_member(tx, context, text)
    if member_id not in context.require_state().probations:
        raise InvalidInputError(
            "The vote of '{name}' does not depend on support. See `coopnode coop roster`.", name=text
        )
    return member_id


def rewind_chain(tx: Transaction, context: NodeContext, request: RewindChain) -> MembershipChange:
    """Discard blocks and a known time from the future. Raises NodeError if there are none or our clock seems wrong."""
    now_ms = context.system_env.now_ms()
    clocks = peer_clocks.get_comparison(tx)
    if clocks.is_outvoted:
        raise NodeError("This computer's clock differs from the other members'. Correct the wrong clocks first.")
    is_confirmed = clocks.has_peers and context.consensus.heartbeats.is_node_running
    if len(context.require_state().tellers) > 1 and not is_confirmed:
        raise NodeError("Another member's node must be connected, to confirm that this computer's clock is right.")
    if context.require_coop().genesis.time_ms > now_ms + MAX_BLOCK_AGE_MS:
        raise NodeError(
            "By this computer's clock, the co-op has not been founded yet. If the clock is right, continue with "
            "`coopnode coop continue --successor`."
        )
    was_behind = context.clock.is_behind_records
    if was_behind:
        context.clock.accept_system_clock(tx)
    if not block_dates.discard_future(tx, now_ms):
        if was_behind:
            return _apply_change(tx, context)
        raise NodeError("No minutes on this node are dated more than a day ahead. Nothing was changed.")
    _reload_shorter_chain(tx, context)
    return _apply_change(tx, context)


def follow_other_chain(tx: Transaction, context: NodeContext, request: FollowOtherChain) -> MembershipChange:
    """Replace our side of a fork with the one that prevails. Raises NodeError if no member has shown one."""
    fork = next(iter(chain_forks.load_forks(tx, context.require_state())), None)
    if fork is None or not fork.replacement:
        raise NodeError("No member has minutes that should replace this node's. Nothing was changed.")
    used_statements = chain_forks.discard_branch(tx, fork)
    _reload_shorter_chain(tx, context)
    # The other branch may have grown since it was fetched, and signing at its old end would fork it again.
    context.consensus.suspend_voting(tx)
    context.consensus.catch_up.reset(tx)
    if (rejection := context.import_blocks(tx, fork.replacement, [])) is not None:
        raise rejection
    context.ingest_items(tx, [(ItemKind.STATEMENT, data) for data in used_statements])
    tx.post_commit.chain_replaced = True
    return _apply_change(tx, context)


def _reload_shorter_chain(tx: Transaction, context: NodeContext) -> None:
    context.reload(tx)
    tx.blocks.delete_terms_after(context.require_state().teller_epoch)
    context.consensus.reset_cache()
    tx.post_commit.roster_changed = True


def accept_reconvening(tx: Transaction, context: NodeContext, request: AcceptReconvening) -> MembershipChange:
    """Consent to a reconvening with doubtful dates. Raises NodeError if there is none."""
    block_dates.accept_reconvening(tx, context.require_state())
    return MembershipChange(context.require_state().name)


OPERATIONS = (
    mutation(SupportMember, support_member),
    mutation(ObjectToMember, object_to_member),
    mutation(RewindChain, rewind_chain),
    mutation(FollowOtherChain, follow_other_chain),
    mutation(AcceptReconvening, accept_reconvening),
    query(GetRoster, get_roster),
    query(CheckName, check_name),
    query(GetTellers, get_tellers),
    query(ListApplications, list_applications),
    mutation(AttestMember, attest_member),
    mutation(LeaveCoop, leave_coop),
    mutation(ReactivateMembership, reactivate_membership),
    mutation(CallToReconvene, call_to_reconvene),
)
