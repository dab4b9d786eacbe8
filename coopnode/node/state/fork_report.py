"""What the operator must know after this shop's history has forked, kept until they have dealt with it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager

import msgspec
from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.node.storage import Transaction

OTHER_COPY_ALERT = Message("Another copy of this shop may have orders that this one lacks: run `coopnode recover`.")
_REPORT_KEY = "fork_report"
_UNKNOWN_TIME_MS = 1


class OversoldProduct(Struct, frozen=True):
    """A product of which two branches together sold more than there was."""

    missing_milli: int
    """Thousandths of a unit."""
    orders: list[str]
    """The hex IDs of the orders that one branch took without knowing of the other's sales."""


class ForkReport(Struct, omit_defaults=True):
    """The consequences of a rollback or a second copy. Orders are named by their hex IDs."""

    other_copy_ms: int = 0
    """When another copy was last known to be active, unless a restore explains that or its orders were added."""
    newer_backups: dict[str, int] = {}
    """The generations of the continuous backup that hold changes which this database lacks, with their sizes."""
    missing_documents: list[str] = []
    """The hex IDs of the messages whose documents a restore did not get, and which a holder may still have."""
    is_shut_out: bool = False
    """Whether a key recovery has shut out the other copy. It may be a thief's, and only the previous sheet opens it."""
    oversold: dict[str, OversoldProduct] = {}
    """By SKU."""
    duplicate_numbers: dict[str, list[str]] = {}
    """The orders that share an order or invoice number, by that number."""
    changed_twice: list[str] = []
    """The orders on which both copies acted."""
    counted_once: list[str] = []
    """The orders in which both copies recorded the same money or goods."""
    voided_invoices: dict[str, str] = {}
    """The numbers of the invoices that a merge voided, each with that of the invoice that stands."""
    unrecorded_invoices: dict[str, str] = {}
    """By number, the orders that could not accept an invoice or credit note that one copy had issued."""
    doubtful_records: list[str] = []
    """The SKUs and other catalog keys that this copy changed unconnected, and that the other copy may have missed."""

    @property
    def has_other_copy(self) -> bool:
        """Whether another copy may have orders that this one lacks."""
        return bool(self.other_copy_ms or self.newer_backups)

    @property
    def has_conflicts(self) -> bool:
        """Whether some orders or products need a look."""
        orders = self.duplicate_numbers or self.changed_twice or self.counted_once
        return bool(orders or self.oversold or self.doubtful_records)

    def forget_other_copy(self) -> None:
        """Stop reporting another copy's activity. Its newer backups and the conflicts with it stay reported."""
        self.other_copy_ms = 0
        self.is_shut_out = False


def load_report(tx: Transaction) -> ForkReport:
    """Return the report, which is empty on a normal day."""
    encoded = tx.meta.get(_REPORT_KEY)
    return ForkReport() if encoded is None else msgspec.json.decode(encoded, type=ForkReport)


@contextmanager
def edit_report(tx: Transaction) -> Iterator[ForkReport]:
    """Yield the report, and store it afterward."""
    report = load_report(tx)
    yield report
    tx.meta.set(_REPORT_KEY, None if report == ForkReport() else msgspec.json.encode(report))


def clear_report(tx: Transaction) -> None:
    """Dismiss the report."""
    tx.meta.set(_REPORT_KEY, None)


def record_other_copy(tx: Transaction, *, is_shut_out: bool = False) -> None:
    """Report another copy that may have taken orders, even though no head of it has been seen."""
    with edit_report(tx) as report:
        report.other_copy_ms = report.other_copy_ms or _UNKNOWN_TIME_MS
        report.is_shut_out |= is_shut_out


def record_oversold(tx: Transaction, sku: str, missing_milli: int, orders: Iterable[str]) -> None:
    """Report that a product was oversold, by this much in total."""
    with edit_report(tx) as report:
        report.oversold[sku] = OversoldProduct(missing_milli, list(dict.fromkeys(orders)))


def add_oversold(tx: Transaction, sku: str, missing_milli: int, order: str) -> None:
    """Report one more order for which there are not enough goods."""
    known = load_report(tx).oversold.get(sku, OversoldProduct(0, []))
    record_oversold(tx, sku, known.missing_milli + missing_milli, [*known.orders, order])
