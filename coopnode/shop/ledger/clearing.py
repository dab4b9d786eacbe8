"""Apply an order's payments to its invoices, so that accounting software can clear its open items. Pure."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import groupby

from msgspec.structs import replace

from coopnode.shop.ledger.entries import LedgerEntry

_DOCUMENT_TYPES = ("invoice", "receipt", "credit_note")


def apply_payments(entries: Sequence[LedgerEntry]) -> list[LedgerEntry]:
    """Return the entries, which are sorted by day, with each payment divided among the invoices that it pays.

    The oldest invoice is paid first. Only documents up to the payment's day count, so later ones never change an
    export. What exceeds them goes to the newest.
    """
    claims: dict[tuple[str, str, bool], _OrderClaim] = defaultdict(_OrderClaim)
    applied: list[LedgerEntry] = []
    for _, group in groupby(entries, key=lambda entry: entry.day):
        day = [(entry, claims[entry.order_id, entry.currency, entry.is_purchase]) for entry in group]
        # A counter sale is paid just before it gets its receipt.
        for entry, claim in day:
            if entry.type in _DOCUMENT_TYPES:
                claim.invoiced[entry.invoice] += entry.gross_minor
        for entry, claim in day:
            is_for_order = entry.order and entry.type in ("payment", "refund") and not entry.gross_minor
            applied += claim.pay(entry) if is_for_order else (entry,)
    return applied


class _OrderClaim:
    """What an order's invoices charge after their credit notes, and what has been paid so far."""

    def __init__(self) -> None:
        self.invoiced = Counter[str]()
        self._paid_minor = 0

    def pay(self, payment: LedgerEntry) -> Iterator[LedgerEntry]:
        """Count a payment or refund, and return its part for each invoice."""
        earlier_minor = self._paid_minor
        self._paid_minor += payment.paid_minor
        parts = Counter[str]()
        start_minor = 0
        for number, total_minor in (+self.invoiced).items():
            before, after = (min(max(paid - start_minor, 0), total_minor) for paid in (earlier_minor, self._paid_minor))
            parts[number] = after - before
            start_minor += total_minor
        parts[next(reversed(self.invoiced), payment.invoice)] += payment.paid_minor - parts.total()
        return (replace(payment, invoice=number, paid_minor=minor) for number, minor in parts.items() if minor)
