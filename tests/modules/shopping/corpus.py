"""Loaders for the hand-labeled shopping list corpora."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path

from coopnode.modules.shopping.parser.models import LineQuantity, ShoppingListLine
from coopnode.modules.shopping.parser.parse import parse_line

HERE = Path(__file__).parent


@dataclass(frozen=True, slots=True)
class LabeledLine:
    """A corpus line's expected and actual parse."""

    expected: ShoppingListLine
    parsed: ShoppingListLine | None

    @property
    def is_correct(self) -> bool:
        return self.parsed == self.expected


def load_labeled_lines(name: str) -> Iterator[LabeledLine]:
    """Parse every line of a corpus file. Quantity and pack size use the row's unit."""
    _, *rows = (HERE / name).read_text("utf-8").splitlines()
    for row in rows:
        text, words, amount, unit, pack, note, code = (row.split("\t") + [""] * 6)[:7]
        expected = ShoppingListLine(text, words, _parse_quantity(amount, unit), _parse_quantity(pack, unit), code, note)
        yield LabeledLine(expected, parse_line(text))


@dataclass(frozen=True, slots=True)
class SynonymCase:
    """A query and the title prefixes of the products that it should match."""

    text: str
    is_available: bool
    """Whether any shop sells the product. If not, `titles` lists false matches."""
    titles: tuple[str, ...]


def load_synonym_cases(name: str) -> Iterator[SynonymCase]:
    """Load queries that refer to products in `products.tsv` by other names."""
    for row in (HERE / name).read_text("utf-8").splitlines():
        text, available, titles = row.split("\t")
        yield SynonymCase(text, {"yes": True, "no": False}[available], tuple(titles.split("; ")))


def load_products() -> Iterator[tuple[str, tuple[str, ...], str]]:
    """Yield the language, category and title of each product in `products.tsv`."""
    for row in (HERE / "products.tsv").read_text("utf-8").splitlines():
        language, category, title = row.split("\t")
        yield language, tuple(category.split(" > ")), title


def load_pasted_texts() -> Iterator[tuple[str, str, list[tuple[str, LineQuantity | None]]]]:
    """Yield the name, text and expected items of each sample in `texts.txt`."""
    for part in (HERE / "texts.txt").read_text("utf-8").split("######## ")[1:]:
        name, _, rest = part.partition("\n")
        text, _, expected = rest.partition("\n>>>>>>>>\n")
        items = [line.partition(" | ") for line in expected.splitlines()]
        yield name, text, [(words, _parse_quantity(*amount.split()) if amount else None) for words, _, amount in items]


def _parse_quantity(number: str, unit: str) -> LineQuantity | None:
    return LineQuantity(int(Fraction(number) * 1_000), unit) if number else None
