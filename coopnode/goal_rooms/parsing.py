"""Parsing of user input for goal room actions: participants, dates, numbers and item keys.

Input comes from forms, the CLI and the API, so any value may be a string.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from coopnode.catalog import member_names
from coopnode.common.errors import InvalidInputError, NotFoundError, ParseError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number
from coopnode.core.rpc import parse_date_ms
from coopnode.protocol.goal_rooms import changes
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomItem

_METRIC = re.compile(r"(?P<name>[^:\[]+?) ?(?:\[(?P<unit>[^\]]+)\])? ?:(?P<rest>[^(]*)(?:\((?P<method>.+)\))?")
_DEADLINE = re.compile(r"\b(?:by )?(\d{4}-\d\d-\d\d)$")
_VALUE = re.compile(r"(-?[\d.,' ]*\d) ?(%|(?!by$)[^\W\d][^\d ]*)?")
"""A number with an optional unit."""
ActionInput = Mapping[str, Any]


LIST_FIELDS = frozenset({"metrics", "rows", "depends_on", "evidence", "skus"})
"""Multi-valued fields: a list, or a string with one value per line."""
MULTILINE_FIELDS = frozenset({"table", "supplies", "order"})
"""Multi-line text fields, which API clients may send as lists."""
_METRIC_FIELDS = ("name", "unit", "baseline", "target", "due", "method")
_BOOLEANS = {"yes": True, "true": True, "on": True, "1": True, "no": False, "false": False, "off": False, "0": False}
_CURRENCY_SYMBOLS = {"€": "EUR", "£": "GBP"}
"""Symbols that identify exactly one currency."""
MAX_DIGITS = 15
_KIND_LABELS = {
    changes.SCENARIO: Message("scenario"),
    changes.TASK: Message("task"),
    changes.COMMITMENT: Message("commitment"),
    changes.ISSUE: Message("issue"),
    changes.RENEWAL: Message("renewal"),
}


def normalize_input(action: str, names: Sequence[str], form: object) -> ActionInput:
    """Normalize an action's input to strings and lists of strings.

    Raises InvalidInputError for unknown fields, so that typos are not silently ignored.
    """
    if not isinstance(form, Mapping):
        raise InvalidInputError(
            "The input for '{action}' must be an object with these fields: {names}.",
            action=action,
            names=", ".join(names),
        )
    fields: dict[str, Any] = {}
    for name, value in form.items():
        if name not in names:
            raise InvalidInputError(
                "'{action}' has no field '{name}'. Valid fields: {names}.",
                action=action,
                name=truncate_input(name),
                names=", ".join(names),
            )
        is_list = isinstance(value, list | tuple) and name in LIST_FIELDS | MULTILINE_FIELDS
        values = (
            [_normalize_metric(element) if name == "metrics" else _normalize_scalar(name, element) for element in value]
            if is_list
            else []
        )
        fields[name] = (
            "\n".join(values)
            if is_list and name in MULTILINE_FIELDS
            else values
            if is_list
            else _normalize_scalar(name, value)
        )
    return fields


def _normalize_metric(value: object) -> Any:
    """Normalize the form input for one goal metric to a string or a mapping of strings."""
    if not isinstance(value, Mapping):
        return _normalize_scalar("metrics", value)
    if not value.keys() <= set(_METRIC_FIELDS):
        raise InvalidInputError("A metric can only have these fields: {names}.", names=", ".join(_METRIC_FIELDS))
    return {name: _normalize_scalar(name, part) for name, part in value.items()}


def _normalize_scalar(name: str, value: object) -> str:
    """Convert a scalar to a string. Raises InvalidInputError for other values."""
    if value is None:
        return ""
    if isinstance(value, bool):
        return "yes" if value else "no"
    try:
        string = str(value) if isinstance(value, str | int | float) else None
        if string is not None and string.encode():
            return string
    except ValueError:  # A lone surrogate or an integer too long to format.
        string = None
    if string is None and name in LIST_FIELDS | MULTILINE_FIELDS:
        raise InvalidInputError("'{name}' must be a string or a list of strings.", name=name)
    if string is None:
        raise InvalidInputError("'{name}' must be a string.", name=name)
    return string


def get_text(form: ActionInput, name: str, default: str = "") -> str:
    """Return a field's text, stripped and with normalized line endings."""
    return str(form.get(name, default) or "").replace("\r\n", "\n").replace("\r", "\n").strip()


def require_text(form: ActionInput, name: str, error_message: Message) -> str:
    """Return a field's text. Raises InvalidInputError with *error_message* if it is empty."""
    value = get_text(form, name)
    if not value:
        raise InvalidInputError(error_message)
    return value


def get_line(form: ActionInput, name: str) -> str:
    """Return a field's text collapsed to one line."""
    return " ".join(get_text(form, name).split())


def get_bool(form: ActionInput, name: str) -> bool:
    """Parse a checkbox or yes/no field. Raises InvalidInputError for other values."""
    value = get_text(form, name).casefold()
    if value and value not in _BOOLEANS:
        raise InvalidInputError("'{name}' must be yes or no, not '{value}'.", name=name, value=truncate_input(value))
    return bool(value) and _BOOLEANS[value]


def get_date_ms(form: ActionInput, name: str) -> int | None:
    """Parse a date such as 2027-06-30 to its first millisecond, or None. Raises InvalidInputError."""
    value = get_text(form, name)
    at_ms = parse_date_ms(value) if value else None
    if at_ms is not None and at_ms < 0:
        raise InvalidInputError("This date is too far in the past. Enter a date such as 2026-12-31.")
    return at_ms


def normalize_money(value: str) -> str:
    """Rewrite an amount with a trailing currency code: "€ 1200" becomes "1200 EUR"."""
    match = re.fullmatch(r"([A-Za-z]{3}|\D)?\s*(\d.*?)\s*([A-Za-z]{3}|\D)?", value.strip())
    if match is None or bool(match[1]) == bool(match[3]):
        return value
    symbol = match[1] or match[3]
    return f"{match[2]} {_CURRENCY_SYMBOLS.get(symbol, symbol)}"


def normalize_decimal(raw: str, unit: str = "") -> str:
    """Convert a number, optionally followed by *unit*, to wire form: "5.200,50" becomes "5200.5".

    Raises InvalidInputError.
    """
    digits = raw.strip().replace("−", "-")
    if unit and digits.casefold().endswith(unit.casefold()):
        digits = digits[: -len(unit)].rstrip()
    try:
        value = parse_number(digits.removeprefix("-")) * (-1 if digits.startswith("-") else 1)
    except ParseError as error:
        raise InvalidInputError("{reason:sentence}", reason=error) from error
    formatted = format(value.normalize(), "f")
    if sum(map(str.isdigit, formatted)) > MAX_DIGITS:
        raise InvalidInputError("'{value}' has too many digits.", value=truncate_input(raw))
    return "0" if formatted == "-0" else formatted


def parse_hours(hours: str, max_hours: int, min_minutes: int = 1) -> int:
    """Convert hours such as "1.5" to minutes. Raises InvalidInputError."""
    total_minutes = round(60 * float(normalize_decimal(hours, "h")))
    if not min_minutes <= total_minutes <= max_hours * 60:
        if min_minutes:
            raise InvalidInputError(
                "Enter the number of hours, such as 1.5 (at least 1 minute and at most {limit} hours).", limit=max_hours
            )
        raise InvalidInputError("Enter the number of hours, such as 1.5 (at most {limit} hours).", limit=max_hours)
    return total_minutes


def resolve_participant(room: GoalRoom, query: str) -> bytes:
    """Return the ID of the active participant with this name, name prefix or hex ID.

    Raises NotFoundError or InvalidInputError.
    """
    names_by_party = {
        participant.party: participant.name for participant in room.participants.values() if participant.is_active
    }
    needle = query.strip().casefold()
    exact = [
        party_id for party_id, name in names_by_party.items() if party_id.hex() == needle or name.casefold() == needle
    ]
    matches = exact or [
        party_id for party_id, name in names_by_party.items() if needle and name.casefold().startswith(needle)
    ]
    if len(matches) == 1:
        return matches[0]
    if not matches:
        raise NotFoundError(
            "No participant is named '{query}'. Participants: {names}.",
            query=truncate_input(query),
            names=", ".join(names_by_party.values()),
        )
    raise InvalidInputError(
        "Several participants match '{query}'. Enter more of the name.", query=truncate_input(query)
    )


def resolve_assignee(room: GoalRoom, form: ActionInput) -> bytes | None:
    """Return the ID of the participant named in the `assignee` field, or None if it is empty."""
    value = get_text(form, "assignee")
    return resolve_participant(room, value) if value else None


def resolve_item(room: GoalRoom, query: str, kind: str = "") -> RoomItem:
    """Return the room item (task, offer and so on) matching a prefix of its key or text, optionally of one kind.

    Raises NotFoundError or InvalidInputError.
    """
    needle = " ".join(query.split()).casefold()
    items = [item for item in room.items.values() if item.is_visible and kind in ("", item.kind)]
    by_key = [
        item for item in items if len(needle) >= member_names.MIN_ID_PREFIX_LENGTH and item.key.hex().startswith(needle)
    ]
    matches = by_key or [item for item in items if needle and get_item_label(item).casefold().startswith(needle)]
    exact = [item for item in matches if get_item_label(item).casefold() == needle] if len(matches) > 1 else matches
    if len(exact) == 1:
        return exact[0]
    if not matches:
        raise NotFoundError(
            "There is no {kind} '{query}' in this room.",
            kind=_KIND_LABELS.get(kind, Message("item")),
            query=truncate_input(query),
        )
    raise InvalidInputError(
        "Several items begin with '{query}'. Enter more text, or the key shown next to the item.",
        query=truncate_input(query),
    )


def get_item_label(item: RoomItem) -> str:
    """Return the title, name or text of a room item, such as a task."""
    return next((str(item.get(name)) for name in ("title", "name", "text") if item.get(name)), "")


# Metrics and tables


def parse_metrics(rows: Iterable[ActionInput | str] | str) -> list[dict[str, Any]]:
    """Parse goal metrics, skipping empty rows. Raises InvalidInputError.

    Each is a line such as "Energy [kWh]: 5200 -> 2600 by 2027-06-30 (meter)", or a mapping with `name`, `unit`,
    `baseline`, `target`, `due` and `method`.
    """
    metrics = []
    for row in rows.splitlines() if isinstance(rows, str) else rows:
        parts: ActionInput = row if isinstance(row, Mapping) else _split_metric_line(row)
        if not any(get_text(parts, name) for name in ("name", "target", "baseline")):
            continue
        metric: dict[str, Any] = {
            "name": " ".join(require_text(parts, "name", Message("Enter a name for the metric.")).split()),
            "target": normalize_decimal(require_text(parts, "target", Message("Enter a target value."))),
        }
        for name in ("unit", "method"):
            if get_line(parts, name):
                metric[name] = get_line(parts, name)
        if get_text(parts, "baseline"):
            metric["baseline"] = normalize_decimal(get_text(parts, "baseline"))
        if get_text(parts, "due"):
            metric["due_ms"] = get_date_ms(parts, "due")
        metrics.append(metric)
    return metrics


def _split_metric_line(row: str) -> ActionInput:
    """Split a one-line metric into its fields. Raises InvalidInputError."""
    line = " ".join(row.split())  # Runs of spaces would cause regex backtracking.
    match = _METRIC.fullmatch(line)
    if not line:
        return {}
    rest = "" if match is None else match["rest"].strip()
    deadline = _DEADLINE.search(rest)
    values = (rest if deadline is None else rest[: deadline.start()]).replace("→", "->").replace("−", "-").split("->")
    value_matches = [_VALUE.fullmatch(part.strip()) for part in values]
    if match is None or len(value_matches) > 2 or None in value_matches:
        raise InvalidInputError(
            "Enter a metric in this form: Energy [kWh]: 5200 -> 2600 by 2027-06-30 (read off the meter)"
        )
    numbers = [(value_match[1], value_match[2] or "") for value_match in value_matches if value_match is not None]
    return {
        "name": match["name"],
        "unit": match["unit"] or numbers[-1][1],
        "baseline": numbers[0][0] if len(numbers) > 1 else "",
        "target": numbers[-1][0],
        "due": "" if deadline is None else deadline[1],
        "method": match["method"] or "",
    }


def parse_scenario_table(table: str, *, allow_empty: bool = False) -> dict[str, str]:
    """Parse "name = value" lines, and "name =" with *allow_empty*. Raises InvalidInputError."""
    parsed: dict[str, str] = {}
    for raw_line in table.splitlines():
        if not raw_line.strip():
            continue
        name, separator, value = raw_line.partition("=")
        if not separator or not name.strip() or not (value.strip() or allow_empty):
            raise InvalidInputError(
                "'{line}' is not a valid row. Enter a name, =, and a number or formula.",
                line=truncate_input(raw_line),
            )
        if " ".join(name.split()).casefold() in map(str.casefold, parsed):  # Formula references would be ambiguous.
            raise InvalidInputError("'{name}' appears twice in the table.", name=truncate_input(name))
        parsed[" ".join(name.split())] = " ".join(value.split())
    return parsed


def diff_fields(existing: RoomItem | None, fields: Mapping[str, Any]) -> dict[str, Any]:
    """Return only the changed fields, so that unchanged ones cannot cause conflicts."""
    if existing is None:
        return {name: value for name, value in fields.items() if value not in (None, "", False) or name == "assignee"}
    return {name: value for name, value in fields.items() if existing.get(name, _EMPTY.get(type(value))) != value}


_EMPTY: Mapping[type, Any] = {str: "", bool: False}


def get_list(form: ActionInput, name: str) -> Sequence[str]:
    """Return a multi-valued field, given as a list or with one value per line."""
    value = form.get(name, ())
    values = value.splitlines() if isinstance(value, str) else value
    return [" ".join(str(element).split()) for element in values if str(element).strip()]
