"""Parse the price of a table row with its currency, tax basis, tiers and sale."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from decimal import ROUND_HALF_UP, Decimal
from functools import lru_cache, partial
from typing import TypeVar

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import (
    currency_exponent,
    find_currencies,
    format_money,
    parse_number,
    parse_price,
    to_decimal,
)
from coopnode.node.inventory import fields
from coopnode.node.inventory.detail_fields import DETAIL_FIELDS
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.column_names import PriceColumn
from coopnode.shop.imports.models import DatedPrice, ReadContext, with_key
from coopnode.shop.imports.price_tiers import build_pricing
from coopnode.shop.imports.sizes import is_us_seller
from coopnode.shop.imports.table_sources import TableRow

_SALE_FIELDS = ("sale_price", "discount_percent", "discount_amount")
_PLAIN_DECIMAL = re.compile(r"\d+[.,]\d+")
_PADDED_OR_THOUSANDS = re.compile(r"[^\d.,]*[1-9]\d{0,2}(?P<separator>[.,])\d\d0[^\d.,]*")
_MAX_ROUNDING_SHARE = Decimal("0.01")
_MAX_CACHE_ENTRIES = 20_000
_Value = TypeVar("_Value")


class RowPriceParser:
    """Parses the prices in one table. `names` maps each field to its column name as written."""

    def __init__(
        self,
        column: PriceColumn,
        names: Mapping[str, str],
        context: ReadContext,
        decimal: str | None,
        *,
        is_export: bool,
        may_round: bool,
    ) -> None:
        self._column = column
        self._names = names
        self._decimal = decimal
        self._is_export = is_export
        has_basis = column.base_quantity or "base_quantity" in names or "price_tiers" in names
        self.is_exact = is_export or (context.keeps_fractions and not has_basis)
        """Whether a price's decimals decide the quantity that it is for."""
        self._currency = column.currency or context.currency
        self._context = context
        self._parse_date = partial(fields.parse_date, month_first=True if is_us_seller(context) else None)
        self._may_round = may_round
        self._parse_minor = lru_cache(_MAX_CACHE_ENTRIES)(self._read_minor)
        self._parse_regular_minor: Callable[[str, str], int] = self._parse_minor
        if column.is_in_minor_units:
            self._parse_regular_minor = lambda text, _: fields.parse_integer(text, decimal=decimal)
        stated = {*names, "fulfillment"} if "type" in names else names  # some formats derive it from the product type
        self._terms = [(name, field) for name, field in DETAIL_FIELDS.items() if name in stated]
        self._has_sales = any(name in names for name in _SALE_FIELDS)
        self._is_plain = not (self._terms or self._has_sales or self.is_exact or column.tax_included is not None)
        self._plain_prices: dict[object, ListingRecord] = {}
        self.replaced_price: ListingRecord | None = None
        """`ImportedListing.replaced_price` for the last row."""

    def add_prices(self, row: TableRow, listing: ListingRecord) -> tuple[DatedPrice, ...] | None:
        """Add the price and its terms to `listing` and return the dated prices. Raises ParseError."""
        if not self._is_plain:
            return self._add_prices(row, listing)
        cells = row.cells.get("price"), row.cells.get("currency"), row.cells.get("price_tiers")
        if (price := self._plain_prices.get(cells)) is None:  # Nothing else matters, and prices repeat.
            self._add_prices(row, price := ListingRecord())
            if len(self._plain_prices) < _MAX_CACHE_ENTRIES:
                self._plain_prices[cells] = price
        listing |= price
        return None

    def _add_prices(self, row: TableRow, listing: ListingRecord) -> tuple[DatedPrice, ...] | None:
        currency = self._parse_currency(row)
        if row.get("price_tiers") and not row.get("price"):
            raise ParseError("has price tiers but no price: add the price of a single unit")
        for name, field in self._terms:
            if (
                row.get(name)
                and (value := self._parse_cell(row, name, field.parse, currency, self._decimal)) is not None
            ):
                listing[field.key] = value  # type: ignore[literal-required]
        if row.get("price"):
            if self._column.tax_included is not None:
                listing.setdefault("tax_included", self._column.tax_included)
            if self._column.base_quantity:
                listing.setdefault("base_quantity", self._column.base_quantity)
        if self._has_sales or self.is_exact:
            return self._add_price_and_sale(row, listing, currency)
        if row.get("price"):
            listing["price_minor"] = self._parse_cell(row, "price", self._parse_regular_minor, currency)
            listing["currency"] = currency
            self._add_tiers(row, listing, currency)
        return None

    def _add_price_and_sale(
        self, row: TableRow, listing: ListingRecord, currency: str
    ) -> tuple[DatedPrice, ...] | None:
        price = self._parse_cell(row, "price", self._parse_regular_amount, currency) if row.get("price") else None
        sale = self._parse_sale(row, price, currency)
        tax = listing.get("tax_included"), listing.get("tax_bp")
        start = end = self.replaced_price = None
        if sale is not None:
            start, end = (self._parse_cell(row, name, self._parse_date) for name in ("sale_from", "sale_until"))
        if sale is not None and price is not None and not (start or end):
            if sale < price:
                self.replaced_price = listing | round_price(price, currency, *tax)
            price = min(price, sale)
            sale = None
        if price is not None:
            listing |= round_price(price, currency, *tax)
            self._add_tiers(row, listing, currency)
        if sale is None:
            return () if self._has_sales else None
        pricing = round_price(sale, currency, *tax)
        base_quantity = pricing.get("base_quantity", 1 if self.is_exact else None)
        return (
            DatedPrice(
                pricing["price_minor"], currency, start, end, pricing.get("tax_included"), base_quantity, (), True
            ),
        )

    def _parse_sale(self, row: TableRow, price: Decimal | None, currency: str) -> Decimal | None:
        if row.get("sale_price"):
            sale = self._parse_cell(row, "sale_price", self._parse_amount, currency)
            return sale if sale or self._is_export else None  # people fill unused cells with 0
        percent, amount = (
            self._parse_cell(row, name, _parse_discount) for name in ("discount_percent", "discount_amount")
        )
        if price is None or not (percent or amount):
            return None
        if 0 < percent < 1 and "%" not in row.get("discount_percent") and not self._is_export:
            doubt = Message("A discount of {number} is read as {number} %, not as a fraction.", number=str(percent))
            self._context.report_doubt("fraction", doubt)
        sale = price - amount if amount else price * (1 - percent / 100)
        if sale < 0:
            raise ParseError("has a negative price")
        return sale.quantize(to_decimal(1, currency), ROUND_HALF_UP)

    def _parse_regular_amount(self, text: str, currency: str) -> Decimal:
        if self._column.is_in_minor_units:
            return to_decimal(self._parse_regular_minor(text, currency), currency)
        return self._parse_amount(text, currency)

    def _parse_amount(self, text: str, currency: str) -> Decimal:
        if self.is_exact and _PLAIN_DECIMAL.fullmatch(text):
            return parse_number(text, decimal=self._decimal)
        return to_decimal(self._parse_minor(text, currency), currency)

    def _add_tiers(self, row: TableRow, listing: ListingRecord, currency: str) -> None:
        if row.get("price_tiers"):
            listing["price_tiers"] = self._parse_cell(row, "price_tiers", self._parse_tiers, currency)

    def _parse_tiers(self, cell: str, currency: str) -> list[list[int]]:
        return fields.parse_price_tiers(cell, lambda price: self._parse_minor(price, currency))

    def _read_minor(self, text: str, currency: str) -> int:
        if self._may_round and self._decimal and _PLAIN_DECIMAL.fullmatch(text):
            exact = parse_number(text, decimal=self._decimal).scaleb(currency_exponent(currency))
            if 0 < abs((rounded := exact.to_integral_value(ROUND_HALF_UP)) - exact) <= exact * _MAX_ROUNDING_SHARE:
                self._context.report_doubt("rounding", Message("Prices such as {price} are rounded.", price=text))
                return int(rounded)
        price_minor = parse_price(text, currency, decimal=self._decimal)
        # The separator may come from another column, or from a spreadsheet's numbers while this cell is text.
        match = None if self._is_export else _PADDED_OR_THOUSANDS.fullmatch(text)
        if match and match["separator"] in (self._decimal or "") and currency_exponent(currency) == 2:
            doubt = Message(
                "The price {text} is read as {amount}, not as thousands.",
                text=text,
                amount=format_money(price_minor, currency),
            )
            self._context.report_doubt("thousands", doubt)
        return price_minor

    def _find_currency(self, price: str) -> str:
        """Return the currency that a price is shown in, unless its column names one."""
        codes = () if self._column.currency or not price.strip("0123456789.,") else find_currencies(price)
        if not codes or self._currency in codes:
            return self._currency
        if len(codes) > 1:
            doubt = with_key(
                Message("Prices such as {price} are read as {currency}.", price=price[:40], currency=codes[0]), codes[0]
            )
            self._context.report_doubt(codes[0], doubt)
        return codes[0]

    def _parse_currency(self, row: TableRow) -> str:
        if (code := row.get("currency").upper()) == self._currency:
            return code
        code = {"€": "EUR", "EURO": "EUR", "£": "GBP"}.get(code, code) or self._find_currency(row.get("price"))
        if len(code) != 3 or not (code.isascii() and code.isalpha()):
            raise ParseError(
                "{column}: '{code}' is not a currency code such as EUR",
                column=self._names.get("currency", "currency").casefold(),
                code=code[:40],
            )
        return code

    def _parse_cell(self, row: TableRow, name: str, parse: Callable[..., _Value], *arguments: object) -> _Value:
        try:
            return parse(row.get(name), *arguments)
        except ParseError as error:
            column = self._names.get(name, name).casefold()
            raise ParseError("{column}: {reason}", column=column, reason=error) from error


def _parse_discount(text: str) -> Decimal:
    return parse_number(text.replace("%", "") or "0", decimal=".,")


def round_price(amount: Decimal, currency: str, tax_included: bool | None, tax_bp: int | str | None) -> ListingRecord:
    """Return the price fields for an amount that a shop stores with more decimals than it displays.

    It is kept exact if it is the net of a gross price, or if rounding would change it noticeably, as with 0.0129.
    """
    minor = amount.scaleb(currency_exponent(currency))
    rounded = minor.to_integral_value(ROUND_HALF_UP)
    if rounded != minor:
        amount = round(amount, currency_exponent(currency) + 4)
        exact = build_pricing([(Decimal(1), amount)], currency, tax_included=tax_included, tax_bp=tax_bp)
        if "base_quantity" not in exact or abs(rounded - minor) > minor * _MAX_ROUNDING_SHARE:
            return exact
    pricing: ListingRecord = {"price_minor": int(rounded), "currency": currency}
    return pricing if tax_included is None else pricing | {"tax_included": tax_included}
