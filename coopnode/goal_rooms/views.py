"""JSON views of a goal room, shared by web pages, the CLI and the API.

Due and overdue flags depend on the current time; everything else comes from the entries.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from coopnode.catalog.queries import CatalogReader
from coopnode.common.money import format_minor
from coopnode.common.schemas import Json
from coopnode.goal_rooms import scenarios
from coopnode.goal_rooms.notifications import (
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
from coopnode.protocol.goal_rooms.changes import (
    HOURS,
    ISSUE,
    OFFER,
    ORDER,
    PROMISE,
    READING,
    RENEWAL,
    SCENARIO,
    TASK,
    RoomRole,
)
from coopnode.protocol.goal_rooms.models import FieldWrite, GoalOutcome, GoalProposal, GoalRoom, RoomItem
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.storage.tables.goal_rooms import RoomSummaryRow

MAX_CHAT_MESSAGES = 500
"""Only the latest messages are shown."""
MAX_PROPOSALS = 20
MAX_REJECTED_CHANGES = 200
"""Only the latest of each are shown, so that flooding cannot make a room unreadable."""


def serialize_room_summary(summary: RoomSummaryRow, notifications: Iterable[str] = ()) -> Json:
    """Return a room's row for the room list."""
    return {
        "room": summary.room_id.hex(),
        "title": summary.title,
        "role": summary.role,
        "state": summary.state,
        "waits_for": summary.pending_actions.split(),
        "people": summary.participant_count,
        "due_ms": summary.due_ms or None,
        "changed_ms": summary.changed_ms,
        "news": sorted(set(notifications)),
    }


def serialize_room(
    room: GoalRoom, viewer: bytes, catalog: CatalogReader, now_ms: int, *, max_chat: int | None = MAX_CHAT_MESSAGES
) -> Json:
    """Return a room as one participant sees it. With *max_chat* None, include the whole chat."""
    serializer = _RoomSerializer(room, viewer, catalog, now_ms)
    participant = room.participants[viewer]
    declined = [
        proposal for proposal in room.proposals.values() if not proposal.is_adopted and is_declined(room, proposal)
    ]
    return {
        "room": room.room_id.hex(),
        "title": room.title,
        "begun_ms": room.created_at_ms,
        "wanted": room.rfq_key or None,
        "me": serializer.get_name(viewer),
        "role": participant.role.value,
        "is_in": participant.is_active,
        "is_buyer": viewer == room.buyer,
        "state": "left" if not participant.is_active else "closed" if room.outcome else "open",
        "waits_for": [action.value for action in get_pending_actions(room, participant, now_ms)]
        if participant.is_active
        else [],
        "due_ms": min(iter_due_times(room, viewer), default=None),
        "people": [serializer.serialize_participant(other.party) for other in room.participants.values()],
        "terms": None if room.adopted_proposal is None else serializer.serialize_proposal(room.adopted_proposal),
        "proposals": [
            serializer.serialize_proposal(proposal)
            for proposal in reversed(get_pending_proposals(room)[-MAX_PROPOSALS:])
        ],
        "declined": [serializer.serialize_proposal(proposal) for proposal in declined[-MAX_PROPOSALS:]],
        "scenarios": list(serializer.serialize_scenarios()),
        "tasks": [serializer.serialize_task(task) for task in room.iter_items(TASK)],
        "promises": [serializer.serialize_promise(promise) for promise in room.iter_items(PROMISE)],
        "measures": serializer.serialize_metrics(),
        "measured_before": serializer.serialize_past_readings(),
        "issues": [
            serializer.serialize_item(issue, "text", "state", "answer", "due_ms") for issue in room.iter_items(ISSUE)
        ],
        "orders": [serializer.serialize_order(order) for order in room.iter_items(ORDER)],
        "offers": [serializer.serialize_offer(offer) for offer in room.iter_items(OFFER)],
        "renewals": [serializer.serialize_renewal(renewal) for renewal in room.iter_items(RENEWAL)],
        "hours": [
            serializer.serialize_item(log_item, "minutes", "on_ms", "text") for log_item in room.iter_items(HOURS)
        ],
        "talk": [
            {
                "who": serializer.get_name(message.author),
                "is_me": message.author == viewer,
                "text": message.text,
                "at_ms": message.at_ms,
                "about": None if message.about is None else message.about.hex(),
            }
            for message in room.chat[-max_chat if max_chat else 0 :]
        ],
        "closing": None if room.outcome is None else _serialize_outcome(room.outcome),
        "before": [_serialize_outcome(outcome) for outcome in room.past_outcomes],
        "references": {party.hex(): len(testimonials) for party, testimonials in room.testimonials.items()},
        "refused": [
            {"who": serializer.get_name(record.entry.author), "at_ms": record.entry.at_ms, "why": record.detail}
            for record in [record for record in room.history if record.reason is not None][-MAX_REJECTED_CHANGES:]
        ],
    }


class _RoomSerializer:
    """Serializes the parts of one room for one viewer."""

    def __init__(self, room: GoalRoom, viewer: bytes, catalog: CatalogReader, now_ms: int) -> None:
        self._room = room
        self._viewer = viewer
        self._catalog = catalog
        self._now_ms = now_ms
        self._tasks = {item.key: item for item in room.iter_items(TASK)}
        self._orders_by_task: defaultdict[bytes | None, list[str]] = defaultdict(list)
        for item in room.iter_items(ORDER):
            self._orders_by_task[item.get("task")].append(item.key.hex())

    def get_name(self, party: bytes | None) -> str:
        """Return a party's name: "" for None, or an ID prefix for a non-participant."""
        if party is None:
            return ""
        participant = self._room.participants.get(party)
        return party.hex()[:12] if participant is None else participant.name

    def serialize_participant(self, party: bytes) -> Json:
        """Serialize a current or former participant."""
        participant, member_id = self._room.participants[party], get_party_member_id(party)
        return {
            "party": party.hex(),
            "name": participant.name,
            "role": participant.role.value,
            "is_in": participant.is_active,
            "is_me": party == self._viewer,
            "why": participant.leave_reason,
            "member": member_id.hex(),
            "member_name": self._catalog.get_member_name(member_id),
            "is_guest": bool(party[-1]),
            "sees_talk_before": participant.history_access.value == "all",
            "must_sign": participant.role in (RoomRole.BUYER, RoomRole.SELLER),
        }

    def serialize_proposal(self, proposal: GoalProposal) -> Json:
        """Serialize a proposal with its signatures."""
        terms = proposal.terms
        return {
            "proposal": proposal.proposal_id.hex(),
            "who": self.get_name(proposal.author),
            "at_ms": proposal.at_ms,
            "why": proposal.why,
            "goal": terms["goal"],
            "problem": terms.get("problem", ""),
            "constraints": terms.get("constraints", ""),
            "budget": _serialize_money(terms),
            "measures": [
                {
                    "name": metric["name"],
                    "unit": metric.get("unit", ""),
                    "from": metric.get("from"),
                    "to": metric["to"],
                    "by_ms": metric.get("by_ms"),
                    "how": metric.get("how", ""),
                }
                for metric in terms["measures"]
            ],
            "signed": [{"who": self.get_name(party), "at_ms": at_ms} for party, at_ms in proposal.agreed.items()],
            "missing": [self.get_name(party) for party in self._room.signers if is_unanswered_by(proposal, party)],
            "declined": [{"who": self.get_name(party), "why": reason} for party, reason in proposal.declined.items()],
            "waits_for_me": self._viewer in self._room.signers and is_unanswered_by(proposal, self._viewer),
        }

    def serialize_item(self, item: RoomItem, *names: str) -> Json:
        """Serialize the named fields of an item, with its author and conflicting edits."""
        return {
            "key": item.key.hex(),
            "author": self.get_name(item.author),
            "at_ms": item.at_ms,
            "who": self.get_name(item.get("who")),
            "is_mine": item.get("who") == self._viewer,
            **{name: item.get(name) for name in names},
            "beside": [
                {
                    "field": name,
                    "who": self.get_name(write.author),
                    "at_ms": write.at_ms,
                    "value": self._serialize_write(write),
                }
                for name, register in item.fields.items()
                for write in register.conflicts
            ],
        }

    def _serialize_write(self, write: FieldWrite) -> Any:
        return self.get_name(write.value) if isinstance(write.value, bytes) else write.value

    def serialize_task(self, item: RoomItem) -> Json:
        """Serialize a task with its prerequisites and overdue state."""
        view = self.serialize_item(item, "title", "text", "due_ms", "needs")
        state, due_ms = item.get("state", "open"), item.get("due_ms")
        prerequisites = [self._tasks[key] for key in item.get_list("after") if key in self._tasks]
        return view | {
            "state": state,
            "milestone": item.get("milestone", False),
            "evidence": list(item.get_list("evidence")),
            "after": [{"key": other.key.hex(), "title": other.get("title")} for other in prerequisites],
            "waits": any(other.get("state", "open") not in FINISHED_STATES for other in prerequisites),
            "is_late": due_ms is not None and state not in FINISHED_STATES and due_ms + 86_400_000 <= self._now_ms,
            "orders": list(self._orders_by_task.get(item.key, ())),
        }

    def serialize_promise(self, item: RoomItem) -> Json:
        """Serialize a promise with the assignee's answer."""
        answer = item.get("taken") if item.is_answered else None
        return self.serialize_item(item, "text", "due_ms") | {
            "taken": answer,
            "why": item.get("why", "") if item.is_answered else "",
        }

    def serialize_scenarios(self) -> Iterator[Json]:
        """Yield the scenarios with their tables evaluated, within the room's evaluation budget."""
        total_chars = 0
        for item in self._room.iter_items(SCENARIO):
            total_chars += sum(map(len, item.rows.values()))
            rows = scenarios.evaluate_table(item.rows, is_over_limit=total_chars > scenarios.MAX_ROOM_FORMULA_CHARS)
            yield self.serialize_item(item, "name", "text", "why") | {"chosen": item.get("chosen", False), "rows": rows}

    def serialize_order(self, item: RoomItem) -> Json:
        """Serialize an attached order as last reported by the participant who attached it."""
        member, task = item.get("member"), item.get("task")
        return self.serialize_item(item, "title", "number", "status") | {
            "owner": "" if member is None else self._catalog.get_member_name(member),
            "total": _serialize_money({"budget_minor": item.get("total_minor"), "currency": item.get("currency")}),
            "task": None if task is None else task.hex(),
        }

    def serialize_offer(self, item: RoomItem) -> Json:
        """Serialize an offer with references to its listings."""
        return self.serialize_item(item, "text", "price", "until_ms") | {
            "goods": [{"member": member.hex(), "sku": sku} for member, sku in item.get_list("goods")]
        }

    def serialize_renewal(self, item: RoomItem) -> Json:
        """Serialize a renewal with the buyer's decision, if any."""
        is_open = needs_renewal_decision(item)
        return self.serialize_item(item, "title", "text", "ends_ms") | {
            "days": item.get("days", DEFAULT_NOTICE_DAYS),
            "answer": None if is_open else item.get("answer"),
            "why": item.get("why", ""),
            "is_asked": is_open and get_notice_time_ms(item) <= self._now_ms,
        }

    def serialize_metrics(self) -> list[Json]:
        """Serialize the adopted metrics with their readings."""
        if self._room.adopted_proposal is None:
            return []
        metrics = []
        for metric in self.serialize_proposal(self._room.adopted_proposal)["measures"]:
            readings = [
                self.serialize_item(reading, "value", "on_ms", "text")
                for reading in self._room.iter_items(READING)
                if reading.get("measure") == metric["name"]
            ]
            readings.sort(key=lambda reading: (reading["on_ms"] or reading["at_ms"], reading["at_ms"], reading["key"]))
            metrics.append(metric | {"readings": readings, "now": readings[-1]["value"] if readings else None})
        return metrics

    def serialize_past_readings(self) -> list[Json]:
        """Serialize the readings of metrics that the current goal does not have."""
        terms = None if self._room.adopted_proposal is None else self._room.adopted_proposal.terms
        current_names = {metric["name"] for metric in terms["measures"]} if terms else set()
        return [
            self.serialize_item(reading, "measure", "value", "on_ms", "text")
            for reading in self._room.iter_items(READING)
            if reading.get("measure") not in current_names
        ]


def _serialize_money(terms: Mapping[str, Any]) -> Json | None:
    if terms.get("budget_minor") is None or not terms.get("currency"):
        return None
    minor, currency = terms["budget_minor"], terms["currency"]
    return {"minor": minor, "currency": currency, "text": format_minor(minor, currency)}


def _serialize_outcome(outcome: GoalOutcome) -> Json:
    return {
        "result": outcome.result.value,
        "why": outcome.why,
        "at_ms": outcome.at_ms,
        "title": outcome.title,
        "goal": "" if outcome.terms is None else outcome.terms["goal"],
    }
