"""Parsing of user input for goal room actions: participants, dates, numbers and item keys.

Input comes from forms, the CLI and the API, so any value may be a string.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from coopnode.common.errors import InvalidInputError, NotFoundError, parsing_input, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.inputs import parse_date_ms
from coopnode.common.money import parse_figure
from coopnode.node.catalog import member_names
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.goal_rooms.changes import FILE
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomItem

ActionInput = Mapping[str, Any]
MAX_YEARS = 30
"""How far from today a date may lie."""
MAX_DIGITS = 15
MAX_ROWS = 200
LIST_FIELDS: Mapping[str, tuple[str, ...]] = {
    "metrics": ("name", "unit", "baseline", "target", "due", "method"),
    "lines": ("item", "quantity", "price", "tax"),
    "rows": (),
}
"""Fields with several values. Each value is a line of text, or a mapping with these keys."""
_METRIC = re.compile(
    r"(?P<name>[^:\[]+?) ?(?:\[(?P<unit>[^\]]+)\])? ?: ?(?:(?P<baseline>[^>(]+?) ?-> ?)?(?P<target>[^>(]+?)"
    r"(?: (?:by )?(?P<due>\d{4}-\d\d-\d\d))?(?: ?\((?P<method>.+)\))?"
)
_SCALED_UNIT = re.compile(r"\b(?:M|mn|bn|Mio|Mrd|[Mm]illions?|[kKMT] ?(?:EUR|USD|GBP|CHF|[€$£])|k)(?!\w)")
_MAX_LINE_CHARS = 1_000


def normalize_input(action: str, names: Sequence[str], form: object) -> ActionInput:
    """Normalize an action's input to strings, lists of strings and lists of mappings.

    Raises InvalidInputError for unknown fields, so that typos are not silently ignored.
    """
    expected = ", ".join(names)
    if not isinstance(form, Mapping):
        raise InvalidInputError(
            "The input for '{action}' must be an object with these fields: {names}.", action=action, names=expected
        )
    fields: dict[str, Any] = {}
    for name, value in form.items():
        if name not in names:
            raise InvalidInputError(
                "'{action}' has no field '{name}'. Valid fields: {names}.",
                action=action,
                name=truncate_input(name),
                names=expected,
            )
        if isinstance(value, list | tuple) and name in LIST_FIELDS:
            fields[name] = [
                normalize_input(name, LIST_FIELDS[name], row) if isinstance(row, Mapping) else _to_string(name, row)
                for row in value
            ]
        else:
            fields[name] = _to_string(name, value)
    return fields


def _to_string(name: str, value: object) -> str:
    with suppress(ValueError):  # A lone surrogate, or an integer too long to format.
        if value is None or isinstance(value, str | int | float):
            return ("" if value is None else str(value)).encode().decode()
    raise InvalidInputError("'{name}' must be a string.", name=name)


def get_text(form: ActionInput, name: str) -> str:
    """Return a field's text, stripped and with normalized line endings."""
    return str(form.get(name) or "").replace("\r\n", "\n").replace("\r", "\n").strip()


def require_text(form: ActionInput, name: str, error_message: Message) -> str:
    """Return a field's text. Raises InvalidInputError with *error_message* if it is empty."""
    if not (value := get_text(form, name)):
        raise InvalidInputError(error_message)
    return value


def get_line(form: ActionInput, name: str) -> str:
    """Return a field's text collapsed to one line."""
    return " ".join(get_text(form, name).split())


def get_list(form: ActionInput, name: str) -> Sequence[str]:
    """Return a multi-valued field, given as a list or with one value per line."""
    value = form.get(name, ())
    values = value.splitlines() if isinstance(value, str) else value
    return [" ".join(str(element).split()) for element in values if str(element).strip()]


def get_rows(form: ActionInput, name: str, pattern: re.Pattern[str], example: str) -> list[ActionInput]:
    """Return the nonempty rows of a list field as mappings. Lines of text are split by *pattern*."""
    value = form.get(name, ())
    rows = []
    entries = value.splitlines() if isinstance(value, str) else value
    if len(entries) > MAX_ROWS:
        raise InvalidInputError("A list can have at most {limit} items.", limit=MAX_ROWS)
    for row in entries:
        line = "" if isinstance(row, Mapping) else " ".join(row.replace("→", "->").split())
        match = pattern.fullmatch(line) if len(line) <= _MAX_LINE_CHARS else None
        if line and match is None:
            raise InvalidInputError(
                "Cannot read '{line}'. Write it like: {example}", line=truncate_input(line), example=example
            )
        fields: Mapping[str, Any]
        if match:
            fields = match.groupdict("")
        elif isinstance(row, Mapping):
            fields = row
        else:
            fields = {}
        if any(get_text(fields, part) for part in fields):
            rows.append(fields)
    return rows


def get_date_ms(form: ActionInput, name: str, now_ms: int, *, is_past: bool = False) -> int | None:
    """Parse a date such as 2027-06-30 to midnight UTC, or None if it is empty. Raises InvalidInputError.

    It must not be before today, or with *is_past* after today, in some time zone.
    """
    if not (text := get_text(form, name)):
        return None
    date_ms = parse_date_ms(text)
    if date_ms < 0 or abs(date_ms - now_ms) > MAX_YEARS * 365.25 * DAY_MS:
        raise InvalidInputError(
            "{date} is more than {years} years from today. Check the year.", date=text, years=MAX_YEARS
        )
    if is_past and date_ms > now_ms + DAY_MS * 14 // 24:
        raise InvalidInputError("{date} is in the future. Enter the day of the measurement.", date=text)
    if not is_past and date_ms + DAY_MS <= now_ms - DAY_MS // 2:
        raise InvalidInputError("{date} is in the past. Enter today or a later date.", date=text)
    return date_ms


def parse_decimal(text: str, unit: str = "") -> str:
    """Convert a number, with an optional *unit*, to wire form: "5,2k" becomes "5200". Raises InvalidInputError."""
    number = text.strip() if unit[:1].isdigit() else text.strip().removesuffix(unit).strip()
    if number[-1:].isalpha() and _SCALED_UNIT.search(unit):  # "2M" in millions: 2 or 2,000,000?
        raise InvalidInputError("The unit is {unit}, so enter the number without k or M.", unit=truncate_input(unit))
    with parsing_input():
        formatted = format(parse_figure(number).normalize() + 0, "f")
    if sum(map(str.isdigit, formatted)) > MAX_DIGITS:
        raise InvalidInputError("'{value}' has too many digits.", value=truncate_input(text))
    return formatted


def find_by_prefix(names: Mapping[bytes, str], query: str, *, prefers_exact: bool = True) -> list[bytes]:
    """Return the keys that match by hex prefix, or else by name if *prefers_exact*, or else by its start."""
    needle = " ".join(query.split()).casefold()
    names = {key: " ".join(name.split()).casefold() for key, name in names.items()}
    return (
        [key for key in names if len(needle) >= member_names.MIN_ID_PREFIX_LENGTH and key.hex().startswith(needle)]
        or [key for key, name in names.items() if prefers_exact and needle and name == needle]
        or [key for key, name in names.items() if needle and name.startswith(needle)]
    )


def resolve_participant(names: Mapping[bytes, str], query: str) -> bytes:
    """Return one of the parties in *names* by name or ID. Raises NotFoundError or InvalidInputError."""
    matches = find_by_prefix(names, query)
    if not matches:
        raise NotFoundError(
            "No participant is named '{query}'. Participants: {names}.",
            query=truncate_input(query),
            names=", ".join(names.values()) or Message("nobody"),
        )
    if len(matches) > 1:
        raise InvalidInputError(
            "Several participants match '{query}'. Enter more of the name.", query=truncate_input(query)
        )
    return matches[0]


def resolve_item(room: GoalRoom, query: str, kind: str = "") -> RoomItem:
    """Return the item, optionally of one kind, whose key or text begins with *query*.

    Of earlier goals, only files are found. Raises NotFoundError or InvalidInputError.
    """
    labels = {
        key: get_item_label(item)
        for key, item in room.items.items()
        if item.is_visible and kind in ("", item.kind) and (item.goal_number == room.goal_number or item.kind == FILE)
    }
    matches = find_by_prefix(labels, query)
    if not matches:
        raise NotFoundError(
            "'{query}' was not found in this room. It may have been deleted.", query=truncate_input(query)
        )
    if len(matches) > 1:
        raise InvalidInputError(
            "Several items begin with '{query}'. Enter more text, or the key shown next to the item.",
            query=truncate_input(query),
        )
    return room.items[matches[0]]


def get_item_label(item: RoomItem) -> str:
    """Return the title, name or text of a room item, such as a task."""
    return next((str(item.get(name)) for name in ("title", "name", "text") if item.get(name)), "")


def parse_metrics(form: ActionInput, now_ms: int, previous: Sequence[ActionInput]) -> list[dict[str, Any]]:
    """Parse the field `metrics`. A date of the *previous* metrics may have passed. Raises InvalidInputError."""
    metrics = []
    for row in get_rows(form, "metrics", _METRIC, "Energy [kWh]: 5200 -> 2600 by 2027-06-30 (meter)"):
        unit = get_line(row, "unit") or "%" * get_text(row, "target").endswith("%")
        due = get_text(row, "due")
        metric: dict[str, Any] = {
            "name": " ".join(require_text(row, "name", Message("Enter a name for the metric.")).split()),
            "target": parse_decimal(require_text(row, "target", Message("Enter a target value.")), unit),
            "baseline": get_text(row, "baseline") and parse_decimal(row["baseline"], unit),
            "unit": unit,
            "method": get_line(row, "method"),
        }
        if due:
            is_kept = any(other.get("due_ms") == parse_date_ms(due) for other in previous)
            metric["due_ms"] = parse_date_ms(due) if is_kept else get_date_ms(row, "due", now_ms)
        metrics.append({name: value for name, value in metric.items() if value})
    return metrics


def parse_scenario_table(table: str, *, allow_empty: bool = False) -> dict[str, str]:
    """Parse "name = value" lines, and "name =" with *allow_empty*. Raises InvalidInputError."""
    parsed: dict[str, str] = {}
    for line in filter(str.strip, table.splitlines()):
        name, separator, value = (" ".join(part.split()) for part in line.partition("="))
        if not separator or not name or not (value or allow_empty):
            raise InvalidInputError(
                "'{line}' is not a valid row. Enter a name, =, and a number or formula.", line=truncate_input(line)
            )
        if name.casefold() in map(str.casefold, parsed):  # Formula references would be ambiguous.
            raise InvalidInputError("'{name}' appears twice in the table.", name=truncate_input(name))
        parsed[name] = value
    return parsed
