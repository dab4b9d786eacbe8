"""Shipping weights and distances. They are stored in whole grams and meters, and entered in metric or US units."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from decimal import Decimal
from math import ceil
from string import ascii_lowercase

from coopnode.common.errors import ParseError, truncate_input
from coopnode.common.money import format_milli, parse_price, parse_quantity

GRAMS_PER_POUND = Decimal("453.59237")
GRAMS_PER_OUNCE = GRAMS_PER_POUND / 16
METERS_PER_MILE = Decimal("1609.344")


@dataclass(frozen=True, slots=True)
class Measure:
    """The units of weight or of distance."""

    metric_unit: str
    us_unit: str
    sizes: Mapping[str, Decimal | int]
    """In grams or meters, by unit."""

    def get_unit(self, country: str) -> str:
        """Return the unit that shops in a country use."""
        return self.us_unit if country == "US" else self.metric_unit

    def parse(self, text: str, default_unit: str, *, decimal: str | None = None) -> Decimal:
        """Parse "2.5" or "2.5 lb" into exact grams or meters. Raises ParseError."""
        text = text.strip().lower()
        number = text.rstrip(ascii_lowercase)
        unit = text.removeprefix(number)
        if unit not in self.sizes:
            number = text
            unit = default_unit
        return Decimal(parse_quantity(number.strip(), decimal=decimal)) * self.sizes[unit] / 1_000

    def parse_limit(self, text: str, country: str = "", *, decimal: str | None = None) -> int:
        """Parse an upper limit. It is rounded up, and products' weights down, so that 5 x 1 lb is not over 5 lb."""
        return ceil(self.parse(text, self.get_unit(country), decimal=decimal))

    def format_limit(self, limit: int, country: str) -> str:
        """Return a text that parses to the same limit: in the country's unit if it can have been entered in that."""
        unit = self.get_unit(country)
        number = round(Decimal(limit) / self.sizes[unit], 2)
        if ceil(number * self.sizes[unit]) == limit:
            return f"{number.normalize():f} {unit}"
        padding = "0" if limit % 10 else ""  # "1.125" would be refused, since it could mean 1125.
        return f"{format_milli(limit)}{padding} {self.metric_unit}"


WEIGHT = Measure(
    "kg", "lb", {"g": 1, "kg": 1_000, "lb": GRAMS_PER_POUND, "lbs": GRAMS_PER_POUND, "oz": GRAMS_PER_OUNCE}
)
DISTANCE = Measure("km", "mi", {"km": 1_000, "mi": METERS_PER_MILE, "miles": METERS_PER_MILE})


def parse_weight_rate(text: str, currency: str) -> tuple[int, int]:
    """Parse "5=8.90" (in kilograms) or "5lb=8.90" into (grams, minor units). Raises ParseError."""
    weight, separator, fee = text.partition("=")
    if not separator:
        raise ParseError("'{text}' is not a weight rate: write 5=8.90 for 8.90 above 5 kg", text=truncate_input(text))
    return WEIGHT.parse_limit(weight, decimal=".,"), parse_price(fee, currency)
