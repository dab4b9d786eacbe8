"""Towns and postal codes that the operator has imported, for locating buyers."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import NamedTuple

from coopnode.node.storage.rows import StoredIn, build_insert
from coopnode.node.storage.table import Table

MAX_RESULTS = 5_000


@StoredIn("places", key="search_key, country, postcode, name, region")
class PlaceRow(NamedTuple):
    """A postal code area under one of its search keys. Coordinates are degrees times 10^7."""

    search_key: str
    country: str
    postcode: str
    name: str
    region: str
    """The code of the state or province, as the source file has it."""
    lat_e7: int
    lon_e7: int


class PlaceTable(Table):
    """Access to the `places` table."""

    def add(self, rows: Iterable[PlaceRow]) -> None:
        """Store places. Of rows that differ only in their coordinates, the first is kept."""
        self._execute_many(f"{build_insert('places', PlaceRow._fields)} ON CONFLICT DO NOTHING", rows)

    def delete_country(self, country: str) -> None:
        """Delete all places of a country."""
        self._execute("DELETE FROM places WHERE country = ?", (country,))

    def find(self, search_keys: Collection[str]) -> list[PlaceRow]:
        """Return up to `MAX_RESULTS` places for each of the keys."""
        clauses = "WHERE search_key = ? ORDER BY country, postcode, name, region LIMIT ?"
        return [place for key in search_keys for place in self._select(PlaceRow, clauses, (key, MAX_RESULTS))]

    def is_empty(self) -> bool:
        """Return whether no places have been imported."""
        return not self._exists("SELECT 1 FROM places LIMIT 1")

    def count_postcodes(self) -> dict[str, int]:
        """Return the number of postal codes by country."""
        sql = "SELECT country, count(DISTINCT postcode) FROM places GROUP BY country ORDER BY country"
        return dict(self._execute(sql).fetchall())
