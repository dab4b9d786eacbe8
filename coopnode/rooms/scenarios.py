"""The table of a scenario, worked out: figures with a low, a likely and a high value, and formulas over them.

Never runs anything that somebody has typed: a well-kept library reads the formulas, with four operators, powers and
four functions, over numbers alone. The thing to understand: each column is worked out for itself, so the low column of
a formula says what comes out where all figures are low. What cannot be worked out says why, and holds up nothing else.
"""

from __future__ import annotations

import ast
import math
import operator
import re
from collections.abc import Callable, Mapping
from decimal import Decimal

from simpleeval import InvalidExpression, NameNotDefined, SimpleEval

from coopnode.catalog.shelf import Json
from coopnode.connectors.article import WrongCell
from coopnode.connectors.money import parse_number
from coopnode.errors import BadInput
from coopnode.speech import _

COLUMNS = ("low", "likely", "high")
MOST_SIGNS = 300
MOST_SIGNS_IN_ALL = 60_000
"""So much is worked out of one room at a time: whoever opens it waits for that."""
DIGITS = 6
_HIGHEST_POWER = 100
_FIGURE_SIGNS = frozenset("0123456789.,'| %")
_FUNCTIONS: Mapping[str, Callable[..., float]] = {
    "min": min,
    "max": max,
    "abs": abs,
    # Never a whole number: to round one at the billionth place, Python first writes down ten to that power.
    "round": lambda value, places=0: round(float(value), places),
}
_CALLS = re.compile(rf"\b({'|'.join(_FUNCTIONS)})\s*\(", re.IGNORECASE)
_WARNED_OF = re.compile(r"\\|\b\d[\w.]*(?:and|else|for|i[fns]|not|or)")
_PERCENT = re.compile(r"(\d+(?:\.\d+)?)\s*%")


class _Trouble(Exception):
    """Why a line has no value: a sentence for whoever reads the table."""


def work_out(rows: Mapping[str, str], *, is_too_much: bool = False) -> list[Json]:
    """Return each line with its three values as texts, or None and what is wrong with it.

    With *is_too_much* the formulas say so, and nothing is worked out.
    """
    table = _Table(rows, is_too_much=is_too_much)
    found = []
    for name, said in rows.items():
        values: dict[str, str | None] = {}
        trouble = ""
        for column in range(len(COLUMNS)):
            try:
                values[COLUMNS[column]] = written(table.value(name, column))
            except _Trouble as error:
                values, trouble = dict.fromkeys(COLUMNS), str(error)
                break
        found.append({"name": name, "said": said, "is_formula": name in table.formulas, "trouble": trouble, **values})
    return found


def written(value: float) -> str:
    """Write a number with six digits that count, without an exponent."""
    if not value:
        return "0"
    places = DIGITS - 1 - math.floor(math.log10(abs(value)))
    return format(Decimal(repr(round(value, max(0, places)))).normalize(), "f")


class _Table:
    """Lines of one table, each worked out once a column."""

    def __init__(self, rows: Mapping[str, str], *, is_too_much: bool) -> None:
        self._is_too_much = is_too_much
        self._figures: dict[str, tuple[float, ...]] = {}
        self.formulas: dict[str, str] = {}
        self._known: dict[tuple[str, int], float] = {}
        self._under_way: set[str] = set()
        self._unclear: dict[str, str] = {}
        """Lines with a number that can be read in two ways, and how to write it."""
        for name, said in rows.items():
            figures = _figures(said)
            if figures is None and all(sign in _FIGURE_SIGNS for sign in said):
                self._unclear[name] = said
            if figures is None:
                self.formulas[name] = said
            else:
                self._figures[name] = figures
        # Long names first: "price per hour" is not "price".
        self._names = sorted(rows, key=lambda name: (-len(name), name))
        self._by_fold = {name.casefold(): name for name in rows}
        found = "|".join(re.escape(name) for name in self._names)
        self._words = re.compile(rf"(?<![\w.])(?:{found})(?!\w)", re.IGNORECASE)

    def value(self, name: str, column: int) -> float:
        """Return one value. Raises _Trouble."""
        if name in self._figures:
            return self._figures[name][column]
        if name in self._unclear:
            raise _Trouble(_("Write this number without a sign for thousands, such as 1200."))
        if (name, column) not in self._known:
            if name in self._under_way:
                raise _Trouble(_("It goes round in a circle."))
            self._under_way.add(name)
            try:
                self._known[name, column] = self._formula(self.formulas[name], column)
            finally:
                self._under_way.discard(name)
        return self._known[name, column]

    def _formula(self, said: str, column: int) -> float:
        """Work out a formula; the names in it may have spaces, so each is put in as a word of its own."""
        if self._is_too_much:
            raise _Trouble(_("This room has too many formulas: take scenarios off the page that nobody needs."))
        if len(said) > MOST_SIGNS:
            raise _Trouble(_("This formula is too long."))
        used: dict[str, float] = {}

        def put_in(found: re.Match[str]) -> str:
            name = self._by_fold.get(found[0].casefold())
            if name is None:  # to a pattern the Turkish i without a dot is an i
                return found[0]
            word = f"n{self._names.index(name)}"
            used[word] = self.value(name, column)
            return word

        text = self._words.sub(put_in, said)
        if not _CALLS.search(text):
            text = re.sub(r"(?<=\d),(?=\d)", ".", text)  # "0,32": nothing else has a comma here
        text = _PERCENT.sub(r"(\1/100)", text.replace("×", "*").replace("÷", "/").replace("−", "-").replace("^", "**"))
        try:
            value = float(_reader(used).eval(text, _parsed(text)))
        except ZeroDivisionError:
            raise _Trouble(_("It divides by zero.")) from None
        except OverflowError:
            raise _Trouble(_("The number becomes too large.")) from None
        except NameNotDefined as error:
            raise _Trouble(_("No line of this table is called “{name}”.", name=error.name)) from None
        except (InvalidExpression, SyntaxError, TypeError, ValueError, KeyError, RecursionError, MemoryError):
            raise _Trouble(_("This cannot be read: use the names of other lines, numbers and + - * /.")) from None
        if not math.isfinite(value):
            raise _Trouble(_("The number becomes too large."))
        return value


def _parsed(text: str) -> ast.expr:
    """Read one formula. Raises SyntaxError, also where Python would only warn, and quote the formula in the log."""
    if _WARNED_OF.search(text):
        raise SyntaxError
    return ast.parse(text.strip(), mode="eval").body


def _reader(names: Mapping[str, float]) -> SimpleEval:
    reader = SimpleEval(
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
    reader.nodes = {node: read for node, read in reader.nodes.items() if node in allowed} | {ast.Constant: _constant}
    return reader


def _constant(node: ast.Constant) -> float:
    """Return a number that stands in a formula. A text times a number could fill the memory."""
    value = node.value
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise InvalidExpression("this is no number")
    return value


def _power(base: float, exponent: float) -> float:
    """Raise to a power, as numbers with a point: they grow too large at once, where whole ones take the memory."""
    if abs(exponent) > _HIGHEST_POWER:
        raise OverflowError
    return math.pow(base, exponent)


def _figures(said: str) -> tuple[float, ...] | None:
    """Return low, likely and high of a line "20 | 25 | 30", or of one number; None for a formula."""
    parts = said.split("|")
    if len(parts) not in (1, len(COLUMNS)):
        return None
    try:
        values = [_number(one) for one in parts]
    except (WrongCell, BadInput):
        return None
    if not all(map(math.isfinite, values)):
        return None
    return (values[0],) * len(COLUMNS) if len(values) == 1 else tuple(values)


def _number(text: str) -> float:
    plain = text.strip().replace("\N{MINUS SIGN}", "-")
    value = float(parse_number(plain.removeprefix("-").removesuffix("%").strip())) / (100 if plain.endswith("%") else 1)
    return -value if plain.startswith("-") else value
