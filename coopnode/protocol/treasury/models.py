"""A recognized sale and its month, for code that stores or totals sales without deriving them from orders."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from coopnode.protocol.catalog import trie


class RecognizedSale(Struct, frozen=True):
    """A completed sale or a return."""

    sale_id: bytes
    seller: bytes
    """Member ID. A guest counts as the member whose node acted for them."""
    buyer: bytes
    for_guest: bool
    at_ms: int
    """When the triggering message was sent or, if late, arrived; or when the triggering period ended."""
    currency: str
    net_minor: int
    """Excludes tax and shipping; negative for returns."""
    fee_minor: int
    statement_minor: int = 0
    """The amount for the monthly billing statement, including tax and shipping; negative for a credit."""
    share_fee_minor: int = 0
    """For a member's share of a group buy: the fee that it would incur as an ordinary sale."""
    group_buy_fee_minor: int = 0
    """For the bulk order of a group buy: its fee, which also covers reselling the goods to the participants."""
    first_year: int = 0
    """The year of the order's first sale."""
    order_number: str = ""
    is_commission: bool = False


def compute_sales_root(sale_ids: Iterable[bytes]) -> bytes:
    """Return a hash that identifies a set of sales: the root of a Merkle trie with their IDs as keys."""
    return trie.summarize_entries(trie.make_entries((sale_id, b"") for sale_id in sale_ids)).hash
