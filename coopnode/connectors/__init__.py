"""Inventory in: a member's stock file, in whichever format its shop exports, read as articles.

Never publishes and never writes: what becomes of an article is the caller's business.
The thing to understand: each row ends as exactly one `Article`, `Counted`, `BadRow` or `Skipped` (rows that add a
picture or a second location belong to the article before them), and what comes out can be published as it is.
A further format is one module and one line in `FORMATS`: docs/connectors.md shows how.

    for outcome in read_articles(Path("stock.csv")):
        if isinstance(outcome, Article):
            records = outcome.records(now_ms)
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path

from coopnode.connectors import (
    bmecat,
    dfc,
    google,
    invoice,
    lines,
    openfood,
    plain,
    prestashop,
    shopify,
    shopify_inventory,
    ubl,
    woocommerce,
)
from coopnode.connectors.article import Article, BadRow, Counted, Outcome, Skipped, StockSaid, place
from coopnode.connectors.columns import Known, as_chosen, propose
from coopnode.connectors.formats import Format
from coopnode.connectors.numbers import Numbers
from coopnode.connectors.opening import Source, count_rows, open_source
from coopnode.connectors.packed import Bundle
from coopnode.connectors.tables import Table, UnknownColumnsError, UnreadableFile, shown_columns
from protocol.errors import LocalError, Refused

__all__ = [
    "FORMATS",
    "Article",
    "BadRow",
    "Counted",
    "Format",
    "Outcome",
    "Skipped",
    "StockSaid",
    "UnknownColumnsError",
    "UnreadableFile",
    "count_rows",
    "explains_itself",
    "format_of",
    "open_columns",
    "read_articles",
]

# The most particular header comes first: "sku" and "title" stand in many.
FORMATS: dict[str, Format] = {
    one.name: one
    for one in (
        *(shopify.FORMAT, shopify_inventory.FORMAT, woocommerce.FORMAT, prestashop.FORMAT, openfood.FORMAT),
        prestashop.VARIANTS,
        *(google.FORMAT, bmecat.FORMAT, ubl.FORMAT, invoice.FORMAT, dfc.FORMAT, lines.FORMAT),
        *(plain.FORMAT, plain.QUANTITIES),
    )
}


def read_articles(
    path: Path, *, form: str = "auto", currency: str = "EUR", known: Known = lambda _: None, said_ms: int = 0
) -> Iterator[Outcome]:
    """Read the articles of the file at *path*, one after the other.

    *form* is a name in `FORMATS`, or "auto" to go by the file itself; *currency* holds where the file names
    none. What is *known* of the columns of a table comes before what its format says. Raises UnreadableFile at once,
    before the first row is asked for. Whoever asks for `records` with *said_ms* gets them without further work.
    """
    # An empty file can be told to be our own NDJSON of a shop without an article; by itself it says nothing.
    source = lines.Lines(path) if form == lines.FORMAT.name else _open(path, known)
    said = known(source.names) if form == "auto" and isinstance(source, Table) else None
    if said is not None and isinstance(source, Table):
        table = as_chosen(source, said)
        read = plain.read_counts if plain.counts(table.names) else plain.read
        return _checked(read(table, currency), said_ms)
    chosen = _detect(source) if form == "auto" else _named(form, source)
    return _checked(chosen.read(source, currency), said_ms)


def format_of(path: Path, *, form: str = "auto", known: Known = lambda _: None) -> str:
    """Return the name of the format in which `read_articles` reads a file. Raises UnreadableFile."""
    if form != "auto":
        return form
    source = _open(path, known)
    return plain.FORMAT.name if isinstance(source, Table) and known(source.names) else _detect(source).name


def open_columns(path: Path, known: Known = lambda _: None) -> Table:
    """Open a file whose columns shall be looked at. Raises UnreadableFile for what has none."""
    source = _open(path, known)
    if not isinstance(source, Table):
        raise UnreadableFile(f"{path.name} is not a table: there are no columns to choose.")
    return source


def explains_itself(table: Table) -> bool:
    """Whether a program is known that writes such a table: then nobody has to say what its columns are."""
    return any(one.recognises(table.names) for one in _tables() if one not in (plain.FORMAT, plain.QUANTITIES))


def _open(path: Path, known: Known) -> Source:
    def knows(columns: frozenset[str]) -> bool:
        # With the wrong delimiter each row is one column, and no format has so few.
        return known(columns) is not None or (len(columns) > 1 and any(one.recognises(columns) for one in _tables()))

    return open_source(path, knows)


def _tables() -> Iterator[Format]:
    return (one for one in FORMATS.values() if issubclass(Table, one.source))


def _detect(source: Source) -> Format:
    for one in FORMATS.values():
        if isinstance(source, one.source) and one.recognises(source.names):
            if one is plain.FORMAT:
                _check_prices(source)
            return one
    if isinstance(source, Bundle):
        names = ", ".join(one.path.name for one in source.tables)
        raise UnreadableFile(
            f"{source.path.name} has several files in it ({names}): unpack it, and import the one you need."
        )
    if not isinstance(source, Table):
        known = ", ".join(one.description for one in FORMATS.values() if isinstance(source, one.source))
        raise UnreadableFile(f"{source.path.name} is none of the kinds of file that are known here: {known}.")
    prestashop.check_not_alone(source)
    raise UnknownColumnsError(
        f"{source.path.name} has no header row that is known here. Its first row says: {shown_columns(source)}. "
        f"Say which column is what (--map), or name them yourself: {', '.join(plain.NEEDED)}, price, quantity."
    )


def _check_prices(source: Source) -> None:
    """Refuse to pass over what looks like the prices: a shop without them is not what its owner means."""
    if isinstance(source, Table) and not any(plain.field_of(column) == "price" for column in source.columns):
        for one in propose(source):
            if one.field == "price":
                raise UnknownColumnsError(
                    f"In {source.path.name} the column '{one.name[:40]}' may be the price: "
                    "call it 'price', or say which column is what (--map)."
                )


def _named(form: str, source: Source) -> Format:
    chosen = FORMATS.get(form)
    if chosen is None:
        raise UnreadableFile(f"'{form}' is not a format: choose auto, {', '.join(FORMATS)}.")
    if not isinstance(source, chosen.source) or not chosen.recognises(source.names):
        seen = shown_columns(source) if isinstance(source, Table) else ", ".join(sorted(source.names)[:12])
        raise UnreadableFile(
            f"{source.path.name} is not a {chosen.description}: its columns are {seen}, "
            f"needed are {', '.join(chosen.needed)}."
        )
    return chosen


def _checked(outcomes: Iterable[Outcome], said_ms: int) -> Iterator[Outcome]:
    """Turn an article that could not be published, or whose sku an earlier row has, into a bad row."""
    rows = Numbers()
    for outcome in outcomes:
        yield _check(outcome, rows, said_ms) if isinstance(outcome, (Article, Counted)) else outcome


def _check(article: Article | Counted, rows: Numbers, said_ms: int) -> Article | Counted | BadRow:
    # What is only counted may come in one row for each place.
    name = article.sku if isinstance(article, Article) else f"{article.sku}\0{article.stock[0].location}"
    first = rows.get(name)
    if first is not None:
        cause = f"the sku '{article.sku}' of {place(article.row, article.line)} is already that of row {first}"
        return BadRow(article.row, cause, article.line)
    try:
        article.records(said_ms)
    except Refused as refused:
        return BadRow(article.row, refused.detail, article.line)
    except LocalError:  # not our bug for once: NDJSON hands on fields that no rule knows, as they were written
        return BadRow(
            article.row, "holds a value that no record can, such as a fraction or a huge number", article.line
        )
    rows.put(name, article.row)
    return article
