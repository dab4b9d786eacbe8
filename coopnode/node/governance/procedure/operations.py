"""Operations for meeting procedure. Each signs one statement, which takes effect when a block records it.

The common mistakes get their own messages here. The protocol checks the rest when the statement is signed.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import _
from coopnode.common.money import parse_price_input
from coopnode.node.governance import parsing, proposal_builder, proposal_checks, service
from coopnode.node.governance.operations import find_proposal, serialize_proposal
from coopnode.node.governance.procedure import rpc_schemas, views
from coopnode.node.governance.rpc_schemas import ProposalView
from coopnode.node.governance.views import GovernanceView
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import effects, parameters, proxies, revisions, statements
from coopnode.protocol.governance.charter import RULE_FIELDS
from coopnode.protocol.governance.effect_types import Effect, list_candidates
from coopnode.protocol.governance.polls import PollState

AMENDABLE_VALUES: Mapping[str, tuple[str, ...]] = {
    "set_parameter": ("value",),
    "set_rule": ("notice", "window", "quorum", "threshold", "timelock"),
    "elect": ("term",),
    "spend": ("amount",),
    "suspend": ("duration",),
}
"""Kind of effect -> the keys that `AmendProposal.values` can have."""


def _publish(tx: Transaction, context: NodeContext, kind: str, **fields: Any) -> None:
    context.sign_statement(tx, kind, fields)
    context.process_pending(tx)


def _publish_about(tx: Transaction, context: NodeContext, kind: str, poll_id: bytes, **fields: Any) -> ProposalView:
    _publish(tx, context, kind, proposal=poll_id, **fields)
    return serialize_proposal(tx, context, GovernanceView(tx, context).require_proposal(poll_id))


def _require_notice(tx: Transaction, context: NodeContext, proposal: str) -> PollState:
    """Return a poll in which voting has not started. Raises NodeError."""
    poll_id = find_proposal(tx, context, proposal).statement_id
    stage = GovernanceView(tx, context).get_state(poll_id)
    if stage == "proposed":
        raise NodeError("This is possible once the proposal is seconded and recorded, until voting opens.")
    if stage == "withdrawn":
        raise NodeError("This proposal has been withdrawn.")
    if stage != "notice" or context.require_state().polls[poll_id].opens_at_ms <= context.env.now_ms():
        raise NodeError("This was only possible until voting opened. Submit a new proposal instead.")
    return context.require_state().polls[poll_id]


def withdraw_proposal(tx: Transaction, context: NodeContext, request: rpc_schemas.WithdrawProposal) -> ProposalView:
    """Withdraw this member's proposal, or one that would pay them."""
    proposal = find_proposal(tx, context, request.proposal)
    poll = context.require_state().polls.get(proposal.statement_id)
    if poll is not None and poll.is_refusable_by(context.member_id, context.env.now_ms()):
        return _publish_about(tx, context, statements.WITHDRAWAL, proposal.statement_id)
    if proposal.member_id != context.member_id:
        raise NodeError("Only the proposer can withdraw a proposal.")
    is_pending = GovernanceView(tx, context).get_state(proposal.statement_id) == "proposed"
    if not is_pending and not _require_notice(tx, context, request.proposal).is_controlled_by(context.member_id):
        raise NodeError("A majority has amended this proposal, so it can no longer be withdrawn.")
    return _publish_about(tx, context, statements.WITHDRAWAL, proposal.statement_id)


# Amendments


def amend_proposal(tx: Transaction, context: NodeContext, request: rpc_schemas.AmendProposal) -> ProposalView:
    """Move an amendment."""
    poll = _require_notice(tx, context, request.proposal)
    # An amendment does not repeat the nominees.
    fields = revisions.revise_proposal(poll.proposal, poll.revisions.amendment).fields
    current = {name: fields[name] for name in revisions.WORDING_FIELDS}
    wording = current | {"effect": _amend_effect(current["effect"], request.values)}
    proposal_checks.check_effect(context.require_state(), wording["effect"])
    get_name = context.get_trading_names(tx).get_name
    proposal_checks.check_rules_version(context.require_state(), wording["effect"], get_name)
    if request.title is not None:
        proposal_checks.check_title(request.title)
    if request.options is not None:
        if poll.effect["kind"] == "elect" or not fields["options"]:
            raise InvalidInputError("This proposal has no options to amend. In an election, nominate a candidate.")
        proposal_checks.check_options(fields["method"], request.options)
        wording["options"] = list(request.options)
    wording |= {name: value for name in ("title", "text", "seats") if (value := getattr(request, name)) is not None}
    if wording == current:
        raise InvalidInputError("The amendment changes nothing. Enter the new wording.")
    return _publish_about(tx, context, statements.AMENDMENT, poll.poll_id, base=poll.base_id, **wording)


def _amend_effect(effect: Effect, values: Mapping[str, str]) -> Effect:
    amended = effect.copy()
    for name, text in values.items():
        if name not in AMENDABLE_VALUES.get(effect["kind"], ()):
            raise InvalidInputError("This proposal has no '{name}' to amend.", name=name)
        if amended["kind"] == "set_parameter":
            amended["value"] = proposal_builder.parse_parameter_value(amended["name"], text)
        elif amended["kind"] == "spend":
            amended["amount_minor"] = parse_price_input(text, amended["currency"], "amount")
        elif amended["kind"] == "elect":
            amended["term_ms"] = parsing.parse_duration(text)
        elif amended["kind"] == "suspend":
            amended["for_ms"] = parsing.parse_duration(text)
    if amended["kind"] == "set_rule" and (changes := parsing.parse_rule_changes(values)):
        amended["rule"] = [
            changes.get(name, old) for (name, _check), old in zip(RULE_FIELDS, amended["rule"], strict=True)
        ]
    return amended


def endorse_amendment(tx: Transaction, context: NodeContext, request: rpc_schemas.EndorseAmendment) -> ProposalView:
    """Support a pending amendment."""
    prefix = request.amendment.strip().lower()
    pending = views.list_pending(tx, statements.AMENDMENT)
    matches = [amendment for amendment in pending if prefix and amendment.statement_id.hex().startswith(prefix)]
    if len(matches) != 1:
        raise NotFoundError(
            "'{text}' does not identify a pending amendment. It may have been adopted or replaced.", text=prefix
        )
    (amendment,) = matches
    if amendment.member_id == context.member_id:
        raise NodeError("You already support your own amendment.")
    poll = _require_notice(tx, context, amendment.fields["proposal"].hex())
    return _publish_about(
        tx, context, statements.ENDORSEMENT, poll.poll_id, base=poll.base_id, amendment=amendment.statement_id
    )


# Elections and offices


def nominate_candidate(tx: Transaction, context: NodeContext, request: rpc_schemas.NominateCandidate) -> ProposalView:
    """Add a candidate to an election."""
    poll = _require_notice(tx, context, request.proposal)
    candidate_id = proposal_builder.resolve_candidate(tx, context, request.candidate)
    return _publish_about(tx, context, statements.NOMINATION, poll.poll_id, candidate=candidate_id)


def answer_nomination(tx: Transaction, context: NodeContext, request: rpc_schemas.AnswerNomination) -> ProposalView:
    """Accept or decline this member's nomination. This is possible even before the proposal is recorded."""
    proposal = find_proposal(tx, context, request.proposal)
    if context.member_id not in list_candidates(proposal.effect):
        raise NodeError("You are not a candidate in this vote.")
    if GovernanceView(tx, context).get_state(proposal.statement_id) not in ("proposed", "notice", "open"):
        raise NodeError("Voting has ended. If you were elected, you can resign.")
    poll = context.require_state().polls.get(proposal.statement_id)
    status = revisions.NOMINATED if poll is None else poll.revisions.get_status(context.member_id)
    if status == revisions.DECLINED:
        raise NodeError("You have declined this nomination, which is final.")
    if status == revisions.ACCEPTED and request.accept:
        return serialize_proposal(tx, context, proposal)
    return _publish_about(tx, context, statements.CANDIDACY, proposal.statement_id, accept=request.accept)


def list_own_offices(context: NodeContext) -> dict[str, int]:
    """Return office -> end of term in ms for the elected offices that this member holds."""
    state = context.require_state()
    holders = {office: effects.get_office_holders(state, office) for office in (*state.offices, effects.TELLERS_OFFICE)}
    return {office: terms[context.member_id] for office, terms in holders.items() if context.member_id in terms}


def resign_office(
    tx: Transaction, context: NodeContext, request: rpc_schemas.ResignOffice
) -> rpc_schemas.ResignationResult:
    """Resign from an elected office."""
    state = context.require_state()
    offices = list_own_offices(context)
    if not offices:
        raise NodeError(
            "You hold no elected office. To stop helping to record decisions, turn off the setting `teller`."
        )
    office = proposal_builder.parse_office(request.office or "") or (next(iter(offices)) if len(offices) == 1 else "")
    if office not in offices:
        raise InvalidInputError("Name one of the offices that you hold: {offices}.", offices=", ".join(offices))
    text = _("Your resignation ({office}) takes effect once it is recorded, usually within seconds.", office=office)
    if office == effects.TELLERS_OFFICE and context.member_id in state.without_elected(context.member_id).tellers:
        text += " " + _("Your node still helps to record decisions, unless you turn that off in the settings.")
    _publish(tx, context, statements.RESIGNATION, office=office, until_ms=offices[office])
    return rpc_schemas.ResignationResult(office, text)


# Proxies


def give_proxy(tx: Transaction, context: NodeContext, request: rpc_schemas.GiveProxy) -> rpc_schemas.ProxyOverview:
    """Give a proxy, replacing any earlier one."""
    service.require_voting_rights(context)
    state = replace(context.require_state(), time_ms=context.env.now_ms())
    holder_id = proposal_builder.resolve_member(tx, context, request.holder)
    name = proposal_builder.get_display_name(tx, context, holder_id)
    others = {giver: holder for giver, holder in proxies.get_valid_proxies(state).items() if giver != context.member_id}
    limit = parameters.get_int_parameter(state.policy, "max_proxies")
    if not limit:
        raise NodeError("The co-op's charter does not allow proxies.")
    if holder_id == context.member_id or not state.is_active(holder_id):
        raise InvalidInputError("{name} cannot hold your proxy. Choose another member who can vote.", name=name)
    if context.member_id in others.values():
        raise NodeError("You hold another member's proxy, so you cannot give one: proxies cannot be passed on.")
    if holder_id in others:
        raise NodeError("{name} has given a proxy and so cannot hold one. Choose another member.", name=name)
    if list(others.values()).count(holder_id) >= limit:
        raise NodeError(
            "{name} already holds as many proxies as the charter allows ({limit}). Choose another member.",
            name=name,
            limit=limit,
        )
    # The protocol allows one day more, in case clocks differ.
    if not 0 < request.duration_ms <= proxies.MAX_PROXY_MS - DAY_MS:
        raise InvalidInputError("A proxy can last for up to one year. Enter a duration such as 30d.")
    _publish(tx, context, statements.PROXY, holder=holder_id, until_ms=state.time_ms + request.duration_ms)
    return views.serialize_proxies(tx, context)


def revoke_proxy(tx: Transaction, context: NodeContext, request: rpc_schemas.RevokeProxy) -> rpc_schemas.ProxyOverview:
    """Revoke this member's proxy, even one that is not recorded yet."""
    entry = context.require_state().proxies.get(context.member_id)
    is_pending = any(item.member_id == context.member_id for item in views.list_pending(tx, statements.PROXY))
    if not is_pending and (entry is None or entry.holder_id is None):
        raise NodeError("You have not given a proxy.")
    _publish(tx, context, statements.PROXY, until_ms=0)
    return views.serialize_proxies(tx, context)


def get_proxies(tx: Transaction, context: NodeContext, request: rpc_schemas.GetProxies) -> rpc_schemas.ProxyOverview:
    """Return the proxies that this member has given or holds."""
    return views.serialize_proxies(tx, context)


OPERATIONS = (
    mutation(rpc_schemas.WithdrawProposal, withdraw_proposal),
    mutation(rpc_schemas.AmendProposal, amend_proposal),
    mutation(rpc_schemas.EndorseAmendment, endorse_amendment),
    mutation(rpc_schemas.NominateCandidate, nominate_candidate),
    mutation(rpc_schemas.AnswerNomination, answer_nomination),
    mutation(rpc_schemas.ResignOffice, resign_office),
    mutation(rpc_schemas.GiveProxy, give_proxy),
    mutation(rpc_schemas.RevokeProxy, revoke_proxy),
    query(rpc_schemas.GetProxies, get_proxies),
)
