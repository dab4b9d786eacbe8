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
    COMMITMENT,
    ISSUE,
    OFFER,
    ORDER,
    READING,
    RENEWAL,
    SCENARIO,
    TASK,
    TIME_ENTRY,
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
        "status": summary.status,
        "pending_actions": summary.pending_actions.split(),
        "participants": summary.participant_count,
        "due_ms": summary.due_ms or None,
        "changed_ms": summary.changed_ms,
        "unread": sorted(set(notifications)),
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
        "created_ms": room.created_at_ms,
        "rfq": room.rfq_key or None,
        "viewer_name": serializer.get_name(viewer),
        "role": participant.role.value,
        "is_active": participant.is_active,
        "is_buyer": viewer == room.buyer,
        "status": "left" if not participant.is_active else "closed" if room.outcome else "open",
        "pending_actions": [action.value for action in get_pending_actions(room, participant, now_ms)]
        if participant.is_active
        else [],
        "due_ms": min(iter_due_times(room, viewer), default=None),
        "participants": [serializer.serialize_participant(other.party) for other in room.participants.values()],
        "terms": None if room.adopted_proposal is None else serializer.serialize_proposal(room.adopted_proposal),
        "proposals": [
            serializer.serialize_proposal(proposal)
            for proposal in reversed(get_pending_proposals(room)[-MAX_PROPOSALS:])
        ],
        "declined_proposals": [serializer.serialize_proposal(proposal) for proposal in declined[-MAX_PROPOSALS:]],
        "scenarios": list(serializer.serialize_scenarios()),
        "tasks": [serializer.serialize_task(task) for task in room.iter_items(TASK)],
        "commitments": [serializer.serialize_commitment(commitment) for commitment in room.iter_items(COMMITMENT)],
        "metrics": serializer.serialize_metrics(),
        "past_readings": serializer.serialize_past_readings(),
        "issues": [
            serializer.serialize_item(issue, "text", "status", "resolution", "due_ms")
            for issue in room.iter_items(ISSUE)
        ],
        "orders": [serializer.serialize_order(order) for order in room.iter_items(ORDER)],
        "offers": [serializer.serialize_offer(offer) for offer in room.iter_items(OFFER)],
        "renewals": [serializer.serialize_renewal(renewal) for renewal in room.iter_items(RENEWAL)],
        "time_entries": [
            serializer.serialize_item(log_item, "minutes", "date_ms", "text")
            for log_item in room.iter_items(TIME_ENTRY)
        ],
        "messages": [
            {
                "author": serializer.get_name(message.author),
                "is_me": message.author == viewer,
                "text": message.text,
                "at_ms": message.at_ms,
                "item": None if message.about is None else message.about.hex(),
            }
            for message in room.chat[-max_chat if max_chat else 0 :]
        ],
        "outcome": None if room.outcome is None else _serialize_outcome(room.outcome),
        "past_outcomes": [_serialize_outcome(outcome) for outcome in room.past_outcomes],
        "testimonial_counts": {party.hex(): len(testimonials) for party, testimonials in room.testimonials.items()},
        "rejected_changes": [
            {"author": serializer.get_name(record.entry.author), "at_ms": record.entry.at_ms, "reason": record.detail}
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
            "is_active": participant.is_active,
            "is_me": party == self._viewer,
            "leave_reason": participant.leave_reason,
            "member": member_id.hex(),
            "member_name": self._catalog.get_member_name(member_id),
            "is_guest": bool(party[-1]),
            "has_chat_history": participant.history_access.value == "all",
            "must_sign": participant.role in (RoomRole.BUYER, RoomRole.SELLER),
        }

    def serialize_proposal(self, proposal: GoalProposal) -> Json:
        """Serialize a proposal with its signatures."""
        terms = proposal.terms
        return {
            "proposal": proposal.proposal_id.hex(),
            "author": self.get_name(proposal.author),
            "at_ms": proposal.at_ms,
            "reason": proposal.reason,
            "goal": terms["goal"],
            "problem": terms.get("problem", ""),
            "constraints": terms.get("constraints", ""),
            "budget": _serialize_money(terms),
            "metrics": [
                {
                    "name": metric["name"],
                    "unit": metric.get("unit", ""),
                    "baseline": metric.get("baseline"),
                    "target": metric["target"],
                    "due_ms": metric.get("due_ms"),
                    "method": metric.get("method", ""),
                }
                for metric in terms["metrics"]
            ],
            "signatures": [{"name": self.get_name(party), "at_ms": at_ms} for party, at_ms in proposal.agreed.items()],
            "pending_signers": [
                self.get_name(party) for party in self._room.signers if is_unanswered_by(proposal, party)
            ],
            "declines": [
                {"name": self.get_name(party), "reason": reason} for party, reason in proposal.declined.items()
            ],
            "needs_my_response": self._viewer in self._room.signers and is_unanswered_by(proposal, self._viewer),
        }

    def serialize_item(self, item: RoomItem, *names: str) -> Json:
        """Serialize the named fields of an item, with its author and conflicting edits."""
        return {
            "key": item.key.hex(),
            "author": self.get_name(item.author),
            "at_ms": item.at_ms,
            "assignee": self.get_name(item.get("assignee")),
            "is_mine": item.get("assignee") == self._viewer,
            **{name: item.get(name) for name in names},
            "conflicts": [
                {
                    "field": name,
                    "author": self.get_name(write.author),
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
        view = self.serialize_item(item, "title", "text", "due_ms", "supplies")
        state, due_ms = item.get("status", "open"), item.get("due_ms")
        prerequisites = [self._tasks[key] for key in item.get_list("depends_on") if key in self._tasks]
        return view | {
            "status": state,
            "milestone": item.get("milestone", False),
            "evidence": list(item.get_list("evidence")),
            "depends_on": [{"key": other.key.hex(), "title": other.get("title")} for other in prerequisites],
            "is_blocked": any(other.get("status", "open") not in FINISHED_STATES for other in prerequisites),
            "is_overdue": due_ms is not None and state not in FINISHED_STATES and due_ms + 86_400_000 <= self._now_ms,
            "orders": list(self._orders_by_task.get(item.key, ())),
        }

    def serialize_commitment(self, item: RoomItem) -> Json:
        """Serialize a commitment with the assignee's answer."""
        answer = item.get("response") if item.is_answered else None
        return self.serialize_item(item, "text", "due_ms") | {
            "response": answer,
            "reason": item.get("reason", "") if item.is_answered else "",
        }

    def serialize_scenarios(self) -> Iterator[Json]:
        """Yield the scenarios with their tables evaluated, within the room's evaluation budget."""
        total_chars = 0
        for item in self._room.iter_items(SCENARIO):
            total_chars += sum(map(len, item.rows.values()))
            rows = scenarios.evaluate_table(item.rows, is_over_limit=total_chars > scenarios.MAX_ROOM_FORMULA_CHARS)
            yield self.serialize_item(item, "name", "text", "reason") | {
                "chosen": item.get("chosen", False),
                "rows": rows,
            }

    def serialize_order(self, item: RoomItem) -> Json:
        """Serialize an attached order as last reported by the participant who attached it."""
        member, task = item.get("seller"), item.get("task")
        return self.serialize_item(item, "title", "number", "status") | {
            "seller": "" if member is None else self._catalog.get_member_name(member),
            "total": _serialize_money({"budget_minor": item.get("total_minor"), "currency": item.get("currency")}),
            "task": None if task is None else task.hex(),
        }

    def serialize_offer(self, item: RoomItem) -> Json:
        """Serialize an offer with references to its listings."""
        return self.serialize_item(item, "text", "price", "expires_ms") | {
            "listings": [{"member": member.hex(), "sku": sku} for member, sku in item.get_list("listings")]
        }

    def serialize_renewal(self, item: RoomItem) -> Json:
        """Serialize a renewal with the buyer's decision, if any."""
        is_open = needs_renewal_decision(item)
        return self.serialize_item(item, "title", "text", "expires_ms") | {
            "notice_days": item.get("notice_days", DEFAULT_NOTICE_DAYS),
            "decision": None if is_open else item.get("decision"),
            "reason": item.get("reason", ""),
            "is_decision_due": is_open and get_notice_time_ms(item) <= self._now_ms,
        }

    def serialize_metrics(self) -> list[Json]:
        """Serialize the adopted metrics with their readings."""
        if self._room.adopted_proposal is None:
            return []
        metrics = []
        for metric in self.serialize_proposal(self._room.adopted_proposal)["metrics"]:
            readings = [
                self.serialize_item(reading, "value", "date_ms", "text")
                for reading in self._room.iter_items(READING)
                if reading.get("metric") == metric["name"]
            ]
            readings.sort(
                key=lambda reading: (reading["date_ms"] or reading["at_ms"], reading["at_ms"], reading["key"])
            )
            metrics.append(metric | {"readings": readings, "current": readings[-1]["value"] if readings else None})
        return metrics

    def serialize_past_readings(self) -> list[Json]:
        """Serialize the readings of metrics that the current goal does not have."""
        terms = None if self._room.adopted_proposal is None else self._room.adopted_proposal.terms
        current_names = {metric["name"] for metric in terms["metrics"]} if terms else set()
        return [
            self.serialize_item(reading, "metric", "value", "date_ms", "text")
            for reading in self._room.iter_items(READING)
            if reading.get("metric") not in current_names
        ]


def _serialize_money(terms: Mapping[str, Any]) -> Json | None:
    if terms.get("budget_minor") is None or not terms.get("currency"):
        return None
    minor, currency = terms["budget_minor"], terms["currency"]
    return {"minor": minor, "currency": currency, "text": format_minor(minor, currency)}


def _serialize_outcome(outcome: GoalOutcome) -> Json:
    return {
        "result": outcome.result.value,
        "reason": outcome.reason,
        "at_ms": outcome.at_ms,
        "title": outcome.title,
        "goal": "" if outcome.terms is None else outcome.terms["goal"],
    }
