"""Status of this member's ballot: whether it has reached the tellers and, afterward, whether it counted.

Only evidence is reported: a teller that returned the ballot, or a finalized count. A ballot without confirmation may
still have arrived.
"""

from __future__ import annotations

from collections.abc import Callable

from coopnode.common.i18n import Message, _
from coopnode.node.governance import labels
from coopnode.node.governance.rpc_schemas import BallotStage, BallotStatus, UnconfirmedBallot
from coopnode.node.governance.views import GovernanceView
from coopnode.node.state.consensus import own_ballots
from coopnode.node.state.consensus.own_ballots import OwnBallot
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import early_closing, statements
from coopnode.protocol.governance.actions.poll_lifecycle import decode_voter_bitmap
from coopnode.protocol.governance.ballot_timeliness import support_threshold
from coopnode.protocol.governance.effect_types import list_candidates
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots.progress import SecretStep
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement


def get_ballot_status(tx: Transaction, context: NodeContext, poll_id: bytes) -> BallotStatus:
    """Return what this node knows about its member's ballot in a poll."""
    governance = GovernanceView(tx, context)
    member_id = context.member_id
    summary, count = governance.chain.last_tallies.get(poll_id, (None, None))
    poll = context.require_state().polls.get(poll_id) or (count.poll if count else None)
    if governance.get_state(poll_id) == "withdrawn":
        return _build_status("not_cast", _("This proposal has been withdrawn."))
    if poll is not None and member_id not in poll.electorate:
        if member_id == poll.interested_id:
            return _build_status("not_cast", _("You are recused from this vote. You can still comment."))
        text = _("You are not eligible for this poll: the voters are fixed when a poll opens.")
        return _build_status("not_cast", text)
    if summary is not None and count is not None and count.is_decisive:
        last_cast = _load_last_cast(tx, poll_id)
        if member_id in count.voted:
            return _describe_counted(governance, _load_counted(tx, poll_id, member_id), last_cast, summary.slot)
        if count.poll is not None and (holder_id := count.poll.get_represented(count.voted).get(member_id)):
            counted = _load_counted(tx, poll_id, holder_id)
            text = _describe_proxy_vote(governance, count.poll, holder_id, counted)
            if last_cast is not None:
                text += " " + _("Your own ballot did not count.")
            return _build_status("counted_by_proxy", text, counted, block=summary.slot)
        if last_cast is None:
            return _build_status("not_cast", _("The final count includes no ballot from you."))
        text = _(
            "Your ballot did not count: the final count in entry {block} of the minutes omits it.", block=summary.slot
        )
        return _build_status("not_counted", text, last_cast)
    if poll is not None and poll.secret is not None and poll.secret.step is SecretStep.DECRYPT:
        return _describe_decrypting(tx, poll, member_id)
    if context.has_left:
        return _describe_after_leaving(_load_last_cast(tx, poll_id))
    state = governance.get_state(poll_id)
    can_close_early = poll is not None and early_closing.can_close_early(poll, context.require_state())
    is_open = state == "open" or (state == "notice" and can_close_early)
    ballot = own_ballots.get_pending_ballots(tx, member_id).get(poll_id)
    if state in ("proposed", "notice") and not is_open and ballot is None:
        if own_ballots.load_ballot(tx, poll_id):
            return _build_status("not_counted", _("Your earlier ballot is void. Vote again once voting starts."))
        cause = None if poll is None else describe_unanswered_nominations(tx, context, poll)
        return _build_status("not_cast", _("Voting has not started.") if cause is None else cause.translate())
    has_old_key = ballot is not None and ballot.statement.epoch < context.keys.identity.current.epoch
    if ballot is None or (is_open and has_old_key):
        text = _("You have not voted yet.") if is_open else _("You did not vote.")
        if is_open and (ballot or own_ballots.load_ballot(tx, poll_id)):
            text = _("Your earlier ballot is void, because your key or the vote has changed. Please vote again.")
        return _build_status("not_cast", text, can_vote=is_open, can_close_early=can_close_early)
    is_running = state in ("notice", "open")
    stage, text = _describe_delivery(ballot, context.require_state(), governance.get_member_name, is_open=is_running)
    if state == "notice" and poll is not None:
        text += " " + _describe_early_risk(poll)
    return _build_status(stage, text, ballot.statement, can_vote=is_open, can_close_early=can_close_early)


def _describe_early_risk(poll: PollState) -> str:
    """Say what can still void a ballot that was cast during the discussion."""
    if poll.effect["kind"] != "elect":
        return _("An amendment during the discussion would void it, so check back.")
    if poll.secret is not None:
        return _("An amendment or nomination during the discussion would void it, so check back.")
    return _(
        "An amendment would void it, and so would a nomination if your node stays off: check back or give a proxy."
    )


def describe_unanswered_nominations(tx: Transaction, context: NodeContext, poll: PollState) -> Message | None:
    """Name the candidates whose answers an election needs before it takes ballots during the discussion, if any."""
    silent = set(list_candidates(poll.effect)).difference(dict(poll.revisions.responses))
    if not silent or poll.rules_version < 2 or poll.due_ms is None:
        return None
    return Message(
        "Voting has not started, because the nomination of {names} is unanswered: ask them to accept or decline, or "
        "vote from {time:datetime}.",
        names=", ".join(sorted(map(context.get_trading_names(tx).get_name, silent))),
        time=poll.opens_at_ms,
    )


def list_unconfirmed_ballots(tx: Transaction, context: NodeContext) -> list[UnconfirmedBallot]:
    """Return a warning for each of this member's ballots that is not known to have reached enough tellers."""
    if context.coop is None or context.has_left:
        return []
    state = context.coop.state
    now_ms = context.env.now_ms()
    warnings = []
    for poll_id, ballot in own_ballots.get_pending_ballots(tx, context.member_id).items():
        poll = state.polls.get(poll_id)
        if poll is not None and not _is_sure_to_count(ballot, state):
            _stage, text = _describe_delivery(
                ballot, state, context.get_trading_names(tx).get_name, is_open=now_ms < poll.closes_at_ms
            )
            warnings.append(UnconfirmedBallot(poll_id.hex(), poll.proposal.fields["title"], text))
    return warnings


def _is_sure_to_count(ballot: OwnBallot, state: CoopState) -> bool:
    """Return whether so many tellers hold the ballot that it needs no others. See protocol/spec/voting.md, 11.4."""
    teller_count = len(state.tellers)
    holder_count = len(ballot.get_holders(state))
    # A count can leave out the lists of all tellers beyond a quorum.
    listed_count = holder_count - (teller_count - quorum_size(teller_count))
    # Without a majority, the other tellers could go on without any of the holders.
    return listed_count >= support_threshold(teller_count) and 2 * holder_count > teller_count


def _describe_delivery(
    ballot: OwnBallot, state: CoopState, get_name: Callable[[bytes], str], *, is_open: bool
) -> tuple[BallotStage, str]:
    if _is_sure_to_count(ballot, state):
        if is_open:
            return "delivered", _("Your ballot has been received. You can change it until the poll closes.")
        return "delivered", _("Your ballot has been received and awaits the final count.")
    missing = ", ".join(sorted(map(get_name, set(state.tellers) - ballot.get_holders(state))))
    if is_open:
        text = _("Your ballot has not reached {names} yet and may not count: keep your node online.", names=missing)
    else:
        text = _("Your ballot has not reached {names} and may not count: check the final count.", names=missing)
    return "unconfirmed", text


def _describe_decrypting(tx: Transaction, poll: PollState, member_id: bytes) -> BallotStatus:
    """Describe a voter's ballot in a secret poll whose ballots are counted but whose totals are not known yet."""
    last_cast = _load_last_cast(tx, poll.poll_id)
    if member_id in decode_voter_bitmap(poll.require_secret().voted, poll):
        return _build_status("delivered", _("Your ballot is among those whose totals are being decrypted."), last_cast)
    stage: BallotStage = "not_cast" if last_cast is None else "not_counted"
    return _build_status(stage, _("The final count includes no ballot from you."), last_cast)


def _describe_after_leaving(last_cast: SignedStatement | None) -> BallotStatus:
    """Describe a former member's ballot. Their node will not get the count."""
    if last_cast is None:
        return _build_status("not_cast", _("You are no longer a member, so you cannot vote."))
    text = _("Your ballot counts if it reached the tellers before your membership ended.")
    return _build_status("unconfirmed", text, last_cast)


def _load_last_cast(tx: Transaction, poll_id: bytes) -> SignedStatement | None:
    record = own_ballots.load_ballot(tx, poll_id)
    return None if record is None else record.statement


def _load_counted(tx: Transaction, poll_id: bytes, member_id: bytes) -> SignedStatement | None:
    archived = map(statements.decode_statement, tx.poll_archive.list_statements(poll_id, statements.BALLOT))
    return next((ballot for ballot in archived if ballot.member_id == member_id), None)


def _describe_counted(
    governance: GovernanceView, counted: SignedStatement | None, last_cast: SignedStatement | None, slot: int
) -> BallotStatus:
    """Describe a voter's ballot in a final count. The block names the voters, but not which ballots counted."""
    if counted is None and last_cast is not None and "earlier" in last_cast.fields:
        text = _(
            "One of your ballots is included in the final count in entry {block} of the minutes. You changed your "
            "vote; run `coopnode minutes verify` to fetch the counted ballots and see which one.",
            block=slot,
        )
        return _build_status("counted_unknown", text, last_cast, block=slot)
    if counted is not None and last_cast is not None and counted.order < last_cast.order:
        if "election" in counted.fields:
            text = _(
                "Your last change did not count. The final count in entry {block} of the minutes includes an earlier "
                "ballot of yours.",
                block=slot,
            )
            return _build_status("counted_earlier", text, counted, block=slot)
        fields = governance.get_fields(governance.require_proposal(counted.fields["proposal"]))
        text = _(
            "Your last change did not count. The final count in entry {block} of the minutes includes your earlier "
            "ballot: {choice}.",
            block=slot,
            choice=labels.format_choice(counted.fields["choice"], fields),
        )
        return _build_status("counted_earlier", text, counted, block=slot)
    text = _("Your ballot is included in the final count in entry {block} of the minutes.", block=slot)
    return _build_status("counted", text, counted or last_cast, block=slot)


def _describe_proxy_vote(
    governance: GovernanceView, poll: PollState, holder_id: bytes, counted: SignedStatement | None
) -> str:
    """Tell the giver of a proxy how their vote was cast."""
    name = governance.get_member_name(holder_id)
    if counted is None:
        return _("{name} voted for you by proxy. Run `coopnode minutes verify` to fetch the ballot.", name=name)
    choice = labels.format_choice(counted.fields["choice"], governance.get_fields(poll.proposal))
    return _("{name} voted for you by proxy: {choice}.", name=name, choice=choice)


def _build_status(
    stage: BallotStage,
    text: str,
    ballot: SignedStatement | None = None,
    *,
    can_vote: bool = False,
    can_close_early: bool = False,
    block: int | None = None,
) -> BallotStatus:
    return BallotStatus(
        can_vote=can_vote,
        stage=stage,
        ballot=None if ballot is None else ballot.statement_id.hex(),
        choice=None if ballot is None or "election" in ballot.fields else ballot.fields["choice"],
        block=block,
        text=text,
        can_close_early=can_close_early,
        is_final=ballot is not None and ballot.fields.get("final", False),
    )
