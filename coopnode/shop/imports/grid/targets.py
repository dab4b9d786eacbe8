"""What the grid needs to know about the things that a table's rows become."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Literal, Protocol

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.shop.imports.encodings import CODE_PAGES
from coopnode.shop.imports.grid.corrections import CorrectedTable
from coopnode.shop.imports.grid.recipes import Recipe, RecipeBook
from coopnode.shop.imports.table_sources import TableSource

RowStatus = Literal["refused", "doubtful", "ready", "skipped"]


class RowSwitch(Struct, frozen=True):
    """What is assumed about a row, and the setting that reverses it, if any."""

    assumption: Message
    label: Message | None
    setting: str
    value: str


class RowOutcome(Struct):
    """What became of a row."""

    number: int
    status: RowStatus
    cause: Message | None = None
    """Why it is not ready."""
    column: str = ""
    """Where the cause lies, if in one cell."""
    title: str = ""
    details: Iterable[Message | str] = ()
    """May be a generator, because few rows are shown."""
    is_duplicate: bool = False
    is_repeat: bool = False
    """It is a duplicate that says nothing new."""
    is_ambiguous: bool = False
    """Its cell is valid, but may mean something else."""
    other_header: int = 0
    """The row where another table seems to begin, if this row is a part of that. The cause has its `headings`."""
    subgroup: str = ""
    """Separates rows with the same cause that may need different decisions."""
    switch: RowSwitch | None = None

    @property
    def cause_key(self) -> str:
        """The same for all rows that need attention for one reason, and "" if this one needs none."""
        if self.cause is None or self.status == "skipped":
            return ""
        reason = self.cause.values.get("reason")
        return f"{self.column}: {reason.id if isinstance(reason, Message) else self.cause.id}{self.subgroup}"


class Setting(Struct, frozen=True):
    """A choice about the whole file."""

    name: str
    label: Message
    options: Mapping[str, Message | str]
    """Value -> label. The currency has none, because the page lists those."""
    default: str = ""
    """The value that applies until one is chosen."""
    is_doubtful: bool = False
    """The file does not say, and a wrong default would go unnoticed."""


CURRENCY = Setting("currency", Message("Currency"), {})
DECIMAL = Setting("decimal", Message("Decimal separator"), {",": "1.234,56", ".": "1,234.56"})
_MEASURES = ("kg", "100 g", "g", "t", "lb", "oz", "l", "100 ml", "hl", "gal", "m", "cm", "ft", "yd", "m²", "m³", "h")
UNIT = Setting("unit", Message("Prices are per"), {"piece": Message("pc."), **{name: name for name in _MEASURES}})
CODE_PAGE = Setting("code_page", Message("Character set"), CODE_PAGES)


class Proposal(Struct, frozen=True):
    """A first recipe for a table."""

    recipe: Recipe
    doubts: Mapping[str, str] = {}
    """Column -> a field that it may or may not hold."""


class Findings(Struct):
    """What a target says about a table as a whole."""

    settings: list[Setting] = []
    format_name: Message | None = None
    """The format that decides the fields, if any."""
    questions: list[Message] = []
    """What a person confirms by importing."""
    notes: list[Message] = []
    other_headers: list[int] = []
    """The rows where further tables seem to begin."""


class GridTarget(Protocol):
    """Turns the rows of a table into results, or into the causes why there are none."""

    name: str
    fields: Mapping[str, Message]
    """With their labels, the most common first."""
    repeatable_fields: Collection[str]
    matrix_fields: Sequence[str]
    """The field for a single value, and the one that replaces it in each column of a matrix. Empty if there is none."""
    name_fields: Sequence[str]
    """The fields that identify a row in the next file, best first."""
    result_label: Message

    def open(self, path: Path, recipes: RecipeBook) -> TableSource | None:
        """Return the file's table, or None if it is another kind of file. Raises TranslatableError."""

    def propose(self, table: TableSource) -> Proposal:
        """Propose fields from the headings and simple tests of the values."""

    def check(self, table: CorrectedTable, findings: Findings) -> Iterator[RowOutcome]:
        """Yield what importing would do, and fill in `findings`. Raises TranslatableError if a choice is missing."""
