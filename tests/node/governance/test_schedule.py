"""Dates with time zones. In 2027, clocks in the EU change on 28 March and 31 October at 01:00 UTC."""

from __future__ import annotations

from datetime import datetime

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.governance.procedure.schedule import format_moment, parse_moment

pytestmark = pytest.mark.batch


@pytest.mark.parametrize(
    ("text", "zone", "utc", "shown"),
    [
        ("2027-03-14 18:00 Europe/Berlin", "", "2027-03-14T17:00Z", "14 Mar 2027, 18:00 CET (Europe/Berlin)"),
        ("2027-07-01T18:00", "Europe/Berlin", "2027-07-01T16:00Z", "1 Jul 2027, 18:00 CEST (Europe/Berlin)"),
        ("2027-10-31 02:30+02:00", "Europe/Berlin", "2027-10-31T00:30Z", "31 Oct 2027, 02:30 CEST (Europe/Berlin)"),
        ("2027-10-31 02:30+01:00 Europe/Berlin", "", "2027-10-31T01:30Z", "31 Oct 2027, 02:30 CET (Europe/Berlin)"),
        ("2027-03-14 18:00+05:30", "", "2027-03-14T12:30Z", "14 Mar 2027, 18:00 UTC+05:30"),
        ("2027-03-14T18:00Z", "", "2027-03-14T18:00Z", "14 Mar 2027, 18:00 UTC"),
    ],
)
def test_date_is_parsed_and_shown_in_its_zone(text: str, zone: str, utc: str, shown: str) -> None:
    time_ms, name = parse_moment(text, zone)
    assert time_ms == datetime.fromisoformat(utc).timestamp() * 1_000
    assert format_moment(time_ms, name) == shown


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("2027-03-28 02:30 Europe/Berlin", "does not exist in Europe/Berlin"),
        ("2027-10-31 02:30 Europe/Berlin", r"occurs twice .* 2027-10-31 02:30\+02:00 or 2027-10-31 02:30\+01:00"),
        ("2027-07-01 18:00+01:00 Europe/Berlin", "is not that of Europe/Berlin"),
        ("2027-03-14 18:00", "has no time zone"),
        ("2027-03-14 18:00 Europe", "Unknown time zone"),
        ("2027-03-14 18:00 ../../etc/passwd", "Unknown time zone"),
        ("2027-02-30 18:00 UTC", "not a valid date"),
        ("0001-01-01 00:00+05:00", "not a valid date"),
        ("2027-03-14", "not a valid date"),
        ("14.03.2027 18:00 UTC", "not a valid date"),
    ],
)
def test_unclear_date_is_refused(text: str, message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        parse_moment(text)


@pytest.mark.parametrize("zone", ["Mars/Olympus", "Europe", "__init__/x", "../x", "+99:99"])
def test_unknown_zone_from_another_node_falls_back_to_utc(zone: str) -> None:
    assert format_moment(0, zone) == "1 Jan 1970, 00:00 UTC"
