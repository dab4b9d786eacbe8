"""What plans buy for real list lines from whole real catalogs: `python -m benchmarks.list_purchases DIRECTORY`.

The directory holds these files, all but the last from GitHub:

- `rewe.csv`: `data/schleswig-holstein.csv` of L480/rewe-price-data
- `aldi.csv`: `data/processed/aldi_products_detailed.csv` of stiles/aldi
- `produits.csv`, `categories.csv`, `supermarket_products.csv`: the Leclerc `dataFolder` of Minifixio/coemplettes
- `wholefoods.csv`, `aldi_products.csv`: from atehe/stores_scraper. The latter is the non-food range of ALDI UK.
- `aldi_au.csv`: `aldi_products.csv` of kaydepage/groceryScraper, which is ALDI Australia without categories
- `train.csv`: as for `benchmarks.home_depot`. It has no prices, so they are derived from the product numbers.

The lines are random samples of KitchenOwl's and Bring's item names, of recipe lines and of Home Depot's queries.
Only the held-out lines use ALDI Australia.
"""

from __future__ import annotations

import argparse
import csv
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benchmarks.matching import open_shop
from coopnode.modules.shopping.match_models import LineMatch
from coopnode.modules.shopping.parser.parse import parse_line
from coopnode.node.catalog.search.tokenizer import fold_text

CATALOG_LANGUAGES = {
    "rewe": "de",
    "leclerc": "fr",
    "home_depot": "en",
    "aldi": "en",
    "whole_foods": "en",
    "aldi_uk": "en",
    "aldi_au": "en",
}
_ALDI_PROMOTIONS = ("Featured", "Mother's Day", "BBQ & Picnic", "Healthy Living")


@dataclass(frozen=True, slots=True)
class JudgedLine:
    """A list line with the patterns that tell its right products."""

    text: str
    required: str
    forbidden: str = "^$"

    def accepts(self, listing: Mapping[str, Any]) -> bool:
        """Return whether the listing is a right product for the line."""
        text = fold_text(f"{listing['title']} @{'/'.join(listing.get('category', ()))}")
        return bool(re.search(self.required, text)) and not re.search(self.forbidden, text)


def load_lines(catalog: str, *, held_out: bool) -> list[JudgedLine]:
    """Return a catalog's development lines or its held-out lines."""
    name = "list_lines_held_out.txt" if held_out else "list_lines.txt"
    text = (Path(__file__).parent / "datasets" / name).read_text("utf-8")
    rows = text.partition(f"[{catalog}]\n")[2].partition("\n[")[0].splitlines()
    return [JudgedLine(*row.split(";")) for row in rows]


def load_listings(directory: Path, catalog: str) -> list[dict[str, Any]]:
    """Return one listing for each distinct title of a catalog."""
    listings: dict[str, dict[str, Any]] = {}
    for title, brand, category, price in _iter_products(directory, catalog):
        fields = {
            "title": " ".join(re.sub("[\x7f-\x9f]", "", title).split()),
            "brand": "" if brand in ("None", "#", "N/A") else brand.strip(),
            "category": [name.strip() for name in dict.fromkeys(category) if name],
            "price_minor": round(100 * float(re.sub(r"[^\d.]", "", price) or 1)),
            "language": CATALOG_LANGUAGES[catalog],
        }
        listings.setdefault(title, {name: value for name, value in fields.items() if value})
    return [listing for listing in listings.values() if "title" in listing]


def _iter_products(directory: Path, catalog: str) -> Iterator[tuple[str, str, list[str], str]]:
    def read(name: str, delimiter: str = ",", encoding: str = "utf-8") -> list[dict[str, str]]:
        with (directory / f"{name}.csv").open(encoding=encoding, newline="") as file:
            return list(csv.DictReader(file, delimiter=delimiter))

    if catalog == "rewe":
        yield from ((row["name"], row["brand"], [row["category"]], row["price"]) for row in read("rewe"))
    elif catalog == "aldi":  # A product has a row for each category. The most specific regular one counts.
        rows = [(row, [row["mainCategoryName"], row["categoryName"]]) for row in read("aldi")]
        for row, path in sorted(rows, key=lambda pair: (pair[1][0] in _ALDI_PROMOTIONS, -len(set(pair[1])))):
            yield row["name"], row["brandName"], path, row["formattedPrice"]
    elif catalog == "whole_foods":
        for row in read("wholefoods"):
            yield row["name"], row["brand"], [row["category"], row["subcategory"]], row["regular_price"]
    elif catalog == "aldi_uk":
        for row in read("aldi_products"):
            if row["Category Shopping Group"] == "Shop by Category" and "Wine" not in row["Subcategory"]:
                yield row["Name"], "", [row["Subcategory"]], row["Price"].partition(" ")[0]
    elif catalog == "aldi_au":
        yield from ((row["Name"], "", [], row["Price"]) for row in read("aldi_au"))
    elif catalog == "leclerc":
        names = {row["ID"]: row["Nom"] for row in read("categories", ";")}
        prices = {row["ID"]: row["Prix"] for row in read("supermarket_products", ";")}
        for row in read("produits", ";"):
            yield (
                f"{row['Nom']} {row['Qtt'].strip('#')}",
                row["Marque"],
                [names.get(row["IDCat"], "")],
                prices[row["ID"]],
            )
    else:
        for row in read("train", encoding="latin-1"):
            yield row["product_title"], "", [], str(1 + int(row["product_uid"]) % 97)


def judge_match(line: JudgedLine, match: LineMatch, *, is_sold: bool) -> Counter[str]:
    """Count the outcome of one line. `offered` means bought rightly, or among the first three choices."""
    bought = match.cheapest_product
    is_right = any(line.accepts(product.best_offer.listing) for product in ([bought] if bought else match.choices[:3]))
    return Counter(
        lines=1,
        wrong=int(bought is not None and not is_right),
        sold=int(is_sold),
        unasked=int(bought is not None and is_right),
        offered=int(is_right),
    )


def main() -> None:
    """Run the command."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.list_purchases", description=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--held-out", action="store_true", help="use the held-out lines")
    options = parser.parse_args()
    total: Counter[str] = Counter()
    for catalog in CATALOG_LANGUAGES:
        if lines := load_lines(catalog, held_out=options.held_out):
            listings = load_listings(options.directory, catalog)
            counts = Counter[str]()
            with open_shop(listings) as shop:
                for line in lines:
                    is_sold = any(map(line.accepts, listings))
                    if parsed := parse_line(line.text):
                        counts += judge_match(line, shop.match_line(parsed), is_sold=is_sold)
                    else:  # Taken for a heading or greeting, so nothing is bought.
                        counts.update(lines=1, sold=int(is_sold))
            print(f"{catalog}, {len(listings)} listings: {dict(counts)}")
            total += counts
    for name, base in (("wrong", "lines"), ("unasked", "sold"), ("offered", "sold")):
        print(f"{name}: {total[name]} of {total[base]} ({total[name] / total[base]:.1%})")


if __name__ == "__main__":
    main()
