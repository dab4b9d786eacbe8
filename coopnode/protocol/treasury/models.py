"""A recognized sale and its month, for code that stores or totals sales without deriving them from orders."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from coopnode.protocol.catalog import trie
from coopnode.protocol.durations import DAY_MS


class RecognizedSale(Struct, frozen=True):
    """A completed sale or a return."""

    sale_id: bytes
    seller: bytes
    """Member ID. A guest counts as the member whose node acted for them."""
    buyer: bytes
    for_guest: bool
    at_ms: int
    """When the triggering message was sent, or the triggering period ended."""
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


def to_month(at_ms: int) -> int:
    """Return a timestamp's UTC month as YYYYMM.

    Uses Howard Hinnant's "chrono-compatible low-level date algorithms", in which years start in March.
    """
    days = at_ms // DAY_MS + 719_468
    era, day_of_era = divmod(days, 146_097)
    year = (day_of_era - day_of_era // 1_460 + day_of_era // 36_524 - day_of_era // 146_096) // 365
    day_of_year = day_of_era - (365 * year + year // 4 - year // 100)
    march_month = (5 * day_of_year + 2) // 153
    month = march_month + 3 if march_month < 10 else march_month - 9
    return (year + era * 400 + (month <= 2)) * 100 + month
