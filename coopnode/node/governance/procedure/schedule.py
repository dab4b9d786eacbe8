"""Dates and times at which voting opens and closes, with their time zones."""

from __future__ import annotations

import re
from datetime import UTC, datetime, tzinfo

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import OFFSET_PATTERN, find_zone

_MOMENT = re.compile(
    rf"([0-9]{{4}}-[0-9]{{2}}-[0-9]{{2}}[T ][0-9]{{2}}:[0-9]{{2}}(?::[0-9]{{2}})?)(Z|{OFFSET_PATTERN})?\s*(\S*)"
)


def is_date(text: str) -> bool:
    """Return whether user input is meant as a date, not as a duration."""
    return re.match(r"\s*[0-9]+[-./]", text) is not None


def parse_moment(text: str, zone_name: str = "") -> tuple[int, str]:
    """Parse "2027-03-14 18:00" with its zone into (ms since the epoch, zone name).

    The zone follows the time, as an offset, a name or both, or else is `zone_name`. It is never guessed. Raises
    InvalidInputError, also for a local time that a clock change skips or repeats.
    """
    match = _MOMENT.fullmatch(text.strip())
    try:
        moment = datetime.fromisoformat(match[1] + (match[2] or "") if match else "")
    except ValueError:
        moment = None
    if match is None or moment is None or not 1970 < moment.year < 9999:
        raise InvalidInputError(
            "'{text}' is not a valid date and time: use the format 2027-03-14 18:00 Europe/Berlin.", text=text
        )
    name = match[3] or zone_name or (match[2] or "").replace("Z", "UTC")
    if not name:
        raise InvalidInputError("'{text}' has no time zone. Add one, such as Europe/Berlin or UTC.", text=text)
    zone = require_zone(name)
    if moment.tzinfo is None:
        moment = _localize(moment, zone, name)
    elif moment.astimezone(zone).utcoffset() != moment.utcoffset():
        raise InvalidInputError(
            "The offset in '{text}' is not that of {zone} at that time. Correct one of them.", text=text, zone=name
        )
    return int(moment.timestamp()) * 1_000, name


def require_zone(name: str) -> tzinfo:
    """Return the zone with this name. Raises InvalidInputError."""
    zone = find_zone(name)
    if zone is None:
        raise InvalidInputError("Unknown time zone '{zone}'. Use a name such as Europe/Berlin or UTC.", zone=name)
    return zone


def _localize(local: datetime, zone: tzinfo, name: str) -> datetime:
    first, second = (local.replace(tzinfo=zone, fold=fold) for fold in (0, 1))
    if first.utcoffset() == second.utcoffset():
        return first
    values = {"time": local.isoformat(" ", "minutes"), "zone": name}
    if first.timestamp() > second.timestamp():  # See PEP 495.
        raise InvalidInputError(
            "{time} does not exist in {zone}: the clocks go forward. Choose another time.", **values
        )
    raise InvalidInputError(
        "{time} occurs twice in {zone}: the clocks go back. Choose another time, or enter {first} or {second}.",
        first=first.isoformat(" ", "minutes"),
        second=second.isoformat(" ", "minutes"),
        **values,
    )


def format_moment(time_ms: int, zone_name: str | None) -> str:
    """Format a time in the shop's zone, or else in the given one, or UTC: "14 Mar 2027, 18:00 CET (Europe/Berlin)"."""
    zone = find_zone(zone_name)
    moment = i18n.to_datetime(time_ms)
    if i18n.get_zone() is not UTC or zone is None or moment is None or moment >= datetime(9999, 1, 1, tzinfo=UTC):
        return i18n.format_datetime(time_ms)
    local = moment.astimezone(zone)
    suffix = f" ({zone_name})" if "/" in str(zone_name) else ""
    return f"{i18n.format_local_datetime(local)} {local.tzname()}{suffix}"
