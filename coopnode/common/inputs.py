"""How people enter the fields of a request. Commands and admin forms are derived from this."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import UTC, date, datetime, time, tzinfo
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

from msgspec import NODEFAULT, Struct, structs

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import to_entered_date
from coopnode.protocol.durations import DAY_MS

FOREVER_MS = 2**53
VALID_YEARS = range(2000, 3000)


@dataclass(frozen=True)
class Argument:
    """Annotates a field as a positional argument of its command. Required fields are that without it."""

    name: str = ""
    """What the help calls it, if not the field's name."""


@dataclass(frozen=True)
class Option:
    """Annotates a field as an option of its command: `tag: Annotated[str, Option("Only this tag.")] = ""`."""

    help: str
    flag: str = ""
    """Such as "--sku" or "--pause/--resume", if it is not the field's name."""
    _: KW_ONLY
    kind: Literal["country", "currency", "language"] | None = None
    """Accept a name as well as a code."""
    choices: Sequence[str] = ()
    limits: tuple[int | None, int | None] | None = None
    """The smallest and the largest number."""
    metavar: str | None = None
    show_default: bool = False


@dataclass(frozen=True)
class Input:
    """Annotates a field as an input of its admin form: `fee_minor: Annotated[int, Input("Fee", "amount", "fee")]`.

    The limits guide the browser. The operation's handler enforces them, for every front end.
    """

    label: str
    """Extracted for translation."""
    kind: Literal["text", "amount", "percentage", "quantity", "date", "currency", "email", "tel", "time", "url"] = (
        "text"
    )
    """An `int` field receives minor units of the request's `currency` for an amount, basis points for a percentage,
    thousandths for a quantity, and the day's last local millisecond for a date. A `str` field receives the text."""
    name: str = ""
    """What the form calls it, if not the field's name."""
    _: KW_ONLY
    max_length: int | None = None
    limits: tuple[int, int | None] | None = None
    """The smallest and the largest whole number."""


class InputField(Struct, frozen=True):
    """A field of a request."""

    name: str
    value_type: Any
    """The type of one value, without None."""
    is_repeated: bool
    is_required: bool
    default: object
    parameter: Argument | Option | None
    input: Input | None

    @property
    def form_name(self) -> str:
        """Its name in a form."""
        return (self.input and self.input.name) or self.name


def iter_input_fields(request_type: type[Struct]) -> Iterator[InputField]:
    """Yield a request's fields in order."""
    for field in structs.fields(request_type):
        hint, *notes = get_args(field.type) if get_origin(field.type) is Annotated else [field.type]
        if get_origin(hint) in (Union, UnionType):
            hint = next(member for member in get_args(hint) if member is not NoneType)
        is_repeated = get_origin(hint) in (list, tuple, Sequence)
        value_type = get_args(hint)[0] if is_repeated else hint
        parameter = next((note for note in notes if isinstance(note, Argument | Option)), None)
        form_input = next((note for note in notes if isinstance(note, Input)), None)
        default = None if field.default is NODEFAULT else field.default
        yield InputField(field.name, value_type, is_repeated, field.required, default, parameter, form_input)


def parse_date(text: str, field: str = "") -> date:
    """Parse a date such as "2026-12-31". Raises InvalidInputError for *field*."""
    try:
        return datetime.strptime(text.strip(), "%Y-%m-%d").replace(tzinfo=UTC).date()
    except ValueError:
        raise InvalidInputError(
            "'{text}' is not a valid date. Enter the date in the form 2026-12-31.", text=truncate_input(text)
        ).for_field(field) from None


def parse_date_ms(text: str, field: str = "") -> int:
    """Like `parse_date`, for midnight UTC in milliseconds."""
    return int(datetime.combine(parse_date(text, field), time.min, UTC).timestamp()) * 1_000


def parse_local_time(text: str) -> datetime:
    """Parse a naive local time such as "2027-03-14T09:30". Raises InvalidInputError."""
    try:
        parsed = datetime.fromisoformat(text).replace(tzinfo=None)
    except ValueError:
        parsed = None
    if parsed is None or parsed.year not in VALID_YEARS:
        raise InvalidInputError("Enter the date and time in this form: 2027-03-14T09:30.")
    return parsed


def parse_past_time_ms(text: str, zone: tzinfo, now_ms: int) -> int | None:
    """Parse a time in *zone*, or return None if it is empty. Raises InvalidInputError."""
    if not text:
        return None
    time_ms = int(parse_local_time(text).replace(tzinfo=zone).timestamp()) * 1_000
    if time_ms > now_ms:
        raise InvalidInputError("Enter a time in the past, or leave this empty.")
    return time_ms


def parse_last_day_ms(text: str, zone: tzinfo, field: str = "") -> int:
    """Like `parse_date`, for the day's last millisecond in *zone*."""
    last_second = time(23, 59, 59, fold=1)  # the later one, where clocks go back at midnight
    return int(datetime.combine(parse_date(text, field), last_second, zone).timestamp()) * 1_000 + 999


def format_last_day(until_ms: int | None, zone: tzinfo) -> str:
    """Return the day from which `parse_last_day_ms` gives this time, or "" for None."""
    return "" if until_ms is None else str(to_entered_date(until_ms, zone))


def parse_period_ms(first_day: str, last_day: str, zone: tzinfo, now_ms: int) -> tuple[int, int]:
    """Return when the first day begins and the last one ends in *zone*, or 0 and `FOREVER_MS` where they are empty.

    Raises InvalidInputError for the field `first_day` or `last_day`, also if the period is empty or over.
    """

    def parse(text: str, field: str, offset_ms: int) -> int:
        time_s = min(max(parse_date_ms(text, field) + offset_ms, DAY_MS) // 1_000, 2**37)  # within datetime's range
        return int(datetime.fromtimestamp(time_s, UTC).replace(tzinfo=zone).timestamp()) * 1_000

    from_ms = parse(first_day, "first_day", 0) if first_day else 0
    until_ms = parse(last_day, "last_day", DAY_MS) if last_day else FOREVER_MS
    if until_ms <= max(from_ms, now_ms):
        raise InvalidInputError("The end date must not be in the past or before the start date.").for_field("last_day")
    return from_ms, until_ms


def format_period(from_ms: int, until_ms: int, zone: tzinfo) -> tuple[str, str]:
    """Return the days from which `parse_period_ms` gives this period."""
    first_day, last_day = (
        str(datetime.fromtimestamp(time_s, zone).date()) if 0 < time_s < 2**37 else ""
        for time_s in (from_ms // 1_000, (until_ms - 1) // 1_000)
    )
    return first_day, last_day


def parse_percentage(text: str, field: str = "") -> int:
    """Parse "50", "12.5" or "50 %" into basis points. Raises InvalidInputError for *field*."""
    match = re.fullmatch(r"([0-9]{1,3})(?:[.,]([0-9]{1,2}))?\s*%?", text.strip())
    share_bp = -1 if match is None else int(match[1]) * 100 + int((match[2] or "").ljust(2, "0"))
    if not 0 <= share_bp <= 10_000:
        raise InvalidInputError(
            "'{text}' is not a valid percentage: use 0 to 100 with at most two decimals, such as 12.5.",
            text=truncate_input(text),
        ).for_field(field)
    return share_bp
