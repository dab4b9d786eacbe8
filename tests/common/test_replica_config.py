"""Tests for the settings that select which catalogs a node replicates."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.distances import GeoPointE7, haversine_m
from coopnode.common.replica_config import ReplicaRegion, ReplicaScope, parse_region, resolve_member_names
from coopnode.protocol.catalog.records import LISTING, PROFILE, STOCK
from coopnode.protocol.catalog.replica_modes import ReplicaMode, accept_all_collections
from coopnode.protocol.catalog.trie import SubtreeSummary

pytestmark = pytest.mark.quick


ME = bytes(20)
ANNA = b"a" * 20
BERT = b"b" * 20
BERLIN: dict[str, Any] = {"country": "DE", "place": {"lat_e7": 525_200_000, "lon_e7": 134_050_000}}
STATE = {LISTING: SubtreeSummary(100, 1, b""), STOCK: SubtreeSummary(90, 1, b""), PROFILE: SubtreeSummary(1, 1, b"")}


def get_wanted_collections(scope: ReplicaScope, author: bytes = ANNA, count: int = 191, **profile: Any) -> set[str]:
    wants = scope.get_collection_filter(author, count, profile)
    return {name for name, signed in STATE.items() if wants(name, signed)}


def make_scope(**options: Any) -> ReplicaScope:
    return ReplicaScope(ME, ReplicaMode.SCOPED, **options)


def test_full_wants_everything_and_light_no_products() -> None:
    full = ReplicaScope(ME)
    light = ReplicaScope(ME, ReplicaMode.LIGHT)
    assert full.get_collection_filter(ANNA, 10**9, {}) is accept_all_collections
    assert get_wanted_collections(light) == {PROFILE}


@pytest.mark.parametrize("replica", list(ReplicaMode))
def test_own_catalog_is_always_stored_in_full(replica: ReplicaMode) -> None:
    scope = ReplicaScope(ME, replica, members=frozenset(), collections=frozenset({STOCK}), max_records=0)
    assert scope.get_collection_filter(ME, 10**9, {}) is accept_all_collections


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, {LISTING, STOCK, PROFILE}),
        ({"members": frozenset({ANNA})}, {LISTING, STOCK, PROFILE}),
        ({"members": frozenset({BERT})}, {PROFILE}),
        ({"members": frozenset()}, {PROFILE}),
        ({"collections": frozenset({STOCK})}, {STOCK, PROFILE}),
        ({"members": frozenset({BERT}), "collections": frozenset({STOCK})}, {PROFILE}),
        ({"regions": (ReplicaRegion("DE"),)}, {LISTING, STOCK, PROFILE}),
        ({"regions": (ReplicaRegion("FR"),)}, {PROFILE}),
        ({"regions": (ReplicaRegion("FR"), ReplicaRegion("DE"))}, {LISTING, STOCK, PROFILE}),
        ({"members": frozenset({ANNA}), "regions": (ReplicaRegion("FR"),)}, {LISTING, STOCK, PROFILE}),
        ({"max_records": 191}, {LISTING, STOCK, PROFILE}),
        ({"max_records": 190}, {PROFILE}),
    ],
)
def test_scope_selects_collections(options: dict[str, Any], expected: set[str]) -> None:
    assert get_wanted_collections(make_scope(**options), **BERLIN) == expected


def test_understated_record_count_does_not_bypass_limit() -> None:
    assert get_wanted_collections(make_scope(max_records=95), count=5) == {STOCK, PROFILE}


def test_oversized_profile_collection_is_not_stored() -> None:
    wants = make_scope(members=frozenset()).get_collection_filter(ANNA, 5, {})
    assert wants(PROFILE, SubtreeSummary(16, 1, b""))
    assert not wants(PROFILE, SubtreeSummary(17, 1, b""))


def test_members_only_collections_are_stored_in_any_scope() -> None:
    wants = make_scope(members=frozenset()).get_collection_filter(ANNA, 10**9, {})
    assert all(
        wants(name, SubtreeSummary(9_000, 1, b""))
        for name in ("account", "journal", "cost", "discount", "guide", "brand-license", "policy", "section")
    )
    assert not wants("account", SubtreeSummary(10**6, 1, b"")), "the size limit protects small nodes"
    assert not wants("guide", SubtreeSummary(1, 10**7, b""))


def test_region_is_a_country_or_a_circle() -> None:
    assert parse_region(" de ") == ReplicaRegion("DE")
    assert parse_region("52.52, 13.40, 30") == ReplicaRegion(latitude=52.52, longitude=13.40, radius_km=30)
    assert parse_region("52.52,13.40,1").contains_profile(BERLIN)
    assert not parse_region("48.14,11.58,500").contains_profile(BERLIN)
    assert parse_region("48.14,11.58,510").contains_profile(BERLIN)
    assert not parse_region("52.52,13.40,30").contains_profile({"country": "DE"})
    assert not parse_region("DE").contains_profile({})
    # Distances work across the date line and at the poles.
    assert haversine_m(GeoPointE7(0, 1_799_000_000), GeoPointE7(0, -1_799_000_000)) == pytest.approx(22_200, abs=100)
    assert haversine_m(GeoPointE7(900_000_000, 0), GeoPointE7(900_000_000, 1_800_000_000)) == 0


@pytest.mark.parametrize(
    "text", ["", "Germany", "52.5,13.4", "91,0,5", "0,181,5", "0,0,0", "0,0,-1", "a,b,c", "0,0,nan"]
)
def test_invalid_region_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="is not a region: use a two-letter country code"):
        parse_region(text)


def test_members_are_resolved_by_name_or_id_prefix() -> None:
    names = {ANNA: "Harbour Tools", BERT: "Mill Street Bakery"}
    ids = [ANNA, BERT]
    assert resolve_member_names(["harbour tools ", "626262"], ids, names) == (frozenset(ids), [])
    assert resolve_member_names([ANNA.hex()], ids, names) == (frozenset({ANNA}), [])
    assert resolve_member_names(["harbour", "61616", "ff" * 20], ids, names)[0] == frozenset()


def test_unknown_or_ambiguous_member_name_is_reported() -> None:
    names = {ANNA: "Tools", BERT: "Tools"}
    _, problems = resolve_member_names(["Tools", "Bakery"], [ANNA, BERT], names)
    assert problems == [
        "'Tools' matches 2 members: use an ID prefix instead (616161616161, 626262626262)",
        "no known member has the name or ID prefix 'Bakery'",
    ]
