"""Views of a goal room, shared by web pages, the CLI and the API.

Due and overdue flags depend on the current time; everything else comes from the room's log entries.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from decimal import Decimal
from types import NoneType
from typing import Any, Literal, TypedDict

from msgspec import convert, structs

from coopnode.common.i18n import translate_message
from coopnode.modules.goal_rooms import (
    item_access,
    offers,
    open_items,
    parsing,
    participant_names,
    revisions,
    schemas,
    seats,
    steps,
    what_if_tables,
)
from coopnode.modules.goal_rooms.rpc_schemas import RoomSummary
from coopnode.modules.goal_rooms.tables import RoomSummaryRow
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.catalog.unit_prices import describe_sale_unit
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.goal_rooms.changes import COMMITMENT, FILE, OFFER, READING, SCENARIO
from coopnode.protocol.goal_rooms.models import (
    GoalOutcome,
    GoalProposal,
    GoalRoom,
    RoomChatMessage,
    RoomItem,
    RoomParticipant,
    is_visitor_party,
)
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.shop.orders.descriptions import translate_deposits

MAX_CHAT_MESSAGES = 500
"""Only the latest messages are shown."""
MAX_PROPOSALS = 20
MAX_REJECTED_CHANGES = 200
"""Only the latest proposals and rejected changes are shown, so that flooding cannot make a room unreadable."""
MAX_LABEL_CHARS = 120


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
    tx: Transaction, context: NodeContext, room: GoalRoom, viewer: bytes, *, is_complete: bool = False, user: str = ""
) -> schemas.RoomResponse:
    """Return a room as one participant sees it. With *is_complete*, include all chat and rejected changes."""
    person = seats.find_party(room, viewer, user)
    serializer = _RoomSerializer(tx, context, room, viewer, person)
    participant = room.participants[viewer]
    pending_actions = open_items.get_pending_actions(room, viewer) if participant.is_active else []
    declined = [
        proposal
        for proposal in room.proposals.values()
        if not proposal.is_adopted and open_items.is_declined(room, proposal)
    ]
    rejected = [record for record in room.history if record.reason is not None]
    unreachable = {pending.member_id for pending in tx.messages.list_unacknowledged() if pending.attempts}
    unreachable &= {get_party_member_id(party) for party in room.participants if participant.is_active}
    status: Literal["open", "closed", "left"]
    if not participant.is_active:
        status = "left"
    elif room.outcome:
        status = "closed"
    else:
        status = "open"
    current_offers = tuple(serializer.serialize_offers())
    return schemas.RoomResponse(
        room=room.room_id.hex(),
        title=room.title,
        created_ms=room.created_at_ms,
        rfq=room.rfq_key or None,
        viewer_name=serializer.get_name(person),
        role=participant.role.value,
        is_active=participant.is_active,
        is_buyer=viewer == room.buyer,
        status=status,
        pending_actions=tuple(action.value for action in pending_actions),
        due_ms=min(open_items.iter_due_times(room, viewer), default=None),
        participants=tuple(map(serializer.serialize_participant, room.participants.values())),
        terms=None if room.adopted_proposal is None else serializer.serialize_proposal(room.adopted_proposal),
        proposals=tuple(
            map(serializer.serialize_proposal, reversed(open_items.get_pending_proposals(room)[-MAX_PROPOSALS:]))
        ),
        declined_proposals=tuple(map(serializer.serialize_proposal, declined[-MAX_PROPOSALS:])),
        scenarios=tuple(serializer.serialize_scenarios()),
        tasks=tuple(map(serializer.serialize_task, open_items.list_tasks(room))),
        commitments=tuple(map(serializer.serialize_commitment, room.iter_goal_items(COMMITMENT))),
        metrics=tuple(serializer.serialize_metrics()),
        offers=current_offers,
        steps=tuple(serializer.serialize_steps(current_offers)),
        files=tuple(map(serializer.serialize_file, room.iter_items(FILE))),
        handovers=tuple(serializer.serialize_handovers()),
        messages=tuple(map(serializer.serialize_message, room.chat if is_complete else room.chat[-MAX_CHAT_MESSAGES:])),
        outcome=None if room.outcome is None else _serialize_outcome(room.outcome),
        earlier_outcomes=tuple(serializer.serialize_earlier_goals()),
        unreachable_members=tuple(sorted(map(CatalogReader(tx, context).get_member_name, unreachable))),
        revisions=tuple(map(serializer.serialize_revision, revisions.list_revisions(room))),
        rejected_changes=tuple(
            schemas.RejectedRoomActionSchema(
                author=serializer.get_name(record.entry.author),
                at_ms=record.entry.at_ms,
                reason=record.detail,
                commitment=revisions.load_rejected_promise(tx, room, record),
            )
            for record in (rejected if is_complete else rejected[-MAX_REJECTED_CHANGES:])
        ),
    )


def _serialize_outcome(outcome: GoalOutcome) -> schemas.GoalOutcomeSchema:
    goal = (outcome.terms or {}).get("goal", "")
    return schemas.GoalOutcomeSchema(goal=goal, result=outcome.result.value, reason=outcome.reason, at_ms=outcome.at_ms)


class _CommonItemFields(TypedDict):
    """The fields of `RoomItemView`, as keyword arguments for its subclasses."""

    key: str
    author: str
    at_ms: int
    assignee: str
    is_mine: bool
    can_edit: bool


class _RoomSerializer:
    """Serializes the parts of one room for one viewer. *person* is the viewer or one of their staff."""

    def __init__(self, tx: Transaction, context: NodeContext, room: GoalRoom, viewer: bytes, person: bytes) -> None:
        self._tx = tx
        self._context = context
        self._room = room
        self._viewer = viewer
        self._person = person
        self._catalog = CatalogReader(tx, context)
        self._names = participant_names.list_shown_names(tx, context, room, viewer)
        self._now_ms = context.env.now_ms()

    def get_name(self, party: bytes | None) -> str:
        """Return a participant's name, an ID prefix if they are unknown, or "" for None."""
        if party is None:
            return ""
        return self._names.get(party, party.hex()[:12])

    def serialize_steps(self, shown_offers: Sequence[schemas.RoomOfferSchema]) -> Iterator[schemas.RoomStepSchema]:
        """Yield the current goal's steps. A closed goal has only those that were taken."""
        room = self._room
        items = [(offer, room.items[bytes.fromhex(offer.key)]) for offer in shown_offers]
        ordered = [item for offer, item in items if offer.order_status]
        unordered = [item for offer, item in items if not offer.order_status and not offer.is_expired]
        for step in steps.iter_steps(room, unordered, ordered):
            parties = [] if step.is_done else list(filter(room.get_active_participant, step.parties))
            if step.is_done or room.outcome is None:
                yield schemas.RoomStepSchema(
                    kind=step.kind.value,
                    title=translate_message(steps.TITLES[step.kind]),
                    is_done=step.is_done,
                    waiting_for=tuple(sorted(map(self.get_name, parties))),
                    is_mine=self._viewer in parties or self._person in parties,
                )

    def serialize_earlier_goals(self) -> Iterator[schemas.EarlierGoalSchema]:
        """Yield the latest of the earlier goals, oldest first. Together they get one budget for formulas."""
        outcomes = self._room.earlier_outcomes
        shown = list(enumerate(outcomes))[-MAX_PROPOSALS:]
        for number, outcome in shown:
            goal = GoalProposal(b"", self._room.buyer, outcome.at_ms, outcome.terms or {"metrics": []}, "")
            room = replace(self._room, earlier_outcomes=outcomes[:number], outcome=outcome, adopted_proposal=goal)
            earlier = _RoomSerializer(self._tx, self._context, room, self._viewer, self._person)
            yield schemas.EarlierGoalSchema(
                **structs.asdict(_serialize_outcome(outcome)),
                scenarios=tuple(earlier.serialize_scenarios(budget_share=len(shown))),
                tasks=tuple(map(earlier.serialize_task, open_items.list_tasks(room))),
                commitments=tuple(map(earlier.serialize_commitment, room.iter_goal_items(COMMITMENT))),
                metrics=tuple(earlier.serialize_metrics()),
                offers=tuple(earlier.serialize_offers()),
                handovers=tuple(earlier.serialize_handovers()),
            )

    def serialize_participant(self, participant: RoomParticipant) -> schemas.RoomParticipantSchema:
        """Serialize a current or former participant."""
        party = participant.party
        member_id = get_party_member_id(participant.party)
        return schemas.RoomParticipantSchema(
            party=party.hex(),
            name=self.get_name(party),
            role=participant.role.value,
            is_active=participant.is_active,
            is_me=party == self._person,
            leave_reason=participant.leave_reason,
            member=member_id.hex(),
            member_name=self._catalog.get_member_name(member_id),
            is_guest=is_visitor_party(party),
            side=participant.side.hex(),
        )

    def serialize_message(self, message: RoomChatMessage) -> schemas.RoomMessageSchema:
        """Serialize a chat message."""
        return schemas.RoomMessageSchema(
            author=self.get_name(message.author),
            is_me=message.author == self._person,
            text=message.text,
            at_ms=message.at_ms,
        )

    def serialize_proposal(self, proposal: GoalProposal) -> schemas.RoomTermsSchema:
        """Serialize a proposed goal with the participants who signed it."""
        terms = proposal.terms
        pending_signers = [party for party in self._room.signers if open_items.is_unanswered_by(proposal, party)]
        return schemas.RoomTermsSchema(
            proposal=proposal.proposal_id.hex(),
            author=self.get_name(proposal.author),
            at_ms=proposal.at_ms,
            reason=proposal.reason,
            goal=terms["goal"],
            problem=terms.get("problem", ""),
            constraints=terms.get("constraints", ""),
            budget=PriceSchema.from_minor(terms["budget_minor"], terms["currency"]) if "currency" in terms else None,
            metrics=tuple(map(_serialize_metric, terms["metrics"])),
            signatures=tuple(
                schemas.TermsSignatureSchema(name=self.get_name(party), at_ms=at_ms)
                for party, at_ms in proposal.agreed.items()
            ),
            pending_signers=tuple(map(self.get_name, pending_signers)),
            declines=tuple(
                schemas.TermsDeclineSchema(name=self.get_name(party), reason=reason)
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
            is_mine=item.get("assignee") in (self._viewer, self._person),
            can_edit=item_access.can_edit(self._room, self._person, item),
        )

    def serialize_revision(self, revision: revisions.ItemRevision) -> schemas.RoomRevisionSchema:
        """Serialize an edit or deletion, without binary values such as a file's key."""
        previous = {name: value for name, value in revision.previous.items() if type(value) in (str, int, NoneType)}
        if "assignee" in revision.previous:
            previous["assignee"] = self.get_name(revision.previous["assignee"])
        return schemas.RoomRevisionSchema(
            key=revision.item.key.hex(),
            kind=revision.item.kind,
            label=parsing.get_item_label(revision.item)[:MAX_LABEL_CHARS],
            author=self.get_name(revision.entry.author),
            at_ms=revision.entry.at_ms,
            is_deletion=revision.is_deletion,
            previous=previous,
        )

    def serialize_task(self, item: RoomItem) -> schemas.RoomTaskSchema:
        """Serialize a task."""
        due_ms = item.get("due_ms")
        return schemas.RoomTaskSchema(
            **self._get_common_fields(item),
            title=item.get("title"),
            text=item.get("text"),
            due_ms=due_ms,
            status=item.get("status", "open"),
            is_overdue=due_ms is not None and not open_items.is_finished(item) and due_ms + DAY_MS <= self._now_ms,
        )

    def serialize_commitment(self, item: RoomItem) -> schemas.RoomCommitmentSchema:
        """Serialize a commitment (a promised deliverable) with the assignee's response."""
        return schemas.RoomCommitmentSchema(
            **self._get_common_fields(item),
            text=item.get("text"),
            due_ms=item.get("due_ms"),
            response=item.get("response") if item.is_answered else None,
            reason=item.get("reason", "") if item.is_answered else "",
        )

    def serialize_file(self, item: RoomItem) -> schemas.RoomFileSchema:
        """Serialize an attachment, without its key."""
        return schemas.RoomFileSchema(**self._get_common_fields(item), name=item.get("name"), size=item.get("size"))

    def serialize_handovers(self) -> Iterator[schemas.RoomHandoverSchema]:
        """Yield the latest hand-overs, newest first."""
        pending = open_items.get_pending_handovers(self._room, self._person)
        for entry_id, handover in list(reversed(self._room.get_goal_handovers().items()))[:MAX_PROPOSALS]:
            yield schemas.RoomHandoverSchema(
                author=self.get_name(handover.author),
                recipient=self.get_name(handover.recipient),
                at_ms=handover.at_ms,
                goal=handover.terms["goal"],
                metrics=tuple(map(_serialize_metric, handover.terms["metrics"])),
                promises=tuple(schemas.PromiseSchema(text=text, due_ms=due_ms) for text, due_ms in handover.promises),
                text=handover.text,
                acknowledged_ms=handover.acknowledged_ms,
                needs_my_response=entry_id in pending,
            )

    def serialize_scenarios(self, budget_share: int = 1) -> Iterator[schemas.RoomScenarioSchema]:
        """Yield the scenarios with their results, compared with the agreed goal or else the latest proposal."""
        goal = self._room.adopted_proposal or next(reversed(open_items.get_pending_proposals(self._room)), None)
        metrics = [] if goal is None else list(map(_serialize_metric, goal.terms["metrics"]))
        steps_left = what_if_tables.MAX_ROOM_STEPS // budget_share
        for item in self._room.iter_goal_items(SCENARIO):
            table = tuple(item.rows.items())
            results, used = what_if_tables.evaluate_table(table, min(steps_left, what_if_tables.MAX_TABLE_STEPS))
            steps_left -= used
            rows = tuple(
                schemas.ScenarioRowSchema(
                    name=name,
                    source=source,
                    low=result.low,
                    likely=result.likely,
                    high=result.high,
                    is_outer_bound=result.is_outer_bound,
                    error_message="" if result.error is None else translate_message(result.error),
                )
                for (name, source), result in zip(table, results, strict=True)
            )
            yield schemas.RoomScenarioSchema(
                **self._get_common_fields(item),
                name=item.get("name"),
                text=item.get("text"),
                reason=item.get("reason"),
                chosen=item.get("chosen", False),
                rows=rows,
                comparisons=tuple(_compare_with_goal(metric, rows) for metric in metrics),
            )

    def serialize_offers(self) -> Iterator[schemas.RoomOfferSchema]:
        """Yield the valid offers. The buyer also sees an order that the seller has not reported yet."""
        for item in self._room.iter_goal_items(OFFER):
            if (offer := offers.decode_quote(item)) is None:
                continue
            number = item.get("number", "")
            status = item.get("status") if steps.is_taken(item) else ""
            path = ""
            is_awaiting_payment = False
            if self._viewer == self._room.buyer:
                found = offers.find_checkout(self._tx, self._context, self._room.room_id, item)
                if (order := found.order) is not None:
                    token = found.access_token
                    number = order.number
                    status = order.status
                    is_awaiting_payment = offers.needs_prepayment(offer, order)
                    is_guest = is_guest_party(self._viewer)
                    path = f"/order/{token}" if is_guest else f"/admin/orders/{order.thread_id.hex()}"
            total = offers.estimate_total(self._tx, self._context, self._room, item, offer)
            currency = offer.currency
            fee_minor = total.total_minor - sum(line.due_minor for line in total.lines)
            translated_lines = translate_deposits(line.quoted for line in total.lines)
            yield schemas.RoomOfferSchema(
                **self._get_common_fields(item),
                seller=get_party_member_id(item.author).hex(),
                text=item.get("text", ""),
                lines=tuple(
                    schemas.OfferLineSchema(
                        title=translated["title"],
                        quantity=str(line.quoted["quantity"]),
                        unit_label=describe_sale_unit(line.quoted),
                        total=PriceSchema.from_minor(line.due_minor, currency),
                        weight_tolerance_bp=line.quoted.get("weight_tolerance_bp", 0),
                    )
                    for line, translated in zip(total.lines, translated_lines, strict=True)
                ),
                shipping=None if offer.delivery is None else PriceSchema.from_minor(fee_minor, currency),
                total=PriceSchema.from_minor(total.total_minor, currency),
                tax=PriceSchema.from_minor(total.tax_minor, currency),
                fingerprint=offers.compute_fingerprint(item),
                payment_terms=offers.describe_payment(offer),
                delivery_date=offer.delivery_date,
                version=offer.version,
                expires_ms=offer.until_ms,
                is_expired=offer.until_ms < self._now_ms or offers.has_lapsed(self._room, item),
                order_number=number,
                order_status=status,
                order_path=path,
                is_pickup=offer.delivery is None and not offer.is_intangible,
                is_awaiting_payment=is_awaiting_payment,
            )

    def serialize_metrics(self) -> Iterator[schemas.TrackedMetricSchema]:
        """Yield the metrics of the agreed goal with their measurements, oldest first."""
        adopted = self._room.adopted_proposal
        items = sorted(self._room.iter_goal_items(READING), key=lambda item: item.get("date_ms"))
        for metric in map(_serialize_metric, [] if adopted is None else adopted.terms["metrics"]):
            readings = tuple(
                schemas.MetricReadingSchema(
                    **self._get_common_fields(item),
                    metric=metric.name,
                    value=item.get("value"),
                    date_ms=item.get("date_ms"),
                    text=item.get("text"),
                )
                for item in items
                if item.get("metric") == metric.name
            )
            current = readings[-1].value if readings else None
            yield schemas.TrackedMetricSchema(
                **structs.asdict(metric), readings=readings, current=current, is_reached=_is_reached(metric, current)
            )


def _is_reached(metric: schemas.GoalMetricSchema, value: str | None) -> bool:
    """Return whether a value meets the target, which is an upper limit if the baseline lies above it."""
    target = Decimal(metric.target)
    is_reduction = metric.baseline is not None and Decimal(metric.baseline) > target
    return value is not None and (Decimal(value) <= target if is_reduction else Decimal(value) >= target)


def _compare_with_goal(
    metric: schemas.GoalMetricSchema, rows: Sequence[schemas.ScenarioRowSchema]
) -> schemas.GoalComparisonSchema:
    row = next((row for row in rows if row.name.casefold() == metric.name.casefold() and row.likely), None)
    if row is not None and metric.unit == "%":
        row = _convert_to_percent(row)
    if row is None:
        return schemas.GoalComparisonSchema(metric=metric.name, target=metric.target, row=None, verdict="unknown")
    low, likely, high = (_is_reached(metric, value) for value in (row.low, row.likely, row.high))
    verdict: Literal["certain", "likely", "possible", "missed"]
    if low and high:
        verdict = "certain"
    elif likely:
        verdict = "likely"
    elif low or high:
        verdict = "possible"
    else:
        verdict = "missed"
    return schemas.GoalComparisonSchema(metric=metric.name, target=metric.target, row=row, verdict=verdict)


def _convert_to_percent(row: schemas.ScenarioRowSchema) -> schemas.ScenarioRowSchema | None:
    """Return a row in percent: "8%" evaluates to 0.08. Return None if a formula may yield a ratio instead."""
    values = {name: Decimal(getattr(row, name)) for name in ("low", "likely", "high")}
    if re.fullmatch(r"(?:-?[\d.,]+ ?%[ |]*|0[ |]+)+0?", row.source):
        return structs.replace(row, **{name: f"{(value * 100).normalize():f}" for name, value in values.items()})
    is_plain = re.fullmatch(r"[-\d.,| ]+", row.source)
    return row if is_plain or abs(values["likely"]) > 1 else None


def _serialize_metric(metric: Mapping[str, Any]) -> schemas.GoalMetricSchema:
    return convert({"unit": "", "baseline": None, "due_ms": None, "method": "", **metric}, schemas.GoalMetricSchema)
