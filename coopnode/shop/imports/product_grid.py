"""Products as a target of the grid. It runs the import's own reader, so the preview cannot differ from the result."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import islice
from pathlib import Path

from msgspec.structs import replace

from coopnode.common.country_defaults import has_net_prices
from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import find_currencies
from coopnode.shop.imports import column_mapping, models, reader
from coopnode.shop.imports.column_names import describe_price_column, split_tax_basis
from coopnode.shop.imports.column_suggestions import propose_recipe
from coopnode.shop.imports.formats.importers import google_merchant
from coopnode.shop.imports.grid.corrections import CorrectedTable
from coopnode.shop.imports.grid.recipes import PRODUCTS, Recipe, RecipeBook
from coopnode.shop.imports.grid.targets import (
    CURRENCY,
    DECIMAL,
    UNIT,
    Findings,
    Proposal,
    RowOutcome,
    RowSwitch,
    Setting,
)
from coopnode.shop.imports.marked_rows import find_marked_rows
from coopnode.shop.imports.pipeline import ImportOptions
from coopnode.shop.imports.review import FileReading, describe_offer
from coopnode.shop.imports.rpc_schemas import ImportReport
from coopnode.shop.imports.size_proposals import describe_proposal, describe_switch
from coopnode.shop.imports.table_sources import STRUCK_STYLE, TableRow, TableSource

_TAX_BASIS = Setting("tax", Message("Tax basis"), {"gross": Message("including tax"), "net": Message("plus tax")})
_FRACTIONS = Setting(
    "fractions", Message("Prices with more decimals"), {"keep": Message("sell per 10, 100 or more")}, is_doubtful=True
)
_SIZE_SETTINGS = {
    name: Setting(name, label, {"yes": accepted, "no": declined}, default="yes", is_doubtful=True)
    for name, label, accepted, declined in (
        ("content", Message("A size in the name is"), Message("the content"), Message("only part of the name")),
        ("loose", Message("A price per 100 g is for"), Message("loose goods"), Message("a pack")),
    )
}
_COMMON_FIELDS = (
    "title", "price", "sku", "quantity", "unit", "pack", "variant_name", "text", "category", "brand", "gtin",
    "tax_percent", "attribute",
)  # fmt: skip
_FIELDS_BY_CAUSE = {"has no title": "title", "has no SKU": "sku"}
_NO_PRICE = Message("no price in the file")
_EMPTY_PRICE = Message("the price is empty; skip these rows if they are headings")
_TINY_UNIT = Message("the price is for a single gram or milliliter; check the unit")
_SHADED = Message("shaded differently from most products; skip these rows if they are not for sale")
_STRUCK = Message("struck through in the file; skip these rows if they are not for sale")
_OWN_FIELDS = Message(
    "With your own fields, each row of this export becomes a product. Skip rows that only group variants."
)
_SAMPLE_ROWS = 50


class ProductTarget:
    """See `GridTarget`."""

    name = PRODUCTS
    fields: Mapping[str, Message] = {
        name: Message(column_mapping.FIELD_LABELS[name]) for name in (*_COMMON_FIELDS, *column_mapping.FIELD_LABELS)
    }
    repeatable_fields: Collection[str] = column_mapping.REPEATABLE_FIELDS
    matrix_fields: Sequence[str] = column_mapping.PRICE_FIELDS
    name_fields: Sequence[str] = ("sku", "title")
    result_label = Message("What buyers will see")

    def __init__(self, data_dir: DataDirectory, options: ImportOptions, country: str, now_ms: int) -> None:
        self.options = options
        self._data_dir = data_dir
        self._country = country
        self._now_ms = now_ms

    def open(self, path: Path, recipes: RecipeBook) -> TableSource | None:
        """Return the file's table, if it is one. Raises UnreadableFileError."""
        source = reader.open_file(path, recipes)
        if not isinstance(source, TableSource):
            return None
        if recipes.find(source.columns) is None:
            reader.reject_other_tables(source)
        return source

    def propose(self, table: TableSource) -> Proposal:
        """Propose fields. Those of a known format apply only once the seller asks to choose them."""
        proposal = propose_recipe(table)
        if reader.has_vendor_format(table):
            return Proposal(Recipe(proposal.recipe.fields, uses_format=True))
        return proposal

    def check(self, table: CorrectedTable, findings: Findings) -> Iterator[RowOutcome]:
        """Yield each product as buyers will see it, or why its row is not imported."""
        findings.settings = self._list_settings(table)
        reading = FileReading(
            self._data_dir, table.path, self.options, self._country, ImportReport(), self._now_ms, table
        )
        if not reading.is_plain:
            findings.format_name = reader.FORMATS[reading.format_name].description
        if reading.format_name == google_merchant.FORMAT.name:  # Its specification leaves none of these open.
            findings.settings = []
        offers_fractions = _FRACTIONS.name in table.recipe.settings
        if offers_fractions:
            findings.settings.append(_FRACTIONS)
        if reading.other_tables:
            findings.other_headers = reading.other_tables.list_headers()
        offers = _OfferCheck(table, self._country, is_plain=reading.is_plain)
        for row in reading.iter_results():
            if isinstance(row, models.ImportedListing):
                outcome = offers.describe(row)
                if proposal := row.proposal:
                    outcome.switch = _build_switch(proposal)
                    if (
                        proposal.is_likely
                        and proposal.fields
                        and _SIZE_SETTINGS[proposal.kind] not in findings.settings
                    ):
                        findings.settings.append(_SIZE_SETTINGS[proposal.kind])
                yield outcome
            elif isinstance(row, models.BadRow):
                if not offers_fractions and (price := _find_fractional_price(row)):
                    offers_fractions = True
                    findings.settings.append(replace(_FRACTIONS, label=Message("Prices such as {price}", price=price)))
                yield _describe_refusal(row, table.recipe)
            elif not isinstance(row, models.ReplacedSku):
                yield RowOutcome(row.row, "skipped", row.cause)
        if table.max_rows is None:
            findings.questions = [*reading.ask(), *offers.ask()]
            findings.notes = reading.list_notes()
            if not table.recipe.uses_format and reader.has_vendor_format(table):
                findings.questions.append(_OWN_FIELDS)

    def assumes_currency(self, table: CorrectedTable) -> bool:
        """Return whether the table has prices whose currency it does not state."""
        return any(setting.name == CURRENCY.name and setting.is_doubtful for setting in self._list_settings(table))

    def _list_settings(self, table: CorrectedTable) -> list[Setting]:
        """Return the settings with what the file says about them."""
        fields = table.recipe.fields.values()
        column = next(iter(table.recipe.find_columns(*column_mapping.PRICE_FIELDS)), "")
        noted = reader.apply_notes(table, models.ReadContext(self.options.currency))
        heading = describe_price_column(table.header[table.columns.index(column)] if column else "", noted.currency)
        rows = islice(table.iter_rows(), _SAMPLE_ROWS)
        prices = [split_tax_basis(row.get(column)) for row in rows if isinstance(row, TableRow) and row.get(column)]
        symbols = next(filter(None, (find_currencies(price) for price, _ in prices)), ())
        currency = heading.currency or (symbols[0] if symbols and noted.currency not in symbols else noted.currency)
        has_currency = bool(heading.currency or noted.noted_currency or len(symbols) == 1 or noted.currency in symbols)
        stated = noted.tax_included if heading.tax_included is None else heading.tax_included
        if stated is None and len(bases := {basis for _, basis in prices}) == 1:
            stated = bases.pop()
        is_net = has_net_prices(self._country) if stated is None else not stated
        by_currency = replace(CURRENCY, default=currency, is_doubtful=not has_currency)
        by_tax = replace(_TAX_BASIS, default="net" if is_net else "gross", is_doubtful=stated is None)
        is_foreign_format = table.recipe.uses_format and reader.has_vendor_format(table)
        return [
            CURRENCY if "currency" in fields or not column else by_currency,
            _TAX_BASIS if "tax_included" in fields or not column or is_foreign_format else by_tax,
            replace(UNIT, default=heading.measure),
            DECIMAL,
        ]


class _OfferCheck:
    """Marks the valid rows that may not mean what they become."""

    def __init__(self, table: CorrectedTable, country: str, *, is_plain: bool) -> None:
        self._table = table
        self._country = country
        self._is_plain = is_plain
        self._price_columns = table.recipe.find_columns(*column_mapping.PRICE_FIELDS)
        self._possible_headings: list[str] = []
        self._marks = find_marked_rows(table)

    def describe(self, row: models.ImportedListing) -> RowOutcome:
        listing = row.listing
        recipe = self._table.recipe
        title = listing.get("title", row.sku)
        details = describe_offer(row, self._country, is_brief=True)
        if self._price_columns and "price_minor" not in listing and not row.dated_prices:
            cause = _NO_PRICE
            if self._is_plain and row.row in self._empty_prices:
                cause = _EMPTY_PRICE
                self._possible_headings.append(title)
            return RowOutcome(row.row, "doubtful", cause, "".join(recipe.find_columns("price")), title, details)
        # The amount may be in an unread column, and "ml" is also a linear meter.
        is_tiny = listing.get("unit") in ("GRM", "MLT") and listing.keys().isdisjoint({"pack_milli", "base_quantity"})
        if is_tiny and "price_minor" in listing and recipe.settings.get(UNIT.name) != "g":
            column = "".join(recipe.find_columns("unit"))
            return RowOutcome(row.row, "doubtful", _TINY_UNIT, column, title, details, is_ambiguous=True)
        if mark := self._marks.get(row.row):
            cause = _STRUCK if mark == STRUCK_STYLE else _SHADED
            return RowOutcome(row.row, "doubtful", cause, title=title, details=details, subgroup=mark)
        return RowOutcome(row.row, "ready", title=title, details=details)

    def ask(self) -> Iterator[Message]:
        if titles := self._possible_headings:
            yield Message(
                "Rows without a price become products unless you skip them: {count:,}, such as '{title}'.",
                count=len(titles),
                title=titles[0][:60],
            )

    @cached_property
    def _empty_prices(self) -> set[int]:
        """The rows that say nothing about their price, not even "on request". Most files never need this pass."""
        indexes = set(map(self._table.columns.index, self._price_columns))
        return {
            row.number
            for row in self._table.iter_body()
            if not any(row.cells[index].strip() for index in indexes if index < len(row.cells))
        }


def _build_switch(proposal: models.SizeProposal) -> RowSwitch:
    label = describe_switch(proposal) if proposal.fields else None
    return RowSwitch(describe_proposal(proposal), label, proposal.setting, "no" if proposal.is_accepted else "yes")


def _find_fractional_price(row: models.BadRow) -> str:
    """Return the price for which a row is refused if it has too many decimals, or else ""."""
    reason = row.cause.values.get("reason")
    message = reason.message if isinstance(reason, ParseError) else reason
    return str(message.values.get("text", "")) if isinstance(message, Message) and "places" in message.values else ""


def _describe_refusal(row: models.BadRow, recipe: Recipe) -> RowOutcome:
    if isinstance(row, models.OtherTableRow):
        return RowOutcome(row.row, "refused", row.cause, other_header=row.header_row)
    is_duplicate = isinstance(row, models.DuplicateRow)
    column = str(row.cause.values.get("column", ""))
    if is_duplicate:
        column = next(iter(recipe.find_columns("sku", "title")), "")
    elif field := _FIELDS_BY_CAUSE.get(row.cause.id):
        column = "".join(recipe.find_columns(field))
    return RowOutcome(
        row.row, "refused", row.cause, column, is_duplicate=is_duplicate, is_repeat=isinstance(row, models.RepeatedRow)
    )
