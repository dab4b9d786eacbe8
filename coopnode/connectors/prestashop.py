"""PrestaShop: the table that its import takes and most export modules write, and the product list of its back office.

Variants, which PrestaShop calls combinations, come in rows of the product table, or in a table of their own that has
neither names nor prices; then both tables are read from one ZIP.
Never guesses whether a price holds tax: one column may mean either, by the shop's settings.
The thing to understand: headers carry hints for people, "Name *" or "Categories (x,y,z...)", which are left out.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from decimal import ROUND_HALF_UP, Decimal
from typing import Any

from coopnode.connectors import fields
from coopnode.connectors.article import Article, BadRow, Outcome, Skipped, StockSaid, WrongCell
from coopnode.connectors.formats import Format
from coopnode.connectors.html import plain_text
from coopnode.connectors.money import exponent, parse_number, parse_price, parse_quantity
from coopnode.connectors.packed import Bundle
from coopnode.connectors.prestashop_words import ENGLISH, PRICES
from coopnode.connectors.tables import Row, Table, UnreadableFile

NEEDED = ("Product ID", "Active (0/1)", "Name", "Price tax excluded", "Reference")
NEEDED_FOR_VARIANTS = ("Product ID", "Attribute (Name:Type:Position)", "Value (Value:Position)")
_HINT = re.compile(r"(?:\s*(?:\([^)]*\)|\[[^\]]*\]|\*|#|:))+\s*$")
_PRICES = {
    "price tax included": True,
    "price tax incl.": True,
    "price (tax incl.)": True,
    "price tax excluded": False,
    "price tax excl.": False,
    "price (tax excl.)": False,
    "price tax excluded or price tax included": None,
    **PRICES,
}
_LONGEST_NAME = 200
_GROUPS = re.compile(r"([^:,|]{1,200}+):(?:select|radio|color)(?::\d+)?", re.IGNORECASE)
_LONG = re.compile(r"\d+[.,]\d{4,6}")
_PLACE = re.compile(r":\d+$")
_NO_DATE = ("", "0000-00-00", "0000-00-00 00:00:00")


def recognises(columns: frozenset[str]) -> bool:
    """Whether these column names are a header of this format."""
    plain = {_plain(column) for column in columns}
    priced = not _PRICES.keys().isdisjoint(columns)
    return priced and {"name", "reference"} <= plain and not {"active", "status", "enabled"}.isdisjoint(plain)


def is_of_variants(columns: frozenset[str]) -> bool:
    """Whether a table has variants."""
    return {"attribute", "value"} <= {_plain(column) for column in columns}


def read(table: Table, currency: str) -> Iterator[Outcome]:
    """Read each article of *table*, with prices in *currency*, which the export does not name."""
    for product in _products(table, currency):
        yield product if isinstance(product, BadRow) else _tried(product, product.outcome)


def read_with_variants(bundle: Bundle, currency: str) -> Iterator[Outcome]:
    """Read the products of one table, and those with variants by the other one. Raises UnreadableFile."""
    products = [one for one in bundle.tables if recognises(one.names)]
    variants = [one for one in bundle.tables if not recognises(one.names)]
    if len(products) != 1 or len(variants) != 1:
        raise UnreadableFile(
            f"{bundle.path.name} must have one table of products in it and one of their variants: "
            "leave out the others, or unpack it and import the table you need."
        )
    return _together(products[0], variants[0], currency)


def _together(products: Table, variants: Table, currency: str) -> Iterator[Outcome]:
    by_name: dict[str, list[_Product]] = {}
    for one in _products(variants, currency):
        if isinstance(one, BadRow):
            yield one
        else:
            by_name.setdefault(one.get("product id") or one.get("product reference"), []).append(one)
    for product in _products(products, currency):
        if isinstance(product, BadRow):
            yield product
            continue
        own = by_name.pop(product.get("product id", "id"), None) or by_name.pop(product.get("reference"), None)
        for variant in own or ():
            yield _tried(variant, lambda variant=variant, product=product: variant.variant_of(product))  # type: ignore[misc]
        if own is None:
            yield _tried(product, product.outcome)
    for rest in by_name.values():
        yield from (one.row.bad("the product of this variant is not in the other table") for one in rest)


def check_not_alone(table: Table) -> None:
    """Raise UnreadableFile where there are variants without their products."""
    if is_of_variants(table.names):
        raise UnreadableFile(
            f"{table.path.name} lists variants of PrestaShop without their names and prices: "
            "pack it into one ZIP together with the table of products, and import that."
        )


def _products(table: Table, currency: str) -> Iterator[_Product | BadRow]:
    columns = {_plain(column): column for column in reversed(table.columns)}
    for row in table.rows():
        yield row if isinstance(row, BadRow) else _Product(row, columns, currency)


def _tried(product: _Product, read_it: Callable[[], Outcome]) -> Outcome:
    try:
        return read_it()
    except WrongCell as error:
        return product.row.bad(str(error))


def _plain(column: str) -> str:
    """Take the hints off, "name *", "categories (x,y,z...)", "reference #", and say it in English."""
    # No column of theirs has so long a name, and to look for hints in one takes the square of its length.
    if column in _PRICES or column.startswith("price") or len(column) > _LONGEST_NAME:
        return column
    column = _HINT.sub("", column)
    return ENGLISH.get(column, column)


@dataclass(frozen=True, slots=True)
class _Product:
    """One row, its cells by the plain names of their columns."""

    row: Row
    columns: Mapping[str, str]
    currency: str

    def outcome(self) -> Article | Skipped:
        """Read a product, or a variant that stands in a row with its product."""
        return self.variant_of(self) if self._chosen() else self._article(self, {})

    def variant_of(self, product: _Product) -> Article | Skipped:
        """Read a variant, which takes from its product whatever it does not say itself."""
        return self._article(product, self._chosen())

    def get(self, *names: str) -> str:
        """Return the first cell under these columns that says something."""
        found = (self.row.get(self.columns[name]) for name in names if name in self.columns)
        return next(filter(None, found), "")

    def _article(self, product: _Product, chosen: dict[str, str]) -> Article | Skipped:
        if product.get("active", "status", "enabled").casefold() in ("0", "no", "false", "disabled"):
            return self.row.skipped("not published in the shop")
        if product.get("visibility").casefold() == "none":
            return self.row.skipped("hidden from the shop's own catalogue")
        number = product.get("product id", "id")
        parent = product.get("reference") or (f"ps-{number}" if number else "")
        if not parent:
            raise WrongCell("has no sku (article number)")
        listing = product._listing()
        if not chosen:
            return self.row.article(parent, listing, self._stock(product))
        own = self.get("combination reference") if self is product else self.get("reference")
        listing["title"] = fields.variant_title(listing["title"], chosen.values())
        listing["attributes"] = fields.attributes([*chosen.items(), *listing.get("attributes", {}).items()])
        listing["variant_of"] = parent
        if self is not product:
            listing |= self._own_words()
        listing |= product._price(self._number("impact on price"))
        weight_g = product._weight_g() + round(self._number("impact on weight") * 1_000)
        if weight_g > 0:
            listing["weight_g"] = weight_g
        return self.row.article(own or fields.made_up_sku(parent, *chosen.values()), listing, self._stock(product))

    def _chosen(self) -> dict[str, str]:
        """Read "Size:select:0,Colour:color:1" beside "M:1,Blue:3"; a value may have either separator in it."""
        groups = [one.strip() for one in _GROUPS.findall(self.get("attribute"))]
        said = self.get("value")
        if not groups or not said:
            return {}
        every = ([said], said.split(","), said.split("|"))
        values = next((one for one in every if len(one) == len(groups)), None)
        if values is None:
            raise WrongCell(f"'{said[:60]}' does not have as many values as there are attributes")
        return {name: _PLACE.sub("", value.strip()) for name, value in zip(groups, values, strict=True)}

    def _listing(self) -> dict[str, Any]:
        condition = self.get("condition").casefold()
        listing = {
            "title": fields.title(self.get("name")),
            **self._price(Decimal(0)),
            **fields.filled(
                {
                    "text": plain_text(self.get("description", "short description", "summary")),
                    "brand": self.get("manufacturer", "brand"),
                    "mpn": self.get("mpn"),
                    "category": self._category(),
                    "tags": fields.tags(self.get("tags"), ","),
                    "picture_urls": self._pictures(),
                    "url": self.get("link to product", "link to product page"),
                    "weight_g": self._weight_g() or None,
                    "attributes": self._features() | ({"Condition": condition} if condition not in ("", "new") else {}),
                }
            ),
        }
        return listing | self._minimum() | self._barcode()

    def _own_words(self) -> dict[str, Any]:
        """Return what a variant in a table of its own says of itself."""
        said = fields.filled({"mpn": self.get("mpn"), "picture_urls": self._pictures()})
        return said | self._minimum() | {name: value for name, value in self._barcode().items() if name == "gtin"}

    def _minimum(self) -> dict[str, int]:
        least = self.get("minimal quantity")
        number = fields.whole_number(least) if least else 0
        return {"minimum": number} if number > 1 else {}

    def _barcode(self) -> dict[str, Any]:
        found: dict[str, Any] = {}
        fields.barcode(self.get("ean13", "ean-13", "ean", "upc"), found)
        return found

    def _pictures(self) -> list[str]:
        return fields.pictures(self.get("image urls", "image url", "image", "images url").split(","))

    def _price(self, impact: Decimal) -> dict[str, Any]:
        """Return what buyers pay: less a discount without dates, plus the *impact* of a variant, told without tax."""
        said = {name: self.row.get(name) for name in _PRICES if self.row.get(name)}
        if not said or self.get("show price") == "0":
            return {}
        name = next(iter(said))
        with_tax, price = _PRICES[name], self._amount(said[name])
        if impact and with_tax is not False:
            net = next((self._amount(said[one]) for one in said if _PRICES[one] is False), Decimal(0))
            if not net:
                raise WrongCell("has a price of its own: export the prices of the products without tax as well")
            impact *= price / net
        price = self._discounted(price + impact, is_net=with_tax is False)
        if price < 0:
            raise WrongCell("has a negative price")
        # As the shop rounds what it shows.
        minor = int(price.scaleb(exponent(self.currency)).to_integral_value(ROUND_HALF_UP))
        found = {"price_minor": minor, "currency": self.currency}
        return found if with_tax is None else found | {"tax_included": with_tax}

    def _amount(self, text: str) -> Decimal:
        """Read a price; the database of a shop keeps six decimals."""
        if _LONG.fullmatch(text):
            return Decimal(text.replace(",", "."))
        return Decimal(parse_price(text, self.currency)).scaleb(-exponent(self.currency))

    def _discounted(self, price: Decimal, *, is_net: bool) -> Decimal:
        if self.get("discount from") not in _NO_DATE or self.get("discount to") not in _NO_DATE:
            return price  # for a while only: nobody here looks at a clock
        percent = self._number("discount percent")
        amount = Decimal(0) if is_net else self._number("discount amount")  # which has the tax in it
        return max(Decimal(0), price * (1 - percent / 100) - amount)

    def _number(self, name: str) -> Decimal:
        """Read a number that may be negative; zero where nothing is said."""
        said = self.get(name)
        number = parse_number(said.removeprefix("-"), decimal=".,") if said else Decimal(0)
        return -number if said.startswith("-") else number

    def _weight_g(self) -> int:
        return round(self._number("weight") * 1_000)

    def _category(self) -> list[str]:
        """Give the first category that has a name; the shop's own numbers say nothing to a buyer."""
        every = (one.strip() for one in self.get("categories", "category").split(","))
        named = next((one for one in every if one and not one.isdigit()), "")
        return fields.category_path(named.replace("/", ">"))

    def _features(self) -> dict[str, str]:
        """Read "Material:Ash:1, Colour:red:2"."""
        parts = (feature.split(":") for feature in self.get("feature").split(","))
        return fields.attributes((part[0], part[1]) for part in parts if len(part) > 1)

    def _stock(self, product: _Product) -> tuple[StockSaid, ...]:
        """Say the counted stock, or that there is some where the shop takes orders beyond it."""
        counted = self.get("quantity")
        if product.get("available for order") == "0":
            return (StockSaid(available=False),)
        if not counted:
            return ()
        quantity_milli = 0 if counted.startswith("-") else parse_quantity(counted)
        if quantity_milli == 0 and product.get("out of stock", "action when out of stock") == "1":
            return (StockSaid(available=True),)
        return (StockSaid(quantity_milli=quantity_milli),)


FORMAT = Format("prestashop", "product table of PrestaShop", NEEDED, Table, recognises, read)
VARIANTS = Format(
    "prestashop-variants",
    "ZIP with the tables of products and of variants (combinations) of PrestaShop",
    NEEDED_FOR_VARIANTS,
    Bundle,
    lambda columns: recognises(columns) and is_of_variants(columns),
    read_with_variants,
)
