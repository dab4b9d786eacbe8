"""Tests for parsing and formatting opening hours and local times."""

from __future__ import annotations

from datetime import datetime

import pytest

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import parse_local_time
from coopnode.node.catalog import opening_hours
from coopnode.node.catalog.models import SearchLocation

pytestmark = pytest.mark.quick


LUCERNE = SearchLocation(470_500_000, 83_000_000)


@pytest.mark.parametrize(
    ("language", "text", "expected"),
    [
        ("en", "Mo-Fr 08:00-18:00; Sa 08:00-12:00", "Mo-Fr 08:00-18:00; Sa 08:00-12:00"),
        ("en", "Mon-Fri 8-18", "Mo-Fr 08:00-18:00"),
        ("en", "Monday to Friday: 8 am to 5.30 pm", "Mo-Fr 08:00-17:30"),
        ("en", "daily 7-19, public holidays closed", "Mo-Su 07:00-19:00; PH off"),
        ("de", "Mo-Fr 8-12, 13.30-18 Uhr, Sa 8-12", "Mo-Fr 08:00-12:00, 13:30-18:00; Sa 08:00-12:00"),
        ("de", "Di bis Fr 9:00 - 18:30 Uhr\nMontag geschlossen", "Tu-Fr 09:00-18:30; Mo off"),
        ("fr", "lu-ve 8h30-12h, 14h-18h; di fermé", "Mo-Fr 08:30-12:00, 14:00-18:00; Su off"),
        ("fr", "mardi à samedi 9h-19h", "Tu-Sa 09:00-19:00"),
        ("en", "24/7", "24/7"),
        ("en", "Tu-Sa 9-17; Dec 24 9-13; Dec 25-28 off", "Tu-Sa 09:00-17:00; Dec 24 09:00-13:00; Dec 25-Dec 28 off"),
        ("en", "Mon 9-17; December 24th to January 2nd closed", "Mo 09:00-17:00; Dec 24-Jan 02 off"),
        ("en", "Mon 9-17; Dec 20-23 closed", "Mo 09:00-17:00; Dec 20-Dec 23 off"),
        ("en", "Mon-Fri 9-17, Dec 20-23 closed", "Mo-Fr 09:00-17:00; Dec 20-Dec 23 off"),
        ("en", "Mon 9-12, 2pm-5pm, Dec 24 9-11, 13-14", "Mo 09:00-12:00, 14:00-17:00; Dec 24 09:00-11:00, 13:00-14:00"),
        ("en", "Mo 09:00-17:00, Dec 24 09:00-12:00", "Mo 09:00-17:00; Dec 24 09:00-12:00"),
        ("de", "Mo 9-17 Uhr, So zu, 20.-23. Dezember zu", "Mo 09:00-17:00; Su off; Dec 20-Dec 23 off"),
        ("fr", "mar 9 - 12", "Tu 09:00-12:00"),
        ("en", "Mon 9-17; 1 March 9 am to 1 pm", "Mo 09:00-17:00; Mar 01 09:00-13:00"),
        ("de", "Di-Sa 9-17; 27.-31. Dezember geschlossen", "Tu-Sa 09:00-17:00; Dec 27-Dec 31 off"),
        ("fr", "mar 9-12; 15 juillet au 1er août fermé", "Tu 09:00-12:00; Jul 15-Aug 01 off"),
    ],
)
def test_informal_hours_are_normalized(language: str, text: str, expected: str) -> None:
    with i18n.use_locale(language):
        assert opening_hours.parse_opening_hours(text) == expected
        # The profile form shows the hours formatted, and parses them again when it is saved.
        shown = opening_hours.format_opening_hours(expected)
        assert opening_hours.parse_opening_hours(shown).replace("closed", "off") == expected


def test_di_is_tuesday_in_german_and_sunday_in_french() -> None:
    parsed = []
    for language in ("de", "fr"):
        with i18n.use_locale(language):
            parsed.append(opening_hours.parse_opening_hours("Di 9-12"))
    assert parsed == ["Tu 09:00-12:00", "Su 09:00-12:00"]


@pytest.mark.parametrize(
    "text",
    [
        "",
        "whenever",
        "8-18 Mo 99-100",
        "Mo 9-17; 24 jui closed",
        "Mo 9-17; Dec 32 off",
        "Mo 9-17 Dec 20-23 closed",
        "Mo 9-17, closed Dec 20-23",
        "Mo 9-17, 10.12-23.12 closed",
    ],
)
def test_invalid_hours_error_shows_example(text: str) -> None:
    with pytest.raises(InvalidInputError, match="in this form: Mo-Fr"):
        opening_hours.parse_opening_hours(text)


def test_hours_are_formatted_in_current_locale() -> None:
    with i18n.use_locale("de"):
        assert opening_hours.format_opening_hours("Tu-Fr 09:00-18:00; Su off") == "Di-Fr 09:00-18:00\nSo geschlossen"


def test_local_time_depends_on_location() -> None:
    noon_ms = 1_804_852_800_000
    assert opening_hours.get_local_time(noon_ms, LUCERNE) == datetime(2027, 3, 12, 13, 0)  # noqa: DTZ001 - (local time)
    assert opening_hours.get_local_time(noon_ms, SearchLocation(407_000_000, -740_000_000)).hour == 7


def test_local_datetime_is_parsed() -> None:
    assert parse_local_time("2027-03-12T09:30") == datetime(2027, 3, 12, 9, 30)  # noqa: DTZ001
    for text in ("", "tomorrow", "2027-13-01T00:00", "9999-12-31T23:00"):
        with pytest.raises(InvalidInputError, match="in this form: 2027"):
            parse_local_time(text)
