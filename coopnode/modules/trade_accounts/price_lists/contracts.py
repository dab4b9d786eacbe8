"""Find the price lists of a customer, and turn their lines into discount rules.

A seller's node answers from its own lists and trade accounts, and any other node from the lists that it has received.
"""

from __future__ import annotations

from collections.abc import Iterable
from fractions import Fraction
from functools import cached_property
from typing import Any

from coopnode.modules.trade_accounts.price_lists.tables import PriceListRow, PriceListTable
from coopnode.modules.trade_accounts.tables import TradeAccountTable
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.discounts import BASIS_POINTS, NAMED, DiscountRule
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.decimals import PRICE_PLACES, ExactNumber, decode_decimal, round_to_places
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.protocol.orders.totals import is_tax_included
from coopnode.protocol.orders.trade_accounts import AccountStatus
from coopnode.shop.orders.customer_accounts import AGREED_PRICE, CustomerContract


def list_customer_lists(tx: Transaction, own_id: bytes, customer_id: bytes, site: bytes = b"") -> list[PriceListRow]:
    """Return the price lists of all sellers that apply to a customer. *own_id* is this node's member.

    A company needs an approved trade account whose home is the member *site*, by default this node's. A member needs
    an account only for the list of its group.
    """
    lists = tx.table(PriceListTable).list_by_customer(customer_id)
    account = tx.table(TradeAccountTable).get(own_id, customer_id)
    if account is None or account.status != AccountStatus.APPROVED or account.home not in (customer_id, site or own_id):
        return [row for row in lists if row.seller != own_id or len(customer_id) == MEMBER_ID_BYTES]
    group = tx.table(PriceListTable).get(own_id, account.price_list)
    return lists if group is None or group in lists else [*lists, group]


def load_audience(tx: Transaction, own_id: bytes, price_list: PriceListRow) -> dict[bytes, bytes]:
    """Return the home node of each customer to whom one of this member's lists applies."""
    named = set(tx.table(PriceListTable).list_customers(price_list.list_id))
    members = {customer_id: customer_id for customer_id in named if len(customer_id) == MEMBER_ID_BYTES}
    return members | {
        account.customer_id: account.home
        for account in tx.table(TradeAccountTable).list_by_seller(own_id)
        if account.status == AccountStatus.APPROVED
        and account.home
        and (account.price_list == price_list.name or account.customer_id in named)
    }


class PriceListContract(CustomerContract):
    """The price lists between one seller and one customer, at one time."""

    def __init__(self, tx: Transaction, lists: Iterable[PriceListRow], customer_id: bytes, now_ms: int) -> None:
        self._table = tx.table(PriceListTable)
        self._customer_id = customer_id
        self._now_ms = now_ms
        self.lists = tuple(lists)
        self.names = tuple(row.name for row in self.lists)

    @cached_property
    def _general_lines(self) -> list[tuple[PriceListRow, PriceLine]]:
        return self._find_lines("")

    def find_skus(self, part_number: str) -> list[str]:
        """Return the SKUs that the customer knows by a part number."""
        return [sku for row in self.lists for sku in self._table.find_skus(row.list_id, part_number)]

    def list_general_rules(self) -> list[DiscountRule]:
        """Return the current percentage discounts that are not limited to one SKU."""
        return [self._build_rule(row, line, {}) for row, line in self._general_lines if self._is_current_discount(line)]

    def look_up(self, sku: str, listing: ListingDetails) -> tuple[list[DiscountRule], str]:
        """Return a listing's current rules other than `list_general_rules`, and the customer's part number or ""."""
        lines = self._find_lines(sku)
        rules = [self._build_rule(row, line, listing) for row, line in lines if self._is_current_discount(line)]
        rules += (
            self._build_rule(row, line, listing)
            for row, line in (*lines, *self._general_lines)
            if line.unit_price_minor is not None and self._is_current(line)
        )
        return rules, next((line.part_number for _, line in lines if line.part_number), "")

    def _find_lines(self, sku: str) -> list[tuple[PriceListRow, PriceLine]]:
        return [(row, line) for row in self.lists for line in self._table.find_lines(row.list_id, sku).values()]

    def _is_current(self, line: PriceLine) -> bool:
        return line.from_ms <= self._now_ms <= (line.until_ms or self._now_ms)

    def _is_current_discount(self, line: PriceLine) -> bool:
        return line.discount_bp > 0 and self._is_current(line)

    def _build_rule(self, row: PriceListRow, line: PriceLine, listing: ListingDetails) -> DiscountRule:
        rule: dict[str, Any] = {"name": row.name, "audience": NAMED, "members": [self._customer_id]}
        if line.unit_price_minor is None:
            rule |= {"discount_bp": line.discount_bp, "applies_to_tiers": line.applies_to_tiers}
        else:
            price = convert_price(line.unit_price_minor, row.tax_included, listing)
            rule |= {"unit_price_minor": price, "currency": row.currency}
            if row.tax_included not in (None, is_tax_included(listing)):
                rule[AGREED_PRICE] = decode_decimal(line.unit_price_minor)
        if line.min_quantity > 1:
            rule["min_quantity"] = line.min_quantity
        if line.category:
            rule["category"] = [segment.strip() for segment in line.category.split(">")]
        if line.tag:
            rule["tag"] = line.tag
        return rule


def convert_price(price_minor: int | str, tax_included: bool | None, listing: ListingDetails) -> ExactNumber:
    """Return a net or gross contract price on the tax basis of its listing, to compare it with other prices."""
    price = decode_decimal(price_minor)
    if tax_included in (None, is_tax_included(listing)):
        return price
    factor = 1 + Fraction(listing.get("tax_bp", 0)) / BASIS_POINTS
    return round_to_places(Fraction(price) / factor if tax_included else Fraction(price) * factor, PRICE_PLACES)
