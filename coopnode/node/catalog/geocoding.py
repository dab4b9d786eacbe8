"""Parsing of coordinates, and locating a town by the addresses in member profiles. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

from msgspec import Struct

from coopnode.common.features import Providers
from coopnode.common.patterns import compile_lazily
from coopnode.node.catalog.search import tokenizer
from coopnode.node.storage import Transaction

DEGREE_E7 = 10_000_000
_MAX_COORDINATES_E7 = (90 * DEGREE_E7, 180 * DEGREE_E7)
_SIGNS = {"N": 1, "S": -1, "E": 1, "W": -1, "": 1}
_COORDINATE_PATTERNS = tuple(
    compile_lazily(rf"(?:geo:)?\s*{number}\s*°?\s*([NS]?){between}{number}\s*°?\s*([EW]?)\s*", re.IGNORECASE)
    for number, between in (
        (r"([+-]?)(\d{1,3})(?:\.(\d{1,20}))?", r"\s*[,;\s]\s*"),
        (r"([+-]?)(\d{1,3})(?:,(\d{1,20}))?", r"\s*[;\s]\s*"),  # Decimal commas.
    )
)
_FULL_POSTCODE = compile_lazily(r"\b([A-Z]{1,2}\d[A-Z\d]?) ?\d[A-Z][A-Z\d]\b", re.IGNORECASE)
_MAX_TEXT_LENGTH = 200
_POSTAL_AREA_CHARS = 2
"""Postal codes that share this many characters are near each other in most countries."""
_MAX_TOWN_SPAN_E7 = DEGREE_E7 // 3
"""Members farther apart than this are assumed to be in different towns with the same name."""


class FoundPlace(Struct, frozen=True):
    """A location in degrees times 10^7."""

    lat_e7: int
    lon_e7: int
    label: str = ""
    """The place's full name, so that the buyer can tell whether it is the right one."""
    source: str = ""
    """The credit that the license of the data requires."""


def parse_coordinates(text: str) -> tuple[int, int] | None:
    """Parse text such as "47.0512, 8.3059" into degrees times 10^7. Accepts signs, compass letters and `geo:`."""
    if len(text) > _MAX_TEXT_LENGTH:
        return None
    normalized = " ".join(text.split())  # Runs of whitespace would cause heavy regex backtracking.
    match = next(filter(None, (pattern.fullmatch(normalized) for pattern in _COORDINATE_PATTERNS)), None)
    if match is None:
        return None
    parts = match.groups(default="")
    latitude, longitude = (_to_e7(*parts[start : start + 4]) for start in (0, 4))
    return (
        (latitude, longitude)
        if abs(latitude) <= _MAX_COORDINATES_E7[0] and abs(longitude) <= _MAX_COORDINATES_E7[1]
        else None
    )


def locate_town(text: str, members: Collection[Mapping[str, Any]], postcode: str = "") -> tuple[int, int] | None:
    """Return the centroid of the members whose name or address contains all words of *text*.

    A *postcode* tells towns of the same name apart: only members count whose own begins in the same way.
    Returns None if no member matches or the matches are too far apart.
    """
    if point := _locate_words(text, members, postcode):
        return point
    # A full British or Canadian postal code covers a few houses, so members share only its first half.
    district = _FULL_POSTCODE.sub(r"\1", text)
    return None if district == text else _locate_words(district, members, postcode)


def _locate_words(text: str, members: Iterable[Mapping[str, Any]], postcode: str) -> tuple[int, int] | None:
    query_words = set(split_words(text))
    profiles = [member["profile"] for member in members if "place" in member["profile"]]
    for word in split_words(postcode)[:1]:
        area = word[:_POSTAL_AREA_CHARS]
        profiles = [
            profile
            for profile in profiles
            if any(other.startswith(area) for other in split_words(profile.get("address", "")))
        ]
    points = [
        (profile["place"]["lat_e7"], profile["place"]["lon_e7"])
        for profile in profiles
        if query_words and query_words <= set(split_words(f"{profile.get('name', '')} {profile.get('address', '')}"))
    ]
    if not points or any(max(axis) - min(axis) > _MAX_TOWN_SPAN_E7 for axis in zip(*points, strict=True)):
        return None
    return sum(point[0] for point in points) // len(points), sum(point[1] for point in points) // len(points)


def split_words(text: str) -> list[str]:
    """Return the words of *text* without case and diacritics."""
    return re.findall(r"\w+", tokenizer.fold_text(text))


def _to_e7(sign: str, integer: str, fraction: str, direction: str) -> int:
    """Convert decimal digits to degrees times 10^7 without using floats."""
    return (-1 if sign == "-" else 1) * _SIGNS[direction.upper()] * int(integer + fraction[:7].ljust(7, "0"))


_GAZETTEERS = Providers[Callable[[Transaction, str, tuple[int, int] | None], FoundPlace | None]]("gazetteer")
"""Finds a town or postal code in local data, preferably near the given coordinates."""


def find_imported_place(tx: Transaction, text: str, home: tuple[int, int] | None) -> FoundPlace | None:
    """Find a town, postal code or address among the places that the operator has imported, preferably near `home`."""
    find_place = _GAZETTEERS.find("places")
    return None if find_place is None else find_place(tx, text, home)
