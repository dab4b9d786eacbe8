"""Importing GeoNames postal code files and finding places in them."""

from __future__ import annotations

import io
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.modules.places import gazetteer, geonames
from coopnode.modules.places.rpc_schemas import ImportPlaces, RemovePlaces
from coopnode.node.catalog.geocoding import FoundPlace
from tests.support.members import InMemoryCoop
from tests.support.places import PLACES_FILE, make_file
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


LUCERNE = (470_500_000, 83_000_000)
INNSBRUCK = (472_600_000, 114_000_000)


@pytest.fixture(scope="module")
def coop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[InMemoryCoop]:
    coop = InMemoryCoop(tmp_path_factory.mktemp("places"))
    coop.create_member("anna")
    import_file(coop, PLACES_FILE)
    yield coop
    coop.close()


def import_file(coop: InMemoryCoop, data: bytes) -> None:
    context = coop["anna"].context
    context.write(gazetteer.import_places, context, ImportPlaces(geonames.read_postal_areas(data)))


def find(coop: InMemoryCoop, text: str, home: tuple[int, int] | None = LUCERNE) -> FoundPlace | None:
    return coop["anna"].context.database.read(gazetteer.find_place, text, home)


@pytest.mark.parametrize(
    ("text", "label"),
    [
        ("6003", "6003 Luzern, CH"),
        ("luzern", "Luzern, CH"),
        ("CH-6004 Luzern", "6004 Luzern, CH"),
        ("Bahnhofstrasse 5, 6003 Luzern", "6003 Luzern, CH"),
        ("EMMENBRUCKE", "Emmenbrücke, CH"),
        ("Emmenbruecke", "Emmenbrücke, CH"),
        ("Biel", "Biel/Bienne, CH"),
        ("Bienne", "Biel/Bienne, CH"),
        ("St Gallen", "St. Gallen, CH"),
        ("Buchs", "Buchs AG, CH"),
        ("Buchs SG", "Buchs SG, CH"),
        ("Frankfurt", "Frankfurt am Main, DE"),
        ("6020 Innsbruck", "6020 Innsbruck, AT"),
        ("AT 6020", "6020 Innsbruck, AT"),
        ("sw1a 1aa", "SW1A London, GB"),
        ("10001-1234", "10001 New York, US"),
        ("New York, NY", "New York, US"),
    ],
)
def test_place_is_found(coop: InMemoryCoop, text: str, label: str) -> None:
    place = find(coop, text)
    assert place is not None
    assert place.label == label


@pytest.mark.parametrize("text", ["", "-", "Atlantis", "600", "London Road", "6003 Atlantis", "CH", "Apo", "\0%"])
def test_other_text_is_not_guessed(coop: InMemoryCoop, text: str) -> None:
    assert find(coop, text) is None


def test_town_is_the_center_of_its_postal_codes(coop: InMemoryCoop) -> None:
    assert find(coop, "Luzern") == FoundPlace(470_550_000, 83_050_000, "Luzern, CH", "GeoNames")


def test_ambiguous_code_is_the_one_near_the_coop(coop: InMemoryCoop) -> None:
    places = [find(coop, "6020", home) for home in (LUCERNE, INNSBRUCK)]
    assert [place and place.label for place in places] == ["6020 Emmenbrücke, CH", "6020 Innsbruck, AT"]


def test_import_replaces_only_its_countries(tmp_path: Path) -> None:
    coop = InMemoryCoop(tmp_path)
    coop.create_member("anna")
    import_file(coop, PLACES_FILE)
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w", zipfile.ZIP_DEFLATED) as writer:
        writer.writestr("readme.txt", "Longer than the data. " * 100)
        writer.writestr("CH.txt", make_file("CH|3011|Bern|BE|46.95|7.45", "CH|3011|Bern|BE|46.95|7.45"))
    import_file(coop, archive.getvalue())
    assert [bool(find(coop, name)) for name in ("Luzern", "Bern", "Innsbruck")] == [False, True, True]
    coverage = coop.run_operation("anna", rpc(RemovePlaces), country="Austria")
    assert coverage["postcode_counts"] == {"CH": 1, "DE": 1, "GB": 1, "US": 1}
    with pytest.raises(NotFoundError, match="No places have been imported for AT"):
        coop.run_operation("anna", rpc(RemovePlaces), country="AT")
    coop.close()


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"", "no places"),
        (b"sku,title\n", "Line 1 is not in the format"),
        (PLACES_FILE + make_file("CH|1|Nowhere||91|8"), "Line 15 is not"),
        (PLACES_FILE.decode().encode("latin-1"), "Line 4 is not"),
        (b"PK\x03\x04 cut off", "ZIP file cannot be read"),
    ],
    ids=["empty", "csv", "coordinates", "encoding", "zip"],
)
def test_invalid_file_is_rejected(data: bytes, message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        geonames.read_postal_areas(data)
