"""The imported places: operations to manage them, and the search for what a buyer typed."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from coopnode.common.errors import NotFoundError
from coopnode.common.regions import parse_country
from coopnode.modules.places.rpc_schemas import ImportPlaces, ListPlaces, PlaceCoverage, PostalArea, RemovePlaces
from coopnode.node.catalog.geocoding import DEGREE_E7, FoundPlace, split_words
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.places import PlaceRow

SOURCE = "GeoNames"
MAX_WORDS = 10
_UMLAUTS = str.maketrans({"ä": "ae", "ö": "oe", "ü": "ue", "Ä": "Ae", "Ö": "Oe", "Ü": "Ue"})


def import_places(tx: Transaction, _: NodeContext, request: ImportPlaces) -> PlaceCoverage:
    """Replace the places of the countries in a file."""
    for country in {area.country for area in request.areas}:
        tx.places.delete_country(country)
    tx.places.add(row for area in request.areas for row in _to_rows(area))
    return PlaceCoverage(tx.places.count_postcodes())


def remove_places(tx: Transaction, _: NodeContext, request: RemovePlaces) -> PlaceCoverage:
    """Delete a country's places. Raises NotFoundError if none were imported."""
    counts = tx.places.count_postcodes()
    country = request.country if request.country in counts else parse_country(request.country)
    if counts.pop(country, None) is None:
        raise NotFoundError("No places have been imported for {country}.", country=country)
    tx.places.delete_country(country)
    return PlaceCoverage(counts)


def list_places(tx: Transaction, _: NodeContext, _request: ListPlaces) -> PlaceCoverage:
    """Return the number of imported postal codes by country."""
    return PlaceCoverage(tx.places.count_postcodes())


def find_place(tx: Transaction, text: str, home: tuple[int, int] | None) -> FoundPlace | None:
    """Find a town, a postal code or an address that contains both.

    The place that explains most of the words wins. Among equals, it is the one nearest to `home` (degrees times
    10^7), so that "Neustadt" is the one in the co-op's area.
    """
    words = split_words(text)[-MAX_WORDS:]
    keys = {"".join(words[start:end]) for start in range(len(words)) for end in range(start + 1, len(words) + 1)}
    rows = {row._replace(search_key="") for row in tx.places.find(sorted(keys))}
    scored = [(score, row) for row in rows if (score := _score(row, words))]
    if not scored:
        return None
    best_score = max(score for score, _ in scored)
    candidates = [row for score, row in scored if score == best_score]
    best = min(candidates, key=lambda row: (_get_distance_e7(row, home), len(row.name), row))
    if _find_run(words, _to_key(best.postcode)):
        return FoundPlace(best.lat_e7, best.lon_e7, f"{best.postcode} {best.name}, {best.country}", SOURCE)
    town = [row for row in candidates if (row.country, row.region, row.name) == (best.country, best.region, best.name)]
    near = [row for row in town if _get_distance_e7(row, (best.lat_e7, best.lon_e7)) < DEGREE_E7 / 2]
    lat_e7 = sum(row.lat_e7 for row in near) // len(near)
    lon_e7 = sum(row.lon_e7 for row in near) // len(near)
    return FoundPlace(lat_e7, lon_e7, f"{best.name}, {best.country}", SOURCE)


def _to_key(text: str) -> str:
    return "".join(split_words(text))


def _list_spellings(name: str) -> list[list[str]]:
    """Return the words of each way to write a name: "Zürich" is also "Zuerich", and "Biel/Bienne" either part."""
    names = (name, *name.split("/"))
    return [split_words(text) for text in dict.fromkeys((*names, *(text.translate(_UMLAUTS) for text in names)))]


def _list_name_keys(name: str) -> set[str]:
    """Return the keys of a name and of its leading words, such as "frankfurt" for Frankfurt am Main."""
    return {"".join(words[:end]) for words in _list_spellings(name) for end in range(1, len(words) + 1)}


def _to_rows(area: PostalArea) -> Iterator[PlaceRow]:
    for key in (_to_key(area.postcode), *_list_name_keys(area.name)):
        yield PlaceRow(key, area.country, area.postcode, area.name, area.region, area.lat_e7, area.lon_e7)


def _find_run(words: Sequence[str], key: str) -> set[int]:
    """Return the indexes of the last run of words that spells `key`, or an empty set."""
    if key not in "".join(words):
        return set()
    runs = (range(start, end) for start in reversed(range(len(words))) for end in range(start + 1, len(words) + 1))
    return next((set(run) for run in runs if "".join(words[run.start : run.stop]) == key), set())


def _score(row: PlaceRow, words: Sequence[str]) -> tuple[int, bool] | None:
    """Return how many words a place explains and whether its whole name occurs, or None if it is no match."""
    postcode = _find_run(words, _to_key(row.postcode))
    name = max((_find_run(words, key) for key in sorted(_list_name_keys(row.name))), key=len, default=set())
    qualifiers = {index for index, word in enumerate(words) if word in (row.country.lower(), row.region.lower())}
    explained = postcode | name | qualifiers
    rest = [word for index, word in enumerate(words) if index not in explained]
    # A street may precede a postal code with its town. Files have only the first part of "SW1A 1AA" or "10001-1234".
    is_longer_postcode = 0 in postcode and not any(map(str.isalpha, rest))
    if rest and not (postcode and name) and not is_longer_postcode:
        return None
    return len(explained), any(_find_run(words, "".join(spelling)) for spelling in _list_spellings(row.name))


def _get_distance_e7(row: PlaceRow, point: tuple[int, int] | None) -> float:
    """Return an approximate distance in degrees of latitude times 10^7, or 0 without a point."""
    if point is None:
        return 0
    return math.hypot(row.lat_e7 - point[0], (row.lon_e7 - point[1]) * math.cos(math.radians(point[0] / DEGREE_E7)))


OPERATIONS = (
    mutation(ImportPlaces, import_places),
    mutation(RemovePlaces, remove_places),
    query(ListPlaces, list_places),
)
