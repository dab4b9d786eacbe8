"""Find the sales, monthly statements and commissions that a transfer names, whatever format their numbers have."""

from __future__ import annotations

import re
from collections import defaultdict
from functools import cache, cached_property, partial
from itertools import accumulate
from string import ascii_uppercase

from coopnode.common.errors import InvalidInputError
from coopnode.modules.bank.duplicates import is_similar_name, normalize_text
from coopnode.modules.bank.purchases import PurchaseIndex
from coopnode.modules.bank.tables import BankTransactionRow
from coopnode.modules.bills import service
from coopnode.modules.bills.tables import BillKey, BillRecord
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.protocol.treasury.bills import CLEARED_COMMISSION, FEE
from coopnode.shop.invoices import signed_accounts
from coopnode.shop.invoices.bank_accounts import AccountNumbers
from coopnode.shop.invoices.tables import IssuedInvoiceRow, IssuedInvoiceTable
from coopnode.shop.orders.customer_accounts import get_accounts
from coopnode.shop.orders.operations import find_receivable
from coopnode.shop.orders.tables.orders import OrderFilter, OrderRow, OrderTable
from coopnode.shop.payments import status, write_offs
from coopnode.shop.payments.recording import load_sale
from coopnode.shop.treasury import reports

_ALL_ROWS = 2**31 - 1
_BILL_NUMBER = re.compile(r"(?:FEE\W*[0-9A-F]{6}|COM)\W*[0-9]+", re.IGNORECASE)
_MAX_NUMBER_PARTS = 16
_ORDER_NUMBER = re.compile(r"(?<![0-9])([0-9]{4})\W?([0-9]{5,})")
_REFERENCE = re.compile(r"(?=((20[0-9]{2}(?:0[1-9]|1[0-2]))C?[0-9A-F]{8}[A-Z]{3}))")
_NUMBER = re.compile(r"(?:FEE[0-9A-F]{6}|COM)[0-9]{7}")
_MAX_REFERENCES = 12


class InvoiceIndex:
    """The issued documents by number, with or without leading letters and punctuation. Loaded on first use."""

    def __init__(self, mailbox: MessageBox) -> None:
        self._mailbox = mailbox
        self._tx = mailbox.tx
        self.bills = BillIndex(mailbox)
        self.purchases = PurchaseIndex(mailbox)

    @cached_property
    def _documents(self) -> dict[str, list[IssuedInvoiceRow]]:
        documents = defaultdict(list)
        for row in self._tx.table(IssuedInvoiceTable).list_after(-1, "", "", _ALL_ROWS):
            for key in {number := normalize_text(row.number), number.lstrip(ascii_uppercase)}:
                documents[key].append(row)
        return documents

    @cached_property
    def _unpaid(self) -> list[OrderRow]:
        return self._tx.table(OrderTable).search(
            OrderFilter(OrderSide.SELLER.value, payment_statuses=write_offs.CLAIMED_STATUSES), _ALL_ROWS
        )

    def search(self, text: str, *, is_debit: bool = False) -> list[IssuedInvoiceRow]:
        """Return the invoices that a text names. A part of a longer run of digits does not count.

        A debit pays out credit notes, so they count too. A credit names them only as something that it deducts.
        """
        text = _BILL_NUMBER.sub(" X ", text) if self.bills.search(text) else text
        parts = re.findall("[A-Z]+|[0-9]+", text.upper()) if self._documents else []
        keys = (key for start in range(len(parts)) for key in accumulate(parts[start : start + _MAX_NUMBER_PARTS]))
        rows = (row for key in keys for row in self._documents.get(key, ()))
        return list(dict.fromkeys(row for row in rows if is_debit or row.kind == "invoice"))

    def search_order_numbers(self, text: str) -> list[OrderRow]:
        """Return the sales whose order numbers are in a text, with or without the hyphen."""
        table = self._tx.table(OrderTable)
        sales = (table.get_sale_by_number(f"{year}-{serial}") for year, serial in _ORDER_NUMBER.findall(text))
        return [sale for sale in sales if sale is not None]

    def get_owed(self, documents: list[IssuedInvoiceRow]) -> dict[bytes, int]:
        """Return what each sale on these documents still owes for them. Raises NodeError during a recovery."""
        numbers = {row.number for row in documents}
        owed = {}
        for thread_id in dict.fromkeys(thread_id for row in documents for thread_id in self._list_sales(row)):
            order = load_sale(self._mailbox.tx, self._mailbox.context, thread_id)
            if any(issued.number in numbers for issued in (*order.invoices, *order.credit_notes)):
                open_minor = sum(minor for item, minor in status.list_open_invoices(order) if item.number in numbers)
                owed[thread_id] = min(open_minor, status.get_amount_due_minor(order))
        return owed

    def _list_sales(self, document: IssuedInvoiceRow) -> list[bytes]:
        """Return the sales that may be on a document. A monthly invoice is indexed under only one of them."""
        for invoice in load_sale(self._mailbox.tx, self._mailbox.context, document.thread_id).invoices:
            if invoice.number == document.number and "collective" in invoice.body:
                sales = get_accounts(self._tx).list_collective_orders(
                    signed_accounts.read_account(invoice.body).get("reference", "")
                )
                return sales or [document.thread_id, *(row.thread_id for row in self._unpaid)]
        return [document.thread_id]

    def resolve(self, text: str) -> dict[bytes, int]:
        """Return what is owed by sale for comma-separated numbers or IDs that a person entered. Raises NodeError."""
        documents = []
        owed = {}
        for number in map(str.strip, text.split(",")):
            if named := self._documents.get(normalize_text(number)):
                sales = {
                    row.thread_id
                    for row in self._tx.table(OrderTable).find_by_reference(number)
                    if row.side == OrderSide.SELLER
                }
                sales |= {row.thread_id for row in named}
                if len(sales) > 1:
                    ids = ", ".join(sorted(thread_id.hex() for thread_id in sales))
                    raise InvalidInputError("'{text}' fits several orders. Use an ID: {ids}.", text=number, ids=ids)
                documents += named
            else:
                thread_id = find_receivable(self._tx, number).thread_id
                owed[thread_id] = status.get_amount_due_minor(
                    load_sale(self._mailbox.tx, self._mailbox.context, thread_id)
                )
        return self.get_owed(documents) | owed

    def suggests_other_sale(self, row: BankTransactionRow, owed: dict[bytes, int]) -> bool:
        """Return whether a transfer's text or payer points to a sale outside *owed*.

        Invoice numbers have no check digits, so a typo gives a neighbor's invoice, often for the same amount.
        """
        numbers = {
            *re.findall("[0-9]+(?:-[0-9]+)+", row.remittance),
            *(item.number for item in self.search(row.remittance)),
        }
        if self.bills.may_be_meant(row):
            return True
        if any(
            (sale := self._tx.table(OrderTable).get_sale_by_number(text)) and sale.thread_id not in owed
            for text in numbers
        ):
            return True
        fitting = (sale for sale in self._unpaid if sale.total_minor == row.amount_minor or sale.thread_id in owed)
        own = {sale.thread_id for sale in fitting if is_similar_name(row.name, sale.customer)}
        return bool(own) and own.isdisjoint(owed)


# Find the monthly statements and commissions that a transfer pays.


class BillIndex:
    """What this member collects, by reference and invoice number. Loads nothing for a text that has neither."""

    def __init__(self, mailbox: MessageBox) -> None:
        self._tx = mailbox.tx
        self._context = mailbox.context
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
        record = reports.load_journal(self._tx, self._context).bank_account
        is_coops = _is_same_account(AccountNumbers.of(signed_accounts.read_treasury_account(record)), row.account)
        return is_coops is not None and any((key.charge == FEE) != is_coops for key in keys)


def _is_same_account(account: AccountNumbers, stated: str) -> bool | None:
    """Return whether a statement's account is this one, or None if they cannot be compared."""
    if account.iban:
        return account.iban in stated if re.match("[A-Z]{2}[0-9]{2}", stated) else None
    number = normalize_text(account.account_number)
    if not number or not re.search("[0-9]", stated):
        return None
    if masked := re.fullmatch("[Xx*. -]*([0-9]{4,6})", stated):  # Some banks give only the last digits.
        return number.endswith(masked[1].lstrip("0"))
    return number.lstrip("0") in normalize_text(stated)
