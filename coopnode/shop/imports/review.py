"""Read a file, and work out what its seller must see and confirm.

Questions about the layout (the mapping, unread columns, notes and skipped sheets) do not depend on understanding any
word, and are asked once. Questions about values are asked every time. A question's `key` value identifies its subject,
so that a feed can tell a new question from one that was answered.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import UTC, date, datetime
from functools import cached_property, partial
from hashlib import sha256
from itertools import islice
from pathlib import Path
from zlib import crc32

import msgspec

from coopnode.common import money, units
from coopnode.common.country_defaults import has_eu_rules, has_net_prices
from coopnode.common.data_dir import DataDirectory, write_durably
from coopnode.common.i18n import Message, join_messages
from coopnode.common.unit_names import get_unit_name
from coopnode.common.units import UNIT_CODES
from coopnode.node.inventory.fields import BARCODE_ATTRIBUTE
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports import column_mapping, models, pipeline, reader
from coopnode.shop.imports.column_suggestions import propose_unattended
from coopnode.shop.imports.grid.corrections import CorrectedTable
from coopnode.shop.imports.grid.recipes import HIDDEN_PARTS, MergeStep, Recipe, SkipRows, describe_step, save_recipe
from coopnode.shop.imports.other_tables import OtherTables, ask_about_rest
from coopnode.shop.imports.patches import encode_rows
from coopnode.shop.imports.rpc_schemas import ImportReport, ImportSample
from coopnode.shop.imports.size_proposals import TITLE_SIZE, describe_proposal, propose_size
from coopnode.shop.imports.table_sources import RawRow, TableSource
from coopnode.shop.imports.unread_columns import ask_about_columns

MAX_UNREAD_COLUMNS = 200
MAX_SAVED_ANSWERS = 10_000
_MAX_DISCOUNT_FACTOR = 10
_MAX_UNKNOWN_UNITS = 30
_LABEL_ROWS = 200
_EDGE_NOTES = 4
_SAMPLE_POSITIONS = frozenset({1, 2, 3, 20, 100})
_TAX_BASES = {
    True: Message("including tax"),
    False: Message("plus tax"),
    None: Message("including tax, unless the product already has a net price"),
}
_OPEN_SIZES = {
    "content": Message("new products show no unit price unless you give their pack size, even with a size in the name"),
    "loose": Message("new products priced per 100 g are packs; choose loose goods on the import page"),
}
_CLASS_WITHOUT_RATE = Message(
    "your default tax rate does not apply to products with a tax class, so enter their rate or that of the class"
)
_DATE_OR_TIME = re.compile(r"\d{1,4}([-./])\d\d?\1\d{1,4}|\d\d?(:\d\d)+")


class FileReading:
    """One pass over an inventory file: first read `records`, then call `ask`."""

    def __init__(
        self,
        data_dir: DataDirectory,
        file: Path,
        options: pipeline.ImportOptions,
        country: str,
        report: ImportReport,
        now_ms: int,
        reviewed: CorrectedTable | None = None,
    ) -> None:
        """Open the file. Every row that is read is counted in `report`. Raises UnreadableFileError.

        `reviewed` is the file as the seller sees it in the grid, which replaces the questions about its layout.
        """
        self._ignored = {name.casefold() for name in options.ignored_columns}
        self._recipes = pipeline.load_recipes(data_dir, file)
        if reviewed:
            self._file = reader.read_corrected(reviewed, models.ReadContext(options.currency, country))
        else:
            self._file = reader.open_import_file(
                file,
                format_name=options.format_name,
                currency=options.currency,
                country=country,
                recipes=self._recipes,
                propose=partial(propose_unattended, ignored=self._ignored),
            )
        self._is_reviewed = reviewed is not None
        self._options = options
        self._recipe = self._file.source.recipe if isinstance(self._file.source, CorrectedTable) else Recipe()
        self._data_dir = data_dir
        self._report = report
        self._context = self._file.context
        self._table = self._file.source if isinstance(self._file.source, TableSource) else None
        self._samples: list[models.ImportedListing] = []
        self._unknown_units: set[str] = set()
        self._answers: dict[str, bool] = {}
        """Digest of a part of a layout -> whether it was confirmed before."""
        with suppress(OSError, ValueError):  # missing or corrupt: the seller is asked again
            self._answers = dict.fromkeys(data_dir.layouts.read_text().split(), True)
        self.format_name = self._file.format_name
        self.is_plain = self.format_name in ("plain", "quantities")
        columns = sorted(self._table.columns if self._table else ())
        # A program's export has as many numbered columns as its products need.
        columns = [name for name in columns if self.is_plain or not re.search(r"\d", name)]
        self._header_id = _hash(self.format_name, columns)
        is_own_export = self.format_name == "ndjson" or "image_hashes" in columns
        # Other formats have their own fields for a pack's content.
        self._proposes_sizes = self._table is not None and not is_own_export and self.format_name != "google"
        rows = self._file.rows
        self.other_tables: OtherTables | None = None
        if self._table and self.is_plain:
            fields = self._file.mapping or column_mapping.get_native_mapping(self._table)
            self.other_tables = OtherTables(self._table, fields)
            rows = self.other_tables.guard(rows, self._context)
        today = datetime.fromtimestamp(now_ms / 1_000, UTC).date()
        rows = self._watch(rows, today, options.allow_free or is_own_export)
        if is_own_export and (self.format_name == "ndjson" or "tax_included" in columns) and has_net_prices(country):
            rows = self._keep_gross_prices(rows)
        self._rows = rows
        self.records = pipeline.iter_valid_records(rows, report, now_ms, self._context)

    @cached_property
    def layout_id(self) -> str:
        """Identifies the header and how it is read, after `ask`. Each header's last one is saved with the answers."""
        recipe = self._recipe
        mapping = sorted(pair for pair in (self._file.mapping or {}).items() if pair[1])
        # Without corrections, it is the same as in version 0.3, whose answers stay valid.
        corrections = [sorted(recipe.settings.items()), recipe.steps, recipe.sheet] if recipe.has_corrections else []
        return f"{self._header_id}:{_hash(mapping, self._context.currency, self._context.tax_included, *corrections)}"

    def iter_results(self) -> Iterator[models.RowResult]:
        """Yield the validated rows, in place of reading `records`."""
        return (row for row, _ in encode_rows(self._rows, 0, self._context))

    def _propose_size(self, row: models.ImportedListing) -> None:
        """Add a proposal to the row. Without a grid to correct it in, only saved choices apply."""
        proposal = propose_size(row, self._recipe.settings, may_assume=self._is_reviewed or self._options.has_grid)
        if proposal is None:
            return
        row.proposal = msgspec.structs.replace(proposal, is_chosen=True) if self._is_reviewed else proposal
        is_open = not (proposal.is_accepted or proposal.is_chosen) and "price_minor" in row.listing
        country = self._context.country
        if is_open and (proposal.kind == "loose" or has_eu_rules(country) or country in ("CH", "GB")):
            self._context.report_remark(_OPEN_SIZES[proposal.kind], row.row)

    def _keep_gross_prices(self, rows: Iterator[models.RowResult]) -> Iterator[models.RowResult]:
        """Read an export of version 0.3, which marks only net prices. Rows added by hand look the same, so ask."""
        for row in rows:
            if (
                isinstance(row, models.ImportedListing)
                and row.listing.keys() >= {"title", "price_minor"}
                and "tax_included" not in row.listing
            ):
                row.listing["tax_included"] = True
                doubt = Message(
                    "Prices such as that of '{sku}' are read as including tax. If not, set tax_included to false.",
                    sku=row.sku[:64],
                )
                self._context.report_doubt("gross", doubt)
            yield row

    def _watch(self, rows: Iterable[models.RowResult], today: date, allow_free: bool) -> Iterator[models.RowResult]:
        """Pass on the rows, keep samples, and report prices that are zero, nearly zero or have ended."""
        position = zero_count = checksum = discount_checksum = 0
        for row in rows:
            if isinstance(row, models.ImportedListing):
                if (position := position + 1) in _SAMPLE_POSITIONS:
                    self._samples.append(row)
                if "unit" in row.listing:
                    self._check_unit(row)
                if "attributes" in row.listing:
                    self._check_barcode(row)
                if "tax_class" in row.listing and row.listing.keys().isdisjoint(("tax_bp", "tax_category")):
                    self._context.report_remark(_CLASS_WITHOUT_RATE, row.row)
                if (price := row.listing.get("price_minor")) == 0 and not allow_free:
                    for name in PRICE_FIELDS:
                        row.listing.pop(name, None)  # type: ignore[misc]
                    row.complete_fields |= PRICE_FIELDS - {"tax_included"}
                    zero_count = zero_count + 1
                    checksum = checksum + crc32(row.sku.encode(errors="replace"))
                    self._context.doubts["zero"] = models.with_key(
                        Message(
                            "Products with a price of 0 would be listed without a price: {count:,}, such as '{sku}'.",
                            count=zero_count,
                            sku=row.sku[:64],
                        ),
                        checksum,
                    )
                elif price and (row.replaced_price or row.dated_prices or "price_tiers" in row.listing):
                    if self.format_name != "ndjson" and _has_extreme_discount(row, today):  # NDJSON may have any types
                        discount_checksum += crc32(row.sku.encode(errors="replace"))
                        doubt = Message(
                            "A sale or quantity price is 90 % or more below the regular price, as for '{sku}'.",
                            sku=row.sku[:64],
                        )
                        self._context.doubts["discount"] = models.with_key(doubt, discount_checksum)
                elif price is None and row.dated_prices:
                    last_day = max((dated.valid_until or date.max).toordinal() for dated in row.dated_prices)
                    if last_day < today.toordinal():
                        doubt = Message(
                            "The file has no current price for products such as '{sku}', whose price ended on {day}.",
                            sku=row.sku[:64],
                            day=date.fromordinal(last_day).isoformat(),
                        )
                        self._context.report_doubt("expired", doubt)
                is_named = self._proposes_sizes and "title" in row.listing
                if is_named and ("pack_milli" in row.listing or TITLE_SIZE.search(row.listing["title"])):
                    self._propose_size(row)
            yield row

    def _check_barcode(self, row: models.ImportedListing) -> None:
        if self.format_name != "ndjson" and BARCODE_ATTRIBUTE in row.listing["attributes"]:
            remark = Message("a barcode is not a valid GTIN/EAN, and is kept only as an attribute")
            self._context.report_remark(remark, row.row)

    def _check_unit(self, row: models.ImportedListing) -> None:
        """Ask about a unit that has the form of a code, but may be a typing error."""
        unit = row.listing.get("unit")
        if isinstance(unit, str) and unit and unit not in UNIT_CODES:
            doubt = Message(
                "The unit '{unit}' of '{sku}' is unknown, and would be invoiced as pieces.",
                unit=unit[:40],
                sku=row.sku[:64],
            )
            self._context.report_doubt("unknown_unit", doubt)
            if len(self._unknown_units) < _MAX_UNKNOWN_UNITS:
                self._unknown_units.add(unit[:40])

    def ask(self) -> list[Message]:
        """Complete the report, and return what the seller must confirm about the file."""
        context = self._context
        report = self._report
        joined = {step.other for step in self._recipe.steps if isinstance(step, MergeStep)}
        for name in [name for name in context.unread if name.casefold() in joined]:
            del context.unread[name]
        report.unread_columns = list(filter(None, context.unread))[:MAX_UNREAD_COLUMNS]
        unread = [column for name, column in context.unread.items() if name and name.casefold() not in self._ignored]
        questions = [] if self.is_plain else list(ask_about_columns(self._file.source, unread, context.currency))
        if self._table:
            self._table.report_surroundings(context)
            questions += self._ask_about_recipe(self._table)
            about_layout = list(
                self._ask_about_layout(self._table, [column.name for column in unread if self.is_plain])
            )
            questions += self._ask_about_price() if self._is_reviewed else about_layout
        for remark, row, count in context.remarks.values():
            first = models.describe_row_position(row, None)
            counted = Message(
                "{reason:sentence} Rows: {count:,}, starting at {first}.", reason=remark, count=count, first=first
            )
            report.remarks.append(counted if row else remark)
        if len(self._unknown_units) > 1:
            names = _join(sorted(self._unknown_units))
            doubt = Message("These units are unknown, and would be invoiced as pieces: {units}.", units=names)
            context.doubts["unknown_unit"] = models.with_key(doubt, _hash(names))
        return [*questions, *context.doubts.values()]

    def list_notes(self) -> list[Message]:
        """After `ask`, return what the file has that the grid's rows do not show."""
        preamble = models.ReadContext("")
        if self._table:
            TableSource.report_surroundings(self._table, preamble)
        notes = [note for note in self._context.notes if note not in preamble.notes]
        del notes[_EDGE_NOTES:-_EDGE_NOTES]  # Terms stand at the top or the bottom, with headings in between.
        quoted = [Message("Notes in the file: {notes}", notes=" · ".join(notes))] if notes else []
        omissions = [omission for omission in self._context.omissions if omission not in self._report.remarks]
        sheets = self._table.source.list_sheets() if isinstance(self._table, CorrectedTable) else {}
        offered = {name for name, is_read in sheets.items() if not is_read}
        return [
            note for note in (*quoted, *omissions, *self._report.remarks) if note.values.get("sheet") not in offered
        ]

    def _ask_about_recipe(self, table: TableSource) -> Iterator[Message]:
        if isinstance(table, CorrectedTable):
            fitting, outdated = table.split_steps()
            self._recipe = msgspec.structs.replace(
                self._recipe, steps=tuple(fitting), shared_skus=self._context.shared_skus
            )
            self._report.skipped += sum(len(step.rows) for step in fitting if isinstance(step, SkipRows))
            for step in outdated:
                question = Message("A saved correction no longer fits the file: {step}.", step=describe_step(step))
                yield models.with_key(question, _hash(step))
            if self._is_reviewed:
                yield from ask_about_rest(table, is_complete=self._options.is_complete)
        if self._is_reviewed:
            return
        if self._recipe.has_corrections:
            settings = [text for text in self._recipe.settings.values() if text not in ("yes", "no")]
            parts = [*map(_to_message, settings), *map(describe_step, self._recipe.steps[:10])]
            parts += (label for part, label in HIDDEN_PARTS.items() if part in self._recipe.unhidden)
            if len(settings) < len(self._recipe.settings):
                parts.append(Message("Pack size"))
            if self._recipe.second_table:
                parts.append(Message("Tables side by side"))
            self._context.report_remark(
                Message(
                    "Corrections applied: {steps}.", steps=join_messages(parts or [_to_message(self._recipe.sheet)])
                )
            )
        if self._options.is_currency_stated and self._context.chosen_currency not in ("", self._options.currency):
            yield Message("The saved corrections set the currency to {currency}.", currency=self._context.currency)
        is_new = not any(key.startswith(self._header_id) for key in self._answers)
        if is_new and not self._recipes.find(table.columns) and (changed := self._recipes.find_outdated(table.names)):
            self._answers[self.layout_id] = False
            question = Message(
                "The saved corrections are not applied, because these columns differ: {columns}. Upload the file on "
                "the import page.",
                columns=_join(sorted(changed)),
            )
            yield models.with_key(question, self.layout_id)

    def _ask_about_price(self) -> Iterator[Message]:
        fields = set((self._file.mapping or {}).values())
        if "title" in fields and fields.isdisjoint(column_mapping.PRICE_FIELDS):
            yield models.with_key(Message("No column is read as the price."), self.layout_id)

    def _ask_about_layout(self, table: TableSource, unread: list[str]) -> Iterator[Message]:
        # Tables without a header cannot be told apart, so an earlier answer may have been about another one.
        has_header = any(not name.startswith("#") for name in table.columns)
        is_changed = any(key.startswith(self._header_id) and key != self.layout_id for key in self._answers)
        if is_changed:
            self._answers[self.layout_id] = False
            yield models.with_key(
                Message("The last file with these columns had another mapping, currency or tax basis."), self.layout_id
            )
        if (mapping := self._file.mapping) and (self._is_new("mapping") or is_changed or not has_header):
            pairs = (f"{name} → {mapping[name.casefold()]}" for name in table.header if mapping.get(name.casefold()))
            yield models.with_key(
                Message("This layout is new. Its columns are read as: {columns}.", columns=_join(pairs)), self.layout_id
            )
            yield from self._ask_about_price()
        parts = _identify_columns(table, [name for name in unread if _hash(self.layout_id, name) not in self._answers])
        unconfirmed = [name for name, part in parts.items() if _hash(self.layout_id, part) not in self._answers]
        examples = _find_examples(table, unconfirmed)
        if names := sorted(filter(self._is_new, (parts[name] for name in examples))):
            columns = _join(f"{name} ({example[:30]})" for name, example in examples.items())
            yield models.with_key(
                Message("These columns have values, but are not read: {columns}.", columns=columns), _hash(names)
            )
        if (applied := self._context.applied_notes) and self._is_new(wording := _DATE_OR_TIME.sub("", _join(applied))):
            question = Message(
                "Because of the note “{note}”, prices are read as {currency}, {basis}. The price column can "
                "override that.",
                note=_join(applied),
                currency=self._context.currency,
                basis=_describe_basis(self._context.tax_included, self._context.country),
            )
            yield models.with_key(question, _hash(wording))
        notes = {_DATE_OR_TIME.sub("", note): note for note in self._context.notes}
        if new := [note for note in notes if notes[note] not in applied and self._is_new(f"note {note}")]:
            text = _join(f"“{notes[note]}”" for note in new)
            yield models.with_key(
                Message(
                    "These notes and headings are not applied to the products: {notes}. To set a currency or net "
                    "prices, name the price column like 'Price net CHF'.",
                    notes=text,
                ),
                _hash(new),
            )
        for omission in self._context.omissions:
            if self._is_new(str(omission)):
                yield models.with_key(omission, _hash(str(omission)))
            else:
                self._context.report_remark(omission)

    def _is_new(self, part: str) -> bool:
        return not self._answers.setdefault(_hash(self.layout_id, part), False)

    def remember_layout(self) -> None:
        """Save that the seller has confirmed what `ask` asked about the layout."""
        is_changed = isinstance(self._table, CorrectedTable) and self._recipe != self._table.recipe
        if self._table and (self._is_reviewed or is_changed or not all(self._answers.values())):
            recipe = self._recipe
            is_needed = self._file.mapping or recipe.has_corrections or recipe.header_height > 1
            if recipe.fields and (is_needed or self._recipes.find(recipe.fields)):
                fields = {column: recipe.fields.get(column, "") for column in self._table.columns}
                save_recipe(self._data_dir.columns, msgspec.structs.replace(recipe, fields=fields))
            answers = [*(key for key in self._answers if not key.startswith(self._header_id)), self.layout_id]
            write_durably(self._data_dir.layouts, "\n".join(answers[-MAX_SAVED_ANSWERS:]).encode())

    def build_samples(self) -> list[ImportSample]:
        """Return a few products with the cells that they come from."""
        samples = {
            row.row: ImportSample(
                row.sku,
                row.listing.get("title", ""),
                [*describe_offer(row, self._context.country), *map(describe_proposal, filter(None, [row.proposal]))],
                models.describe_row_position(row.row, row.line),
            )
            for row, _ in encode_rows(self._samples, 0)
            if isinstance(row, models.ImportedListing)
        }
        for source in self._table.iter_raw_rows() if self._table and samples else ():
            if self._table and isinstance(source, RawRow) and source.number in samples:
                cells = zip(self._table.header[:MAX_UNREAD_COLUMNS], source.cells, strict=False)
                samples[source.number].cells = {_join([name]): _join([cell[:60]]) for name, cell in cells if cell}
                if source.number == max(samples):
                    break
        return list(samples.values())


def _has_extreme_discount(row: models.ImportedListing, today: date) -> bool:
    listing = row.listing
    regular = row.replaced_price or row.listing
    base = listing.get("base_quantity", 1)
    prices = [(listing["price_minor"], base), *((minor, base) for _, minor in listing.get("price_tiers", ()))]
    for dated in row.dated_prices or ():
        if (dated.valid_until or date.max).toordinal() >= today.toordinal():
            prices.append((dated.price_minor, dated.base_quantity or base))
    factor = _MAX_DISCOUNT_FACTOR * regular.get("base_quantity", 1)
    return any(minor * factor <= regular["price_minor"] * quantity for minor, quantity in prices)


def _format_price(listing: ListingRecord, price_minor: int) -> str:
    return money.format_minor(price_minor, listing["currency"], listing.get("base_quantity", 1))


def _describe_basis(tax_included: bool | None, country: str) -> Message:
    if tax_included is None and has_net_prices(country):
        return Message("plus tax, unless the product's price already includes it")
    return _TAX_BASES[tax_included]


def describe_offer(row: models.ImportedListing, country: str, *, is_brief: bool = False) -> Iterator[Message]:
    """Yield the price, unit, tax and stock of a product. If it `is_brief`, what the row does not state is left out."""
    listing = row.listing
    if "price_minor" in listing:
        price = _format_price(listing, listing["price_minor"])
        amount = money.format_milli(listing.get("pack_milli", 1_000))
        unit = listing.get("unit", "C62")
        symbol = units.get_unit_symbol(unit) or (Message("pc.") if unit in ("C62", "H87") else get_unit_name(unit))
        yield Message("{price} for {amount} {unit}", price=price, amount=amount, unit=symbol)
        if sold_by := listing.get("attributes", {}).get("Sold by"):
            yield _to_message(sold_by)
        if regular := row.replaced_price:
            yield Message("sale price, instead of {price}", price=_format_price(regular, regular["price_minor"]))
        if "tax_included" in listing or not is_brief:
            yield _describe_basis(listing.get("tax_included"), country)
        for quantity, price_minor in listing.get("price_tiers", [])[:3]:
            detail = f"≥ {quantity}: {_format_price(listing, price_minor)}"
            yield Message("{detail}", detail=detail)
    else:
        yield Message("no price in the file")
    for dated in (row.dated_prices or ())[:3]:
        price = money.format_minor(dated.price_minor, dated.currency, dated.base_quantity or 1)
        detail = f"{price} ({dated.valid_from or '…'} \u2013 {dated.valid_until or '…'})"
        yield Message("sale price: {price}", price=detail) if dated.is_sale else Message("{detail}", detail=detail)
    if "deposit_minor" in listing and "currency" in listing:
        yield Message("deposit: {price}", price=money.format_minor(listing["deposit_minor"], listing["currency"]))
    if "tax_bp" in listing:
        yield Message("tax rate {percent} %", percent=money.format_tax_rate(listing["tax_bp"]))
    if "tax_class" in listing:
        yield Message("tax class: {name}", name=listing["tax_class"])
    if counts := [level.quantity_milli for level in row.stock if level.quantity_milli is not None]:
        yield Message("stock: {quantity}", quantity=" + ".join(map(money.format_milli, counts)))
    elif row.stock:
        yield Message("In stock") if row.stock[0].available else Message("Sold out")
    elif not is_brief:
        yield Message("no stock in the file")


def _identify_columns(table: TableSource, names: list[str]) -> dict[str, str]:
    """Return what is confirmed about unread columns: the name, and a word that all rows repeat, such as a currency."""
    raw_rows = islice(table.iter_raw_rows(), _LABEL_ROWS) if names else ()
    rows = [row.cells for row in raw_rows if isinstance(row, RawRow) and row.number > table.header_row]
    rows = [cells for cells in rows if len(cells) - cells.count("") > 1]
    parts = {name: name for name in names}
    for index, name in enumerate(table.header):
        values = {cells[index] for cells in rows if index < len(cells)} if name in parts else set()
        if len(values) == 1 and not re.search(r"\d", word := values.pop()):
            parts[name] += f"\0{word}"
    return parts


def _find_examples(table: TableSource, names: list[str]) -> dict[str, str]:
    """Return the first value of each of the columns that has one."""
    positions = {name: index for index, name in enumerate(table.header)}
    pending = {positions[name]: name for name in names}
    examples = {}
    rows = table.iter_raw_rows()
    while pending and (row := next(rows, None)):
        if isinstance(row, RawRow) and row.number > table.header_row:
            for index in [index for index in pending if index < len(row.cells) and row.cells[index].strip()]:
                examples[pending.pop(index)] = row.cells[index]
    return examples


def _join(texts: Iterable[str]) -> str:
    return "".join(filter(str.isprintable, ", ".join(texts)[:10_000]))


def _hash(*parts: object) -> str:
    return sha256(ascii(parts).encode()).hexdigest()[:24]


def _to_message(text: str) -> Message:
    return Message("{detail}", detail=text)
