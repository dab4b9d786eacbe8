"""Evaluation of a scenario's table, whose rows are estimates ("20 | 25 | 30") or formulas over other rows.

A row's range is the least and greatest value that it takes while every estimate varies between its bounds. These need
not lie at the bounds: "price * (100 - price)" peaks in between. They are found by interval branch and bound with a
monotonicity test and the mean value form (Hansen and Walster, Global Optimization Using Interval Analysis). If the
work limit is reached first, the range is marked as an outer bound: it may be too wide, but never too narrow.
"""

from __future__ import annotations

import ast
import heapq
import math
import re
from collections.abc import Callable, Mapping
from decimal import Decimal
from functools import lru_cache, reduce
from typing import NamedTuple

from coopnode.common.errors import InvalidInputError, ParseError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.money import parse_figure

MAX_FORMULA_CHARS = 300
MAX_TABLE_STEPS = 100_000
MAX_ROOM_STEPS = 400_000
"""Limits on arithmetic operations, because evaluation delays loading the room."""
MAX_BISECTIONS = 200
_TOLERANCE = 1e-10
_OPERATOR_ALIASES = str.maketrans({"×": "*", "÷": "/", "−": "-", "^": "**", ";": ","})
_CALL = re.compile(r"\b(?:min|max|round)\s*\(")
_NUMBER = r"[.]?\d(?:[\d.,']*\d)?(?: ?[A-Za-z]+)?(?: ?%)?"
_TOO_COMPLEX = Message("This room has too many formulas. Delete scenarios that are no longer needed.")
_INVALID = Message("Invalid formula. Use row names, numbers and + - * /.")

Interval = tuple[float, float]
_Box = Mapping[str, Interval]
"""The range of each estimate."""
_ZERO: Interval = (0.0, 0.0)


class RowResult(NamedTuple):
    """A row's least, likely and greatest value as decimal strings, or why it has none."""

    low: str | None = None
    likely: str | None = None
    high: str | None = None
    error: Exception | None = None
    is_outer_bound: bool = False


class _Value(NamedTuple):
    """Bounds of an expression over a box, and of its partial derivative by each estimate that varies."""

    bounds: Interval
    slopes: _Box


@lru_cache(maxsize=256)
def evaluate_table(rows: tuple[tuple[str, str], ...], max_steps: int = MAX_TABLE_STEPS) -> tuple[list[RowResult], int]:
    """Evaluate (name, source) rows. Return a result for each, and the steps used. An error affects only its row."""
    table = _Table(dict(rows), max_steps)
    return [table.evaluate_row(name) for name, _source in rows], table.steps


def _format_number(value: float) -> str:
    """Format a number with six significant digits, or up to nine to show cents, and no exponent."""
    if abs(value) < _TOLERANCE:
        return "0"
    digits = math.floor(math.log10(abs(value))) + 1
    return format(Decimal(repr(round(value, max(0, 6 - digits, min(2, 9 - digits))))).normalize(), "f")


def _parse_estimate(text: str) -> float:
    number = text.strip()
    return float(parse_figure(number.removesuffix("%")) / (100 if number.endswith("%") else 1))


class _Table:
    def __init__(self, rows: Mapping[str, str], max_steps: int) -> None:
        self.steps = 0
        self._max_steps = max_steps
        self._rows = rows
        self._formulas: dict[str, ast.expr] = {}
        self._ranges: dict[str, Interval] = {}
        self._likely: dict[str, Interval] = {}
        self._names = sorted(rows, key=lambda name: (-len(name), name))  # "price per hour" before "price"
        names = "|".join(f"({re.escape(name)})" for name in self._names)
        self._tokens = re.compile(rf"(?<![\w.])(?:(?:{names})(?!\w)|{_NUMBER})", re.IGNORECASE)

    def evaluate_row(self, name: str) -> RowResult:
        try:
            likely = self._get_row(name, self._likely, {}).bounds[0]
            low, above_low = self._minimize(name, 1, likely)
            high, below_high = self._minimize(name, -1, -likely)
            texts = [_format_number(value) for value in (low, likely, -high, above_low, -below_high)]
            return RowResult(texts[0], texts[1], texts[2], is_outer_bound=texts[3:] != [texts[0], texts[2]])
        except (InvalidInputError, ParseError) as error:
            return RowResult(error=error.with_traceback(None))
        except ZeroDivisionError:
            return RowResult(error=InvalidInputError("Division by zero."))
        except OverflowError:
            return RowResult(error=InvalidInputError("The result is too large."))
        except (SyntaxError, ValueError, RecursionError, MemoryError):
            return RowResult(error=InvalidInputError(_INVALID))

    def _parse_row(self, name: str) -> None:
        source = self._rows[name]
        self.steps += len(source)
        ends = re.fullmatch(rf"({_NUMBER}) ?- ?({_NUMBER})", source)
        is_span = ends and _parse_estimate(ends[1]) < _parse_estimate(ends[2])  # "10-20" is hardly meant as -10.
        if "|" not in source and not is_span and not re.fullmatch(r"[\d.,' ]+", source):
            self._formulas[name] = self._parse_formula(source)
            return
        values = [_parse_estimate(part) for part in source.split("-" if is_span else "|")]
        low = min(values)
        likely = values[len(values) // 2]
        high = max(values)
        if len(values) not in (1, 3) or {values[0], values[-1]} != {low, high}:
            raise InvalidInputError("Enter three values in order: low | likely | high.")
        if re.fullmatch(r"[^A-Za-z]+[A-Za-z]+", source) and 0 < 1_000 * likely <= high:  # "10 | 20 | 30M"
            raise InvalidInputError("Write k or M after each of the three values, or after none.")
        self._ranges[name] = (low, high)
        self._likely[name] = (likely, likely)

    def _parse_formula(self, source: str) -> ast.expr:
        """Parse a formula after replacing row names with identifiers, and numbers with Python's notation."""
        if len(source) > MAX_FORMULA_CHARS:
            raise InvalidInputError("This formula is too long.")

        def substitute(match: re.Match[str]) -> str:
            if match.lastindex:
                return f" _{match.lastindex - 1} "
            if "," in match[0] and _CALL.search(source):
                raise InvalidInputError("Write decimals with a point here, and a space after each argument's comma.")
            return f" {_parse_estimate(match[0])!r} "

        text = self._tokens.sub(substitute, source).translate(_OPERATOR_ALIASES)
        if re.search(r"[\\\"'#]", text) or re.search(r"(?<!\w)_\d", source):
            raise SyntaxError
        return ast.parse(text.strip(), mode="eval").body

    def _minimize(self, name: str, sign: int, best: float) -> Interval:
        """Return an interval that contains the minimum of *sign* times a row. *best* is a value that it takes."""
        queue: list[tuple[float, int, _Box, str]] = []
        boxes: list[_Box] = [self._ranges]
        for count in range(MAX_BISECTIONS):
            for index, box in enumerate(boxes):
                bound, middle, narrowed, axis = self._bound(name, sign, box)
                best = min(best, middle)
                heapq.heappush(queue, (bound, -2 * count - index, narrowed, axis))
            bound, _, box, axis = heapq.heappop(queue)
            if best - bound <= _TOLERANCE * max(1.0, abs(best)):
                return best, best
            if self.steps > self._max_steps // 2:  # Leave the rest for the other rows.
                break
            low, high = box[axis]
            boxes = [{**box, axis: (low, (low + high) / 2)}, {**box, axis: ((low + high) / 2, high)}]
        if math.isinf(bound):
            raise InvalidInputError("This row is undefined for some of the estimates, such as by a division by zero.")
        return bound, best

    def _bound(self, name: str, sign: int, box: _Box) -> tuple[float, float, _Box, str]:
        """Return a lower bound, a value taken, the part of the box that holds the minimum, and where to bisect it."""
        used: dict[str, _Value | None] = {}
        try:
            value = _multiply(self._get_row(name, box, used), _constant(sign))
        except (ZeroDivisionError, ValueError):  # Possibly an artifact of wide intervals.
            widths = {key: (box[key][1] - box[key][0]) / (_width(self._ranges[key]) or 1) for key in used if key in box}
            return -math.inf, math.inf, box, max(widths, key=widths.__getitem__)
        ends = {key: box[key][low < 0] for key, (low, high) in value.slopes.items() if low >= 0 or high <= 0}
        if ends:
            return self._bound(name, sign, {**box, **{key: (end, end) for key, end in ends.items()}})
        if not value.slopes:
            return value.bounds[0], value.bounds[0], box, ""
        center = {key: ((low + high) / 2,) * 2 for key, (low, high) in box.items()}
        middle = sign * self._get_row(name, center, {}).bounds[0]
        spreads = {key: max(-low, high) * _width(box[key]) / 2 for key, (low, high) in value.slopes.items()}
        axis = max(spreads, key=lambda key: (spreads[key], _width(box[key]) / _width(self._ranges[key])))
        return max(value.bounds[0], middle - sum(spreads.values())), middle, box, axis

    def _get_row(self, name: str, box: _Box, known: dict[str, _Value | None]) -> _Value:
        if self.steps > self._max_steps:
            raise InvalidInputError(_TOO_COMPLEX)
        if name not in self._formulas and name not in self._ranges:
            self._parse_row(name)
        if name not in known:
            known[name] = None
            if name in self._formulas:
                known[name] = self._evaluate(self._formulas[name], box, known)
            else:
                known[name] = _Value(box[name], {name: (1.0, 1.0)} if _width(box[name]) else {})
        if (value := known[name]) is None:
            raise InvalidInputError("Circular reference.")
        return value

    def _evaluate(self, node: ast.expr, box: _Box, known: dict[str, _Value | None]) -> _Value:
        match node:
            case ast.Constant(value=float(number)):
                value = _constant(number)
            case ast.Name(id=identifier) if re.fullmatch(r"_[0-9]+", identifier):
                value = self._get_row(self._names[int(identifier[1:])], box, known)
            case ast.Name(id=identifier):
                raise InvalidInputError("This table has no row named “{name}”.", name=truncate_input(identifier))
            case ast.UnaryOp(op=ast.USub() | ast.UAdd() as sign, operand=operand):
                value = self._evaluate(operand, box, known)
                value = _negate(value) if isinstance(sign, ast.USub) else value
            case ast.BinOp(left=left, op=operator, right=right) if type(operator) in _OPERATORS:
                value = _OPERATORS[type(operator)](self._evaluate(left, box, known), self._evaluate(right, box, known))
            case ast.Call(func=ast.Name(id=function), args=arguments, keywords=[]):
                value = _call(function, [self._evaluate(argument, box, known) for argument in arguments])
            case _:
                raise SyntaxError
        self.steps += 1 + len(value.slopes)
        if not math.isfinite(_width(value.bounds)):
            raise OverflowError
        return value


# Interval arithmetic with derivatives


def _width(interval: Interval) -> float:
    return interval[1] - interval[0]


def _times(left: Interval, right: Interval) -> Interval:
    products = [x * y if x and y else 0.0 for x in left for y in right]  # Zero times infinity is zero.
    return min(products), max(products)


def _raise(base: Interval, exponent: Interval) -> Interval:
    has_zero = base[0] <= 0 <= base[1]
    if has_zero and exponent[0] < 0:
        raise ZeroDivisionError
    if base[0] < 0 and _width(exponent):
        raise ValueError
    powers = [math.pow(x, y) for x in (*base, *([0.0] if has_zero else [])) for y in exponent]
    return min(powers), max(powers)


def _chain(bounds: Interval, *terms: tuple[_Value, Interval]) -> _Value:
    """Apply the chain rule. Each term is an operand and the derivative of the result by it."""
    slopes: dict[str, Interval] = {}
    for operand, derivative in terms:
        for key, slope in operand.slopes.items():
            low, high = _times(slope, derivative)
            sum_low, sum_high = slopes.get(key, _ZERO)
            slopes[key] = sum_low + low, sum_high + high
    return _Value(bounds, slopes)


def _constant(number: float) -> _Value:
    return _Value((number, number), {})


def _add(left: _Value, right: _Value) -> _Value:
    bounds = left.bounds[0] + right.bounds[0], left.bounds[1] + right.bounds[1]
    return _chain(bounds, (left, (1, 1)), (right, (1, 1)))


def _multiply(left: _Value, right: _Value) -> _Value:
    return _chain(_times(left.bounds, right.bounds), (left, right.bounds), (right, left.bounds))


def _negate(value: _Value) -> _Value:
    return _multiply(value, _constant(-1))


def _power(base: _Value, exponent: _Value) -> _Value:
    bounds = _raise(base.bounds, exponent.bounds)
    low, high = exponent.bounds
    by_base = by_exponent = (-math.inf, math.inf)  # The derivatives are unbounded at a base of zero.
    if low >= 1 or not base.bounds[0] <= 0 <= base.bounds[1]:
        by_base = _times(exponent.bounds, _raise(base.bounds, (low - 1, high - 1)))
    if base.bounds[0] > 0:
        by_exponent = _times(bounds, (math.log(base.bounds[0]), math.log(base.bounds[1])))
    return _chain(bounds, (base, by_base), (exponent, by_exponent))


def _maximum(left: _Value, right: _Value) -> _Value:
    if left.bounds[0] >= right.bounds[1] or right.bounds[0] >= left.bounds[1]:
        return max(left, right, key=lambda value: value.bounds)
    ends = {
        key: (*left.slopes.get(key, _ZERO), *right.slopes.get(key, _ZERO)) for key in {**left.slopes, **right.slopes}
    }
    bounds = max(left.bounds[0], right.bounds[0]), max(left.bounds[1], right.bounds[1])
    return _Value(bounds, {key: (min(values), max(values)) for key, values in ends.items()})


def _call(function: str, arguments: list[_Value]) -> _Value:
    match function, arguments:
        case "max", [_, *_]:
            return reduce(_maximum, arguments)
        case "min", [_, *_]:
            return _negate(reduce(_maximum, map(_negate, arguments)))
        case "abs", [value]:
            return _maximum(value, _negate(value))
        case "round", [value]:
            low, high = (math.floor(bound + 0.5) for bound in value.bounds)
            return _chain((float(low), float(high)), (value, _ZERO if low == high else (0, math.inf)))
    raise SyntaxError


_OPERATORS: dict[type[ast.operator], Callable[[_Value, _Value], _Value]] = {
    ast.Add: _add,
    ast.Sub: lambda left, right: _add(left, _negate(right)),
    ast.Mult: _multiply,
    ast.Div: lambda left, right: _multiply(left, _power(right, _constant(-1))),
    ast.Pow: _power,
}
