"""Match real recipe lines against a grocery: `python -m benchmarks.recipe_matching CSV... [--held-out]`.

The files are the labeled `train/data/*/*.csv` of github.com/strangetom/ingredient-parser. Lines are split by their
SHA-256: an even first byte is for development, and an odd one is held out. The shop stocks the most frequent ingredient
names in packs of 500 g or, for liquids, 500 ml, so that similar products compete: "sugar", "brown sugar", "icing
sugar".

A line is *found* if the product that a plan would buy has its labeled name. Its *quantity* is right if the parser reads
one of its labeled amounts. Confidence is compared with how often a match has the labeled name, including for
lines whose ingredient is not in stock.
"""

from __future__ import annotations

import argparse
import csv
import hashlib
import math
import re
import unicodedata
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from fractions import Fraction
from itertools import combinations
from pathlib import Path

from benchmarks.matching import LabeledMatch, find_best_scores, open_shop
from coopnode.common.units import UNITS_BY_CODE
from coopnode.modules.shopping.match_scoring import MatchScore
from coopnode.modules.shopping.parser.models import LineQuantity
from coopnode.modules.shopping.parser.parse import parse_list
from coopnode.modules.shopping.recipe_lines import to_product_line

STOCK_SIZE = 600
_TOLERANCE = 0.02
_CONDITION_WORDS = frozenset({"fresh", "ripe", "cold", "warm", "boiling", "large", "small", "good", "quality"})
"""Words that the labels count as part of a name, although no shop sells a separate product for them."""
_LIQUID = re.compile(r"\b(?:oil|milk|cream|water|wine|vinegar|juice|stock|broth|sauce|rum|brandy|sherry)$")
_UNIT_SIZES = {
    name: size
    for size, names in (
        (1, "g gram gm ml milliliter millilitre"),
        (1_000, "kg kilogram l litre liter"),
        (28.35, "oz ounce"),
        (453.6, "lb pound"),
        (29.57, "floz"),
        (250, "cup c"),
        (15, "tbsp tablespoon tb"),
        (5, "tsp teaspoon"),
        (568.3, "pint pt"),
        (1_136.5, "quart qt"),
        (4_546, "gallon"),
    )
    for name in names.split()
}
"""In grams or milliliters, with the metric cup and imperial pint that the parser documents."""
_CONFIDENCE_BINS = ((0, 10), (10, 30), (30, 50), (50, 70), (70, 90), (90, 101))


@dataclass(frozen=True, slots=True)
class RecipeLine:
    """A line with its labels."""

    text: str
    name: str
    quantities: tuple[str, ...]
    units: tuple[str, ...]

    @property
    def digest(self) -> bytes:
        """The hash that assigns the line to a part of the data and orders samples."""
        return hashlib.sha256(self.text.encode()).digest()


def read_lines(paths: Sequence[Path]) -> list[RecipeLine]:
    """Return the distinct labeled lines of the files."""
    lines = {}
    for path in paths:
        with path.open(newline="", encoding="utf-8") as file:
            for row in csv.DictReader(file):
                if row["name"]:
                    units = row["unit"].lower().replace("fl oz", "floz").replace("fluid ounce", "floz").split()
                    name = " ".join(word for word in row["name"].lower().split() if word not in _CONDITION_WORDS)
                    lines[row["input"]] = RecipeLine(row["input"], name, tuple(row["quantity"].split()), tuple(units))
    return sorted(lines.values(), key=lambda line: line.digest[1:])


def normalize_name(name: str) -> str:
    """Reduce a name so that its plural and its spellings with and without spaces or accents are equal."""
    words = re.findall("[a-z]+", unicodedata.normalize("NFKD", name.lower()).encode("ascii", "ignore").decode())
    return "".join(re.sub("(?:ies|[iy]|es|e|s)$", "", word.replace("leaves", "leaf")) for word in words)


def is_decided_by_name(score: MatchScore) -> bool:
    """Return whether a different name proves a match wrong. It does not for a synonym or a variety."""
    comparison = score.comparison
    is_variety = comparison.doubts.get("extra_words") and not comparison.missing_words
    return not (score.is_plausible and (comparison.synonyms or is_variety))


def has_labeled_amount(line: RecipeLine, quantity: LineQuantity | None) -> bool | None:
    """Return whether *quantity* is one that the labels state, or None if they state none."""
    values = [value for text in line.quantities if (value := _parse_label(text)) is not None]
    if not values or len(values) < len(line.quantities):
        return None
    sizes = [_UNIT_SIZES[unit] for unit in line.units if unit in _UNIT_SIZES]
    if quantity is None:  # Right for "2 pinches" and a "3 cm piece", which are not amounts to buy.
        return not sizes and not {"pinch", "handful", "dash", "splash", "knob", "cm", "inch"}.isdisjoint(line.units)
    unit = UNITS_BY_CODE[quantity.unit]
    counts = values[: len(values) - len(sizes)]
    measured = values[len(values) - len(sizes) :]
    if line.units and line.units[0] in _UNIT_SIZES and len(values) > len(sizes) and "(" not in line.text[:4]:
        counts = counts + values[len(sizes) :]
        measured = values[: len(sizes)] if "x" not in line.text[:4] else measured
    amounts = [value * size for value, size in zip(measured, sizes, strict=False)]
    if unit.base_unit not in ("kg", "l"):
        return any(math.isclose(quantity.milli / 1_000, count, rel_tol=_TOLERANCE) for count in counts)
    # "1 cup plus 2 tbsp" and "1 lb 2 oz" add up, and "2 x 400 g" multiplies. The smaller part alone is wrong.
    sums = [first + second for first, second in combinations(amounts, 2) if first > 1.2 * second]
    parts = {second for first, second in combinations(amounts, 2) if first > 1.5 * second}
    expected = [amounts[0] * counts[0]] if amounts and counts and line.units[0] in _UNIT_SIZES else []
    expected += [*(set(amounts) - parts), *sums, *(amount * count for amount in amounts for count in counts[:1])]
    actual = quantity.milli * unit.micro / 1e6
    return any(math.isclose(actual, amount, rel_tol=_TOLERANCE) for amount in expected)


def _parse_label(text: str) -> float | None:
    """Parse a labeled number such as `2`, `1#1$2` (one and a half) or `2-3` (a range, whose upper end counts)."""
    whole, _, fraction = text.rstrip("x").rpartition("-")[2].partition("#")
    try:
        return float(Fraction(whole or 0) + Fraction(fraction.replace("$", "/") or 0))
    except (ValueError, ZeroDivisionError):
        return None


def format_calibration(matches: Sequence[LabeledMatch]) -> Iterator[str]:
    """Yield a reliability table and the expected calibration error for the top matches, and then for all."""
    for title, selection in (("top matches", [match for match in matches if not match.rank]), ("all shown", matches)):
        yield f"calibration, {title}:"
        yield from _format_reliability(selection)


def _format_reliability(matches: Sequence[LabeledMatch]) -> Iterator[str]:
    error = 0.0
    for low, high in _CONFIDENCE_BINS:
        if group := [match for match in matches if low <= match.score.confidence < high]:
            stated = sum(match.score.confidence for match in group) / len(group)
            observed = 100 * sum(match.is_correct for match in group) / len(group)
            error += abs(stated - observed) * len(group) / len(matches)
            yield f"  confidence {stated:5.1f} %, correct {observed:5.1f} % ({len(group)} matches)"
    yield f"  expected calibration error: {error:.1f} points"


def main() -> None:
    """Run the command."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.recipe_matching", description=__doc__)
    parser.add_argument("files", nargs="+", type=Path, metavar="CSV")
    parser.add_argument("--held-out", action="store_true", help="use the held-out lines")
    parser.add_argument("--lines", type=int, default=3_000, help="size of the sample")
    parser.add_argument("--failures", action="store_true", help="print the lines that fail")
    options = parser.parse_args()
    all_lines = read_lines(options.files)
    names = {normalize_name(line.name): line.name for line in all_lines}
    frequent = Counter(normalize_name(line.name) for line in all_lines if not re.search(r"\b(?:or|and)\b", line.name))
    stock = [key for key, _ in frequent.most_common(STOCK_SIZE) if key]
    listings = [
        {"title": f"{names[key].capitalize()} 500 {'ml' if _LIQUID.search(names[key]) else 'g'}", "language": "en"}
        for key in stock
    ]
    found = []
    quantities = []
    matches = []
    asked = 0
    with open_shop(listings) as shop:
        for line in [line for line in all_lines if line.digest[0] % 2 == options.held_out][: options.lines]:
            items = parse_list(line.text)
            matches += [
                LabeledMatch(score, stock[index] == normalize_name(line.name), rank)
                for rank, (index, score) in enumerate(find_best_scores(shop, items[0]) if items else ())
                if " or " not in line.name and is_decided_by_name(score)
            ]
            if normalize_name(line.name) not in stock:
                continue
            match = shop.match_line(items[0]) if len(items) == 1 else None
            product = (match.proposed_product or next(iter(match.choices), None)) if match else None
            asked += bool(match and match.choices)
            bought = product and stock[int(product.best_offer.listing["sku"])]
            found.append(bought == normalize_name(line.name))
            quantity = (items[0].quantity or to_product_line(items[0]).quantity) if items else None
            is_right = has_labeled_amount(line, quantity)
            quantities += [] if is_right is None else [is_right]
            if options.failures and (not found[-1] or is_right is False):
                print(f"{line.text} | {line.name} | {bought} | {is_right} {[(i.words, i.quantity) for i in items]}")
    print(f"found: {100 * sum(found) / len(found):.1f} % of {len(found)} lines whose ingredient is in stock")
    print(f"asked: {asked} of these lines, where the first choice counts")
    print(f"right quantity: {100 * sum(quantities) / len(quantities):.1f} % of the {len(quantities)} that state one")
    print(*format_calibration(matches), sep="\n")


if __name__ == "__main__":
    main()
