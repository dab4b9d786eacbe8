"""Parsing coordinates and locating towns from member addresses."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.catalog import geocoding

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "read"),
    [
        ("47.0512, 8.3059", (470_512_000, 83_059_000)),
        ("47.0512,8.3059", (470_512_000, 83_059_000)),
        ("-33.9 18.42", (-339_000_000, 184_200_000)),
        ("47,0512 8,3059", (470_512_000, 83_059_000)),
        ("47,0512; 8,3059", (470_512_000, 83_059_000)),
        ("47.05° N, 8.31° E", (470_500_000, 83_100_000)),
        ("33.9 s 18.42 w", (-339_000_000, -184_200_000)),
        ("geo:47.05,8.31", (470_500_000, 83_100_000)),
        ("47.123456789012,0", (471_234_567, 0)),
        ("91, 0", None),
        ("0, 181", None),
        ("47", None),
        ("Valley 3", None),
        ("", None),
        ("1" * 400, None),
        (f"1{50_000 * ' '}x", None),  # Regression: caused catastrophic backtracking.
        (f"47.05,{50_000 * ' '}8.31", None),
    ],
)
def test_parse_coordinates(text: str, read: tuple[int, int] | None) -> None:
    assert geocoding.parse_coordinates(text) == read


def make_member(address: str, latitude: int = 470_000_000, **extra: Any) -> dict[str, Any]:
    return {
        "profile": {"name": "Anna", "address": address, "place": {"lat_e7": latitude, "lon_e7": 83_000_000}, **extra}
    }


def test_town_is_located_from_member_addresses() -> None:
    members = [
        make_member("Mühlegasse 4\n6000 Talheim", 470_000_000),
        make_member("Seeweg 1, 6000 Talheim", 470_020_000),
        make_member("Am Hang 9, Bergen", 480_000_000),
        {"profile": {"name": "Nowhere in Talheim"}},
    ]
    assert geocoding.locate_town("talheim", members) == (470_010_000, 83_000_000)
    assert geocoding.locate_town("6000 Talheim", members) == (470_010_000, 83_000_000)
    assert geocoding.locate_town("Talheim", members, "6004") == (470_010_000, 83_000_000)
    assert geocoding.locate_town("Talheim", members, "8478") is None
    assert geocoding.locate_town("muhlegasse", members) == (470_000_000, 83_000_000)
    for unknown in ("Tal", "", " , ", "Talheim Bergen"):
        assert geocoding.locate_town(unknown, members) is None, unknown


def test_ambiguous_town_name_is_not_resolved() -> None:
    assert geocoding.locate_town("neustadt", [make_member("Neustadt"), make_member("Neustadt", 500_000_000)]) is None


def test_full_postal_code_falls_back_to_its_district() -> None:
    members = [make_member("12 Kirkgate, Otley LS21 3HJ"), make_member("9 Main St, Nelson V1L 4H7", 490_000_000)]
    for text, town in (("LS21 1BG", "Otley"), ("ls211bg", "Otley"), ("LS21 1BG Otley", "Otley"), ("V1L 2B3", "Nelson")):
        assert geocoding.locate_town(text, members) == geocoding.locate_town(town, members) is not None
    assert geocoding.locate_town("LS2 1BG", members) is None
