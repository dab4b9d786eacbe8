"""Renewal actions for contracts, licenses and warranties.

A decision applies to one expiry date. Renewing sets a new date, before which the buyer is asked again. Renewals are the
only items that can change after a goal is closed.
"""

from __future__ import annotations

from coopnode.common.errors import InvalidInputError
from coopnode.goal_rooms import parsing
from coopnode.goal_rooms.actions import (
    ChangeDict,
    RoomActor,
    build_upsert_change,
    get_edited_item,
    get_required_field,
    pick_text_fields,
    room_action,
)
from coopnode.goal_rooms.export import format_date
from coopnode.goal_rooms.notifications import DEFAULT_NOTICE_DAYS
from coopnode.goal_rooms.parsing import ActionInput, diff_fields, get_date_ms, get_text, require_text, resolve_item
from coopnode.protocol.goal_rooms.changes import MAX_NOTICE_DAYS, RENEWAL, ChangeKind

RENEWAL_DECISIONS = ("renew", "next_goal", "expire")


@room_action("save_renewal", "title", "expires", "notice_days", "assignee", "text", "key")
def save_renewal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Add a renewal, or edit one by `key`.

    Fields: `title`, `expires` (last day), `notice_days` (notice period), `assignee` (provider) and `text`.
    """
    existing = get_edited_item(actor, form, RENEWAL)
    fields: ChangeDict = {
        "title": get_required_field(form, "title", existing, "Enter what expires."),
        **pick_text_fields(form, "text"),
    }
    if "assignee" in form:
        fields["assignee"] = parsing.resolve_assignee(actor.room, form)
    if "expires" in form or existing is None:
        fields["expires_ms"] = get_date_ms(form, "expires")
        if fields["expires_ms"] is None:
            raise InvalidInputError("Enter the expiry date, such as 2028-03-31.")
    if get_text(form, "notice_days"):
        fields["notice_days"] = _parse_notice_days(get_text(form, "notice_days"))
    return build_upsert_change(actor, RENEWAL, existing, diff_fields(existing, fields))


@room_action("decide_renewal", "key", "decision", "expires", "reason")
def decide_renewal(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Decide on the renewal `key`: `decision` is renew, next_goal or expire, with a reason in `reason`.

    With renew, `expires` is the new last day. With next, it becomes the next goal, which starts at once if the current
    one is closed.
    """
    item = resolve_item(actor.room, require_text(form, "key", "Choose a renewal."), RENEWAL)
    decision, ends_ms = get_text(form, "decision").lower(), item.get("expires_ms")
    if decision not in RENEWAL_DECISIONS:
        raise InvalidInputError("Choose renew, next_goal or expire.")
    if ends_ms is None:
        raise InvalidInputError("Set the expiry date first.")
    fields: ChangeDict = {"decision": decision, "decided_for_ms": ends_ms, "reason": get_text(form, "reason")}
    if decision == "renew":
        until_ms = get_date_ms(form, "expires")
        if until_ms is None or until_ms <= ends_ms:
            raise InvalidInputError("Enter a new expiry date after {ends}.", ends=format_date(ends_ms))
        fields["expires_ms"] = until_ms
    changes = build_upsert_change(actor, RENEWAL, item, fields)
    if decision == "next_goal" and actor.room.outcome is not None:
        changes.append({"type": ChangeKind.NEXT_GOAL, "title": item.get("title")})
    return changes


def _parse_notice_days(raw: str) -> int:
    if not (raw.isascii() and raw.isdigit() and len(raw) < 4 and int(raw) <= MAX_NOTICE_DAYS):
        raise InvalidInputError(
            "Enter a whole number of days up to {limit}, such as {default_notice_days}.",
            limit=MAX_NOTICE_DAYS,
            default_notice_days=DEFAULT_NOTICE_DAYS,
        )
    return int(raw)
