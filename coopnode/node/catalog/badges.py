"""Badges: the co-op's membership criteria, such as "local", that other members have attested for a seller."""

from __future__ import annotations

from collections.abc import Callable

from coopnode.common.schemas import Json
from coopnode.protocol.governance.parameters import get_criteria
from coopnode.protocol.governance.state import CoopState


def list_badges(state: CoopState, member_id: bytes, now_ms: int, get_name: Callable[[bytes], str]) -> list[Json]:
    """Return a `BadgeSchema` for each criterion that a member meets now, with the attestations that count."""
    if not state.attested:
        return []
    return [
        {
            "criterion": criterion,
            "label": format_criterion(criterion),
            "question": question,
            "attestations": [
                {"member": entry.attester_id.hex(), "name": get_name(entry.attester_id), "until_ms": entry.until_ms}
                for entry in state.attested[member_id, criterion]
                if entry.until_ms > now_ms and state.is_active(entry.attester_id)
            ],
        }
        for criterion, question in get_criteria(state.policy).items()
        if state.meets_criterion(member_id, criterion, now_ms)
    ]


def format_criterion(name: str) -> str:
    """Return a criterion's name for display: "fair_trade" becomes "Fair trade"."""
    return name.replace("_", " ").capitalize()
