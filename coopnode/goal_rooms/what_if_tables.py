"""Evaluation of a goal room's what-if tables: low, likely and high estimates, and formulas over them.

User input is never executed: simpleeval evaluates formulas with only numbers, arithmetic and four functions. Each
formula is computed three times: from the low, the likely and the high values of its inputs. An error in one row does
not affect unrelated rows.
"""

from __future__ import annotations

import ast
import math
import operator
import re
from collections.abc import Callable, Mapping
from decimal import Decimal

from simpleeval import InvalidExpression, NameNotDefined, SimpleEval

from coopnode.common.errors import InvalidInputError, ParseError
from coopnode.common.i18n import _
from coopnode.common.money import parse_number
from coopnode.goal_rooms.schemas import ScenarioRowSchema

COLUMNS = ("low", "likely", "high")
MAX_FORMULA_CHARS = 300
MAX_ROOM_FORMULA_CHARS = 60_000
"""Total length of the formulas evaluated per room. Limited because evaluation delays loading the room."""
SIGNIFICANT_DIGITS = 6
_MAX_EXPONENT = 100
_NUMERIC_CHARS = frozenset("0123456789.,'| %")
_FUNCTIONS: Mapping[str, Callable[..., float]] = {
    "min": min,
    "max": max,
    "abs": abs,
    # Convert to float: rounding an int to n negative places first computes 10**n.
    "round": lambda value, places=0: round(float(value), places),
}
_CALLS = re.compile(rf"\b({'|'.join(_FUNCTIONS)})\s*\(", re.IGNORECASE)
_SYNTAX_WARNING_TRIGGERS = re.compile(r"\\|\b\d[\w.]*(?:and|else|for|i[fns]|not|or)")
_PERCENT = re.compile(r"(\d+(?:\.\d+)?)\s*%")


class _FormulaError(Exception):
    """A row cannot be evaluated. The message is shown to the user."""


def evaluate_table(rows: Mapping[str, str], *, is_over_limit: bool = False) -> list[ScenarioRowSchema]:
    """Evaluate a what-if table; return each row's low, likely and high value, or an error message.

    With *is_over_limit*, formulas report an error instead of being evaluated.
    """
    table = _TableEvaluator(rows, is_over_limit=is_over_limit)
    results = []
    for name, source in rows.items():
        values: dict[str, str | None] = {}
        error_message = ""
        for column in range(len(COLUMNS)):
            try:
                values[COLUMNS[column]] = format_number(table.evaluate(name, column))
            except _FormulaError as error:
                values, error_message = dict.fromkeys(COLUMNS), str(error)
                break
        results.append(
            ScenarioRowSchema(
                name=name, source=source, is_formula=name in table.formulas, error_message=error_message, **values
            )
        )
    return results


def format_number(value: float) -> str:
    """Format a number with six significant digits and no exponent."""
    if not value:
        return "0"
    places = SIGNIFICANT_DIGITS - 1 - math.floor(math.log10(abs(value)))
    return format(Decimal(repr(round(value, max(0, places)))).normalize(), "f")


class _TableEvaluator:
    """Evaluates the formulas of one what-if table, caching each cell's value."""

    def __init__(self, rows: Mapping[str, str], *, is_over_limit: bool) -> None:
        self._is_over_limit = is_over_limit
        self._constants: dict[str, tuple[float, ...]] = {}
        self.formulas: dict[str, str] = {}
        self._cache: dict[tuple[str, int], float] = {}
        self._in_progress: set[str] = set()
        self._ambiguous: dict[str, str] = {}
        """Rows whose number has an ambiguous separator."""
        for name, source in rows.items():
            estimates = _parse_estimates(source)
            if estimates is None and all(char in _NUMERIC_CHARS for char in source):
                self._ambiguous[name] = source
            if estimates is None:
                self.formulas[name] = source
            else:
                self._constants[name] = estimates
        # Longest first, so that "price per hour" does not match as "price".
        self._names = sorted(rows, key=lambda name: (-len(name), name))
        self._by_casefold = {name.casefold(): name for name in rows}
        alternatives = "|".join(re.escape(name) for name in self._names)
        self._name_pattern = re.compile(rf"(?<![\w.])(?:{alternatives})(?!\w)", re.IGNORECASE)

    def evaluate(self, name: str, column: int) -> float:
        """Return the value of one cell. Raises _FormulaError."""
        if name in self._constants:
            return self._constants[name][column]
        if name in self._ambiguous:
            raise _FormulaError(_("Enter this number without a thousands separator, such as 1200."))
        if (name, column) not in self._cache:
            if name in self._in_progress:
                raise _FormulaError(_("Circular reference."))
            self._in_progress.add(name)
            try:
                self._cache[name, column] = self._evaluate_formula(self.formulas[name], column)
            finally:
                self._in_progress.discard(name)
        return self._cache[name, column]

    def _evaluate_formula(self, source: str, column: int) -> float:
        """Evaluate a formula. Row names may contain spaces, so they are replaced with identifiers first."""
        if self._is_over_limit:
            raise _FormulaError(_("This room has too many formulas. Delete scenarios that are no longer needed."))
        if len(source) > MAX_FORMULA_CHARS:
            raise _FormulaError(_("This formula is too long."))
        variables: dict[str, float] = {}

        def substitute(match: re.Match[str]) -> str:
            name = self._by_casefold.get(match[0].casefold())
            if name is None:  # re.IGNORECASE matches the Turkish dotless i, but casefold does not.
                return match[0]
            identifier = f"n{self._names.index(name)}"
            variables[identifier] = self.evaluate(name, column)
            return identifier

        text = self._name_pattern.sub(substitute, source)
        if not _CALLS.search(text):
            text = re.sub(r"(?<=\d),(?=\d)", ".", text)  # Without function calls, a comma is a decimal mark.
        text = _PERCENT.sub(r"(\1/100)", text.replace("×", "*").replace("÷", "/").replace("−", "-").replace("^", "**"))
        try:
            value = float(_make_evaluator(variables).eval(text, _parse_formula(text)))
        except ZeroDivisionError:
            raise _FormulaError(_("Division by zero.")) from None
        except OverflowError:
            raise _FormulaError(_("The result is too large.")) from None
        except NameNotDefined as error:
            raise _FormulaError(_("This table has no row named “{name}”.", name=error.name)) from None
        except (InvalidExpression, SyntaxError, TypeError, ValueError, KeyError, RecursionError, MemoryError):
            raise _FormulaError(_("Invalid formula. Use row names, numbers and + - * /.")) from None
        if not math.isfinite(value):
            raise _FormulaError(_("The result is too large."))
        return value


def _parse_formula(text: str) -> ast.expr:
    """Parse a formula. Raises SyntaxError if it is invalid or would make Python emit a SyntaxWarning."""
    if _SYNTAX_WARNING_TRIGGERS.search(text):
        raise SyntaxError
    return ast.parse(text.strip(), mode="eval").body


def _make_evaluator(names: Mapping[str, float]) -> SimpleEval:
    evaluator = SimpleEval(
        operators={
            ast.Add: operator.add,
            ast.Sub: operator.sub,
            ast.Mult: operator.mul,
            ast.Div: operator.truediv,
            ast.Pow: _power,
            ast.USub: operator.neg,
            ast.UAdd: operator.pos,
        },
        functions=dict(_FUNCTIONS),
        names=dict(names),
    )
    allowed = (ast.BinOp, ast.UnaryOp, ast.Call, ast.Name, ast.Constant)
    evaluator.nodes = {node: handler for node, handler in evaluator.nodes.items() if node in allowed} | {
        ast.Constant: _evaluate_constant
    }
    return evaluator


def _evaluate_constant(node: ast.Constant) -> float:
    """Return a numeric literal. Strings are rejected, since repeating one could exhaust memory."""
    value = node.value
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise InvalidExpression("not a number")
    return value


def _power(base: float, exponent: float) -> float:
    """Exponentiate as floats, which overflow quickly instead of exhausting memory."""
    if abs(exponent) > _MAX_EXPONENT:
        raise OverflowError
    return math.pow(base, exponent)


def _parse_estimates(source: str) -> tuple[float, ...] | None:
    """Parse "20 | 25 | 30" or a single number into (low, likely, high). Return None for a formula."""
    parts = source.split("|")
    if len(parts) not in (1, len(COLUMNS)):
        return None
    try:
        values = [_parse_estimate(part) for part in parts]
    except (ParseError, InvalidInputError):
        return None
    if not all(map(math.isfinite, values)):
        return None
    return (values[0],) * len(COLUMNS) if len(values) == 1 else tuple(values)


def _parse_estimate(text: str) -> float:
    plain = text.strip().replace("\N{MINUS SIGN}", "-")
    value = float(parse_number(plain.removeprefix("-").removesuffix("%").strip())) / (100 if plain.endswith("%") else 1)
    return -value if plain.startswith("-") else value
