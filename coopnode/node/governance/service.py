"""Governance actions of this member: propose, vote and comment.

Each action is a signed statement. Functions run in a write transaction and return their statements for broadcast.
Protocol rules are checked up front so that the user gets a useful error.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.governance import ballot_status, labels, proposal_checks
from coopnode.node.state import sheet_replacement
from coopnode.node.state.consensus import own_ballots
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.belenios.ballots import BallotOwner
from coopnode.protocol.crypto.belenios.group import SEED_BYTES
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import ballot_timeliness, early_closing, statements
from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.effect_types import Effect, Resolution, get_parameter_name
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots import elections
from coopnode.protocol.governance.state import DORMANT, NEWCOMER
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.governance.tally.majority import NO


@dataclass(frozen=True, slots=True)
class ProposalDraft:
    """An unsigned proposal."""

    title: str
    text: str = ""
    effect: Effect = field(default_factory=lambda: Resolution(kind="resolve"))
    method: str = "yes_no"
    options: tuple[str, ...] = ()
    seats: int = 1
    window_ms: int | None = None
    """Voting period; None for the charter's."""
    dates: dict[str, Any] = field(default_factory=dict)
    """Those of the proposal fields `opens_ms`, `closes_ms` and `time_zone` that are set."""
    is_hidden: bool = False
    """Whether results stay hidden until the poll closes."""
    is_secret: bool | None = None
    """Whether ballots are secret; None for the charter's default."""
    review_ms: int = 0
    """When the decision should be reviewed; 0 if unspecified."""


def submit_proposal(tx: Transaction, context: NodeContext, draft: ProposalDraft) -> SignedStatement:
    """Sign a proposal. Its poll opens with the next block once enough members have seconded it."""
    coop = context.require_coop()
    if draft.effect["kind"] != "appeal":
        require_voting_rights(context)
    proposal_checks.check_rules_version(coop.state, draft.effect, context.get_trading_names(tx).get_name)
    fields = {
        "title": draft.title,
        "text": draft.text,
        "method": draft.method,
        "options": list(draft.options),
        "seats": draft.seats,
        "window_ms": draft.window_ms or 0,
        "hidden": draft.is_hidden,
        "review_ms": draft.review_ms,
        "effect": draft.effect,
        **draft.dates,
        **({} if draft.is_secret is None else {"secret": draft.is_secret}),
    }
    proposal = statements.decode_statement(context.sign_statement(tx, statements.PROPOSAL, fields).data)
    now_ms = max(context.env.now_ms(), coop.state.time_ms)
    try:
        poll = poll_lifecycle.create_poll(proposal, replace(coop.state, time_ms=now_ms))
    except ProtocolError as error:  # the rollback discards the signed statement
        raise InvalidInputError(
            "This proposal cannot be put to a vote: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    proposal_checks.check_dates(poll, now_ms)
    proposal_checks.check_schedule(poll, draft.window_ms, draft.review_ms)
    return proposal


def require_voting_rights(context: NodeContext) -> None:
    """Raise NodeError with an explanation if this member cannot vote at present."""
    state = context.require_state()
    entry = state.members.get(context.member_id)
    if entry is None or entry.is_active or not entry.is_current:
        return  # non-members are reported elsewhere
    if entry.suspended_until_ms:
        raise NodeError("You are suspended until {time:datetime} and cannot vote.", time=entry.suspended_until_ms)
    if entry.status == NEWCOMER and state.get_voting_start_ms(entry) is None:
        raise NodeError("As a new member, you can vote once two members support that, or a poll has decided it.")
    if entry.status == NEWCOMER:
        raise NodeError(
            "As a new member, you can vote from {time:datetime}. You can already comment.",
            time=state.get_voting_start_ms(entry),
        )
    if entry.status == DORMANT:
        raise NodeError("Your membership is dormant due to inactivity. Run `coopnode coop reactivate` to vote again.")
    raise NodeError("You are a non-voting associate. Ask a member to propose full membership (`--reinstate`).")


def cast_ballot(
    tx: Transaction, context: NodeContext, poll: PollState, choice: Any, reason: str = "", *, is_final: bool = False
) -> SignedStatement:
    """Cast or change this member's ballot. With *is_final*, the member agrees to closing the poll early."""
    now_ms = context.env.now_ms()
    if poll.secret is not None and poll.secret.is_generating_key:
        raise NodeError("Voting has not started: the key for the secret ballots is not ready yet.")
    if now_ms < poll.opens_at_ms and not early_closing.can_close_early(poll, context.require_state()):
        if cause := ballot_status.describe_unanswered_nominations(tx, context, poll):
            raise NodeError(cause)
        raise NodeError("Voting has not started. You can read and comment in the meantime.")
    if now_ms >= poll.closes_at_ms or poll.has_closed:
        raise NodeError("This poll is closed and being counted. Run `coopnode vote show` for the result.")
    if context.member_id not in poll.electorate:
        if context.member_id == poll.interested_id:
            if poll.is_refusable_by(context.member_id, context.env.now_ms()):
                raise NodeError("You are recused as the payee. If you do not want the money, withdraw the proposal.")
            raise NodeError("You are recused from this vote because you are its subject or payee. You can comment.")
        require_voting_rights(context)
        raise NodeError("You are not eligible for this poll: it opened before you gained voting rights.")
    if choice != NO and _gives_away_own_keys(tx, context, poll):
        raise NodeError(
            "This proposal gives your shop to a key that this node has not asked for. You can only vote no."
        )
    if is_final and poll.rules_version < 2:
        raise InvalidInputError("This poll opened under rules version 1 and cannot close early. Cast a normal ballot.")
    if isinstance(choice, int) and not poll.low <= choice <= poll.high:
        name = get_parameter_name(poll.effect)
        low = labels.format_policy_value(name, poll.low)
        high = labels.format_policy_value(name, poll.high)
        requested = labels.format_policy_value(name, choice)
        raise InvalidInputError(
            "{value} is out of range: this poll allows {low} to {high}.", value=requested, low=low, high=high
        )
    fields: dict[str, Any] = {"proposal": poll.poll_id, "choice": choice}
    revision = context.consensus.next_revision(tx)
    if poll.secret is not None:
        owner = BallotOwner(context.member_id, context.publisher.get_epoch(tx), revision)
        fields = _encrypt_ballot(context, poll, owner, choice, reason)
    current = own_ballots.get_pending_ballots(tx, context.member_id).get(poll.poll_id)
    earlier = ballot_timeliness.build_earlier_field(None if current is None else current.statement)
    if earlier:
        fields["earlier"] = earlier
    if poll.revisions.version:
        fields["version"] = poll.revisions.version
    if reason:
        fields["reason"] = reason
    if is_final:
        fields["final"] = True
    item = context.sign_statement(tx, statements.BALLOT, fields, revision)
    return statements.decode_statement(item.data)


def _gives_away_own_keys(tx: Transaction, context: NodeContext, poll: PollState) -> bool:
    effect = poll.effect
    if effect["kind"] != "rekey" or effect["member"] != context.member_id:
        return False
    return effect["statement"] != sheet_replacement.get_own_statement(tx)


def _encrypt_ballot(
    context: NodeContext, poll: PollState, owner: BallotOwner, choice: Any, reason: str
) -> dict[str, Any]:
    """Return the fields of a secret ballot. Neither the choice nor the randomness is kept."""
    values = poll.require_secret().values
    if reason:
        raise InvalidInputError("A secret ballot cannot have a reason, which would reveal it. Post a comment instead.")
    if values and isinstance(choice, int) and choice not in values:
        raise InvalidInputError(
            "{value} is not on this secret ballot. Choose one of: {values}.",
            value=labels.format_policy_value(get_parameter_name(poll.effect), choice),
            values="; ".join(labels.format_policy_value(get_parameter_name(poll.effect), value) for value in values),
        )
    coop_id = context.require_coop().coop_id
    seed = context.env.random_bytes(SEED_BYTES)
    try:
        return elections.encrypt_choice(poll, coop_id, choice, owner, seed)
    except ProtocolError as error:
        raise InvalidInputError("Invalid ballot: {detail}.", detail=error.detail, code=error.reason.value) from error


def add_comment(tx: Transaction, context: NodeContext, proposal_id: bytes, text: str) -> None:
    """Publish a comment on a proposal."""
    numbers = [
        statement.fields["number"]
        for statement in tx.gossip_items.list_statements(proposal_id)
        if statement.kind == statements.COMMENT and statement.member_id == context.member_id
    ]
    fields = {"proposal": proposal_id, "number": max(numbers, default=-1) + 1, "text": text}
    context.sign_statement(tx, statements.COMMENT, fields)
