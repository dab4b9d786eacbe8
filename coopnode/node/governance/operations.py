"""Operations on proposals, ballots, policy and the minutes."""

from __future__ import annotations

from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import (
    audit,
    ballot_status,
    calendar,
    hooks,
    labels,
    minutes,
    parsing,
    proposal_builder,
    rpc_schemas,
    secret_polls,
    service,
)
from coopnode.node.governance.procedure.views import serialize_procedure
from coopnode.node.governance.views import GovernanceView
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.effect_types import get_parameter_name
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.statements import SignedStatement

# Proposals


def create_proposal(
    tx: Transaction, context: NodeContext, request: rpc_schemas.CreateProposal
) -> rpc_schemas.ProposalView:
    """Submit a proposal."""
    proposal = service.submit_proposal(tx, context, proposal_builder.build_draft(tx, context, request))
    context.process_pending(tx)
    return serialize_proposal(tx, context, proposal)


def second_proposal(
    tx: Transaction, context: NodeContext, request: rpc_schemas.SecondProposal
) -> rpc_schemas.ProposalView:
    """Second a proposal so that it goes to a vote."""
    statement = find_proposal(tx, context, request.proposal)
    if statement.member_id == context.member_id:
        raise NodeError("You cannot second your own proposal.")
    stage = GovernanceView(tx, context).get_state(statement.statement_id)
    if stage == "withdrawn":
        raise NodeError("This proposal has been withdrawn.")
    if stage != "proposed":
        raise NodeError("This proposal needs no further second. See `coopnode vote show`.")
    service.require_voting_rights(context)
    context.sign_statement(tx, statements.SECOND, {"proposal": statement.statement_id})
    context.process_pending(tx)
    return serialize_proposal(tx, context, statement)


def cast_ballot(tx: Transaction, context: NodeContext, request: rpc_schemas.CastBallot) -> rpc_schemas.CastBallotResult:
    """Cast or change this member's ballot. A string choice is parsed as user input."""
    statement = find_proposal(tx, context, request.proposal)
    poll = context.require_state().polls.get(statement.statement_id)
    if poll is None:
        stage = GovernanceView(tx, context).get_state(statement.statement_id)
        if stage == "withdrawn":
            raise NodeError("This proposal has been withdrawn.")
        if stage == "proposed":
            raise NodeError("Voting has not started yet. Run `coopnode vote show` to see why.")
        raise NodeError("Voting has ended. Run `coopnode vote show` to see the result.")
    fields = GovernanceView(tx, context).get_fields(poll.proposal)
    choice = request.choice
    if isinstance(choice, str) and poll.effect["kind"] == "elect":
        choice = parsing.parse_election_choice(choice, fields["method"], fields["options"])
    elif isinstance(choice, str):
        choice = parsing.parse_choice(choice, fields["method"], fields["options"], get_parameter_name(fields["effect"]))
    service.cast_ballot(tx, context, poll, choice, request.reason, is_final=request.is_final)
    proposal = serialize_proposal(tx, context, statement)
    return rpc_schemas.CastBallotResult(**asdict(proposal), choice_text=labels.format_choice(choice, fields))


def get_ballot_status(
    tx: Transaction, context: NodeContext, request: rpc_schemas.ConfirmBallot
) -> rpc_schemas.BallotStatus:
    """Return the status of this member's ballot, from the confirmations received so far."""
    return ballot_status.get_ballot_status(tx, context, find_proposal(tx, context, request.proposal).statement_id)


def comment_on_proposal(
    tx: Transaction, context: NodeContext, request: rpc_schemas.CommentOnProposal
) -> rpc_schemas.ProposalView:
    """Comment on a proposal."""
    statement = find_proposal(tx, context, request.proposal)
    service.add_comment(tx, context, statement.statement_id, request.text)
    return serialize_proposal(tx, context, statement)


def conclude_proposal(
    tx: Transaction, context: NodeContext, request: rpc_schemas.ConcludeProposal
) -> rpc_schemas.ProposalView:
    """Publish the proposer's summary of the outcome of a vote."""
    statement = find_proposal(tx, context, request.proposal)
    if statement.member_id != context.member_id:
        raise NodeError("Only the proposer can publish the outcome. Use `coopnode vote comment` instead.")
    context.sign_statement(tx, statements.OUTCOME, {"proposal": statement.statement_id, "text": request.text})
    return serialize_proposal(tx, context, statement)


def get_proposal(tx: Transaction, context: NodeContext, request: rpc_schemas.GetProposal) -> rpc_schemas.ProposalView:
    """Return a proposal with its ballots, comments, latest finalized tally and the status of this member's ballot."""
    return serialize_proposal(tx, context, find_proposal(tx, context, request.proposal))


def list_proposals(
    tx: Transaction, context: NodeContext, request: rpc_schemas.ListProposals
) -> rpc_schemas.ProposalList:
    """List all proposals and those awaiting this member's ballot."""
    governance = GovernanceView(tx, context)
    return rpc_schemas.ProposalList(governance.list_polls(), governance.list_awaiting_ballot())


def export_vote_calendar(
    tx: Transaction, context: NodeContext, request: rpc_schemas.ExportVoteCalendar
) -> rpc_schemas.VoteCalendar:
    """Return all voting dates as iCalendar, with reminders for polls in which this member has not voted."""
    governance = GovernanceView(tx, context)
    now_ms = context.env.now_ms()
    polls = governance.list_polls()
    awaiting_ids = {poll.id for poll in governance.list_awaiting_ballot()}
    text = calendar.render_feed(context.require_state().name, polls, now_ms, awaiting_ids)
    return rpc_schemas.VoteCalendar(text, event_count=len(list(calendar.iter_events(polls, now_ms))))


def export_secret_poll(
    tx: Transaction, context: NodeContext, request: rpc_schemas.ExportSecretPoll
) -> rpc_schemas.SecretPollExport:
    """Return a decrypted secret poll as a Belenios archive."""
    poll = find_decrypted_poll(tx, context, request.proposal)
    return secret_polls.export_poll(tx, poll, context.require_coop().coop_id)


def find_decrypted_poll(tx: Transaction, context: NodeContext, text: str) -> PollState:
    """Return the secret poll whose ID starts with `text`, with the IDs of all its records. Raises NodeError."""
    poll_id = find_proposal(tx, context, text).statement_id
    count = GovernanceView(tx, context).chain.get_last_count(poll_id)
    if count is None or count.poll is None or count.poll.secret is None or not count.poll.secret.encrypted_sum:
        raise NodeError("There is nothing to export: only a secret vote whose totals were decrypted has an archive.")
    return count.poll


def serialize_proposal(tx: Transaction, context: NodeContext, proposal: SignedStatement) -> rpc_schemas.ProposalView:
    """Return a proposal with the details that concern only this node's member, such as their ballot status."""
    governance = GovernanceView(tx, context)
    poll_id = proposal.statement_id
    last_count = None
    if last_tally := governance.chain.last_tallies.get(poll_id):
        block, change = last_tally
        tally = minutes.serialize_recorded_tally(change, governance.get_member_name)
        assert tally is not None, "this change is a tally"
        last_count = rpc_schemas.RecordedTally(block.slot, block.time_ms, tally)
    return rpc_schemas.ProposalView(
        **asdict(governance.serialize_detail(proposal)),
        own_ballot=ballot_status.get_ballot_status(tx, context, poll_id),
        can_appeal=poll_id in proposal_builder.list_own_expulsions(context),
        requested_opens_ms=proposal.fields.get("opens_ms"),
        requested_closes_ms=proposal.fields.get("closes_ms"),
        last_count=last_count,
        procedure=serialize_procedure(tx, context, governance, proposal),
    )


def find_proposal(tx: Transaction, context: NodeContext, text: str) -> SignedStatement:
    """Return the proposal whose ID starts with `text`."""
    prefix = text.strip().lower()
    proposals = GovernanceView(tx, context).list_proposals()
    matches = [proposal for proposal in proposals if prefix and proposal.statement_id.hex().startswith(prefix)]
    if not matches:
        raise NotFoundError(
            "No proposal ID starts with '{text}'. Run `coopnode vote list` to see all proposals.", text=text
        )
    if len(matches) > 1:
        raise InvalidInputError(
            "'{text}' matches {count} proposals. Enter more of the ID.", text=text, count=len(matches)
        )
    return matches[0]


# Policy


def list_policy(tx: Transaction, context: NodeContext, request: rpc_schemas.ListPolicy) -> rpc_schemas.PolicyList:
    """Return the policy parameters and voting rules."""
    governance = GovernanceView(tx, context)
    return rpc_schemas.PolicyList(governance.list_policy(), governance.list_charter_rules())


def get_policy_parameter(
    tx: Transaction, context: NodeContext, request: rpc_schemas.GetPolicyParameter
) -> rpc_schemas.PolicyParameterView:
    """Return a policy parameter with its history and the rule for changing it."""
    governance = GovernanceView(tx, context)
    parameter = governance.get_policy_parameter(proposal_builder.resolve_parameter_name(context, request.name))
    if parameter is None:
        raise NotFoundError("Unknown policy parameter '{name}'. Run `coopnode policy` to list them.", name=request.name)
    rule = next((rule for rule in governance.list_charter_rules() if rule.decision == parameter.decision), None)
    return rpc_schemas.PolicyParameterView(**asdict(parameter), rule=rule)


# Minutes


def get_minutes(tx: Transaction, context: NodeContext, request: rpc_schemas.GetMinutes) -> rpc_schemas.MinutesView:
    """Return the co-op's minutes for the blocks that match the request, with the names of all voters."""
    cache = minutes.get_minutes_cache(context)
    catalog = CatalogReader(tx, context)
    chain = cache.get_chain(tx, context)
    blocks = list(chain.blocks)
    renderer = labels.PhraseRenderer(catalog.get_member_name)
    if request.block is not None:
        blocks = [block for block in blocks if block.slot == request.block]
        if not blocks:
            raise NotFoundError(
                "The minutes have no entry {block}. Run `coopnode minutes` to see the latest ones.",
                block=request.block,
            )
    matching = [block for block in blocks if block.slot >= request.since_block and block.time_ms >= request.since_ms]
    latest = matching if request.limit is None else matching[-max(1, request.limit) :]
    return rpc_schemas.MinutesView(
        coop=context.require_state().name,
        total=len(chain.blocks),
        is_complete=len(latest) == len(chain.blocks),
        blocks=[minutes.serialize_block(block, chain.decisions, renderer) for block in latest],
    )


def verify_minutes(
    tx: Transaction, context: NodeContext, request: rpc_schemas.VerifyMinutes
) -> rpc_schemas.MinutesVerification:
    """Verify all blocks behind the minutes, including signatures and tallies."""
    return audit.audit_chain(tx, context.require_coop()).to_result()


def get_spending_cover(
    tx: Transaction, context: NodeContext, request: rpc_schemas.GetSpendingCover
) -> rpc_schemas.SpendingCover:
    """Return whether the treasury covers a spending proposal. Empty on a node without a treasury."""
    proposal = find_proposal(tx, context, request.proposal)
    return hooks.get_spending_cover.run_until_result(tx, context, proposal) or rpc_schemas.SpendingCover()


OPERATIONS = (
    mutation(rpc_schemas.CreateProposal, create_proposal),
    mutation(rpc_schemas.SecondProposal, second_proposal),
    mutation(rpc_schemas.CastBallot, cast_ballot),
    mutation(rpc_schemas.CommentOnProposal, comment_on_proposal),
    mutation(rpc_schemas.ConcludeProposal, conclude_proposal),
    query(rpc_schemas.ConfirmBallot, get_ballot_status),
    query(rpc_schemas.GetProposal, get_proposal),
    query(rpc_schemas.GetSpendingCover, get_spending_cover),
    query(rpc_schemas.ListProposals, list_proposals),
    query(rpc_schemas.ExportSecretPoll, export_secret_poll),
    query(rpc_schemas.ExportVoteCalendar, export_vote_calendar),
    query(rpc_schemas.ListPolicy, list_policy),
    query(rpc_schemas.GetPolicyParameter, get_policy_parameter),
    query(rpc_schemas.GetMinutes, get_minutes),
    query(rpc_schemas.VerifyMinutes, verify_minutes),
)
