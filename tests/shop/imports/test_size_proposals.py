"""Pack sizes from titles, and loose goods priced per 100 g."""

from __future__ import annotations

import pytest

from coopnode.shop.imports import runner
from coopnode.shop.imports.product_grid import ProductTarget
from coopnode.shop.imports.size_proposals import find_title_content
from tests.shop.imports.importing_shop import ImportingShop
from tests.support.grids import GridSession
from tests.support.members import InMemoryCoop

OPTIONS = runner.ImportOptions("EUR")
GOODS = """sku;title;unit;price
bread;Dinkelbrot 750 g;Stück;5,20
beer;Landbier 20 x 0,5 l;Kiste;19,90
crate;Pils 0,5 l;Kiste;17,90
bucket;Eimer 10 l;Stück;3,00
barrel;Regenfass 200 l;Stück;40,00
cheese;Ziegenkäse;100 g;3,29
tea;Tee;100 g;4,00
"""


def list_sizes(shop: ImportingShop) -> dict[str, str]:
    fields = "unit", "pack_milli", "quantity_step", "weight_tolerance_bp"
    return {
        sku: " ".join(str(listing[name]) for name in fields if name in listing)
        for sku, listing in shop.get_listings().items()
    }


def import_in_grid(shop: ImportingShop, text: str, form: dict[str, str]) -> None:
    data_dir = shop.context.data_dir
    session = GridSession(data_dir, ProductTarget(data_dir, OPTIONS, "DE", 0), text.encode())
    session.correct(form)
    draft = session.draft
    assert runner.run_import(shop.execute, data_dir, draft.file, OPTIONS, lambda _: True, table=draft.table).is_imported


@pytest.mark.parametrize(
    ("title", "unit", "pack_milli"),
    [("Saft 1 l", "MLT", 1_000_000), ("Wein 0,375l x 6", "LTR", 2_250), ("Milch 3,5 % 500 ml", "MLT", 500_000)],
)
def test_title_content(title: str, unit: str, pack_milli: int) -> None:
    assert find_title_content(title) == {"unit": unit, "pack_milli": pack_milli}


def test_unclear_titles_give_no_content() -> None:
    titles = (
        "Mehl 1.000 g", "Huhn 1-2 kg", "Käse ca. 200 g", "Papier 80 g/m²", "Sahne 1/2 l", "Cola 6er 0,33 l",
        "Router 5G", "Tee 4 x 20 x 2 g", "Pils Kasten 0,5 l", "Gurken 720 ml, 360 g",
    )  # fmt: skip
    assert list(filter(find_title_content, titles)) == []


def test_proposals_can_be_switched_and_survive_the_next_import(net: InMemoryCoop) -> None:
    shop = ImportingShop(net)
    import_in_grid(shop, GOODS, {"setting-content:barrel": "no", "setting-loose:tea": "no"})
    sizes = {
        "bread": "GRM 750000",
        "beer": "LTR 10000",
        "crate": "XCR",
        "bucket": "C62",
        "barrel": "C62",
        "cheese": "GRM 100000 0.01 1000",
        "tea": "GRM 100000",
    }
    assert list_sizes(shop) == sizes
    import_in_grid(shop, GOODS, {"setting-content": "no", "setting-content:barrel": "yes", "setting-loose:tea": "yes"})
    assert list_sizes(shop) == sizes
    outcome = shop.import_text(GOODS.replace("750 g", "500 g"), confirm=True)
    assert "bread (from 750 g to 500 g)" in str(outcome.questions[-1])


def test_nothing_is_assumed_unseen(net: InMemoryCoop) -> None:
    shop = ImportingShop(net)
    assert "Check the rows" in " ".join(map(str, shop.import_text(GOODS, has_grid=True).questions))
    assert shop.import_text(GOODS).is_imported
    assert list_sizes(shop).items() >= {"bread": "C62", "cheese": "GRM 100000"}.items()


def test_named_cereal_and_weight_in_pounds(net: InMemoryCoop) -> None:
    shop = ImportingShop(net)
    shop.import_text("sku;title;Allergene;Weight (lb)\nbread;Brot;Roggen;2", confirm=True)
    bread = shop.get_listings()["bread"]
    assert (bread["allergens"], bread["attributes"], bread["weight_g"]) == (["gluten"], {"Allergene": "Roggen"}, 907)
