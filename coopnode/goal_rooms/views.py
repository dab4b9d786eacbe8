"""Views of a goal room, shared by web pages, the CLI and the API.

Due and overdue flags depend on the current time; everything else comes from the room's log entries.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, TypedDict

from msgspec import structs

from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.schemas import PriceSchema
from coopnode.common.money import format_minor
from coopnode.goal_rooms import what_if_tables
from coopnode.goal_rooms.notifications import (
    DAY_MS,
    DEFAULT_NOTICE_DAYS,
    FINISHED_STATES,
    get_notice_time_ms,
    get_pending_actions,
    get_pending_proposals,
    is_declined,
    is_unanswered_by,
    iter_due_times,
    needs_renewal_decision,
)
from coopnode.goal_rooms.rpc_schemas import RoomSummary
from coopnode.goal_rooms.schemas import (
    ConflictingEditSchema,
    GoalMetricSchema,
    GoalOutcomeSchema,
    MetricReadingSchema,
    RejectedRoomActionSchema,
    RoomCommitmentSchema,
    RoomIssueSchema,
    RoomListingRefSchema,
    RoomMessageSchema,
    RoomOfferSchema,
    RoomOrderSchema,
    RoomParticipantSchema,
    RoomRenewalSchema,
    RoomResponse,
    RoomScenarioSchema,
    RoomTaskSchema,
    RoomTermsSchema,
    RoomTimeEntrySchema,
    TaskDependencySchema,
    TermsDeclineSchema,
    TermsSignatureSchema,
    TrackedMetricSchema,
)
from coopnode.protocol.goal_rooms.changes import (
    COMMITMENT,
    ISSUE,
    OFFER,
    ORDER,
    READING,
    RENEWAL,
    SCENARIO,
    TASK,
    TIME_ENTRY,
    RoomHistoryAccess,
    RoomRole,
)
from coopnode.protocol.goal_rooms.models import (
    GoalOutcome,
    GoalProposal,
    GoalRoom,
    RoomChatMessage,
    RoomItem,
    RoomParticipant,
)
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.storage.tables.goal_rooms import RoomSummaryRow

MAX_CHAT_MESSAGES = 500
"""Only the latest messages are shown."""
MAX_PROPOSALS = 20
MAX_REJECTED_CHANGES = 200
"""Only the latest proposals and rejected changes are shown, so that flooding cannot make a room unreadable."""


def serialize_room_summary(summary: RoomSummaryRow, unread: Iterable[str] = ()) -> RoomSummary:
    """Return the summary of one goal room for a list of rooms."""
    return RoomSummary(
        room=summary.room_id.hex(),
        title=summary.title,
        role=summary.role,
        status=summary.status,
        pending_actions=summary.pending_actions.split(),
        participant_count=summary.participant_count,
        due_ms=summary.due_ms or None,
        changed_ms=summary.changed_ms,
        unread=sorted(set(unread)),
    )


def serialize_room(
    room: GoalRoom, viewer: bytes, catalog: CatalogReader, now_ms: int, *, max_chat: int | None = MAX_CHAT_MESSAGES
) -> RoomResponse:
    """Return a room as one participant sees it. With *max_chat* None, include the whole chat."""
    serializer = _RoomSerializer(room, viewer, catalog, now_ms)
    participant = room.participants[viewer]
    pending_actions = get_pending_actions(room, participant, now_ms) if participant.is_active else []
    declined = [
        proposal for proposal in room.proposals.values() if not proposal.is_adopted and is_declined(room, proposal)
    ]
    rejected = [record for record in room.history if record.reason is not None]
    return RoomResponse(
        room=room.room_id.hex(),
        title=room.title,
        created_ms=room.created_at_ms,
        rfq=room.rfq_key or None,
        viewer_name=serializer.get_name(viewer),
        role=participant.role.value,
        is_active=participant.is_active,
        is_buyer=viewer == room.buyer,
        status="left" if not participant.is_active else "closed" if room.outcome else "open",
        pending_actions=tuple(action.value for action in pending_actions),
        due_ms=min(iter_due_times(room, viewer), default=None),
        participants=tuple(map(serializer.serialize_participant, room.participants.values())),
        terms=None if room.adopted_proposal is None else serializer.serialize_proposal(room.adopted_proposal),
        proposals=tuple(map(serializer.serialize_proposal, reversed(get_pending_proposals(room)[-MAX_PROPOSALS:]))),
        declined_proposals=tuple(map(serializer.serialize_proposal, declined[-MAX_PROPOSALS:])),
        scenarios=tuple(serializer.serialize_scenarios()),
        tasks=tuple(map(serializer.serialize_task, room.iter_items(TASK))),
        commitments=tuple(map(serializer.serialize_commitment, room.iter_items(COMMITMENT))),
        metrics=tuple(serializer.serialize_metrics()),
        past_readings=tuple(serializer.serialize_past_readings()),
        issues=tuple(map(serializer.serialize_issue, room.iter_items(ISSUE))),
        orders=tuple(map(serializer.serialize_order, room.iter_items(ORDER))),
        offers=tuple(map(serializer.serialize_offer, room.iter_items(OFFER))),
        renewals=tuple(map(serializer.serialize_renewal, room.iter_items(RENEWAL))),
        time_entries=tuple(map(serializer.serialize_time_entry, room.iter_items(TIME_ENTRY))),
        messages=tuple(map(serializer.serialize_message, room.chat[-max_chat if max_chat else 0 :])),
        outcome=None if room.outcome is None else _serialize_outcome(room.outcome),
        past_outcomes=tuple(map(_serialize_outcome, room.past_outcomes)),
        testimonial_counts={party.hex(): len(testimonials) for party, testimonials in room.testimonials.items()},
        rejected_changes=tuple(
            RejectedRoomActionSchema(
                author=serializer.get_name(record.entry.author), at_ms=record.entry.at_ms, reason=record.detail
            )
            for record in rejected[-MAX_REJECTED_CHANGES:]
        ),
    )


class _CommonItemFields(TypedDict):
    """The fields of `RoomItemView`, as keyword arguments for its subclasses."""

    key: str
    author: str
    at_ms: int
    assignee: str
    is_mine: bool
    conflicts: tuple[ConflictingEditSchema, ...]


class _RoomSerializer:
    """Serializes the parts of one room for one viewer."""

    def __init__(self, room: GoalRoom, viewer: bytes, catalog: CatalogReader, now_ms: int) -> None:
        self._room = room
        self._viewer = viewer
        self._catalog = catalog
        self._now_ms = now_ms
        self._tasks = {item.key: item for item in room.iter_items(TASK)}
        self._task_positions = {key: position for position, key in enumerate(self._tasks)}
        self._orders_by_task: defaultdict[bytes | None, list[str]] = defaultdict(list)
        for item in room.iter_items(ORDER):
            self._orders_by_task[item.get("task")].append(item.key.hex())

    def get_name(self, party: bytes | None) -> str:
        """Return a participant's name, an ID prefix if they are unknown, or "" for None."""
        if party is None:
            return ""
        participant = self._room.participants.get(party)
        return party.hex()[:12] if participant is None else participant.name

    def serialize_participant(self, participant: RoomParticipant) -> RoomParticipantSchema:
        """Serialize a current or former participant."""
        party, member_id = participant.party, get_party_member_id(participant.party)
        return RoomParticipantSchema(
            party=party.hex(),
            name=participant.name,
            role=participant.role.value,
            is_active=participant.is_active,
            is_me=party == self._viewer,
            leave_reason=participant.leave_reason,
            member=member_id.hex(),
            member_name=self._catalog.get_member_name(member_id),
            is_guest=bool(party[-1]),
            has_chat_history=participant.history_access is RoomHistoryAccess.ALL,
            must_sign=participant.role in (RoomRole.BUYER, RoomRole.SELLER),
        )

    def serialize_message(self, message: RoomChatMessage) -> RoomMessageSchema:
        """Serialize a chat message."""
        return RoomMessageSchema(
            author=self.get_name(message.author),
            is_me=message.author == self._viewer,
            text=message.text,
            at_ms=message.at_ms,
            item=None if message.item_key is None else message.item_key.hex(),
        )

    def serialize_proposal(self, proposal: GoalProposal) -> RoomTermsSchema:
        """Serialize a proposed goal with the participants who signed it."""
        terms = proposal.terms
        pending_signers = [party for party in self._room.signers if is_unanswered_by(proposal, party)]
        return RoomTermsSchema(
            proposal=proposal.proposal_id.hex(),
            author=self.get_name(proposal.author),
            at_ms=proposal.at_ms,
            reason=proposal.reason,
            goal=terms["goal"],
            problem=terms.get("problem", ""),
            constraints=terms.get("constraints", ""),
            budget=_serialize_price(terms.get("budget_minor"), terms.get("currency")),
            metrics=tuple(map(_serialize_metric, terms["metrics"])),
            signatures=tuple(
                TermsSignatureSchema(name=self.get_name(party), at_ms=at_ms) for party, at_ms in proposal.agreed.items()
            ),
            pending_signers=tuple(map(self.get_name, pending_signers)),
            declines=tuple(
                TermsDeclineSchema(name=self.get_name(party), reason=reason)
                for party, reason in proposal.declined.items()
            ),
            needs_my_response=self._viewer in pending_signers,
        )

    def _get_common_fields(self, item: RoomItem) -> _CommonItemFields:
        return _CommonItemFields(
            key=item.key.hex(),
            author=self.get_name(item.author),
            at_ms=item.at_ms,
            assignee=self.get_name(item.get("assignee")),
            is_mine=item.get("assignee") == self._viewer,
            conflicts=tuple(
                ConflictingEditSchema(
                    field=name,
                    author=self.get_name(write.author),
                    at_ms=write.at_ms,
                    value=self.get_name(write.value) if isinstance(write.value, bytes) else write.value,
                )
                for name, register in item.fields.items()
                for write in register.conflicts
            ),
        )

    def serialize_task(self, item: RoomItem) -> RoomTaskSchema:
        """Serialize a task with its prerequisites and overdue state."""
        status, due_ms = item.get("status", "open"), item.get("due_ms")
        keys = sorted(self._tasks.keys() & item.get_list("depends_on"), key=self._task_positions.__getitem__)
        prerequisites = [self._tasks[key] for key in keys]
        return RoomTaskSchema(
            **self._get_common_fields(item),
            title=item.get("title"),
            text=item.get("text"),
            due_ms=due_ms,
            supplies=item.get("supplies"),
            status=status,
            milestone=item.get("milestone", False),
            evidence=item.get_list("evidence"),
            depends_on=tuple(
                TaskDependencySchema(key=task.key.hex(), title=task.get("title")) for task in prerequisites
            ),
            is_blocked=any(task.get("status", "open") not in FINISHED_STATES for task in prerequisites),
            is_overdue=due_ms is not None and status not in FINISHED_STATES and due_ms + DAY_MS <= self._now_ms,
            orders=tuple(self._orders_by_task.get(item.key, ())),
        )

    def serialize_commitment(self, item: RoomItem) -> RoomCommitmentSchema:
        """Serialize a commitment (a promised deliverable) with the assignee's response."""
        return RoomCommitmentSchema(
            **self._get_common_fields(item),
            text=item.get("text"),
            due_ms=item.get("due_ms"),
            response=item.get("response") if item.is_answered else None,
            reason=item.get("reason", "") if item.is_answered else "",
        )

    def serialize_issue(self, item: RoomItem) -> RoomIssueSchema:
        """Serialize a reported issue."""
        return RoomIssueSchema(
            **self._get_common_fields(item),
            text=item.get("text"),
            status=item.get("status"),
            resolution=item.get("resolution"),
            due_ms=item.get("due_ms"),
        )

    def serialize_time_entry(self, item: RoomItem) -> RoomTimeEntrySchema:
        """Serialize logged hours of help."""
        return RoomTimeEntrySchema(
            **self._get_common_fields(item),
            minutes=item.get("minutes"),
            date_ms=item.get("date_ms"),
            text=item.get("text"),
        )

    def serialize_scenarios(self) -> Iterator[RoomScenarioSchema]:
        """Yield the room's what-if scenarios with formula results, or errors once a size limit is exceeded."""
        total_chars = 0
        for item in self._room.iter_items(SCENARIO):
            total_chars += sum(map(len, item.rows.values()))
            rows = what_if_tables.evaluate_table(
                item.rows, is_over_limit=total_chars > what_if_tables.MAX_ROOM_FORMULA_CHARS
            )
            yield RoomScenarioSchema(
                **self._get_common_fields(item),
                name=item.get("name"),
                text=item.get("text"),
                reason=item.get("reason"),
                chosen=item.get("chosen", False),
                rows=tuple(rows),
            )

    def serialize_order(self, item: RoomItem) -> RoomOrderSchema:
        """Serialize an attached order as last reported by the participant who attached it."""
        seller_id, task_key = item.get("seller"), item.get("task")
        return RoomOrderSchema(
            **self._get_common_fields(item),
            title=item.get("title"),
            number=item.get("number"),
            status=item.get("status"),
            seller="" if seller_id is None else self._catalog.get_member_name(seller_id),
            total=_serialize_price(item.get("total_minor"), item.get("currency")),
            task=None if task_key is None else task_key.hex(),
        )

    def serialize_offer(self, item: RoomItem) -> RoomOfferSchema:
        """Serialize an offer with references to its listings."""
        return RoomOfferSchema(
            **self._get_common_fields(item),
            text=item.get("text"),
            price=item.get("price"),
            expires_ms=item.get("expires_ms"),
            listings=tuple(
                RoomListingRefSchema(member=member_id.hex(), sku=sku) for member_id, sku in item.get_list("listings")
            ),
        )

    def serialize_renewal(self, item: RoomItem) -> RoomRenewalSchema:
        """Serialize an expiring contract with the buyer's decision on renewing it, if any."""
        is_open = needs_renewal_decision(item)
        return RoomRenewalSchema(
            **self._get_common_fields(item),
            title=item.get("title"),
            text=item.get("text"),
            expires_ms=item.get("expires_ms"),
            notice_days=item.get("notice_days", DEFAULT_NOTICE_DAYS),
            decision=None if is_open else item.get("decision"),
            reason=item.get("reason", ""),
            is_decision_due=is_open and get_notice_time_ms(item) <= self._now_ms,
        )

    def serialize_metrics(self) -> Iterator[TrackedMetricSchema]:
        """Yield the metrics of the agreed goal with their measurements."""
        for metric in self._get_adopted_metrics():
            readings = sorted(
                (
                    self._serialize_reading(item)
                    for item in self._room.iter_items(READING)
                    if item.get("metric") == metric.name
                ),
                key=lambda reading: (reading.date_ms or reading.at_ms, reading.at_ms, reading.key),
            )
            yield TrackedMetricSchema(
                **structs.asdict(metric), readings=tuple(readings), current=readings[-1].value if readings else None
            )

    def serialize_past_readings(self) -> Iterator[MetricReadingSchema]:
        """Yield the measurements of metrics that are not part of the room's current goal."""
        current_names = {metric.name for metric in self._get_adopted_metrics()}
        for item in self._room.iter_items(READING):
            if item.get("metric") not in current_names:
                yield self._serialize_reading(item)

    def _get_adopted_metrics(self) -> list[GoalMetricSchema]:
        adopted = self._room.adopted_proposal
        return [] if adopted is None else list(map(_serialize_metric, adopted.terms["metrics"]))

    def _serialize_reading(self, item: RoomItem) -> MetricReadingSchema:
        return MetricReadingSchema(
            **self._get_common_fields(item),
            metric=item.get("metric"),
            value=item.get("value"),
            date_ms=item.get("date_ms"),
            text=item.get("text"),
        )


def _serialize_metric(metric: Mapping[str, Any]) -> GoalMetricSchema:
    return GoalMetricSchema(
        name=metric["name"],
        unit=metric.get("unit", ""),
        baseline=metric.get("baseline"),
        target=metric["target"],
        due_ms=metric.get("due_ms"),
        method=metric.get("method", ""),
    )


def _serialize_price(minor: int | None, currency: str | None) -> PriceSchema | None:
    if minor is None or not currency:
        return None
    return PriceSchema(minor=minor, currency=currency, text=format_minor(minor, currency))


def _serialize_outcome(outcome: GoalOutcome) -> GoalOutcomeSchema:
    return GoalOutcomeSchema(
        result=outcome.result.value,
        reason=outcome.reason,
        at_ms=outcome.at_ms,
        title=outcome.title,
        goal="" if outcome.terms is None else outcome.terms["goal"],
    )
