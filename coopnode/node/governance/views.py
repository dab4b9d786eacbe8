"""Read-only views of proposals, tallies, policy, tellers and the roster.

Results from finalized blocks are final; tallies computed by this node are marked as provisional.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cached_property, partial
from operator import attrgetter
from typing import Any, cast

from msgspec.structs import asdict, replace

from coopnode.common.errors import NotFoundError
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.visibility import get_holds_in_force
from coopnode.node.governance import (
    labels,
    minutes,
    operator_alerts,
    parameter_history,
    proposal_warnings,
    schemas,
    secret_polls,
)
from coopnode.node.governance.procedure.history import load_final_proposals
from coopnode.node.state.consensus import own_ballots
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.statement_rules import list_withdrawals
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import early_closing, effects, parameters, scheduled_effects, statements, visibility
from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import NEWCOMER, CoopState
from coopnode.protocol.governance.statements import SignedStatement

ACTIVE_STATES = ("open", "notice", "proposed", "counting", "passed")
"""States of unfinished proposals, in display order."""


class GovernanceView:
    """Governance queries for the web UI, API and CLI. Create one per request; it reads one database snapshot."""

    def __init__(self, tx: Transaction, context: NodeContext, catalog: CatalogReader | None = None) -> None:
        self._tx = tx
        self._context = context
        self._catalog = catalog or CatalogReader(tx, context)
        self._now_ms = context.env.now_ms()
        state = context.require_state()
        # The writer changes the state in memory before it commits a block, and a result must come with its tally.
        self._state: CoopState = state if tx.blocks.contains(state.slot, state.block_id) else self.chain.state

    @cached_property
    def chain(self) -> minutes.ChainSummary:
        """The summary of the finalized blocks. The first use after the node starts replays them all."""
        return minutes.get_minutes_cache(self._context).get_chain(self._tx, self._context)

    def list_held_members(self) -> list[bytes]:
        """Return the sorted IDs of the members with a hold in force on any of their listings."""
        return sorted({hold.target.member_id for hold in get_holds_in_force(self._context).values()})

    def get_member_name(self, member_id: bytes) -> str:
        """Return a member's display name."""
        return self._catalog.get_member_name(member_id)

    # Polls

    def list_polls(self) -> list[schemas.ProposalSchema]:
        """Return summaries of all proposals: active ones first, then newest first."""
        summaries = [self.serialize_summary(item) for item in self.list_proposals()]
        return sorted(summaries, key=lambda item: (item.state not in ACTIVE_STATES, -item.updated_at_ms))

    def list_proposals(self) -> list[SignedStatement]:
        """Return all pending, active and ended proposals."""
        pending = self._tx.gossip_items.list_statements(statements.PROPOSAL.encode())
        active = [item.proposal for item in self._state.polls.values()]
        outcomes = self._state.outcomes.values()
        ended = [proposal for outcome in outcomes for proposal in load_final_proposals(self._tx, outcome)]
        return list({item.statement_id: item for item in (*pending, *active, *ended)}.values())

    def require_proposal(self, proposal_id: bytes) -> SignedStatement:
        """Return the proposal with this ID. Raises NotFoundError."""
        for proposal in self.list_proposals():
            if proposal.statement_id == proposal_id:
                return proposal
        raise NotFoundError("Proposal not found.")

    def serialize_summary(self, proposal: SignedStatement) -> schemas.ProposalSchema:
        """Return a proposal with its state and tally."""
        fields = proposal.fields
        poll_id = proposal.statement_id
        poll = self._state.polls.get(poll_id)
        outcome = self._state.outcomes.get(poll_id)
        if poll is not None and poll.enact_at_ms is None:
            tally: schemas.TallySchema | None = self._serialize_provisional_tally(poll)
        else:
            tally = None if poll is None and outcome is None else self._serialize_final_tally(poll_id)
        known_poll = self._find_poll(proposal)
        return schemas.ProposalSchema(
            id=poll_id.hex(),
            title=fields["title"],
            proposer=proposal.member_id.hex(),
            proposer_name=self.get_member_name(proposal.member_id),
            updated_at_ms=proposal.revision // 1_000,
            method=fields["method"],
            effect=labels.serialize_effect(fields["effect"], self.get_member_name),
            decision=self._get_decision_class(proposal),
            hidden=fields["hidden"],
            is_public=self._is_public(proposal),
            is_secret=known_poll is not None and known_poll.secret is not None,
            is_awaiting_key=poll is not None and poll.secret is not None and poll.secret.is_generating_key,
            review_ms=fields["review_ms"] or None,
            state=self.get_state(poll_id),
            opens_ms=None if poll is None else poll.opens_at_ms,
            closes_ms=None if poll is None else poll.closes_at_ms,
            time_zone=fields.get("time_zone"),
            enact_ms=None if poll is None else poll.enact_at_ms,
            enactment=self._get_enactment(poll),
            block=None if outcome is None else outcome.slot,
            is_final=outcome is not None,
            tally=tally,
            superseded_by=() if outcome is None else minutes.serialize_successors(self.chain.decisions, poll_id),
        )

    def serialize_detail(self, proposal: SignedStatement) -> schemas.ProposalDetailSchema:
        """Return a proposal with its text, rule, ballots and comments."""
        fields = proposal.fields
        poll_id = proposal.statement_id
        poll = self._state.polls.get(poll_id)
        items = self._tx.gossip_items.list_statements(poll_id)
        archived = [
            statements.decode_statement(data)
            for kind in (statements.COMMENT, statements.OUTCOME, statements.BALLOT)
            for data in self._tx.poll_archive.list_statements(poll_id, kind)
        ]
        all_statements = {item.statement_id: item for item in (*archived, *items)}.values()
        is_pending = self.get_state(poll_id) == "proposed"
        seconder_ids = [item.member_id for item in items if item.kind == statements.SECOND]
        if is_pending:
            # Only the seconds of members who can still vote open a poll.
            seconder_ids = [member_id for member_id in seconder_ids if self._state.is_active(member_id)]
        rule = self._serialize_rule(proposal, poll)
        return schemas.ProposalDetailSchema(
            **asdict(self.serialize_summary(proposal)),
            text=fields["text"],
            options=tuple(self.get_fields(proposal)["options"]),
            seats=fields["seats"],
            rule=rule,
            warnings=self._list_warnings(proposal, rule),
            allowed_range=(poll.low, poll.high) if poll is not None and fields["method"] == effects.MEDIAN else None,
            seconders=tuple(self.get_member_name(member_id) for member_id in seconder_ids),
            required_seconders=poll_lifecycle.count_required_seconds(proposal, self._state) if is_pending else 0,
            secrecy=self._serialize_secrecy(proposal),
            ballots=self._serialize_ballots(proposal, all_statements),
            comments=self._serialize_comments(all_statements, statements.COMMENT),
            outcome=next(iter(self._serialize_comments(all_statements, statements.OUTCOME)), None),
        )

    def get_fields(self, proposal: SignedStatement) -> Mapping[str, Any]:
        """Return a proposal's fields. For an election, `options` holds the candidates' current names."""
        return labels.with_candidate_names(proposal.fields, self.get_member_name)

    @property
    def rules_version(self) -> int:
        """The version of the rules in force."""
        return self._state.rules_version

    def get_state(self, poll_id: bytes) -> schemas.ProposalStateName:
        """Return a proposal's current state."""
        outcome = self._state.outcomes.get(poll_id)
        if outcome is not None and outcome.result is PollResult.PASSED:
            return self.chain.decisions.get_state(poll_id)
        if outcome is not None:
            return outcome.result.value
        poll = self._state.polls.get(poll_id)
        if poll is None:
            return "withdrawn" if poll_id in self._withdrawn_ids else "proposed"
        if poll.enact_at_ms is not None:
            return "passed"
        if poll.has_closed:
            return "counting"
        if self._now_ms < poll.opens_at_ms or poll.due_ms is None:
            return "notice"
        return "open" if self._now_ms < poll.closes_at_ms else "counting"

    def list_awaiting_second(self) -> list[schemas.ProposalSchema]:
        """Return the other members' proposals that lack seconders and that this member can still second."""
        member_id = self._context.member_id
        if not self._state.is_active(member_id):
            return []
        return [
            self.serialize_summary(proposal)
            for proposal in self._tx.gossip_items.list_statements(statements.PROPOSAL.encode())
            if proposal.member_id != member_id
            and self.get_state(proposal.statement_id) == "proposed"
            and len((detail := self.serialize_detail(proposal)).seconders) < detail.required_seconders
            and not any(
                (statement.kind, statement.member_id) == (statements.SECOND, member_id)
                for statement in self._tx.gossip_items.list_statements(proposal.statement_id)
            )
        ]

    def list_awaiting_ballot(self) -> list[schemas.ProposalSchema]:
        """Return the polls in which this member is eligible and has not voted, or their early ballot is void."""
        if self._context.has_left:
            return []
        member_id = self._context.member_id
        open_polls = filter(self._expects_ballot, self._state.polls.values())
        awaiting = [
            poll for poll in open_polls if member_id in poll.electorate and member_id not in self._get_voters(poll)
        ]
        return [self.serialize_summary(poll.proposal) for poll in sorted(awaiting, key=lambda poll: poll.closes_at_ms)]

    def _expects_ballot(self, poll: PollState) -> bool:
        state = self.get_state(poll.poll_id)
        if state == "notice" and early_closing.can_close_early(poll, self._state):
            # Nobody has to vote during the discussion, but those who did would believe that their ballot stands.
            return own_ballots.load_ballot(self._tx, poll.poll_id) is not None
        return state == "open"

    def _get_enactment(self, poll: PollState | None) -> schemas.EnactmentStage | None:
        if poll is None or poll.enact_at_ms is None:
            return None
        if self._now_ms < poll.enact_at_ms:
            return "scheduled"
        return "in_force" if scheduled_effects.is_fee_in_force(poll, self._state, self._now_ms) else "overdue"

    def count_elapsed_deadlines(self) -> int:
        """Count the deadlines of polls that have passed. Cached views are stale when the number changes."""
        polls = self._state.polls.values()
        moments = [ms for poll in polls for ms in (poll.opens_at_ms, poll.closes_at_ms, poll.enact_at_ms)]
        return sum(ms is not None and ms <= self._now_ms for ms in moments)

    # Policy and membership

    def list_policy(self) -> tuple[schemas.PolicyParameterSchema, ...]:
        """Return every policy parameter with its bounds and the block that set it."""
        names = dict.fromkeys([*parameters.PARAMETERS, *sorted(self._state.policy_entries)])
        return tuple(map(self._serialize_parameter, names))

    def get_policy_parameter(self, name: str) -> schemas.PolicyHistoryResponse | None:
        """Return a policy parameter with its history, or None if it does not exist."""
        if name not in parameters.PARAMETERS and name not in self._state.policy_entries:
            return None
        coop = self._context.require_coop()
        history = parameter_history.get_parameter_history(self._tx, coop, name, self._now_ms)
        return schemas.PolicyHistoryResponse(**asdict(self._serialize_parameter(name)), history=history)

    def list_charter_rules(self, *, is_yes_no: bool = True) -> tuple[schemas.CharterRuleSchema, ...]:
        """Return the voting rule for each type of decision, described for a yes/no vote or for another method."""
        return tuple(
            schemas.CharterRuleSchema(**asdict(labels.serialize_rule(rule, is_yes_no=is_yes_no)), decision=name)
            for name, rule in self._state.charter.items()
        )

    def get_tellers(self) -> schemas.TellersResponse:
        """Return the tellers, their quorum and the holders of other elected offices."""
        state = self._state
        get_name = self.get_member_name
        quorum = quorum_size(len(state.tellers))
        return schemas.TellersResponse(
            teller_epoch=state.teller_epoch,
            elected_until_ms=state.elected_until_ms or None,
            warning=operator_alerts.get_term_end_warning(state, self._now_ms),
            quorum=quorum,
            max_offline=len(state.tellers) - quorum,
            tellers=tuple(
                schemas.TellerSchema(
                    member=member_id.hex(), name=get_name(member_id), elected=member_id in state.elected
                )
                for member_id in state.tellers
            ),
            offices={
                office: tuple(
                    schemas.OfficeHolderSchema(member=member_id.hex(), name=get_name(member_id), until_ms=until_ms)
                    for member_id, until_ms in holders
                )
                for office, holders in state.offices.items()
            },
        )

    def list_roster(self) -> list[schemas.MembershipSchema]:
        """Return all current and former members with their status and attested criteria."""
        criteria = parameters.get_criteria(self._state.policy)
        return [
            schemas.MembershipSchema(
                member=entry.member_id.hex(),
                name=self.get_member_name(entry.member_id),
                status="suspended" if entry.suspended_until_ms else cast(schemas.MembershipStatusName, entry.status),
                since_ms=entry.since_ms,
                invited_by=None if entry.sponsor is None else self.get_member_name(entry.sponsor),
                absent_since_ms=entry.absent_since_ms or None,
                votes_from_ms=self._state.get_voting_start_ms(entry) if entry.status == NEWCOMER else None,
                suspended_until_ms=entry.suspended_until_ms or None,
                criteria=tuple(
                    name for name in criteria if self._state.meets_criterion(entry.member_id, name, self._now_ms)
                ),
            )
            for entry in sorted(self._state.members.values(), key=lambda entry: (entry.since_ms, entry.member_id))
        ]

    # Helpers

    def _is_public(self, proposal: SignedStatement) -> bool:
        """Return whether a poll was fully public when it opened, or would be if it opened now."""
        if "publicity" not in self._state.policy_entries:  # spares most co-ops the replay of the chain
            return False
        poll_id = proposal.statement_id
        replayed = self.chain.state
        if poll_id in replayed.polls or poll_id in replayed.outcomes:
            return poll_id in self.chain.public_polls
        return visibility.allows_publicity(replayed, proposal)

    @cached_property
    def _withdrawn_ids(self) -> frozenset[bytes]:
        """The proposals that their authors withdrew before a poll was opened."""
        return frozenset(
            proposal_id
            for proposal_id, author_id in list_withdrawals(self._tx)
            if (item := self._tx.gossip_items.get_by_id(proposal_id))
            and statements.decode_statement(item.data).member_id == author_id
        )

    def _find_poll(self, proposal: SignedStatement) -> PollState | None:
        """Return a proposal's poll as it is now, as it was when last counted, or as it would open."""
        poll_id = proposal.statement_id
        if poll_id in self._state.outcomes:
            count = self.chain.get_last_count(poll_id)
            return None if count is None else count.poll
        return self._state.polls.get(poll_id) or secret_polls.preview_poll(proposal, self._state)

    def _serialize_secrecy(self, proposal: SignedStatement) -> schemas.BallotSecrecySchema:
        poll = self._find_poll(proposal)
        if poll is None:
            return schemas.BallotSecrecySchema(is_secret=False, text="")
        return secret_polls.serialize_secrecy(self._tx, poll, self._state, self.get_member_name)

    def _serialize_parameter(self, name: str) -> schemas.PolicyParameterSchema:
        state = scheduled_effects.anticipate_fee(self._state, self._now_ms) if name == parameters.FEE else self._state
        parameter = parameters.PARAMETERS.get(name)
        current = state.policy_entries.get(name)
        value = parameters.PARAMETERS[name].default if current is None else current.value
        allowed_range = bounds = None
        if parameter is not None and isinstance(parameter.default, int):
            allowed_range = parameters.get_allowed_range(self._state.policy, name)
            bounds = parameter.low, parameter.high
        format_value = partial(labels.format_policy_value, name)
        return schemas.PolicyParameterSchema(
            name=name,
            value=value,
            text=format_value(value),
            description="" if parameter is None else parameter.description,
            decision=parameters.get_decision_class(self._state.policy, name),
            allowed_range=allowed_range,
            bounds=bounds,
            allowed_range_text=allowed_range and tuple(map(format_value, allowed_range)),
            bounds_text=bounds and tuple(map(format_value, bounds)),
            choices=() if parameter is None else parameter.choices,
            block=None if current is None else current.slot,
            since_ms=None if current is None else current.since_ms,
        )

    def _serialize_rule(self, proposal: SignedStatement, poll: PollState | None) -> schemas.VotingRuleSchema | None:
        """Return a proposal's decision rule; for a pending proposal, the one that would apply now."""
        if poll is not None:
            fields = proposal.fields
            if "closes_ms" in fields:
                fields = {**fields, "window_ms": fields["closes_ms"] - poll.opens_at_ms}
            return labels.serialize_poll_rule(poll.rule, fields, len(poll.voters))
        if proposal.statement_id in self._state.outcomes or (decision := self._get_decision_class(proposal)) is None:
            return None
        rule = self._state.charter[decision]
        fields = proposal.fields
        if "closes_ms" in fields:
            opens_ms = max(fields.get("opens_ms", 0), self._now_ms + rule.notice_ms)
            fields = {**fields, "window_ms": max(fields["closes_ms"] - opens_ms, rule.window_ms)}
        return labels.serialize_poll_rule(rule, fields, len(self._state.active))

    def _list_warnings(self, proposal: SignedStatement, rule: schemas.VotingRuleSchema | None) -> tuple[str, ...]:
        ended_ids = self._withdrawn_ids.union(self._state.outcomes)
        if proposal.statement_id in ended_ids:
            return ()
        unfinished = (other for other in self.list_proposals() if other.statement_id not in ended_ids)
        warnings = list(proposal_warnings.iter_warnings(proposal, rule, unfinished, self.get_member_name))
        warnings += proposal_warnings.iter_name_warnings(proposal, self._context.get_trading_names(self._tx))
        warnings += proposal_warnings.iter_applicant_warnings(proposal, self._tx)
        warnings += proposal_warnings.iter_office_warnings(
            proposal.effect, self._state, self._now_ms, self.get_member_name
        )
        if poll := self._state.polls.get(proposal.statement_id):
            suspects = poll.voters if poll.effect["kind"] == "spend" else ()
            names = {member_id: self.get_member_name(member_id) for member_id in suspects}
            warnings += proposal_warnings.iter_poll_warnings(poll, names)
        return tuple(warnings)

    def _get_decision_class(self, proposal: SignedStatement) -> str | None:
        if source := self._state.polls.get(proposal.statement_id) or self._state.outcomes.get(proposal.statement_id):
            return source.decision
        try:
            return effects.check_effect(proposal, self._state)
        except ProtocolError:
            return None

    def _serialize_final_tally(self, poll_id: bytes) -> schemas.TallySchema | None:
        """Return the count that decided a poll, or None if it ended without one."""
        change = self.chain.get_last_count(poll_id)
        if change is None or not change.is_decisive:
            return None
        return minutes.serialize_recorded_tally(change, self.get_member_name)

    def _serialize_provisional_tally(self, poll: PollState) -> schemas.TallySchema:
        """Return this node's own tally of an undecided poll, or only the turnout if it is secret or hidden."""
        if poll.secret is not None or (poll.proposal.fields["hidden"] and self._now_ms < poll.closes_at_ms):
            voters = self._get_voters(poll) & poll.electorate
            voted = len(voters) + len(poll.get_represented(voters))
            voted = poll.require_secret().voter_count if poll.has_closed else voted
            turnout = labels.format_turnout(voted, len(poll.voters), poll.quorum)
            return schemas.TallySchema(eligible=len(poll.voters), voters=voted, quorum=poll.quorum, turnout=turnout)
        tally = poll_lifecycle.tally_provisional(poll, self._load_ballots(poll), self._state)
        return labels.serialize_tally(tally, self.get_fields(poll.proposal), needs_quorum=not poll.is_own_key_request)

    def _get_voters(self, poll: PollState) -> frozenset[bytes]:
        """Return the members whose ballots in a poll are stored locally."""
        return frozenset(ballot.member_id for ballot in self._load_ballots(poll))

    def _load_ballots(self, poll: PollState) -> list[SignedStatement]:
        """Return a poll's locally stored ballots. Late ballots were already rejected on arrival."""
        items = self._tx.gossip_items.list_statements(poll.poll_id)
        return [statement for statement in items if statement.kind == statements.BALLOT]

    def _serialize_ballots(
        self, proposal: SignedStatement, items: Iterable[SignedStatement]
    ) -> tuple[schemas.BallotSchema, ...]:
        if proposal.fields["hidden"] and self.get_state(proposal.statement_id) in ("notice", "open"):
            return ()
        fields = self.get_fields(proposal)
        get_name = self.get_member_name
        is_numeric = fields["method"] == effects.MEDIAN
        cast_ballots = [item for item in items if item.kind == statements.BALLOT and "election" not in item.fields]
        ballots = [
            schemas.BallotSchema(
                member=ballot.member_id.hex(),
                name=get_name(ballot.member_id),
                choice=labels.format_choice(ballot.fields["choice"], fields),
                reason=ballot.fields.get("reason", ""),
                value=ballot.fields["choice"] if is_numeric and type(ballot.fields["choice"]) is int else None,
            )
            for ballot in cast_ballots
        ]
        by_member = {ballot.member: ballot for ballot in ballots}
        for giver_id, holder_id in self._get_represented(proposal.statement_id, cast_ballots).items():
            if holder := by_member.get(holder_id.hex()):  # This node may not have fetched every counted ballot.
                name = get_name(giver_id)
                ballots.append(replace(holder, member=giver_id.hex(), name=name, reason="", proxy_holder=holder.name))
        return tuple(sorted(ballots, key=lambda ballot: (ballot.name.casefold(), ballot.member)))

    def _get_represented(self, poll_id: bytes, ballots: Iterable[SignedStatement]) -> dict[bytes, bytes]:
        """Return giver ID -> holder ID for the proxy votes in a poll's final count, or else in its provisional one."""
        poll = self._state.polls.get(poll_id)
        if poll is not None and not poll.has_closed:
            countable = (ballot for ballot in ballots if poll_lifecycle.is_countable(ballot, poll, self._state))
            return poll.get_represented([ballot.member_id for ballot in countable])
        count = self.chain.get_last_count(poll_id)
        return {} if count is None or count.poll is None else count.poll.get_represented(count.voted)

    def _serialize_comments(
        self, items: Iterable[SignedStatement], kind: str
    ) -> tuple[schemas.ProposalCommentSchema, ...]:
        comments = sorted((item for item in items if item.kind == kind), key=attrgetter("revision", "statement_id"))
        return tuple(
            schemas.ProposalCommentSchema(
                member=comment.member_id.hex(),
                name=self.get_member_name(comment.member_id),
                text=comment.fields["text"],
                updated_at_ms=comment.revision // 1_000,
            )
            for comment in comments
        )
