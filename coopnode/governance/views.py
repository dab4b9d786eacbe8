"""Read-only JSON views of proposals, tallies, policy, tellers and the roster.

Results from finalized blocks are final; tallies computed by this node are marked as provisional.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from coopnode.catalog.member_names import MemberNames
from coopnode.catalog.queries import CatalogReader
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.governance import alerts, labels
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import effects, parameters, statements
from coopnode.protocol.governance.actions import voting
from coopnode.protocol.governance.polls import PollResult, PollState, PollTally
from coopnode.protocol.governance.state import NEWCOMER, CoopState, PollOutcome
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.storage import Transaction

STATES = ("proposed", "notice", "open", "counting", "carried", "enacted", "rejected", "no_quorum", "void")
"""Proposal states in lifecycle order."""


class GovernanceView:
    """Governance queries for the web UI, API and CLI. Create one per request; it is bound to one snapshot."""

    def __init__(self, tx: Transaction, context: NodeContext, catalog: CatalogReader | None = None) -> None:
        self._tx = tx
        self._context = context
        self._catalog = catalog or CatalogReader(tx, context)
        self._now_ms = context.env.now_ms()
        self._state: CoopState = context.require_membership().roster
        self._names = MemberNames(self._catalog, self._state)

    # Polls

    def list_polls(self) -> list[Json]:
        """Return summaries of all proposals: active ones first, then newest first."""
        summaries = [self.serialize_summary(item) for item in self.list_proposals()]
        return sorted(
            summaries, key=lambda item: (STATES.index(item["state"]) > STATES.index("carried"), -item["updated_at_ms"])
        )

    def list_proposals(self) -> list[SignedStatement]:
        """Return all pending, active and ended proposals."""
        pending = [
            statements.decode_statement(item.data)
            for item in self._tx.gossip_items.list_by_topic(statements.PROPOSAL.encode())
        ]
        active = [item.proposal for item in self._state.polls.values()]
        ended = [
            statements.decode_statement(data)
            for poll_id in self._state.outcomes
            for data in self._tx.poll_archive.list_statements(poll_id, statements.PROPOSAL)
        ]
        # Deduplicate: the state may be one block ahead of this snapshot, so a new poll can also appear as pending.
        return list({item.statement_id: item for item in (*pending, *active, *ended)}.values())

    def serialize_summary(self, proposal: SignedStatement) -> Json:
        """Return a proposal with its state and tally."""
        fields, poll_id = proposal.fields, proposal.statement_id
        poll, outcome = self._state.polls.get(poll_id), self._state.outcomes.get(poll_id)
        result: Json = {
            "id": poll_id.hex(),
            "title": fields["title"],
            "proposer": proposal.member_id.hex(),
            "proposer_name": self._names.get_name(proposal.member_id),
            "updated_at_ms": proposal.revision // 1_000,
            "method": fields["method"],
            "effect": labels.serialize_effect(fields["effect"], self._names.get_name),
            "decision": self._get_decision_class(proposal, poll, outcome),
            "hidden": fields["hidden"],
            "review_ms": fields["review_ms"] or None,
            "state": self.get_state(poll_id),
            "opens_ms": None if poll is None else poll.opens_at_ms,
            "closes_ms": None if poll is None else poll.closes_at_ms,
            "enact_ms": None if poll is None else poll.enact_at_ms,
            "page": None,
            "official": False,
            "tally": None,
        }
        if outcome is not None:
            result |= self._serialize_final_result(proposal, outcome)
        elif poll is not None:
            result |= self._serialize_provisional_result(poll)
        return result

    def serialize_detail(self, proposal: SignedStatement) -> Json:
        """Return a proposal with its text, rule, ballots, comments and this member's vote."""
        fields, poll_id = proposal.fields, proposal.statement_id
        poll = self._state.polls.get(poll_id)
        items = [statements.decode_statement(item.data) for item in self._tx.gossip_items.list_by_topic(poll_id)]
        archived = [
            statements.decode_statement(data)
            for kind in (statements.COMMENT, statements.OUTCOME, statements.BALLOT)
            for data in self._tx.poll_archive.list_statements(poll_id, kind)
        ]
        all_statements = {item.statement_id: item for item in (*archived, *items)}.values()
        seconds = [item.member_id for item in items if item.kind == statements.SECOND]
        return self.serialize_summary(proposal) | {
            "text": fields["text"],
            "options": list(self.get_fields(proposal)["options"]),
            "seats": fields["seats"],
            "rule": self._serialize_rule(proposal, poll),
            "reach": [poll.low, poll.high] if poll is not None and fields["method"] == effects.MEDIAN else None,
            "seconds": [self._names.get_name(item) for item in seconds],
            "seconds_needed": voting.count_required_seconds(proposal, self._state)
            if self.get_state(poll_id) == "proposed"
            else 0,
            "ballots": self._serialize_ballots(proposal, poll, all_statements),
            "comments": self._serialize_comments(all_statements, statements.COMMENT),
            "outcome": next(iter(self._serialize_comments(all_statements, statements.OUTCOME)), None),
            "mine": self._serialize_own_vote(poll, all_statements),
        }

    def get_fields(self, proposal: SignedStatement) -> Mapping[str, Any]:
        """Return a proposal's fields with the candidates' current names as options."""
        return labels.with_candidate_names(proposal.fields, self._names.get_name)

    def get_state(self, poll_id: bytes) -> str:
        """Return a proposal's current state, one of `STATES`."""
        outcome = self._state.outcomes.get(poll_id)
        if outcome is not None:
            return "enacted" if outcome.result is PollResult.PASSED else outcome.result.value
        poll = self._state.polls.get(poll_id)
        if poll is None:
            return "proposed"
        if poll.enact_at_ms is not None:
            return "carried"
        if self._now_ms < poll.opens_at_ms:
            return "notice"
        return "open" if self._now_ms < poll.closes_at_ms else "counting"

    def list_awaiting_ballot(self) -> list[Json]:
        """Return the open polls in which this member is eligible and has not voted."""
        member_id = self._context.member_id
        open_polls = [poll for poll in self._state.polls.values() if self.get_state(poll.poll_id) == "open"]
        awaiting = [
            poll for poll in open_polls if member_id in poll.electorate and member_id not in self._get_voters(poll)
        ]
        return [self.serialize_summary(poll.proposal) for poll in sorted(awaiting, key=lambda poll: poll.closes_at_ms)]

    def count_elapsed_deadlines(self) -> int:
        """Count the opening and closing times that have passed. The view changes whenever this count does."""
        moments = [ms for poll in self._state.polls.values() for ms in (poll.opens_at_ms, poll.closes_at_ms)]
        return sum(ms <= self._now_ms for ms in moments)

    # Policy and membership

    def list_policy(self) -> list[Json]:
        """Return every policy parameter with its bounds and the block that set it."""
        names = dict.fromkeys([*parameters.PARAMETERS, *sorted(self._state.policy_entries)])
        return [self._serialize_parameter(name) for name in names]

    def list_charter_rules(self) -> list[Json]:
        """Return the rule for each decision class."""
        return [{"decision": name} | labels.serialize_rule(rule) for name, rule in self._state.charter.items()]

    def get_tellers(self) -> Json:
        """Return the tellers, their quorum and the other office holders."""
        return {
            "term": self._state.teller_epoch,
            "elected_until_ms": self._state.elected_until_ms or None,
            "warning": alerts.get_term_end_warning(self._state, self._now_ms),
            "needed": labels.serialize_teller_quorum(len(self._state.tellers)),
            "tellers": [
                self._serialize_member(member_id) | {"elected": member_id in self._state.elected}
                for member_id in self._state.tellers
            ],
            "offices": {
                name: [self._serialize_member(member_id) | {"until_ms": until_ms} for member_id, until_ms in holders]
                for name, holders in self._state.offices.items()
            },
        }

    def list_roster(self) -> list[Json]:
        """Return all current and former members with their status and attested criteria."""
        criteria = parameters.get_criteria(self._state.policy)
        return [
            self._serialize_member(entry.member_id)
            | {
                "status": "suspended" if entry.suspended_until_ms else entry.status,
                "since_ms": entry.since_ms,
                "sponsor_name": None if entry.sponsor is None else self._names.get_name(entry.sponsor),
                "absent_since_ms": entry.absent_since_ms or None,
                "votes_from_ms": self._state.get_voting_start_ms(entry) if entry.status == NEWCOMER else None,
                "suspended_until_ms": entry.suspended_until_ms or None,
                "criteria": [
                    name for name in criteria if self._state.meets_criterion(entry.member_id, name, self._now_ms)
                ],
            }
            for entry in sorted(self._state.members.values(), key=lambda entry: (entry.since_ms, entry.member_id))
        ]

    # Helpers

    def _serialize_member(self, member_id: bytes) -> Json:
        return {"member": member_id.hex(), "name": self._names.get_name(member_id)}

    def _serialize_parameter(self, name: str) -> Json:
        parameter, current = parameters.PARAMETERS.get(name), self._state.policy_entries.get(name)
        reach = bounds = None
        if parameter is not None and isinstance(parameter.default, int):
            reach, bounds = (
                list(parameters.get_allowed_range(self._state.policy, name)),
                [parameter.low, parameter.high],
            )
        return {
            "name": name,
            "value": parameter.default if current is None and parameter is not None else current and current.value,
            "text": labels.format_policy_value(
                name, current.value if current is not None else parameter.default if parameter else ""
            ),
            "meaning": "" if parameter is None else parameter.description,
            "decision": parameters.get_decision_class(name),
            "reach": reach,
            "bounds": bounds,
            "reach_text": reach and [labels.format_policy_value(name, limit) for limit in reach],
            "bounds_text": bounds and [labels.format_policy_value(name, limit) for limit in bounds],
            "words": [] if parameter is None else list(parameter.choices),
            "page": None if current is None else current.slot,
            "since_ms": None if current is None else current.since_ms,
        }

    def _serialize_rule(self, proposal: SignedStatement, poll: PollState | None) -> Json | None:
        """Return a proposal's decision rule; for a pending proposal, the one that would apply now."""
        if poll is not None:
            return labels.serialize_rule(poll.rule)
        decision = self._get_decision_class(proposal, None, self._state.outcomes.get(proposal.statement_id))
        is_over = proposal.statement_id in self._state.outcomes
        return None if is_over or decision is None else labels.serialize_rule(self._state.charter[decision])

    def _get_decision_class(
        self, proposal: SignedStatement, poll: PollState | None, outcome: PollOutcome | None
    ) -> str | None:
        if poll is not None or outcome is not None:
            source = poll or outcome
            assert source is not None
            return source.decision
        try:
            return effects.check_effect(proposal, self._state)
        except ProtocolError:
            return None

    def _serialize_final_result(self, proposal: SignedStatement, outcome: PollOutcome) -> Json:
        names = self.get_fields(proposal)["options"]
        return {
            "page": outcome.slot,
            "official": True,
            "tally": {
                "entitled": outcome.eligible_count,
                "voters": outcome.voters,
                "chosen": [names[index] if names else index for index in outcome.chosen],
            },
        }

    def _serialize_provisional_result(self, poll: PollState) -> Json:
        """Return the local tally. For a passed poll, return the final one, in full if its ballots are stored."""
        is_hidden = poll.proposal.fields["hidden"] and poll.due_ms is not None and self._now_ms < poll.closes_at_ms
        voted = len(self._get_voters(poll) & poll.electorate)
        if poll.due_ms is None and poll.last_count is not None and poll.last_count.voters != voted:
            is_hidden, voted = True, poll.last_count.voters
        if is_hidden:
            turnout = labels.format_turnout(voted, len(poll.voters), poll.quorum)
            return {"tally": {"entitled": len(poll.voters), "voters": voted, "quorum": poll.quorum, "turnout": turnout}}
        tally = self._compute_tally(poll)
        return {"tally": labels.serialize_tally(tally, self.get_fields(poll.proposal))}

    def _compute_tally(self, poll: PollState) -> PollTally:
        return voting.tally_provisional(poll, self._load_ballots(poll), self._state)

    def _get_voters(self, poll: PollState) -> frozenset[bytes]:
        """Return the members whose ballots are stored locally."""
        return frozenset(ballot.member_id for ballot in self._load_ballots(poll))

    def _load_ballots(self, poll: PollState) -> list[SignedStatement]:
        """Return the locally stored ballots. Late ballots are rejected at ingest."""
        if poll.due_ms is None:  # passed: the counted ballots are archived
            return [
                statements.decode_statement(data)
                for data in self._tx.poll_archive.list_statements(poll.poll_id, statements.BALLOT)
            ]
        items = (statements.decode_statement(item.data) for item in self._tx.gossip_items.list_by_topic(poll.poll_id))
        return [statement for statement in items if statement.kind == statements.BALLOT]

    def _serialize_ballots(
        self, proposal: SignedStatement, poll: PollState | None, items: Iterable[SignedStatement]
    ) -> list[Json]:
        if proposal.fields["hidden"] and self.get_state(proposal.statement_id) in ("notice", "open"):
            return []
        fields = self.get_fields(proposal)
        ballots = [
            self._serialize_member(ballot.member_id)
            | {
                "choice": labels.format_choice(ballot.fields["choice"], fields),
                "why": ballot.fields.get("reason", ""),
            }
            for ballot in items
            if ballot.kind == statements.BALLOT
        ]
        return sorted(ballots, key=lambda ballot: (ballot["name"].casefold(), ballot["member"]))

    def _serialize_comments(self, items: Iterable[SignedStatement], kind: str) -> list[Json]:
        comments = sorted(
            (comment for comment in items if comment.kind == kind),
            key=lambda comment: (comment.revision, comment.statement_id),
        )
        return [
            self._serialize_member(comment.member_id)
            | {"text": comment.fields["text"], "updated_at_ms": comment.revision // 1_000}
            for comment in comments
        ]

    def _serialize_own_vote(self, poll: PollState | None, items: Iterable[SignedStatement]) -> Json:
        member_id = self._context.member_id
        ballot = next(
            (
                statement
                for statement in items
                if statement.kind == statements.BALLOT and statement.member_id == member_id
            ),
            None,
        )
        return {
            "may_vote": poll is not None and member_id in poll.electorate and self.get_state(poll.poll_id) == "open",
            "choice": None if ballot is None else ballot.fields["choice"],
        }
