"""When a shop was exempt from charging tax, and so could not deduct the tax on its purchases."""

from __future__ import annotations

from datetime import date, timedelta

import msgspec
from msgspec import Struct

from coopnode.node.storage import Transaction
from coopnode.shop.invoices.rpc_schemas import InvoiceSettings

STATUS_CHANGES_KEY = "tax_status_changes"


class _StatusChange(Struct, frozen=True):
    day: date
    was_exempt: bool
    """The status until the day before."""


class TaxStatusHistory:
    """The status that some invoice settings state, and the earlier ones."""

    def __init__(self, tx: Transaction, settings: InvoiceSettings) -> None:
        self._is_exempt = bool(settings.exemption_reason)
        self._changes = _load_changes(tx)

    def is_exempt(self, day: date) -> bool:
        """Return whether the shop was exempt on a day."""
        return next((change.was_exempt for change in self._changes if day < change.day), self._is_exempt)


def record_status(
    tx: Transaction, before: InvoiceSettings, after: InvoiceSettings, since: date | None, today: date
) -> None:
    """Keep the earlier status for the days before *since*, by default *today*, if the settings change it.

    If they do not, *since* corrects the day of the last change.
    """
    changes = _load_changes(tx)
    if bool(before.exemption_reason) != bool(after.exemption_reason):
        had_status = before.exemption_reason or before.vat_id or before.tax_number or changes
        if since is None and not had_status:  # The shop is being set up.
            return
        since = since or today
        was_exempt = TaxStatusHistory(tx, before).is_exempt(since - timedelta(days=1))
    elif since is not None:
        changes = changes[:-1]
        was_exempt = not after.exemption_reason
    else:
        return
    earlier = [change for change in changes if change.day < since]
    tx.meta.set(STATUS_CHANGES_KEY, msgspec.json.encode([*earlier, _StatusChange(since, was_exempt)]))


def _load_changes(tx: Transaction) -> list[_StatusChange]:
    """Return the changes, oldest first."""
    return msgspec.json.decode(tx.meta.get(STATUS_CHANGES_KEY) or b"[]", type=list[_StatusChange])
