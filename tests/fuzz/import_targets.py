"""Fuzz targets for the three layers of stock import: file types, formats and web shop APIs.

Blindly mutated files nearly always fail at the header or as malformed XML. Each format is therefore also fuzzed with
mutated rows or elements, so that every input reaches its parser.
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

from coopnode.common.errors import ParseError
from coopnode.modules.feeds import connectors
from coopnode.modules.feeds.connector_protocol import FeedRequest, FeedResponse, with_retries
from coopnode.modules.feeds.http_client import FeedHttpClient
from coopnode.modules.feeds.operations import build_feed_config
from coopnode.modules.feeds.rpc_schemas import AddFeed
from coopnode.node.inventory.html_to_text import html_to_text
from coopnode.protocol.limits import KIB
from coopnode.shop.imports import archives
from coopnode.shop.imports import reader as import_reader
from coopnode.shop.imports.archives import ArchiveSource
from coopnode.shop.imports.column_mapping import validate_mapping
from coopnode.shop.imports.column_suggestions import propose_recipe
from coopnode.shop.imports.csv_reader import open_csv
from coopnode.shop.imports.file_type import ImportSource
from coopnode.shop.imports.formats.ndjson import NdjsonSource
from coopnode.shop.imports.formats.readers import spreadsheets
from coopnode.shop.imports.formats.readers.html_tables import open_html_table
from coopnode.shop.imports.formats.readers.json_reader import open_json
from coopnode.shop.imports.formats.readers.record_files import RecordSource, open_records
from coopnode.shop.imports.formats.readers.xml_reader import XmlRecord, XmlSource, open_xml
from coopnode.shop.imports.grid.recipes import RecipeBook
from coopnode.shop.imports.models import BadRow, ImportFormat, ReadContext, RowResult
from coopnode.shop.imports.patches import encode_rows
from coopnode.shop.imports.reader import FORMATS
from coopnode.shop.imports.table_sources import RawRow, TableHeader, TableSource, UnknownColumnsError
from tests.fuzz import spreadsheet_worker
from tests.fuzz.input_targets import EXPECTED_ERRORS, ROOT, decode_text, make_seeds, write_scratch_file
from tests.fuzz.protocol_targets import FuzzCase, FuzzTarget
from tests.modules.feeds import fake_odoo, fake_shopify, fake_woocommerce
from tests.modules.feeds.harness import run_conversation, serve_http
from tests.support.import_files import read_listings

EXAMPLES = sorted((ROOT / "examples" / "formats").iterdir())
_SPREADSHEET_SUFFIXES = (".xlsx", ".ods")
_SHOP_URL = "https://shop.example"
_DUMMY_PATH = Path("stock")


def _summarize(outcomes: Iterable[RowResult]) -> str:
    """Return the distinct outcomes of the rows."""
    return ", ".join(
        {str(outcome.cause) if isinstance(outcome, BadRow) else type(outcome).__name__: None for outcome in outcomes}
    )


# File types


def _import_case(case: FuzzCase) -> str:
    """Import a file as `coopnode stock import` does, accepting any proposed column mapping."""
    with patch.object(spreadsheets, "_extract_sheets", spreadsheet_worker.convert_spreadsheet):
        return _import_file(write_scratch_file(case["data"], case["name"]))


def _validate_rows(rows: Iterator[RowResult], updated_at_ms: int) -> Iterator[RowResult]:
    return (row for row, _ in encode_rows(rows, updated_at_ms))


def _import_file(file: Path) -> str:
    try:
        return _summarize(read_listings(file))
    except UnknownColumnsError:
        table = import_reader.open_table(file)
    mapping = propose_recipe(table).recipe.fields
    try:
        validate_mapping(mapping)
    except ParseError as error:
        return str(error)
    return _summarize(read_listings(file, mapping=mapping))


def _example_seeds(*, are_sheets: bool) -> Callable[[], list[FuzzCase]]:
    paths = [path for path in EXAMPLES if (path.suffix in _SPREADSHEET_SUFFIXES) == are_sheets]
    return lambda: [{"data": path.read_bytes(), "name": path.name} for path in paths]


def _wrap_table_parser(open_table: Callable[..., TableSource | None]) -> Callable[[FuzzCase], str]:
    def read(case: FuzzCase) -> str:
        table = open_table(write_scratch_file(case["data"]), case["data"], lambda names: "sku" in names)
        return "" if table is None else _summarize(row for row in table.iter_rows() if isinstance(row, BadRow))

    return read


def _parse_markup(case: FuzzCase) -> str:
    return _summarize(
        piece for piece in open_xml(write_scratch_file(case["data"])).iter_records("item") if isinstance(piece, BadRow)
    )


def _unpack_archive(case: FuzzCase) -> None:
    file = write_scratch_file(case["data"])
    if case["data"].startswith(archives.GZIP_MAGIC) or not archives.is_spreadsheet(file):
        archives.extract_tables(file, case["data"])


_CSV = 'sku;title\r\n1;"Żur, ""fine""\nand white"\r\n'
_CSVS = (*(_CSV.encode(item) for item in ("utf-8", "utf-8-sig", "utf-16", "cp1250")), b"sep=|\nShop\nsku|title\n1|a\n")
_TAGGED = (
    b'<table><tr><th>sku<th colspan="2">title</th></tr><tr><td>1</td><td>a &amp; b</td></table>',
    b'<Table><Row><Cell>sku</Cell></Row><Row><Cell ss:Index="2"><Data>1</Data></Cell></Row></Table>',
)
_XML = (
    b'<?xml version="1.0" encoding="ISO-8859-1"?><!DOCTYPE a SYSTEM "a.dtd"><a><item b="c">&auml;<d/>e</item></a>',
    b'<rss xmlns:g="http://base.google.com/ns/1.0"><item><g:id><![CDATA[1]]></g:id></item><item/></rss>',
)
_HTML = b"<p>Warm &amp; <b>soft</b>.</p><!-- a --><ul><li>cotton&#233;</li></ul><script>a</script><br/>"
_ARCHIVES = (gzip.compress(_CSV.encode(), mtime=0), *(item.read_bytes() for item in EXAMPLES if item.suffix == ".zip"))


# Formats


@dataclass(frozen=True)
class _InMemoryTable(TableSource):
    """A table whose rows are padded or truncated to the width of its header."""

    cell_rows: list[list[str]]

    def iter_raw_rows(self) -> Iterator[RawRow]:
        width = len(self.columns)
        for number, cells in enumerate(self.cell_rows, 2):
            yield RawRow(number, number, number, (cells + [""] * width)[:width])


@dataclass(frozen=True, slots=True)
class _InMemoryMarkup(XmlSource):
    """XML that is always well formed."""

    elements: list[Element]

    def iter_records(self, *tags: str) -> Iterator[XmlRecord]:
        matches = (element for element in self.elements if element.tag in tags)
        return (XmlRecord(number, number, element) for number, element in enumerate(matches, 1))


def _split_into_cases(source: ImportSource) -> Iterator[FuzzCase]:
    """Split an example into cases: a table in full and row by row, XML as a list of elements."""
    if isinstance(source, XmlSource):
        (document,) = source.iter_records(source.root)
        assert isinstance(document, XmlRecord)
        yield {"elements": list(_flatten(document.element, 0))}
    elif isinstance(source, (TableSource, ArchiveSource)):
        tables = source.tables if isinstance(source, ArchiveSource) else (source,)
        headers = [[name.encode() for name in table.header] for table in tables]
        rows = [list(_iter_data_rows(table)) for table in tables]
        for selection in (
            rows,
            *([table_rows[index : index + 1] for table_rows in rows] for index in range(len(rows[0]))),
        ):
            # Dicts, because the mutator would drop or duplicate the items of a list.
            yield {"headers": dict(zip("ab", headers, strict=False)), "rows": dict(zip("ab", selection, strict=False))}
    else:
        yield {"data": source.path.read_bytes()}


def _iter_data_rows(table: TableSource) -> Iterator[list[bytes]]:
    rows = (row for row in table.iter_raw_rows() if isinstance(row, RawRow) and row.number > table.header_row)
    return ([cell.encode() for cell in row.cells] for row in rows)


def _flatten(element: Element, depth: int) -> Iterator[FuzzCase]:
    attributes = {f"@{name}": value.encode() for name, value in element.attrib.items()}
    yield {"name": element.tag, "depth": depth, "text": (element.text or "").strip().encode(), **attributes}
    for child in element:
        yield from _flatten(child, depth + 1)


def _build_source(import_format: ImportFormat, case: FuzzCase) -> ImportSource:
    """Rebuild an import source from a case."""
    if import_format.source_type is RecordSource:
        return open_records(write_scratch_file(case["data"]), case["data"]) or NdjsonSource(_DUMMY_PATH)
    if "data" in case:
        return (NdjsonSource if import_format.source_type is NdjsonSource else open_json)(
            write_scratch_file(case["data"])
        )
    if "elements" in case:
        ancestors = [Element("")]
        elements = []
        for item in case["elements"]:
            del ancestors[item["depth"] + 1 :]
            attributes = {name[1:]: decode_text(item[name]) for name in item if name[0] == "@"} if len(item) > 3 else {}
            element = SubElement(ancestors[-1], item["name"], attributes)
            element.text = decode_text(item["text"])
            ancestors.append(element)
            elements.append(element)
        return _InMemoryMarkup(_DUMMY_PATH, elements[0].tag, frozenset(item.tag for item in elements), elements)
    tables = []
    for table_key, header in case["headers"].items():
        names = tuple(map(decode_text, header))
        rows = [list(map(decode_text, row)) for row in case["rows"][table_key]]
        tables.append(_InMemoryTable(_DUMMY_PATH, TableHeader(1, names, tuple(map(str.casefold, names))), rows))
    return tables[0] if len(tables) == 1 else ArchiveSource(_DUMMY_PATH, tuple(tables))


@cache
def _load_seeds_by_format() -> dict[str, list[FuzzCase]]:
    seeds_by_format: dict[str, list[FuzzCase]] = {}
    for path in (*EXAMPLES, ROOT / "examples" / "stocks" / "hardware.csv"):
        source = import_reader.open_file(path, RecipeBook())
        try:
            cases = list(_split_into_cases(source))
            seeds_by_format.setdefault(import_reader._detect_format(source).name, []).extend(
                cases if path in EXAMPLES else cases[1::40]
            )
        except UnknownColumnsError:
            continue  # Matches no format. Covered by `_import_case`.
    return seeds_by_format


def _format_target(import_format: ImportFormat) -> FuzzTarget:
    def read(case: FuzzCase) -> str:
        source = _build_source(import_format, case)
        if not import_format.matches(source.names):
            return "format not recognized"
        return _summarize(_validate_rows(import_format.read(source, ReadContext("EUR")), 1))

    fields = ("data", "elements", "headers", *["rows"] * 5)
    return FuzzTarget(
        f"format {import_format.name}",
        lambda: _load_seeds_by_format()[import_format.name],
        read,
        8 * KIB,
        fields,
        EXPECTED_ERRORS,
    )


# Web shops


async def _call_fake_shop(shop: Any, request: FeedRequest) -> FeedResponse:
    client = FeedHttpClient(asyncio.sleep)
    async with serve_http(shop.handle) as url:
        response = await client.send_request(replace(request, url=request.url.replace(_SHOP_URL, url)))
        await client.close()
    return response


def _shop_target(kind: str, secret: str, make_fake_shop: Callable[[], Any]) -> FuzzTarget:
    """Return a target that imports from a web shop whose recorded responses are mutated."""
    feed = build_feed_config(AddFeed("shop", _SHOP_URL, kind=kind))

    def run_import(respond: Callable[[FeedRequest], FeedResponse]) -> str:
        listings = run_conversation(
            with_retries(connectors.create_connector(feed, secret).fetch_listings("EUR")), respond
        )
        return _summarize(
            _validate_rows((replace(listing, row=1) for listing in listings), 1)
        )  # Shop IDs are not row numbers.

    def record_seeds() -> list[FuzzCase]:
        shop = make_fake_shop()
        responses = []

        def record_response(request: FeedRequest) -> FeedResponse:
            response = asyncio.run(_call_fake_shop(shop, request))
            headers = {name: value.encode() for name, value in response.headers.items() if name.startswith("x-")}
            responses.append({"status": response.status, "headers": headers, "body": response.body})
            return response

        assert run_import(record_response) == "ImportedListing"
        return [{"answers": responses}]

    def read(case: FuzzCase) -> str:
        responses = (
            FeedResponse(
                recorded_response["status"],
                {name: decode_text(value) for name, value in recorded_response["headers"].items()},
                recorded_response["body"],
            )
            for recorded_response in case["answers"]
        )
        return run_import(lambda _: next(responses, None) or FeedResponse(404))

    return FuzzTarget(f"shop {kind}", record_seeds, read, 8 * KIB, ("answers",), EXPECTED_ERRORS)


IMPORT_TARGETS = (
    FuzzTarget("CSV", make_seeds(*_CSVS), _wrap_table_parser(open_csv), 8 * KIB, expected_errors=EXPECTED_ERRORS),
    FuzzTarget(
        "table between tags",
        make_seeds(*_TAGGED),
        _wrap_table_parser(open_html_table),
        8 * KIB,
        expected_errors=EXPECTED_ERRORS,
    ),
    FuzzTarget("XML", make_seeds(*_XML), _parse_markup, 8 * KIB, expected_errors=EXPECTED_ERRORS),
    FuzzTarget("HTML in a cell", make_seeds(_HTML), lambda case: len(html_to_text(decode_text(case["data"]))), 8 * KIB),
    FuzzTarget("archive", make_seeds(*_ARCHIVES), _unpack_archive, 8 * KIB, expected_errors=EXPECTED_ERRORS),
    *map(_format_target, FORMATS.values()),
    _shop_target(
        "woocommerce",
        fake_woocommerce.KEYS,
        lambda: fake_woocommerce.FakeWooCommerce([fake_woocommerce.make_product(1)], is_secure=True),
    ),
    _shop_target("shopify", "shpat_1", lambda: fake_shopify.FakeShopify([fake_shopify.make_variant(1)])),
    _shop_target("odoo", fake_odoo.KEY, lambda: fake_odoo.FakeOdoo([fake_odoo.make_product(1)])),
    FuzzTarget(
        "whole import", _example_seeds(are_sheets=False), _import_case, 8 * KIB, expected_errors=EXPECTED_ERRORS
    ),
    FuzzTarget("spreadsheet", _example_seeds(are_sheets=True), _import_case, 8 * KIB, expected_errors=EXPECTED_ERRORS),
)
