"""Operations on the co-op's roster, applications and attestations, and on this node's own membership."""

from __future__ import annotations

from coopnode.common.confusables import clean_name
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.core.context import NodeContext
from coopnode.core.rpc import mutation, query
from coopnode.governance import proposal_builder
from coopnode.governance import service as governance_service
from coopnode.governance.members.rpc_schemas import (
    ApplicationList,
    AttestationView,
    AttestMember,
    AvailableName,
    CallToReconvene,
    CheckName,
    GetRoster,
    GetTellers,
    LeaveCoop,
    ListApplications,
    MemberRoster,
    MembershipApplication,
    MembershipChange,
    ReactivateMembership,
)
from coopnode.governance.schemas import TellersResponse
from coopnode.governance.views import GovernanceView
from coopnode.protocol.governance import parameters, statements
from coopnode.protocol.p2p.items import ItemKind
from coopnode.storage import Transaction


def get_roster(tx: Transaction, context: NodeContext, request: GetRoster) -> MemberRoster:
    """Return the members and their status."""
    return MemberRoster(GovernanceView(tx, context).list_roster())


def get_tellers(tx: Transaction, context: NodeContext, request: GetTellers) -> TellersResponse:
    """Return the tellers and the holders of other elected offices."""
    return GovernanceView(tx, context).get_tellers()


def list_applications(tx: Transaction, context: NodeContext, request: ListApplications) -> ApplicationList:
    """Return the pending membership applications and their unmet criteria."""
    state = context.require_membership().roster
    names = context.get_trading_names(tx)
    now_ms = context.env.now_ms()
    applications = []
    for application in proposal_builder.get_pending_applications(tx):
        invitation = tx.gossip_items.get_by_slot(ItemKind.STATEMENT, application.fields["invitation"])
        inviter = None if invitation is None else statements.decode_statement(invitation).member_id
        criteria = (
            parameters.get_criteria(state.policy) if parameters.get_int_parameter(state.policy, "attesters") else {}
        )
        applications.append(
            MembershipApplication(
                member=application.member_id.hex(),
                name=clean_name(application.fields["name"]),
                similar_names=list(
                    map(names.get_name, names.find_similar(application.fields["name"], application.member_id))
                ),
                updated_at_ms=application.revision // 1_000,
                is_associate=bool(application.fields.get("associate")),
                invited_by=None if inviter is None else names.get_name(inviter),
                unmet_criteria=[
                    name for name in criteria if not state.meets_criterion(application.member_id, name, now_ms)
                ],
            )
        )
    return ApplicationList(parameters.get_choice_parameter(state.policy, "admission"), applications)


def attest_member(tx: Transaction, context: NodeContext, request: AttestMember) -> AttestationView:
    """Attest that a member or applicant meets a membership criterion. An `until_ms` of 0 revokes that."""
    criteria, criterion = parameters.get_criteria(context.require_membership().roster.policy), request.criterion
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


def leave_coop(tx: Transaction, context: NodeContext, request: LeaveCoop) -> MembershipChange:
    """Leave the co-op."""
    name = context.require_membership().roster.name
    governance_service.leave_coop(tx, context, request.reason)
    context.process_pending(tx)
    return MembershipChange(name)


def reactivate_membership(tx: Transaction, context: NodeContext, request: ReactivateMembership) -> MembershipChange:
    """Restore the voting rights of this member, which is dormant after a period of inactivity."""
    governance_service.reactivate_membership(tx, context)
    context.process_pending(tx)
    return MembershipChange(context.require_membership().roster.name)


def call_to_reconvene(tx: Transaction, context: NodeContext, request: CallToReconvene) -> MembershipChange:
    """Sign a call to replace unresponsive tellers; it takes effect once enough members have signed one."""
    governance_service.call_to_reconvene(tx, context)
    context.process_pending(tx)
    return MembershipChange(context.require_membership().roster.name)


OPERATIONS = (
    query(GetRoster, get_roster),
    query(CheckName, check_name),
    query(GetTellers, get_tellers),
    query(ListApplications, list_applications),
    mutation(AttestMember, attest_member),
    mutation(LeaveCoop, leave_coop),
    mutation(ReactivateMembership, reactivate_membership),
    mutation(CallToReconvene, call_to_reconvene),
)
