"""The product editor's form: its state between requests, and its conversion to and from listings.

A product with variants is one listing for each. They share `variant_of`, hold their options (such as size) among their
attributes, and have titles such as "T-Shirt - Blue, L". Saving copies only the fields that were edited to all variants,
so what an import has set on a single variant, such as its weight or image, is kept.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Container, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, field, replace
from itertools import count, product, takewhile
from typing import Any

from msgspec import Struct

from coopnode.common import money, regions
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.image_processing import list_image_sources
from coopnode.common.schemas import Json
from coopnode.common.text import slugify
from coopnode.common.unit_names import find_unit_code, get_unit_name
from coopnode.node.catalog.variants import MAX_OPTIONS, get_value_sort_key, split_title
from coopnode.node.inventory import fields
from coopnode.node.inventory.detail_fields import DETAIL_FIELDS
from coopnode.node.inventory.rpc_schemas import InventoryItemDetails, SalePrice, SaveProduct, StockChange, VariantInput
from coopnode.node.inventory.stock_input import parse_stock_change
from coopnode.protocol.catalog import records
from coopnode.protocol.errors import ProtocolError
from coopnode.shop.site.admin.forms import FormErrors

MAX_VARIANTS = 100
"""Limit on the variants that the editor generates."""
MAX_IMAGES = 16
_MERGED_FIELDS = ("price", "price_tiers", "gtin", "sale_price", "first_day", "last_day")
_VARIANT_FIELDS = ("sku", "quantity", "saved_sku", "saved_quantity", *_MERGED_FIELDS)


def _parse_attributes(text: str) -> dict[str, str]:
    attributes = [line.partition(":") for line in text.splitlines() if line.strip()]
    if not all(colon and name.strip() and value.strip() for name, colon, value in attributes):
        raise InvalidInputError("Each attribute needs a name and a value.")
    return {name.strip(): value.strip() for name, _colon, value in attributes}


def _format_attributes(attributes: Mapping[str, str]) -> str:
    return "\n".join(f"{name}: {value}" for name, value in attributes.items())


_SHARED_FIELDS: dict[str, tuple[str, Callable[[str], Any], Callable[[Any], str]]] = {
    "text": ("text", str, str),
    "category": ("category", fields.parse_category_path, " > ".join),
    "brand": ("brand", str, str),
    "unit": ("unit", fields.parse_unit_code, get_unit_name),
    "pack": ("pack_milli", money.parse_quantity, money.format_milli),
    "tax": ("tax_bp", fields.parse_tax_bp, money.format_tax_rate),
    "min_quantity": ("min_quantity", fields.parse_integer, str),
    "tags": ("tags", fields.parse_tags, ", ".join),
    "url": ("url", str, str),
    "attributes": ("attributes", _parse_attributes, _format_attributes),
}
"""By form field: the listing field, and how to parse and format it. Parsing follows the rules of a file import."""
_TEXT_FIELDS = ("title", "currency", "tax_included", "status", *_SHARED_FIELDS, *DETAIL_FIELDS)


@dataclass(slots=True)
class VariantRow:
    """What was entered for one variant. A product without variants has a single row without option values."""

    values: list[str] = field(default_factory=lambda: [""] * MAX_OPTIONS)
    sku: str = ""
    price: str = ""
    quantity: str = ""
    gtin: str = ""
    saved_sku: str = ""
    """Empty for a variant that does not exist yet."""
    saved_quantity: str = ""
    """The stock when the form was opened. Unless it is edited, sales in the meantime are not overwritten."""
    is_removed: bool = False
    price_tiers: str = ""

    sale_price: str = ""
    first_day: str = ""
    last_day: str = ""

    def list_fingerprints(self) -> list[str]:
        """See `ProductForm.list_fingerprints`."""
        texts = {name: getattr(self, name) for name in _MERGED_FIELDS} | _name_texts("value", self.values)
        return [_fingerprint(self.saved_sku, name, text) for name, text in texts.items()]

    def keep_newer_values(self, current: VariantRow, shown: Collection[str]) -> dict[str, str]:
        """Give each field that was not edited its *current* text. Return that text where both sides have edited."""
        for option, (name, text) in enumerate(_name_texts("value", self.values).items()):
            if _fingerprint(self.saved_sku, name, text) in shown:
                self.values[option] = current.values[option]
        conflicts = {}
        for name in _MERGED_FIELDS:
            entered = getattr(self, name)
            text = getattr(current, name)
            if _fingerprint(self.saved_sku, name, entered) in shown:
                setattr(self, name, text)
            elif shown and entered != text and _fingerprint(self.saved_sku, name, text) not in shown:
                conflicts[name] = text
        return conflicts

    def is_edited(self, shown: Container[str]) -> bool:
        """Return whether anything was entered for this variant since the form was opened."""
        return (
            self.is_removed
            or self.quantity != self.saved_quantity
            or any(fingerprint not in shown for fingerprint in self.list_fingerprints())
        )


class ProductImage(Struct, frozen=True):
    """An image's hash in hex or its URL, and its alternative text."""

    source: str
    alt: str = ""

    @property
    def is_upload(self) -> bool:
        """Whether the image is stored on this node. A listing has these before its linked images."""
        return "://" not in self.source


@dataclass(slots=True)
class ProductForm:
    """Everything that the editor shows, as text."""

    values: dict[str, str]
    """The fields that all variants share."""
    options: list[str] = field(default_factory=lambda: [""] * MAX_OPTIONS)
    """Option names; unused ones are empty."""
    rows: list[VariantRow] = field(default_factory=lambda: [VariantRow()])
    images: list[ProductImage] = field(default_factory=list)
    has_us_gallons: bool = False

    @classmethod
    def from_listings(cls, item: InventoryItemDetails, variants: Sequence[InventoryItemDetails]) -> ProductForm:
        """Return the form for a saved product. The shared fields are those of *item*, one of its *variants*."""
        title, names = split_title(item.listing)
        attributes = {name: text for name, text in item.listing.get("attributes", {}).items() if name not in names}
        listing = item.listing | {"attributes": attributes}
        values = format_listing(listing) | {
            "title": title,
            "status": "published" if item.is_published else "unpublished",
        }
        currency = next((variant.price.currency for variant in (item, *variants) if variant.price), "")
        values["currency"] = currency
        # A listing that does not fit the table is edited on its own.
        variants = (
            [variant for variant in variants if _is_variant(variant, title, names, currency)] if names else [item]
        )
        options = [*names, *[""] * (MAX_OPTIONS - len(names))]
        rows = [
            VariantRow(
                values=[variant.listing.get("attributes", {}).get(name, "") for name in options],
                sku=variant.sku,
                price=money.format_amount(variant.price.minor, variant.price.currency) if variant.price else "",
                quantity=variant.quantity or "",
                gtin=variant.listing.get("gtin", ""),
                saved_sku=variant.sku,
                saved_quantity=variant.quantity or "",
                price_tiers=fields.format_price_tiers(variant.listing),
                sale_price=sale.price,
                first_day=sale.first_day,
                last_day=sale.last_day,
            )
            for variant in variants
            for sale in [variant.sale or SalePrice()]
        ]
        rows.sort(key=lambda row: [get_value_sort_key(value) for value in row.values])
        return cls(values, options, rows, _list_images(item.listing))

    @classmethod
    def from_submission(cls, form: Mapping[str, str]) -> ProductForm:
        """Return the form as it was submitted. The fields of a row or an image end in its index."""

        def get(name: str) -> str:
            return form.get(name, "").replace("\r\n", "\n").strip()

        rows = [
            VariantRow(
                [get(f"value{index}_{option}") for option in range(MAX_OPTIONS)],
                **{name: get(f"{name}{index}") for name in _VARIANT_FIELDS},
                is_removed=f"remove{index}" in form,
            )
            for index in takewhile(lambda index: not index or f"sku{index}" in form, count())
        ]
        images = [
            ProductImage(get(f"image{index}"), get(f"alt{index}"))
            for index in takewhile(lambda index: f"image{index}" in form, count())
        ]
        options = [get(f"option{option}") for option in range(MAX_OPTIONS)]
        # Checkboxes arrive one per line. Unless they read as saved, they count as edited and overwrite all variants.
        checked = {name: ", ".join(get(name).splitlines()) for name in ("allergens", "allergen_traces")}
        attributes = "\n".join(
            f"{get(f'attribute{index}')}: {get(f'attribute_value{index}')}"
            for index in takewhile(lambda index: f"attribute{index}" in form, count())
            if get(f"attribute{index}") or get(f"attribute_value{index}")
        )
        return cls(
            {name: get(name) for name in _TEXT_FIELDS} | checked | {"attributes": attributes}, options, rows, images
        )

    def list_fingerprints(self) -> list[str]:
        """Return a short hash of each saved field with its text, by which `keep_newer_values` knows it again."""
        texts = self.values | _name_texts("option", self.options) | {"images": str(self.images)}
        shared = [_fingerprint(name, text) for name, text in texts.items()]
        return shared + [fingerprint for row in self.rows for fingerprint in row.list_fingerprints()]

    def keep_newer_values(
        self, current: ProductForm, saved_skus: Container[str], shown: Collection[str], errors: FormErrors
    ) -> None:
        """Give each field that was not edited its *current* value, so that saving undoes no other change.

        *shown* has the fingerprints from when the form was opened. *saved_skus* are all variants of the product, also
        those that *current* has no row for. A variant's field that was edited on both sides is added to *errors*.
        """
        self.values |= {
            name: current.values[name].strip()
            for name, text in self.values.items()
            if _fingerprint(name, text) in shown
        }
        if _fingerprint("images", str(self.images)) in shown:
            self.images = list(current.images)
        for option, (name, text) in enumerate(_name_texts("option", self.options).items()):
            if _fingerprint(name, text) in shown:
                self.options[option] = current.options[option]
        current_rows = {row.saved_sku: row for row in current.rows}
        # A variant that no longer fits the table is edited on its own.
        self.rows = [
            row
            for row in self.rows
            if row.saved_sku in current_rows or row.saved_sku not in saved_skus or row.is_edited(shown)
        ]
        for index, row in enumerate(self.rows):
            if row.saved_sku in current_rows:
                for name, text in row.keep_newer_values(current_rows[row.saved_sku], shown).items():
                    errors[f"{name}{index}"] = Message(
                        "This was changed to '{value}' meanwhile. Check your entry and save it again.", value=text
                    )
        # A variant that was added meanwhile must get the shared fields too, such as the tax rate and the allergens.
        entered_skus = {row.saved_sku for row in self.rows}
        self.rows += [deepcopy(row) for row in current.rows if row.saved_sku not in entered_skus]

    def add_option_values(self, entered: Sequence[str], errors: FormErrors) -> None:
        """Add a variant for each new combination. *entered* has comma-separated values for each option."""
        rows = [replace(row, values=list(row.values)) for row in self.rows]
        choices = []
        added = []
        for option, text in enumerate(entered):
            known = list(dict.fromkeys(row.values[option] for row in rows if row.values[option]))
            new = [value for value in dict.fromkeys(map(str.strip, text.split(","))) if value and value not in known]
            if new and not self.options[option]:
                errors[f"option{option}"] = Message("Enter a name for this option, such as Size.")
            if new and not known:  # the existing variants take the first value of a new option
                for row in rows:
                    row.values[option] = new[0]
            choices.append([*known, *new][: MAX_VARIANTS + 1] or [""])
            added.append(set(new if known else new[1:]))
        for values in product(*choices):
            if any(value in new_values for value, new_values in zip(values, added, strict=True)):
                rows.append(VariantRow(list(values), price=rows[0].price))
                if len(rows) > MAX_VARIANTS:
                    errors["variants"] = Message("A product can have at most {limit} variants.", limit=MAX_VARIANTS)
                    break
        if not errors:
            self.rows = rows

    def add_image(self, source: str) -> None:
        """Add an image after the others of its kind. Raises InvalidInputError if there are too many."""
        if source in (image.source for image in self.images):
            return
        if len(self.images) >= MAX_IMAGES:
            raise InvalidInputError("A product can have at most {limit} images.", limit=MAX_IMAGES)
        self.images = sorted([*self.images, ProductImage(source)], key=lambda image: not image.is_upload)

    def edit_images(self, command: str) -> None:
        """Apply a command such as "remove:2", or "swap:2", which exchanges an image with the one before it."""
        for index in range(len(self.images)):
            if command == f"remove:{index}":
                del self.images[index]
            elif command == f"swap:{index}" and index:
                self.images.insert(index - 1, self.images.pop(index))

    def build_request(
        self, before: ProductForm | None, saved: Mapping[str, Json], errors: FormErrors
    ) -> SaveProduct | None:
        """Return the request that saves the product, or None after adding to *errors*.

        *before* is the form of the saved product, if any, and *saved* has its listings by SKU.
        """
        with errors.catch("title"):
            fields.parse_title(self.values["title"])
        changes = self._parse_changes(before, errors)
        self._check_variants(errors)
        first = saved[before.rows[0].sku] if before else {}
        template = {name: value for name, value in first.items() if name not in ("gtin", "mpn", "price_tiers")}
        editable_skus = {row.saved_sku for row in before.rows} if before else set()
        variants = []
        for index, row in enumerate(self.rows):
            if not row.is_removed:
                if row.saved_sku and row.saved_sku not in saved:  # Saving would bring it back without its stock.
                    errors[f"row{index}"] = Message("This variant was deleted meanwhile. Remove it, and add it again.")
                elif row.saved_sku and row.saved_sku not in editable_skus:
                    errors[f"row{index}"] = Message("This variant was changed meanwhile. Open it from the list.")
                listing = self._apply_changes(saved.get(row.saved_sku, template), changes, before)
                variants.append(self._build_variant(index, listing, before, errors))
        if errors:
            return None
        removed = tuple(row.saved_sku for row in self.rows if row.is_removed and row.saved_sku in saved)
        return SaveProduct(variants, removed)

    def _parse_changes(self, before: ProductForm | None, errors: FormErrors) -> Json:
        """Return the shared listing fields that were edited. An empty value removes the field."""
        edited = {name for name in self.values if before is None or self.values[name] != before.values[name].strip()}
        changes: Json = {}
        if any(row.price for row in self.rows) and ("currency" in edited or not self.values["currency"]):
            with errors.catch("currency"):
                self.values["currency"] = regions.parse_currency(self.values["currency"])
        for name in edited & (_SHARED_FIELDS.keys() | DETAIL_FIELDS.keys()):
            text = self.values[name]
            with errors.catch(name):
                if name == "unit" and text:
                    code = find_unit_code(text) or fields.parse_unit_name(text, is_us=self.has_us_gallons)
                    text = fields.format_unit_code(code)
                if name in _SHARED_FIELDS:
                    key = _SHARED_FIELDS[name][0]
                    value = _SHARED_FIELDS[name][1](text) if text else None
                else:
                    detail = DETAIL_FIELDS[name]
                    key = detail.key
                    value = detail.parse(text, self.values["currency"], None) if text else None
                changes[key] = None if value in ([], {}) else value
                _validate({key: changes[key]})
        with errors.catch("images"):
            _validate(_to_image_fields(self.images))
        return changes

    def _check_variants(self, errors: FormErrors) -> None:
        kept = {index: row for index, row in enumerate(self.rows) if not row.is_removed}
        if not kept:
            errors["variants"] = Message("Keep at least one variant, or delete the product.")
        for option, name in enumerate(self.options):
            if name and name in self.options[:option]:
                errors[f"option{option}"] = Message("Each option needs its own name.")
            elif name and not any(row.values[option] for row in self.rows):
                errors.setdefault(f"new_values{option}", Message("Enter at least one value, such as S, M, L."))
        seen: set[tuple[str, ...]] = set()
        for index, row in kept.items():
            values = tuple(self._get_options(row).values())
            if values in seen:
                errors[f"row{index}"] = Message("Another variant has the same options.")
            seen.add(values)

    def _get_options(self, row: VariantRow) -> dict[str, str]:
        return {name: value for name, value in zip(self.options, row.values, strict=True) if name and value}

    def _apply_changes(self, saved: Json, changes: Json, before: ProductForm | None) -> Json:
        listing = saved | changes
        if before is None or _list_images(saved) == before.images:  # other variants keep their own images
            listing |= _to_image_fields(self.images)
        is_included = bool(self.values["tax_included"])
        if (
            before is None
            or is_included != bool(before.values["tax_included"])
            or changes.keys() & {"tax_bp", "tax_class"}
        ):
            has_tax = listing.get("tax_bp") is not None or listing.get("tax_class") is not None
            listing["tax_included"] = is_included if has_tax or not is_included else None
        return listing

    def _build_variant(self, index: int, listing: Json, before: ProductForm | None, errors: FormErrors) -> VariantInput:
        row = self.rows[index]
        title = self.values["title"]
        currency = self.values["currency"]
        options = self._get_options(row)
        old_names = before.options if before else ()
        attributes = {name: text for name, text in (listing.get("attributes") or {}).items() if name not in old_names}
        listing["attributes"] = attributes | options or None
        group = listing.get("variant_of") or self.rows[0].saved_sku or self.rows[0].sku or slugify(title)
        if options:
            listing["variant_of"] = group
        elif any(old_names):
            listing["variant_of"] = None
        with errors.catch("title"):
            listing["title"] = fields.build_variant_title(title, options.values())
            _validate({"title": listing["title"]})
        with errors.catch(f"row{index}"):
            _validate({"attributes": listing["attributes"]})
        if "currency" not in errors:
            with errors.catch(f"price{index}"):
                listing["price_minor"] = money.parse_price(row.price, currency) if row.price else None
                listing["currency"] = currency if row.price else None
            if row.price and f"price{index}" not in errors:
                with errors.catch(f"price_tiers{index}"):
                    fields.set_price_tiers(listing, row.price_tiers)
                    _validate({name: listing.get(name) for name in ("price_minor", "currency", "price_tiers")})
        with errors.catch(f"gtin{index}"):
            listing["gtin"] = fields.parse_gtin(row.gtin) if row.gtin else None
        stock = StockChange(row.sku)
        if row.quantity and row.quantity != row.saved_quantity:
            with errors.catch(f"quantity{index}"):
                stock = parse_stock_change(row.sku, row.quantity)
        sku = row.saved_sku or row.sku or slugify(group if options else title, *options.values())
        status = self.values["status"]
        keeps_status = before is not None and row.saved_sku and status == before.values["status"]
        is_published = None if keeps_status else status != "unpublished"
        had_sale = before is not None and any(old.sale_price for old in before.rows if old.sku == row.saved_sku)
        sale = SalePrice(row.sale_price, row.first_day, row.last_day) if row.sale_price or had_sale else None
        return VariantInput(
            sku, _omit_none(listing), stock.quantity_milli, not row.saved_sku, is_published, sale, stock.delta_milli
        )


def format_listing(listing: Json) -> dict[str, str]:
    """Return the form's shared fields for a complete or partial listing."""
    return {
        **{
            name: format_value(listing[key]) if key in listing else ""
            for name, (key, _, format_value) in _SHARED_FIELDS.items()
        },
        **{name: detail.format_listing(listing) for name, detail in DETAIL_FIELDS.items()},
        "title": listing.get("title", ""),
        "currency": listing.get("currency", ""),
        "tax_included": "1" if listing.get("tax_included", True) else "",
        "status": "published",
    }


def _name_texts(prefix: str, texts: Sequence[str]) -> dict[str, str]:
    return {f"{prefix}{index}": text for index, text in enumerate(texts)}


def _fingerprint(*texts: str) -> str:
    return hashlib.blake2b(ascii([text.strip() for text in texts]).encode(), digest_size=6).hexdigest()


def _is_variant(item: InventoryItemDetails, title: str, names: Sequence[str], currency: str) -> bool:
    values = filter(None, (item.listing.get("attributes", {}).get(name) for name in names))
    return item.title == f"{title} - {', '.join(values)}" and item.listing.get("currency", currency) == currency


def _list_images(listing: Json) -> list[ProductImage]:
    sources = list_image_sources(listing)
    alts = [*listing.get("image_alts", ()), *[""] * len(sources)]
    return [ProductImage(source, alt) for source, alt in zip(sources, alts, strict=False)]


def _to_image_fields(images: Sequence[ProductImage]) -> Json:
    uploads, links = ([image for image in images if image.is_upload is kind] for kind in (True, False))
    alts = [image.alt for image in (*uploads, *links)]
    return {
        "images": [_parse_digest(image.source) for image in uploads] or None,
        "image_urls": [image.source for image in links] or None,
        "image_alts": alts if any(alts) else None,
    }


def _parse_digest(text: str) -> bytes:
    try:
        return bytes.fromhex(text)
    except ValueError:
        return b""  # rejected with the listing


def _validate(listing_fields: Json) -> None:
    """Check some fields of a listing against the protocol's limits, so that an error can be shown beside its field."""
    try:
        records.check_record_value(records.LISTING, _omit_none({"title": "-"} | listing_fields))
    except ProtocolError as error:
        raise InvalidInputError("Invalid input: {detail}.", detail=error.detail) from error


def _omit_none(listing: Json) -> Json:
    return {name: value for name, value in listing.items() if value is not None}
