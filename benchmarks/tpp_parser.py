"""Parser for published traveling purchaser problem (TPP) instances.

The format is TSPLIB with two more sections: DEMAND_SECTION (product, quantity) and OFFER_SECTION (market, offer count,
then product, price and stock for each). Files vary: colons, counts and terminators are optional, markets start at 0 or
1, and distances are coordinates or a matrix.

Euclidean distances are truncated, not rounded as in TSPLIB, to match the published best known values.
"""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from coopnode.common.distances import TravelMatrix
from coopnode.modules.shopping.planner.problem import (
    ItemDemand,
    PlannerShop,
    PurchaserProblem,
    SupplyOffer,
    SupplyPriceTier,
    TravelCosts,
)

SHORTAGE_PENALTY_MINOR = 1_000_000
"""Penalty per missing unit. Exceeds any trip cost, because the published problems allow no shortage."""
HEADER_PATTERN = re.compile(r"\s*([A-Z][A-Z_]+)(?:[:\s]\s*:?\s*(.*?))?\s*", re.I)
NUMBER_PATTERN = re.compile(r"[-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?")
EARTH_RADIUS_KM = 6378.388
"""The TSPLIB value, used with pi = 3.141592."""

Point = Sequence[float]


class InvalidTppFileError(ValueError):
    """The file is not a TPP instance or is inconsistent."""


def read_tpp_file(path: Path) -> PurchaserProblem:
    """Parse a TPP file. The trip starts and ends at the first market. Raises InvalidTppFileError."""
    try:
        return _TppFile(path.read_text("utf-8-sig", "replace")).to_problem()
    except InvalidTppFileError as error:
        raise InvalidTppFileError(f"{path.name} is not a valid traveling purchaser problem: {error}") from None


def describe_shortage(problem: PurchaserProblem) -> str:
    """Describe the products whose demand exceeds total stock, or return "" if the problem is feasible."""
    total_stock: dict[int, int] = defaultdict(int)
    for offer in problem.offers:
        total_stock[offer.demand] += offer.stock_quantity or 0
    shortages = [
        f"{need.amount} of product {number + 1} are wanted and all markets together have {total_stock[number]}"
        for number, need in enumerate(problem.demands)
        if total_stock[number] < need.amount
    ]
    more = f", and so with {len(shortages) - 1} more" if len(shortages) > 1 else ""
    return shortages[0] + more if shortages else ""


class _TppFile:
    """A tokenized TPP file: header values and the numbers in each section."""

    def __init__(self, text: str) -> None:
        self._headers: dict[str, str] = {}
        self._sections: dict[str, list[float]] = {}
        section = ""
        for line in text.splitlines():
            header = HEADER_PATTERN.fullmatch(line)
            if header:
                section = header[1].upper()
                rest = header[2] or ""
                self._headers[section] = rest
                if section.endswith("_SECTION"):
                    self._sections[section] = []
                line = rest
            if section in self._sections:
                self._sections[section] += map(float, NUMBER_PATTERN.findall(line))

    def to_problem(self) -> PurchaserProblem:
        size = self._parse_dimension()
        markets, meters = self._parse_distances(size)
        needs = self._parse_demands()
        order = {product: place for place, product in enumerate(needs)}
        offers = list(self._parse_offers(markets))
        self._check_capacity(sum(needs.values()))
        return PurchaserProblem(
            demands=tuple(ItemDemand(demand, SHORTAGE_PENALTY_MINOR * demand) for demand in needs.values()),
            offers=tuple(
                SupplyOffer(
                    order[product], market, pack_size=1, price_tiers=(SupplyPriceTier(1, price),), stock_quantity=stock
                )
                for market, product, price, stock in offers
                if product in order
            ),
            shops=tuple(PlannerShop(place=place) for place in range(size)),
            travel=TravelMatrix(distances_m=meters, durations_s=((0,) * size,) * size, start=0, end=0),
            costs=TravelCosts(per_km_minor=1000),  # One meter costs one minor unit.
        )

    def _parse_dimension(self) -> int:
        value = self._headers.get("DIMENSION", "")
        if not (value.isascii() and value.isdigit() and int(value)):
            raise InvalidTppFileError("it has no DIMENSION, the number of markets")
        return int(value)

    def _require_section(self, name: str) -> list[float]:
        if not self._sections.get(name):
            raise InvalidTppFileError(f"it has no {name}")
        return self._sections[name]

    def _check_capacity(self, demand: int) -> None:
        """Reject problems that need several trips; the planner does not model vehicle capacity."""
        value = self._headers.get("CAPACITY", "")
        if value.isdigit() and int(value) < demand:
            raise InvalidTppFileError(
                f"its purchaser can carry {value}, and {demand} are wanted: that takes several trips"
            )

    # Distances

    def _parse_distances(self, size: int) -> tuple[dict[int, int], tuple[tuple[int, ...], ...]]:
        """Return each market's index by its number, and the distance matrix."""
        if "EDGE_WEIGHT_SECTION" in self._sections:
            first = 0 if self._sections.get("OFFER_SECTION", [1])[0] == 0 else 1
            return {place + first: place for place in range(size)}, self._parse_matrix(size)
        values = self._require_section("NODE_COORD_SECTION")
        width = len(values) // size
        if width not in (3, 4) or len(values) != width * size:
            raise InvalidTppFileError(
                f"NODE_COORD_SECTION does not have a number and a place for each of {size} markets"
            )
        rows = [values[offset : offset + width] for offset in range(0, len(values), width)]
        markets = {_to_int(row[0]): place for place, row in enumerate(rows)}
        if len(markets) != size:
            raise InvalidTppFileError("two markets have the same number")
        kind = (self._headers.get("EDGE_WEIGHT_TYPE") or "EUC_2D").upper()
        if kind not in DISTANCE_FUNCTIONS:
            raise InvalidTppFileError(f"distances of the type {kind} are not known here")
        points = [row[1:] for row in rows]
        return markets, tuple(
            tuple(DISTANCE_FUNCTIONS[kind](a, b) if a is not b else 0 for b in points) for a in points
        )

    def _parse_matrix(self, size: int) -> tuple[tuple[int, ...], ...]:
        matrix_format = (self._headers.get("EDGE_WEIGHT_FORMAT") or "FULL_MATRIX").upper()
        values = self._require_section("EDGE_WEIGHT_SECTION")
        # A triangle listed by columns equals the opposite triangle listed by rows.
        transposed = {"UPPER_COL": "LOWER_ROW", "LOWER_COL": "UPPER_ROW"}
        transposed |= {"UPPER_DIAG_COL": "LOWER_DIAG_ROW", "LOWER_DIAG_COL": "UPPER_DIAG_ROW"}
        matrix_format = transposed.get(matrix_format, matrix_format)
        columns: dict[str, Callable[[int], range]] = {
            "FULL_MATRIX": lambda _: range(size),
            "UPPER_ROW": lambda row: range(row + 1, size),
            "UPPER_DIAG_ROW": lambda row: range(row, size),
            "LOWER_ROW": range,
            "LOWER_DIAG_ROW": lambda row: range(row + 1),
        }
        if matrix_format not in columns:
            raise InvalidTppFileError(f"unsupported matrix format {matrix_format}")
        cells = [(row, column) for row in range(size) for column in columns[matrix_format](row)]
        if len(cells) != len(values):
            raise InvalidTppFileError(
                f"EDGE_WEIGHT_SECTION has {len(values)} numbers, and {matrix_format} for {size} markets {len(cells)}"
            )
        table = [[0] * size for _ in range(size)]
        for (row, column), distance in zip(cells, values, strict=True):
            table[row][column] = _to_int(distance)
            if matrix_format != "FULL_MATRIX":
                table[column][row] = table[row][column]
        return tuple(map(tuple, table))

    # Demands and offers

    def _parse_demands(self) -> dict[int, int]:
        """Return the demand for each product. The section may start with a product count."""
        values = self._require_section("DEMAND_SECTION")
        pairs = values[1:] if len(values) % 2 else values
        if len(values) % 2 and values[0] != len(pairs) // 2:
            raise InvalidTppFileError(f"DEMAND_SECTION announces {values[0]:g} products and has {len(pairs) // 2}")
        demands = {_to_int(product): _to_int(demand) for product, demand in zip(pairs[::2], pairs[1::2], strict=True)}
        if len(demands) != len(pairs) // 2:
            raise InvalidTppFileError("a product appears twice in DEMAND_SECTION")
        return {product: demand for product, demand in demands.items() if demand > 0}

    def _parse_offers(self, markets: dict[int, int]) -> Iterator[tuple[int, int, int, int]]:
        """Yield (market index, product, price, stock)."""
        numbers = iter(self._require_section("OFFER_SECTION"))
        seen = set()
        for market in numbers:
            if market == -1:
                break
            if market not in markets or market in seen:
                raise InvalidTppFileError(
                    f"OFFER_SECTION names market {market:g}, which is not there, or was there before"
                )
            seen.add(market)
            try:
                for _ in range(_to_int(next(numbers))):
                    product, price, stock = (_to_int(next(numbers)) for _ in range(3))
                    yield markets[_to_int(market)], product, price, stock
            except (StopIteration, RuntimeError, ValueError) as error:
                if isinstance(error, InvalidTppFileError):
                    raise
                raise InvalidTppFileError(f"OFFER_SECTION ends within the offers of market {market:g}") from None


def _to_int(number: float) -> int:
    if number != int(number) or number < 0:
        raise InvalidTppFileError(f"{number:g} stands where a whole number belongs")
    return int(number)


def _geographic_distance(a: Point, b: Point) -> int:
    """Return the TSPLIB GEO distance. Coordinates are degrees and minutes: 47.30 is 47° 30'."""

    def to_radians(value: float) -> float:
        return 3.141592 * (int(value) + 5 * (value - int(value)) / 3) / 180

    (x, y) = map(to_radians, a)
    (u, v) = map(to_radians, b)
    q1 = math.cos(y - v)
    q2 = math.cos(x - u)
    q3 = math.cos(x + u)
    return int(EARTH_RADIUS_KM * math.acos(((1 + q1) * q2 - (1 - q1) * q3) / 2) + 1)


def _round_half_up(number: float) -> int:
    return int(number + 0.5)


DISTANCE_FUNCTIONS: dict[str, Callable[[Point, Point], int]] = {
    "EUC_2D": lambda a, b: int(math.dist(a, b)),
    "EUC_3D": lambda a, b: int(math.dist(a, b)),
    "CEIL_2D": lambda a, b: math.ceil(math.dist(a, b)),
    "MAN_2D": lambda a, b: _round_half_up(sum(abs(x - y) for x, y in zip(a, b, strict=True))),
    "MAX_2D": lambda a, b: max(_round_half_up(abs(x - y)) for x, y in zip(a, b, strict=True)),
    "GEO": _geographic_distance,
}
"""Distance functions by EDGE_WEIGHT_TYPE."""
