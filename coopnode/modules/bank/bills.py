"""Find the monthly statements and commissions that a transfer pays."""

from __future__ import annotations

import re
from functools import cache, cached_property, partial
from itertools import accumulate

from coopnode.modules.bank.duplicates import normalize_text
from coopnode.modules.bank.tables import BankTransactionRow
from coopnode.modules.bills import service
from coopnode.modules.bills.tables import BillKey, BillRecord
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.treasury.bills import CLEARED_COMMISSION, FEE
from coopnode.treasury import reports

_REFERENCE = re.compile(r"(?=((20[0-9]{2}(?:0[1-9]|1[0-2]))C?[0-9A-F]{8}[A-Z]{3}))")
_NUMBER = re.compile(r"(?:FEE[0-9A-F]{6}|COM)[0-9]{7}")
_MAX_REFERENCES = 12


class BillIndex:
    """What this member collects, by reference and invoice number. Loads nothing for a text that has neither."""

    def __init__(self, mailbox: MessageBox) -> None:
        self._tx, self._context = mailbox.tx, mailbox.context
        self._list_keys = cache(partial(service.load_balances, self._tx, self._context))

    @cached_property
    def _documents(self) -> list[BillRecord]:
        return service.list_documents(self._tx, self._context)

    @cached_property
    def _numbers(self) -> list[tuple[str, BillKey]]:
        return [(r"\W*".join(map(re.escape, row.number.split("-"))) + "(?![0-9])", row.key) for row in self._documents]

    def search(self, text: str) -> list[BillKey]:
        """Return the charges that a text names."""
        plain = normalize_text(text)
        keys = (
            [key for number, key in self._numbers if re.search(number, text.upper())] if _NUMBER.search(plain) else []
        )
        for _, month in _REFERENCE.findall(plain)[:_MAX_REFERENCES]:
            keys += [key for key in self._list_keys(int(month)) if normalize_text(key.reference) in plain]
        creditors = service.list_creditors(self._tx, self._context) if keys else []
        return [key for key in dict.fromkeys(keys) if key.creditor in creditors and key.charge != CLEARED_COMMISSION]

    def get_due(self, keys: list[BillKey], row: BankTransactionRow) -> dict[BillKey, int]:
        """Return what is open of the charges in a transaction's currency."""
        balances = {key: service.load_balances(self._tx, self._context, key.month).get(key) for key in keys}
        if len(keys) == 1 and (item := balances[keys[0]]) and keys[0].currency == row.currency:
            # An invoice is paid as it was issued, even if the charge has grown or a rebate was divided since.
            invoiced = accumulate(record.amount_minor for record in self._documents if record.key == keys[0])
            if item.paid_minor < (paid := item.paid_minor + row.amount_minor) <= item.total_minor and paid in invoiced:
                return {keys[0]: row.amount_minor}
        return {key: max(0, item.due_minor) for key, item in balances.items() if item and key.currency == row.currency}

    def may_be_meant(self, row: BankTransactionRow) -> bool:
        """Return whether a transfer fits one of these invoices if the payer has left out its prefix."""
        text = normalize_text(row.remittance)
        return any(
            item.amount_minor == row.amount_minor
            and item.author == self._context.member_id
            and normalize_text(item.number)[-7:] in text
            for item in self._documents
        )

    def is_other_account(self, keys: list[BillKey], row: BankTransactionRow) -> bool:
        """Return whether the co-op's money went to another account, such as the treasurer's own, or the reverse."""
        iban = (reports.load_journal(self._tx, self._context).bank_account or {}).get("iban", "")
        is_known = bool(iban) and re.match("[A-Z]{2}[0-9]{2}", row.account) is not None
        return is_known and any((key.charge == FEE) != (iban in row.account) for key in keys)
