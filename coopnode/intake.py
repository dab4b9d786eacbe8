"""A stock file on its way into the node: its articles in batches, and a report of every row.

For whoever takes a file from the owner: the command line, and the page for it. Never publishes. The thing to
understand: one batch is in memory at a time, so a million rows need no more than a thousand.
"""

from __future__ import annotations

import json
import tomllib
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from coopnode.errors import BadInput, NodeError
from coopnode.folder import Folder, Lock, write_durably

if TYPE_CHECKING:
    from coopnode.connectors import Outcome
    from coopnode.connectors.columns import Chosen, Known

BATCH_RECORDS = 2_000
BATCH_BYTES = 4 * 1024 * 1024
MAX_BAD_SHOWN = 100
MAX_HEADERS = 200
"""So many kinds of table are remembered; the oldest are forgotten."""
BESIDE = ".columns.toml"
"""The end of the name of a file that says what the columns of the one beside it are."""
Record = tuple[str, bytes, bytes]


@dataclass(slots=True)
class Report:
    """What became of the rows of a file. Of the bad ones the first are named, all are counted."""

    articles: int = 0
    skipped: int = 0
    bad: int = 0
    named: list[str] = field(default_factory=list)

    def add_bad(self, text: str) -> None:
        """Count a bad row, and keep its words while they are few."""
        self.bad += 1
        if len(self.named) < MAX_BAD_SHOWN:
            self.named.append(text)

    def as_json(self) -> dict[str, Any]:
        """Return the report for a script."""
        return {"articles": self.articles, "skipped": self.skipped, "bad": self.bad, "bad_rows": self.named}


def records(
    file: Path,
    form: str,
    currency: str,
    report: Report,
    said_ms: int,
    on_row: Callable[[], None] = lambda: None,
    known: Known = lambda _: None,
) -> Iterator[Record]:
    """Return the records of all good rows, and count every row in *report* as it is read.

    *known* says what the columns of a table are, where somebody has said so: see `known_columns`.
    Raises UnreadableFile at once, before the first record is asked for.
    """
    from coopnode.connectors import read_articles  # only who imports waits for it

    found = read_articles(file, form=form, currency=currency, known=known, said_ms=said_ms)
    return _good(found, report, said_ms, on_row)


def _good(outcomes: Iterator[Outcome], report: Report, said_ms: int, on_row: Callable[[], None]) -> Iterator[Record]:
    from coopnode.connectors import Article, BadRow, Counted

    for outcome in outcomes:
        on_row()
        if isinstance(outcome, (Article, Counted)):
            report.articles += 1
            yield from outcome.records(said_ms)
        elif isinstance(outcome, BadRow):
            report.add_bad(str(outcome))
        else:
            report.skipped += 1


def recognisable(file: Path, form: str = "auto", known: Known = lambda _: None) -> str:
    """Return the name of a file's format if it may be an own export that says less than the catalogue, else ""."""
    from coopnode.connectors import format_of

    with file.open("rb") as begun:
        if begun.read(2) in (b"PK", b"\xd0\xcf"):
            return ""  # a spreadsheet: we write none, and to open one takes time
    name = format_of(file, form=form, known=known)
    return name if name in ("google", "dfc", "ubl") else ""


def batches(every: Iterable[Record]) -> Iterator[list[Record]]:
    """Put records together as one step of an import."""
    batch: list[Record] = []
    size = 0
    for record in every:
        batch.append(record)
        size += len(record[1]) + len(record[2])
        if len(batch) >= BATCH_RECORDS or size >= BATCH_BYTES:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch


class UnderWay(NodeError):
    """Another import has the draft now."""


def one_import(folder: Folder) -> Lock:
    """Take the right to import: a node has one draft, and two imports at once would mix in it."""
    try:
        return Lock(folder.path / "import.lock")
    except NodeError as error:
        if isinstance(error.__cause__, BlockingIOError):
            raise UnderWay("Another import into this node is under way: wait until it has ended.") from error
        raise


# ── what columns mean ─────────────────────────────────────────────────────────────────────────────


def known_columns(folder: Folder, file: Path | None = None) -> Known:
    """Return what is known of tables: what stands beside *file*, and what the owner has said of such headers before.

    Raises BadInput for a file beside it that cannot be read.
    """
    beside = {} if file is None else _beside(file.with_name(file.name + BESIDE))
    kept = {frozenset(one): one for one in _kept(folder)}

    def known(columns: frozenset[str]) -> Chosen | None:
        return beside if beside and set(beside) <= columns else kept.get(columns)

    return known


def keep_columns(folder: Folder, columns: Iterable[str], chosen: Chosen) -> None:
    """Remember what the owner has said of a header, for the next file that has the same one."""
    whole = {column: chosen.get(column, "") for column in columns}
    others = [one for one in _kept(folder) if one.keys() != whole.keys()]
    text = json.dumps([*others, whole][-MAX_HEADERS:], ensure_ascii=False, indent=1)
    write_durably(folder.columns, text.encode())


def _kept(folder: Folder) -> list[dict[str, str]]:
    try:
        found = json.loads(folder.columns.read_bytes())
        return [{str(column): str(field) for column, field in one.items()} for one in found]
    except (OSError, ValueError, TypeError, AttributeError):
        return []  # never written, or spoilt by hand: then it is asked for again


def _beside(path: Path) -> Mapping[str, str]:
    from coopnode.connectors.article import WrongCell
    from coopnode.connectors.columns import check

    try:
        said = tomllib.loads(path.read_text("utf-8"))
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, RecursionError) as error:
        raise BadInput(f"{path.name} cannot be read: {error}.") from error
    chosen = {" ".join(str(column).split()).casefold(): str(field) for column, field in said.items()}
    try:
        check(chosen)
    except WrongCell as error:
        raise BadInput(f"{path.name}: {error}.") from error
    return chosen
