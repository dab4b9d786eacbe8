"""The pricing module: every amount of a cart, quote, order, invoice, export or fee comes from `compute_total`.

A line's amount is rounded once, as quoted: with tax for a gross price, without for a net price. Tax is rounded once for
each tax and rate. The result satisfies the calculation rules of EN 16931 (BR-CO-10 to BR-CO-17, BR-S-08, BR-S-09), and
the total of gross prices is their plain sum. Some gross totals cannot be reached from a net amount: at 19 %, none gives
119.03. The difference is the rounding amount (BT-114). Amounts are integers in minor currency units. See
protocol/spec/orders.md, section 4.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from fractions import Fraction
from itertools import count
from typing import Literal, cast

from msgspec import Struct, structs

from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.decimals import ExactNumber, Quantity, decode_decimal, round_half_up, round_to_places
from coopnode.protocol.orders.bodies import QuotedShipping, QuoteLine, ShippingFee, select_fields

BP_SCALE = 10_000
PricedItem = tuple[QuoteLine, Quantity]
"""A line of a quote, and the quantity of it to be priced."""


class TaxCategory(StrEnum):
    """A tax category code (UNCL 5305), or UNKNOWN."""

    UNKNOWN = ""
    """The seller has stated neither a rate nor a reason for charging none. An invoice cannot use this category."""
    STANDARD = "S"
    """Any rate above zero, including reduced rates."""
    ZERO_RATED = "Z"
    EXEMPT = "E"
    OUT_OF_SCOPE = "O"
    REVERSE_CHARGE = "AE"
    INTRA_COMMUNITY = "K"
    EXPORT = "G"


class NamedTax(Struct, frozen=True, order=True):
    """What one jurisdiction levies on a line. The rate is 0 if the line is exempt from it."""

    place: str
    """A country (ISO 3166-1) or a state (ISO 3166-2)."""
    name: str
    rate_bp: ExactNumber
    is_combined: bool = False
    """Whether it is rounded together with the line's other such taxes, as state and local sales taxes are."""
    exempts_shipping: bool = False


@dataclass(frozen=True, slots=True, order=True)
class TaxRate:
    """A tax category and its rate, which is 0 unless the category is STANDARD."""

    category: TaxCategory
    rate_bp: ExactNumber = 0
    """In basis points: 887.5 for 8.875 %."""
    parts: tuple[NamedTax, ...] = ()
    """The taxes whose rates add up to it, if the seller names them."""

    @classmethod
    def from_parts(cls, parts: Iterable[NamedTax]) -> TaxRate:
        """Return the sum of named taxes."""
        parts = tuple(parts)
        rate_bp = decode_decimal(sum(part.rate_bp for part in parts))
        return cls(TaxCategory.STANDARD if rate_bp else TaxCategory.ZERO_RATED, rate_bp, parts)

    @property
    def on_shipping(self) -> TaxRate:
        """The tax on shipping goods that have this one."""
        if not (self.parts and self.rate_bp):
            return self
        return TaxRate.from_parts(
            structs.replace(part, rate_bp=0) if part.exempts_shipping else part for part in self.parts
        )

    def group_parts(self) -> list[tuple[NamedTax, ...]]:
        """Return the parts in groups that are each rounded once. An unnamed rate is one group."""
        parts = self.parts or (NamedTax("", "", self.rate_bp),)
        combined = tuple(part for part in parts if part.is_combined)
        separate: list[tuple[NamedTax, ...]] = [(part,) for part in parts if not part.is_combined]
        return [combined, *separate] if combined else separate

    def to_net(self, gross_minor: ExactNumber | Fraction) -> Fraction:
        """Return an amount without the tax that it includes, unrounded."""
        return Fraction(gross_minor) * BP_SCALE / Fraction(BP_SCALE + self.rate_bp)

    def compute_tax(self, net_minor: int) -> int:
        """Return the tax on a net amount (BR-CO-17)."""
        return _scale(net_minor, self.rate_bp, BP_SCALE)


@dataclass(frozen=True, slots=True)
class PricedLine:
    """A line with its amounts (BG-25): quantity x net price / base quantity - discount = net amount."""

    quoted: QuoteLine
    """The line of the quote."""
    quantity: Quantity
    tax: TaxRate
    amount_minor: int
    """The amount that the buyer is shown; it includes tax if `tax_included`."""
    net_minor: int
    """BT-131."""
    gross_minor: int
    """What the line adds to the total, after its markdown and before its allowance."""
    allowance_minor: int = 0
    """What the seller has taken off the line, including tax. Documents show it apart from the line (BG-20)."""
    allowance_net_minor: int = 0
    """The net amount of the allowance and the markdown together."""
    markdown_minor: int = 0
    """What the seller has taken off `amount_minor`, before any tax is added. Documents show it like an allowance."""

    @property
    def due_minor(self) -> int:
        """What the buyer pays for the line."""
        return self.gross_minor - self.allowance_minor

    @property
    def tax_included(self) -> bool:
        """Whether the quoted price is a gross price."""
        return is_tax_included(self.quoted)

    @property
    def is_deposit(self) -> bool:
        """Whether the line is the refundable deposit for the packaging of another line."""
        return is_deposit(self.quoted)

    @property
    def unit_price_minor(self) -> ExactNumber:
        """The quoted price of `base_quantity` units, after any discount."""
        return decode_decimal(self.quoted["unit_price_minor"])

    @property
    def base_quantity(self) -> int:
        """The number of units that a price refers to (BT-149)."""
        return int(self.quoted.get("base_quantity", 1))

    @property
    def discount_minor(self) -> int:
        """The net amount saved against the list price through a price tier or member discount (BT-136)."""
        saved_minor = self._list_price_minor - self.unit_price_minor
        return round_half_up(self._to_net(saved_minor) * Fraction(self.quantity) / self.base_quantity)

    @property
    def net_price_minor(self) -> ExactNumber:
        """The net price before the discount (BT-146), with the fewest decimals that reproduce the net amount."""
        units = Fraction(self.quantity) / self.base_quantity
        amount_minor = self.net_minor + self.discount_minor
        exact = self._to_net(self._list_price_minor)
        prices = (
            round_to_places(price, places)
            for places in count(0, 2)
            for price in (exact, amount_minor / units if units else exact)
        )
        return next(price for price in prices if round_half_up(Fraction(price) * units) == amount_minor)

    @property
    def _list_price_minor(self) -> ExactNumber:
        return max(decode_decimal(self.quoted.get("list_price_minor", 0)), self.unit_price_minor)

    def _to_net(self, price_minor: ExactNumber) -> Fraction:
        return self.tax.to_net(price_minor) if self.tax_included else Fraction(price_minor)


class TaxedShare(Struct, frozen=True):
    """The part of a shipping fee (BG-21) or allowance (BG-20) that falls under one tax rate. Never negative."""

    reason: str
    """The name of the shipping method, or the reason for the allowance."""
    tax: TaxRate
    amount_minor: int
    """The part of the stated amount; it includes tax if `tax_included`."""
    net_minor: int
    tax_included: bool


class NamedTaxAmount(Struct, frozen=True):
    """The amount under one named tax, and that tax on it."""

    tax: NamedTax
    net_minor: int
    tax_minor: int


class TaxSubtotal(Struct, frozen=True):
    """The taxable amount and the tax for one tax category and rate (BG-23)."""

    tax: TaxRate
    net_minor: int
    tax_minor: int
    parts: tuple[NamedTaxAmount, ...] = ()
    """How the tax divides among the rate's parts, if it has any."""
    rounding_minor: int = 0
    """What the prices under this rate add to the rounding amount."""


@dataclass(frozen=True, slots=True)
class OrderTotal:
    """The amounts of a cart, order or document: total = lines - allowances + shipping + tax + rounding."""

    lines: tuple[PricedLine, ...] = ()
    """One for each line that was passed in, in the same order, even if its quantity is 0."""
    allowances: tuple[TaxedShare, ...] = ()
    shipping: tuple[TaxedShare, ...] = ()
    subtotals: tuple[TaxSubtotal, ...] = ()
    """Sorted by category code, then by rate."""
    rounding_minor: int = 0
    """BT-114."""

    @property
    def lines_net_minor(self) -> int:
        """The sum of the net line amounts (BT-106)."""
        return sum(line.net_minor for line in self.lines)

    @property
    def allowances_net_minor(self) -> int:
        """BT-107."""
        return sum(share.net_minor for share in self.allowances)

    @property
    def shipping_net_minor(self) -> int:
        """BT-108."""
        return sum(share.net_minor for share in self.shipping)

    @property
    def goods_net_minor(self) -> int:
        """The net price of the goods after allowances, without deposits or shipping: the base of the co-op's fee."""
        return sum(line.net_minor for line in self.lines if not line.is_deposit) - self.allowances_net_minor

    @property
    def net_minor(self) -> int:
        """The total without tax (BT-109)."""
        return sum(subtotal.net_minor for subtotal in self.subtotals)

    @property
    def tax_minor(self) -> int:
        """The total tax (BT-110)."""
        return sum(subtotal.tax_minor for subtotal in self.subtotals)

    @property
    def itemized_taxes(self) -> list[NamedTaxAmount]:
        """Each tax that is charged, once. An unnamed rate has an empty place and name."""
        nets = Counter[NamedTax]()
        taxes = Counter[NamedTax]()
        for subtotal in self.subtotals:
            whole = NamedTaxAmount(NamedTax("", "", subtotal.tax.rate_bp), subtotal.net_minor, subtotal.tax_minor)
            for part in subtotal.parts or [whole]:
                nets[part.tax] += part.net_minor
                taxes[part.tax] += part.tax_minor
        return [NamedTaxAmount(tax, net_minor, taxes[tax]) for tax, net_minor in nets.items() if tax.rate_bp]

    @property
    def gross_minor(self) -> int:
        """The total with tax, before the rounding amount (BT-112)."""
        return self.net_minor + self.tax_minor

    @property
    def total_minor(self) -> int:
        """What the buyer pays."""
        return self.gross_minor + self.rounding_minor


def get_tax_rate(fields: QuoteLine) -> TaxRate:
    """Return the tax that a quote line states."""
    parts = tuple(
        NamedTax(
            part["place"],
            part.get("name", ""),
            0 if "tax_category" in fields else decode_decimal(part["tax_bp"]),
            part.get("combined", False),
            part.get("exempts_shipping", False),
        )
        for part in fields.get("taxes", ())
    )
    if "tax_category" in fields:
        return TaxRate(TaxCategory(fields["tax_category"]), 0, parts)
    if parts:
        return TaxRate.from_parts(parts)
    if "tax_bp" not in fields:
        return TaxRate(TaxCategory.UNKNOWN)
    rate_bp = decode_decimal(fields["tax_bp"])
    return TaxRate(TaxCategory.STANDARD if rate_bp else TaxCategory.ZERO_RATED, rate_bp)


def get_listing_tax_rate(listing: ListingDetails) -> TaxRate:
    """Return a listing's own tax."""
    return get_tax_rate(cast("QuoteLine", select_fields(listing, "tax_bp", "tax_category")))


def needs_named_taxes(lines: Iterable[QuoteLine], *, has_shipping_fee: bool) -> bool:
    """Return whether a node that reads only `tax_bp` could arrive at another total for some quantities of *lines*."""
    rates = {tax for tax in map(get_tax_rate, lines) if tax.rate_bp}
    if len({tax.rate_bp for tax in rates}) < len(rates):
        return True
    if has_shipping_fee and any(tax.on_shipping != tax for tax in rates):
        return True
    return any(sum(any(part.rate_bp for part in group) for group in tax.group_parts()) > 1 for tax in rates)


def is_tax_included(fields: ListingDetails | QuoteLine | ShippingFee) -> bool:
    """Return whether the price of a listing, quote line or shipping method is a gross price."""
    return fields.get("tax_included", True)


def is_deposit(line: QuoteLine) -> bool:
    """Return whether a quote line is the deposit for the line before it."""
    return bool(line.get("deposit"))


def list_quoted_lines(lines: Iterable[QuoteLine]) -> list[PricedItem]:
    """Pair each line of a quote with its quoted quantity."""
    return [(line, decode_decimal(line["quantity"])) for line in lines]


def compute_line_amount(
    line: QuoteLine,
    quantity: Quantity,
    price_field: Literal["unit_price_minor", "allowance_minor", "markdown_minor"] = "unit_price_minor",
) -> int:
    """Return price x quantity / base quantity for a quote line, rounded half up. It includes tax if the price does."""
    numerator, denominator = decode_decimal(line.get(price_field, 0)).as_integer_ratio()
    return _scale(numerator, quantity, denominator * line.get("base_quantity", 1))


def compute_total(
    lines: Iterable[PricedItem],
    shipping: QuotedShipping | None = None,
    *,
    basis: Sequence[PricedItem] | None = None,
) -> OrderTotal:
    """Price quantities of quote lines, with an optional shipping method of the quote.

    The shipping fee is split over the tax rates of the goods in proportion to their value. Those goods are *basis*, or
    else *lines*. A document that covers only part of an order passes the order's goods there.
    """
    lines = list(lines)
    basis = lines if basis is None else basis
    ledger = _TaxLedger()
    # Goods come first, so that their net amounts, and with them the co-op's fee, do not depend on deposits or shipping.
    priced = {index: ledger.add_line(*line) for index, line in enumerate(lines) if not is_deposit(line[0])}
    priced = {index: ledger.subtract_allowance(line) for index, line in priced.items()}
    priced |= {index: ledger.add_line(*line) for index, line in enumerate(lines) if index not in priced}
    method = shipping or {"fee_minor": 0}
    is_gross = is_tax_included(method)
    shipping_shares = [
        TaxedShare(method.get("name", ""), tax, part_minor, ledger.add(tax, part_minor, is_gross), is_gross)
        for tax, part_minor in _split_by_tax_rate(method["fee_minor"], is_gross, basis)
    ]
    subtotals = ledger.close()
    return OrderTotal(
        tuple(priced[index] for index in range(len(lines))),
        _sum_allowances(priced.values()),
        tuple(shipping_shares),
        subtotals,
        sum(subtotal.rounding_minor for subtotal in subtotals),
    )


class _RunningTaxes:
    """Taxes net amounts one by one, so that each tax is rounded once over all of them."""

    def __init__(self) -> None:
        self._bases: dict[tuple[NamedTax, ...], int] = {}

    def add(self, tax: TaxRate, net_minor: int) -> TaxSubtotal:
        parts: list[NamedTaxAmount] = []
        tax_minor = 0
        for group in tax.group_parts():
            rate_bp = sum(part.rate_bp for part in group)
            before_minor = self._bases.get(group, 0)
            after_minor = self._bases[group] = before_minor + net_minor
            added_minor = _scale(after_minor, rate_bp, BP_SCALE) - _scale(before_minor, rate_bp, BP_SCALE)
            tax_minor += added_minor
            if tax.parts:
                # Rates have two decimals, and weights are whole.
                shares = allocate_by_weight(added_minor, [int(part.rate_bp * 100) for part in group])
                parts += (NamedTaxAmount(part, net_minor, share) for part, share in zip(group, shares, strict=True))
        return TaxSubtotal(tax, net_minor, tax_minor, tuple(parts))


class _TaxLedger:
    """Running sums of the gross and of the net amounts under each tax rate."""

    def __init__(self) -> None:
        self._sums: dict[TaxRate, tuple[int, int]] = {}
        self._line_taxes = _RunningTaxes()

    def add_line(self, quoted: QuoteLine, quantity: Quantity) -> PricedLine:
        tax = get_tax_rate(quoted)
        amount_minor = compute_line_amount(quoted, quantity)
        if not quantity:
            return PricedLine(quoted, quantity, tax, 0, 0, 0)
        markdown_minor = 0
        if "markdown_minor" in quoted and not is_deposit(quoted):
            markdown_minor = min(compute_line_amount(quoted, quantity, "markdown_minor"), amount_minor)
        net_minor = self.add(tax, amount_minor, is_tax_included(quoted))
        gross_minor = amount_minor - markdown_minor
        if not is_tax_included(quoted):
            gross_minor += self._line_taxes.add(tax, gross_minor).tax_minor
        return PricedLine(quoted, quantity, tax, amount_minor, net_minor, gross_minor, markdown_minor=markdown_minor)

    def subtract_allowance(self, line: PricedLine) -> PricedLine:
        """Subtract the markdown and the allowance of a line that was added. They never exceed the line."""
        amount_minor = 0
        if "allowance_minor" in line.quoted:
            amount_minor = min(compute_line_amount(line.quoted, line.quantity, "allowance_minor"), line.gross_minor)
        if not (amount_minor or line.markdown_minor):
            return line
        net_minor = -self.add(line.tax, -line.markdown_minor, line.tax_included)
        net_minor -= self.add(line.tax, -amount_minor, True)
        return replace(line, allowance_minor=amount_minor, allowance_net_minor=net_minor)

    def add(self, tax: TaxRate, amount_minor: int, tax_included: bool) -> int:
        """Add an amount and return its net amount. Rounding the running sum keeps errors from accumulating."""
        gross_minor, net_minor = self._sums.get(tax, (0, 0))
        if not tax_included:
            self._sums[tax] = gross_minor, net_minor + amount_minor
            return amount_minor
        self._sums[tax] = gross_minor + amount_minor, net_minor
        return _round_net(gross_minor + amount_minor, tax) - _round_net(gross_minor, tax)

    def close(self) -> tuple[TaxSubtotal, ...]:
        """Return the subtotals."""
        subtotals = []
        owed = _RunningTaxes()
        added = _RunningTaxes()
        for tax, (gross_minor, net_minor) in sorted(self._sums.items()):
            subtotal = owed.add(tax, _round_net(gross_minor, tax) + net_minor)
            due_minor = gross_minor + net_minor + added.add(tax, net_minor).tax_minor
            rounding_minor = due_minor - subtotal.net_minor - subtotal.tax_minor
            subtotals.append(structs.replace(subtotal, rounding_minor=rounding_minor))
        return tuple(subtotals)


def _sum_allowances(lines: Iterable[PricedLine]) -> tuple[TaxedShare, ...]:
    """Return the allowances and markdowns of *lines*, summed by reason, tax rate and whether they include tax."""
    sums: dict[tuple[str, TaxRate, bool], tuple[int, int]] = {}

    def add(line: PricedLine, amount_minor: int, net_minor: int, *, tax_included: bool) -> None:
        if amount_minor:
            key = line.quoted.get("allowance_reason", ""), line.tax, tax_included
            amount_sum, net_sum = sums.get(key, (0, 0))
            sums[key] = amount_sum + amount_minor, net_sum + net_minor

    for line in lines:
        if line.tax_included:
            add(line, line.markdown_minor + line.allowance_minor, line.allowance_net_minor, tax_included=True)
        else:
            add(line, line.markdown_minor, line.markdown_minor, tax_included=False)
            add(line, line.allowance_minor, line.allowance_net_minor - line.markdown_minor, tax_included=True)
    return tuple(
        TaxedShare(reason, tax, *amounts, tax_included) for (reason, tax, tax_included), amounts in sorted(sums.items())
    )


def _split_by_tax_rate(amount_minor: int, tax_included: bool, basis: Sequence[PricedItem]) -> list[tuple[TaxRate, int]]:
    """Split a gross amount by the gross value of the goods under each rate, or a net amount by their net value."""
    if not amount_minor:
        return []
    values: dict[TaxRate, int] = {}
    goods = [(quoted, quantity) for quoted, quantity in basis if quantity and not is_deposit(quoted)]
    shipped = [(quoted, quantity) for quoted, quantity in goods if not quoted.get("unshipped")]
    for quoted, quantity in shipped or goods:
        tax = get_tax_rate(quoted)
        value_minor = compute_line_amount(quoted, quantity)
        if is_tax_included(quoted) != tax_included:
            value_minor = value_minor + tax.compute_tax(value_minor) if tax_included else _round_net(value_minor, tax)
        fee_tax = tax.on_shipping
        values[fee_tax] = values.get(fee_tax, 0) + value_minor
    # No invoice could state a fee that is only partly subject to VAT (EN 16931, BR-O-11).
    in_scope = [tax for tax in values if tax.category is not TaxCategory.OUT_OF_SCOPE]
    rates = sorted(in_scope or values) or [TaxRate(TaxCategory.UNKNOWN)]
    parts = allocate_by_weight(amount_minor, [values.get(tax, 0) for tax in rates])
    return [(tax, part_minor) for tax, part_minor in zip(rates, parts, strict=True) if part_minor]


def _round_net(gross_minor: int, tax: TaxRate) -> int:
    return _scale(gross_minor, BP_SCALE, BP_SCALE + tax.rate_bp)


def _scale(value: int, multiplier: ExactNumber, divisor: ExactNumber) -> int:
    """Return value x multiplier / divisor, rounded half up. Several times faster than the same with `Fraction`."""
    multiplier_top, multiplier_bottom = multiplier.as_integer_ratio()
    divisor_top, divisor_bottom = divisor.as_integer_ratio()
    numerator = value * multiplier_top * divisor_bottom
    denominator = multiplier_bottom * divisor_top
    return (2 * numerator + denominator) // (2 * denominator)
