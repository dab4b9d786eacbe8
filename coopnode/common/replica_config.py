"""Replication scope: which parts of other members' catalogs this node stores.

A node is a full replica (stores everything), a light replica (no other member's listings or stock) or a scoped replica.
A scoped replica stores the members selected by either the `members` or the `regions` setting, or all if neither is set.
`collections` selects record types, and `max_records` excludes large catalogs. Every node stores its own catalog in
full, and the small collections of all members, such as profiles, shipping methods, guides and treasury records.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from msgspec import Struct

from coopnode.common.distances import GeoPointE7, haversine_m
from coopnode.protocol.catalog.records import LISTING, MEMBERS_ONLY_COLLECTIONS, PROFILE, STOCK
from coopnode.protocol.catalog.replica_modes import CollectionFilter, ReplicaMode, accept_all_collections
from coopnode.protocol.catalog.trie import SubtreeSummary
from coopnode.protocol.limits import LEAF_ENTRIES

MAX_PROFILE_RECORDS = LEAF_ENTRIES
"""Record limit for a profile that is stored although out of scope. A valid profile is a single record."""
MAX_MEMBERS_RECORDS = 65_536
"""Record limit for a members-only collection that is stored although out of scope.

Enough for about five years of trade with a thousand members.
"""
MAX_SHARED_BYTES = 4 * 1024 * 1024
"""Size limit for any other collection that is stored although out of scope."""
_COUNTRY_PATTERN = re.compile("[A-Za-z]{2}")
_ID_PREFIX_PATTERN = re.compile("[0-9a-f]{6,40}")
"""A member ID prefix."""


class ReplicaRegion(Struct, frozen=True):
    """A country, or the area within `radius_km` of a point given in degrees."""

    country: str = ""
    latitude: float = 0.0
    longitude: float = 0.0
    radius_km: float = 0.0

    def contains_profile(self, profile: Mapping[str, Any]) -> bool:
        """Return whether a member's profile places it in this region."""
        if self.country:
            return str(profile.get("country", "")).upper() == self.country
        place = profile.get("place")
        if place is None:
            return False
        center = GeoPointE7(round(self.latitude * 1e7), round(self.longitude * 1e7))
        return haversine_m(center, GeoPointE7(place["lat_e7"], place["lon_e7"])) <= self.radius_km * 1_000


def parse_region(text: str) -> ReplicaRegion:
    """Parse "DE" or "52.52,13.40,30" (latitude, longitude, radius in km). Raises ValueError."""
    if _COUNTRY_PATTERN.fullmatch(text.strip()):
        return ReplicaRegion(country=text.strip().upper())
    try:
        latitude, longitude, radius_km = (float(part) for part in text.split(","))
        if abs(latitude) <= 90 and abs(longitude) <= 180 and 0 < radius_km <= 20_040:
            return ReplicaRegion(latitude=latitude, longitude=longitude, radius_km=radius_km)
    except ValueError:
        pass
    raise ValueError(
        f"{text!r} is not a region: use a two-letter country code such as DE, or latitude, longitude and radius "
        "in kilometers such as 52.52,13.40,30"
    )


class ReplicaScope(Struct, frozen=True):
    """Which members' catalogs, and which record types, this node stores. None in a field means no restriction."""

    own_id: bytes
    replica: ReplicaMode = ReplicaMode.FULL
    members: frozenset[bytes] | None = None
    collections: frozenset[str] | None = None
    regions: tuple[ReplicaRegion, ...] | None = None
    max_records: int | None = None

    def get_collection_filter(self, author: bytes, record_count: int, profile: Mapping[str, Any]) -> CollectionFilter:
        """Return a predicate that selects which collections (record types) of a member's catalog to store."""
        if author == self.own_id or self.replica is ReplicaMode.FULL:
            return accept_all_collections
        if self.replica is ReplicaMode.LIGHT:
            return _is_always_replicated
        max_records = self.max_records
        collections = self.collections
        if not self._is_selected(author, profile) or (max_records is not None and record_count > max_records):
            return _is_always_replicated
        if collections is None and max_records is None:
            return accept_all_collections

        def is_wanted(name: str, summary: SubtreeSummary) -> bool:
            # Check each collection's count too: a head may understate the size of its state.
            fits = max_records is None or summary.count <= max_records
            return (fits and (collections is None or name in collections)) or _is_always_replicated(name, summary)

        return is_wanted

    def _is_selected(self, author: bytes, profile: Mapping[str, Any]) -> bool:
        if self.members is None and self.regions is None:
            return True
        return author in (self.members or ()) or any(region.contains_profile(profile) for region in self.regions or ())


def _is_always_replicated(name: str, summary: SubtreeSummary) -> bool:
    if name in MEMBERS_ONLY_COLLECTIONS:
        return summary.count <= MAX_MEMBERS_RECORDS
    if name == PROFILE:
        return summary.count <= MAX_PROFILE_RECORDS
    return name not in (LISTING, STOCK) and summary.size <= MAX_SHARED_BYTES


def resolve_member_names(
    entries: Sequence[str], ids: Iterable[bytes], names: Mapping[bytes, str]
) -> tuple[frozenset[bytes], list[str]]:
    """Resolve member names and ID prefixes. Return the member IDs, and a message for each that is unresolved."""
    member_ids = sorted(ids)
    resolved: set[bytes] = set()
    problems = []
    for text in entries:
        query = text.strip().casefold()
        matches = [member_id for member_id in member_ids if names.get(member_id, "").casefold() == query]
        if not matches and _ID_PREFIX_PATTERN.fullmatch(query):
            matches = [member_id for member_id in member_ids if member_id.hex().startswith(query)]
        if len(matches) == 1:
            resolved.add(matches[0])
        elif matches:
            listing = ", ".join(member_id.hex()[:12] for member_id in matches)
            problems.append(f"'{text}' matches {len(matches)} members: use an ID prefix instead ({listing})")
        else:
            problems.append(f"no known member has the name or ID prefix '{text}'")
    return frozenset(resolved), problems
