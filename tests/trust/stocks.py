"""What reads stock, in its three layers: kinds of file, the formats that are written in them, and shops that are asked.

The thing to understand: of files that are changed blindly nearly all end at their header, or as XML that breaks off.
So each format is also given rows or elements that have been changed as such, and every input reaches what reads them.
"""

from __future__ import annotations

import asyncio
import gzip
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any
from unittest.mock import patch
from xml.etree.ElementTree import Element, SubElement

from coopnode import connectors
from coopnode.connectors import FORMATS, BadRow, Format, Outcome, UnknownColumnsError, packed, sheets
from coopnode.connectors.article import WrongCell
from coopnode.connectors.columns import check, propose
from coopnode.connectors.delimited import open_delimited
from coopnode.connectors.documents import open_document
from coopnode.connectors.html import plain_text
from coopnode.connectors.lines import Lines
from coopnode.connectors.markup import Markup, Piece, open_markup
from coopnode.connectors.opening import Source
from coopnode.connectors.packed import Bundle
from coopnode.connectors.tables import Cells, Header, Table
from coopnode.connectors.tagged import open_tagged
from coopnode.feeds import shops
from coopnode.feeds.calling import Caller
from coopnode.feeds.feed import settle
from coopnode.feeds.talking import Answer, Ask, patiently
from protocol.limits import KIB
from tests.node.feeds import odoo_shop, shopify_shop, woo_shop
from tests.node.feeds.shops import played, serving
from tests.trust import unpacking
from tests.trust.parsers import Case, Parser
from tests.trust.readers import REFUSALS, ROOT, in_file, seeds, text_of

EXAMPLES = sorted((ROOT / "examples" / "formats").iterdir())
_SHEETS = (".xlsx", ".ods")
_SHOP = "https://shop.example"
_NOWHERE = Path("stock")


def _ways(outcomes: Iterable[Outcome]) -> str:
    """Return what has become of the rows."""
    return ", ".join({one.cause if isinstance(one, BadRow) else type(one).__name__: None for one in outcomes})


# ── kinds of file ─────────────────────────────────────────────────────────────────────────────────────


def _whole(case: Case) -> str:
    """Import a file as `coopnode stock import` does, with an owner who agrees to whatever is proposed."""
    with patch.object(sheets, "_write_out", unpacking.write_out):
        return _imported(in_file(case["data"], case["name"]))


def _imported(file: Path) -> str:
    try:
        return _ways(connectors.read_articles(file))
    except UnknownColumnsError:
        table = connectors.open_columns(file)
    chosen = {column: one.field for column, one in zip(table.columns, propose(table), strict=True)}
    try:
        check(chosen)
    except WrongCell as wrong:
        return str(wrong)
    return _ways(connectors.read_articles(file, known={table.names: chosen}.get))


def _examples(*, are_sheets: bool) -> Callable[[], list[Case]]:
    some = [path for path in EXAMPLES if (path.suffix in _SHEETS) == are_sheets]
    return lambda: [{"data": path.read_bytes(), "name": path.name} for path in some]


def _table(opened: Callable[..., Table | None]) -> Callable[[Case], str]:
    def read(case: Case) -> str:
        table = opened(in_file(case["data"]), case["data"], lambda names: "sku" in names)
        return "" if table is None else _ways(row for row in table.rows() if isinstance(row, BadRow))

    return read


def _markup(case: Case) -> str:
    return _ways(one for one in open_markup(in_file(case["data"])).pieces("item") if isinstance(one, BadRow))


def _archive(case: Case) -> None:
    file = in_file(case["data"])
    if case["data"].startswith(packed.GZIP) or not packed.is_spreadsheet(file):
        packed.unpack(file, case["data"])


_CSV = 'sku;title\r\n1;"Żur, ""fine""\nand white"\r\n'
_CSVS = (*(_CSV.encode(one) for one in ("utf-8", "utf-8-sig", "utf-16", "cp1250")), b"sep=|\nShop\nsku|title\n1|a\n")
_TAGGED = (
    b'<table><tr><th>sku<th colspan="2">title</th></tr><tr><td>1</td><td>a &amp; b</td></table>',
    b'<Table><Row><Cell>sku</Cell></Row><Row><Cell ss:Index="2"><Data>1</Data></Cell></Row></Table>',
)
_XML = (
    b'<?xml version="1.0" encoding="ISO-8859-1"?><!DOCTYPE a SYSTEM "a.dtd"><a><item b="c">&auml;<d/>e</item></a>',
    b'<rss xmlns:g="http://base.google.com/ns/1.0"><item><g:id><![CDATA[1]]></g:id></item><item/></rss>',
)
_HTML = b"<p>Warm &amp; <b>soft</b>.</p><!-- a --><ul><li>cotton&#233;</li></ul><script>a</script><br/>"
_ARCHIVES = (gzip.compress(_CSV.encode(), mtime=0), *(one.read_bytes() for one in EXAMPLES if one.suffix == ".zip"))


# ── formats ───────────────────────────────────────────────────────────────────────────────────────────


@dataclass(frozen=True)
class _Rows(Table):
    """A table whose rows are all as wide as its header."""

    given: list[list[str]]

    def every_row(self) -> Iterator[Cells]:
        width = len(self.columns)
        for number, cells in enumerate(self.given, 2):
            yield Cells(number, number, number, (cells + [""] * width)[:width])


@dataclass(frozen=True, slots=True)
class _Elements(Markup):
    """XML that never breaks off."""

    every: list[Element]

    def pieces(self, *wanted: str) -> Iterator[Piece]:
        found = (one for one in self.every if one.tag in wanted)
        return (Piece(number, number, one) for number, one in enumerate(found, 1))


def _cases(source: Source) -> Iterator[Case]:
    """Take an example apart: a table whole and row by row, XML as a list of its elements."""
    if isinstance(source, Markup):
        (whole,) = source.pieces(source.root)
        assert isinstance(whole, Piece)
        yield {"elements": list(_flat(whole.element, 0))}
    elif isinstance(source, (Table, Bundle)):
        tables = source.tables if isinstance(source, Bundle) else (source,)
        headers = [[name.encode() for name in table.header] for table in tables]
        rows = [list(_filled(table)) for table in tables]
        for some in (rows, *([each[at : at + 1] for each in rows] for at in range(len(rows[0])))):
            # Maps, so that no table is dropped or doubled as the things in a list are.
            yield {"headers": dict(zip("ab", headers, strict=False)), "rows": dict(zip("ab", some, strict=False))}
    else:
        yield {"data": source.path.read_bytes()}


def _filled(table: Table) -> Iterator[list[bytes]]:
    rows = (row for row in table.every_row() if isinstance(row, Cells) and row.number > table.header_row)
    return ([cell.encode() for cell in row.cells] for row in rows)


def _flat(element: Element, depth: int) -> Iterator[Case]:
    marks = {f"@{name}": value.encode() for name, value in element.attrib.items()}
    yield {"name": element.tag, "depth": depth, "text": (element.text or "").strip().encode(), **marks}
    for one in element:
        yield from _flat(one, depth + 1)


def _source(form: Format, case: Case) -> Source:
    """Put a case together again."""
    if "data" in case:
        return (Lines if form.source is Lines else open_document)(in_file(case["data"]))
    if "elements" in case:
        within, every = [Element("")], []
        for one in case["elements"]:
            del within[one["depth"] + 1 :]
            marks = {name[1:]: text_of(one[name]) for name in one if name[0] == "@"} if len(one) > 3 else {}
            element = SubElement(within[-1], one["name"], marks)
            element.text = text_of(one["text"])
            within.append(element)
            every.append(element)
        return _Elements(_NOWHERE, every[0].tag, frozenset(one.tag for one in every), every)
    tables = []
    for place, header in case["headers"].items():
        names = tuple(map(text_of, header))
        rows = [list(map(text_of, row)) for row in case["rows"][place]]
        tables.append(_Rows(_NOWHERE, Header(1, names, tuple(map(str.casefold, names))), rows))
    return tables[0] if len(tables) == 1 else Bundle(_NOWHERE, tuple(tables))


@cache
def _by_format() -> dict[str, list[Case]]:
    found: dict[str, list[Case]] = {}
    for path in (*EXAMPLES, ROOT / "examples" / "stocks" / "hardware.csv"):
        source = connectors._open(path, lambda _: None)
        try:
            cases = list(_cases(source))
            found.setdefault(connectors._detect(source).name, []).extend(cases if path in EXAMPLES else cases[1::40])
        except UnknownColumnsError:
            continue  # of no format: `_whole` has it
    return found


def _format(form: Format) -> Parser:
    def read(case: Case) -> str:
        source = _source(form, case)
        if not form.recognises(source.names):
            return "of another format"
        return _ways(connectors._checked(form.read(source, "EUR"), 1))

    fields = ("data", "elements", "headers", *["rows"] * 5)
    return Parser(f"format {form.name}", lambda: _by_format()[form.name], read, 8 * KIB, fields, REFUSALS)


# ── shops ─────────────────────────────────────────────────────────────────────────────────────────────


async def _asked(shop: Any, ask: Ask) -> Answer:
    caller = Caller(asyncio.sleep)
    async with serving(shop.answer) as url:
        answer = await caller.ask(replace(ask, url=ask.url.replace(_SHOP, url)))
        await caller.close()
    return answer


def _shop(kind: str, secret: str, honest: Callable[[], Any]) -> Parser:
    """Return what reads the articles of a shop that says nearly what the *honest* one does."""
    feed = settle("shop", _SHOP, kind=kind)

    def talk(answer: Callable[[Ask], Answer]) -> str:
        found = played(patiently(shops.opened(feed, secret).articles("EUR")), answer)
        return _ways(connectors._checked((replace(one, row=1) for one in found), 1))  # a shop's ids are no rows

    def recorded() -> list[Case]:
        shop, answers = honest(), []

        def says(ask: Ask) -> Answer:
            answer = asyncio.run(_asked(shop, ask))
            headers = {name: value.encode() for name, value in answer.headers.items() if name.startswith("x-")}
            answers.append({"status": answer.status, "headers": headers, "body": answer.body})
            return answer

        assert talk(says) == "Article"
        return [{"answers": answers}]

    def read(case: Case) -> str:
        answers = (
            Answer(one["status"], {name: text_of(value) for name, value in one["headers"].items()}, one["body"])
            for one in case["answers"]
        )
        return talk(lambda _: next(answers, None) or Answer(404))

    return Parser(f"shop {kind}", recorded, read, 8 * KIB, ("answers",), REFUSALS)


STOCKS = (
    Parser("CSV", seeds(*_CSVS), _table(open_delimited), 8 * KIB, refusals=REFUSALS),
    Parser("table between tags", seeds(*_TAGGED), _table(open_tagged), 8 * KIB, refusals=REFUSALS),
    Parser("XML", seeds(*_XML), _markup, 8 * KIB, refusals=REFUSALS),
    Parser("HTML in a cell", seeds(_HTML), lambda case: len(plain_text(text_of(case["data"]))), 8 * KIB),
    Parser("archive", seeds(*_ARCHIVES), _archive, 8 * KIB, refusals=REFUSALS),
    *map(_format, FORMATS.values()),
    _shop("woocommerce", woo_shop.KEYS, lambda: woo_shop.WooShop([woo_shop.product(1)], is_secure=True)),
    _shop("shopify", "shpat_1", lambda: shopify_shop.ShopifyShop([shopify_shop.variant(1)])),
    _shop("odoo", odoo_shop.KEY, lambda: odoo_shop.OdooShop([odoo_shop.product(1)])),
    Parser("whole import", _examples(are_sheets=False), _whole, 8 * KIB, refusals=REFUSALS),
    Parser("spreadsheet", _examples(are_sheets=True), _whole, 8 * KIB, refusals=REFUSALS),
)
