"""What is proposed for real list lines from whole real catalogs: `python -m benchmarks.list_purchases DIRECTORY`.

The directory holds these files, all but the last from GitHub:

- `rewe.csv`: `data/schleswig-holstein.csv` of L480/rewe-price-data
- `aldi.csv`: `data/processed/aldi_products_detailed.csv` of stiles/aldi
- `produits.csv`, `categories.csv`, `supermarket_products.csv`: the Leclerc `dataFolder` of Minifixio/coemplettes
- `wholefoods.csv`, `aldi_products.csv`: from atehe/stores_scraper. The latter is the non-food range of ALDI UK.
- `aldi_au.csv`: `aldi_products.csv` of kaydepage/groceryScraper, which is ALDI Australia without categories
- `train.csv`: as for `benchmarks.home_depot`. It has no prices, so they are derived from the product numbers.

The lines are random samples of KitchenOwl's and Bring's item names, of recipe lines and of Home Depot's queries.
Only the held-out lines use ALDI Australia. Each catalog is sold by one seller, and then dealt out among six.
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
SELLER_COUNTS = (1, 6)
SHARES = {
    "the proposal is right": ("right", "sold"),
    "the first product shown is right": ("first", "sold"),
    "one of the first three is right": ("among_three", "sold"),
    "unsold lines stay empty": ("empty", "unsold"),
    "proposals are marked as doubtful": ("doubtful", "proposed"),
    "proposals are wrong and unmarked": ("unmarked", "proposed"),
}
"""The counts of `judge_match` to divide. An empty line shows its alternatives, but none is selected."""
_ALDI_PROMOTIONS = ("Featured", "Mother's Day", "BBQ & Picnic", "Healthy Living")


@dataclass(frozen=True, slots=True)
class JudgedLine:
    """A list line with the patterns that tell its right products."""

    text: str
    required: str
    forbidden: str = "^$"

    def accepts(self, listing: Mapping[str, Any]) -> bool:
        """Return whether the listing is a right product for the line."""
        return self.accepts_text(_describe_listing(listing))

    def accepts_text(self, text: str) -> bool:
        """Return the same for a listing's folded "title @category"."""
        return bool(re.search(self.required, text)) and not re.search(self.forbidden, text)


def _describe_listing(listing: Mapping[str, Any]) -> str:
    return fold_text(f"{listing['title']} @{'/'.join(listing.get('category', ()))}")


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


def judge_match(line: JudgedLine, match: LineMatch | None, *, is_sold: bool) -> Counter[str]:
    """Count the outcome of one line. *match* is None if the line was taken for a heading or greeting."""
    proposed = match.acceptable_products[:1] if match else ()
    shown = (*proposed, *match.alternatives) if match else ()
    are_right = [line.accepts(product.best_offer.listing) for product in shown]
    is_doubtful = match is not None and match.is_doubtful
    outcomes = {
        "sold": is_sold,
        "unsold": not is_sold,
        "proposed": proposed,
        "right": proposed and are_right[0],
        "first": any(are_right[:1]),
        "among_three": any(are_right[:3]),
        "empty": not (is_sold or proposed),
        "doubtful": is_doubtful,
        "unmarked": proposed and not (are_right[0] or is_doubtful),
    }
    return Counter(name for name, applies in outcomes.items() if applies)


def judge_catalog(listings: list[dict[str, Any]], lines: list[JudgedLine]) -> Iterator[tuple[int, Counter[str]]]:
    """Yield each number of sellers with the outcomes of all lines."""
    texts = list(map(_describe_listing, listings))
    sold = {line for line in lines if any(map(line.accepts_text, texts))}
    for seller_count in SELLER_COUNTS:
        counts = Counter[str]()
        with open_shop(listings, seller_count) as shop:
            for line in lines:
                parsed = parse_line(line.text)
                counts += judge_match(line, shop.match_line(parsed) if parsed else None, is_sold=line in sold)
        yield seller_count, counts


def main() -> None:
    """Run the command."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.list_purchases", description=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--held-out", action="store_true", help="use the held-out lines")
    parser.add_argument("--skip", action="append", default=[], choices=CATALOG_LANGUAGES, help="leave a catalog out")
    options = parser.parse_args()
    totals = {seller_count: Counter[str]() for seller_count in SELLER_COUNTS}
    for catalog in CATALOG_LANGUAGES:
        if catalog not in options.skip and (lines := load_lines(catalog, held_out=options.held_out)):
            for seller_count, counts in judge_catalog(load_listings(options.directory, catalog), lines):
                print(f"{catalog}, sellers: {seller_count}, {dict(sorted(counts.items()))}")
                totals[seller_count] += counts
    for seller_count, total in totals.items():
        print(f"Sellers: {seller_count}")
        for label, (name, base) in SHARES.items():
            print(f"  {label}: {total[name]} of {total[base]} ({total[name] / max(total[base], 1):.1%})")


if __name__ == "__main__":
    main()
