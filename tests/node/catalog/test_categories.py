"""The category tree, and the automatic mapping of sellers' categories onto it."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.catalog.categories import tree
from coopnode.node.catalog.categories.classifier import classify_category, classify_listing

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("category", "title", "expected"),
    [
        ("Lebensmittel > Mehl > Weizen", "Type 405", "food/baking"),
        ("Épicerie > Farines", "T55", "food/baking"),
        ("Food, Beverages & Tobacco > Beverages > Coffee", "House blend", "food/drinks/hot"),
        ("Hardware > Fasteners > Bolts", "M8", "hardware/fasteners"),
        ("Hardware > Nuts", "M8", "hardware/fasteners"),
        ("Groceries > Nuts", "Cashews", "food/snacks"),
        ("Nuts", "Assorted", ""),
        ("Garden > Tools", "No. 3", "garden/tools"),
        ("Garden > Seeds > Vegetable seeds", "Tomato", "garden/plants"),
        ("Home & Garden > Kitchen & Dining", "No. 3", "home/kitchen"),
        ("Sporting Goods > Cycling > Helmets", "Rondo", "sports/cycling/accessories"),
        ("Apparel & Accessories > Clothing > Shirts & Tops", "Varsity", "clothing/tops"),
        ("Bürobedarf > Kugelschreiber", "Blau", "office/writing"),
        ("Books > Wine", "Atlas of wine", "media"),
        ("Sale > New", "Something", ""),
        ("Hardware", "Claw hammer, 500 g", "hardware/handtools"),
        ("", "Wheat flour 1 kg", "food/baking"),
        ("", "Weizenmehl Type 405, 1 kg", "food/baking"),
        ("", "Chocolate milk", "food/dairy"),
        ("", "Milk chocolate", "food/snacks"),
        ("", "Battery for drill", "electrical/batteries"),
        ("", "Cheese grater", ""),
        ("", "12 345", ""),
    ],
)
def test_listing_is_mapped_where_that_is_clear(category: str, title: str, expected: str) -> None:
    assert "/".join(classify_listing(tuple(filter(None, category.split(" > "))), title)) == expected


def test_french_title_starts_with_its_noun() -> None:
    assert classify_listing((), "Farine de blé T55", "fr") == ("food", "baking")
    assert classify_listing((), "Râpe à fromage", "fr") == ()


def test_sellers_choice_wins_and_covers_subcategories() -> None:
    mappings = {("Tools",): ("garden",), ("Tools", "Odd"): ("crafts",)}
    assert classify_category(("Tools",), mappings) == ("garden",)
    assert classify_category(("Tools", "Spades"), mappings) == ("garden", "tools")
    assert classify_listing(("Tools", "Odd", "Spades"), "Hammer", "", mappings) == ("crafts",)


def test_every_category_is_found_by_its_own_labels() -> None:
    default = tree.get_default_tree()
    for category in default:
        for language in tree.LANGUAGES:
            names = tuple(ancestor.get_label(language) for ancestor in default.list_ancestors(category.path))
            assert classify_category(names) == category.path, names


def test_votes_add_rename_and_remove_categories() -> None:
    changed = tree.build_tree(
        {
            "category_food_cheese": "Cheese||Fromage",
            "category_garden": "Yard|Hof|Cour",
            "category_sports": "",
            "category_sports_golf": "Golf",
            "category_No/good": "Ignored",
        }
    )
    labels = {category.id: [category.get_label(code) for code in ("en", "de-CH", "fr")] for category in changed}
    assert labels["food/cheese"] == ["Cheese", "Cheese", "Fromage"]
    assert labels["garden"] == ["Yard", "Hof", "Cour"]
    assert "garden/tools" in labels
    assert [name for name in labels if name.startswith(("sports", "No"))] == []


@pytest.mark.parametrize(
    ("name", "value"),
    [("Food", "A"), ("food__x", "A"), ("nothing_x", "A"), ("nothing", ""), ("food", "|Essen"), ("food", "A|B|C|D")],
)
def test_change_without_effect_is_rejected(name: str, value: str) -> None:
    with pytest.raises(InvalidInputError):
        tree.check_change(tree.get_default_tree(), tree.parse_parameter(f"category_{name}", value))
