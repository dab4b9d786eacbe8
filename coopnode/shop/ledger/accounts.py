"""The chart of accounts.

A code is a path, such as "revenue:S:DE:19": an `Account`, then any tax category, place and rate. Codes never change,
since users' mappings refer to them. People are shown names.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from enum import StrEnum
from functools import lru_cache

from coopnode.common.i18n import ENGLISH, Message, get_country_name, use_locale
from coopnode.shop.orders.addresses import get_address_rules


class Account(StrEnum):
    """The code of an account, which may have subaccounts."""

    MONEY = "assets:money"
    TREASURY = "assets:treasury"
    RECEIVABLE = "assets:receivable"
    COOP = "assets:co-op"
    """What the co-op owes a member, or the member owes it."""
    SHARE = "assets:share"
    SUPPLIER_CREDIT = "assets:prepaid"
    INPUT_TAX = "assets:input-tax"
    PENDING_INPUT_TAX = "assets:pending-input-tax"
    BAD_DEBT_TAX = "assets:bad-debt-tax"
    """Apart from the tax on sales, because each country has its own conditions for claiming it back."""
    PAYABLE = "liabilities:payable"
    ADVANCES = "liabilities:advances"
    DEFERRED = "liabilities:deferred"
    PREPAID = "liabilities:prepaid"
    COLLECTED = "liabilities:collected"
    """Joint payments that no accepted order has taken yet, or that are due back to the buyer."""
    MEMBERS = "liabilities:members"
    CENTRAL_BILLING = "liabilities:central-billing"
    """Between the buyer's and the seller's account with the co-op. Its balance is always 0."""
    OUTPUT_TAX = "liabilities:tax"
    TAX_OFFICE = "liabilities:tax:office"
    """The tax of the periods for which a payment was made, less those payments."""
    CAPITAL = "equity:shares"
    OPENING = "equity:opening"
    RETAINED = "equity:retained"
    """The result of earlier years, in a trial balance."""
    SALES = "revenue"
    ROUNDING = "revenue:rounding"
    UNDELIVERED = "revenue:undelivered"
    """Offsets the sales that an invoice has made taxable before their delivery."""
    FEE_INCOME = "income:fees"
    COMMISSION_INCOME = "income:commissions"
    CONTRIBUTION_INCOME = "income:contributions"
    REBATES = "income:rebates"
    PATRONAGE_INCOME = "income:patronage"
    RECOVERED = "income:recovered"
    PURCHASES = "expenses:purchases"
    FEE_EXPENSE = "expenses:fees"
    COMMISSION_EXPENSE = "expenses:commissions"
    CONTRIBUTION_EXPENSE = "expenses:contributions"
    PATRONAGE_EXPENSE = "expenses:patronage"
    BAD_DEBTS = "expenses:bad-debts"
    GENERAL_EXPENSE = "expenses:general"


INCOME_ACCOUNTS = tuple(account for account in Account if account.startswith(("revenue", "income")))
EXPENSE_ACCOUNTS = tuple(account for account in Account if account.startswith("expenses"))
TAX_ACCOUNTS = (Account.OUTPUT_TAX, Account.INPUT_TAX, Account.BAD_DEBT_TAX, Account.TAX_OFFICE)
DEPOSITS = "deposits"
"""The subaccount for container deposits, which are taxed like the sale."""
TAX_CATEGORY_NAMES = {
    "S": Message("Taxable"),
    "Z": Message("Zero-rated"),
    "E": Message("Tax-exempt"),
    "O": Message("Not taxable"),
    "K": Message("Intra-EU supply of goods"),
    "AE": Message("Reverse charge"),
    "G": Message("Tax-free export"),
}
METHOD_NAMES = {
    "cash": Message("Cash"),
    "card": Message("Card terminal"),
    "check": Message("Paper check"),
    "transfer": Message("Bank transfer"),
    "prepaid_credit": Message("From prepaid credit (no new money)"),
    "collector": Message("Collected by another member"),
    "joint_payment": Message("From joint payments (no new money)"),
    "other": Message("Other"),
}
_CLASS_NAMES = {
    "assets": Message("Assets"),
    "liabilities": Message("Liabilities"),
    "equity": Message("Equity"),
    "revenue": Message("Income"),
    "income": Message("Income"),
    "expenses": Message("Expenses"),
}
_NAMES: dict[str, Message] = {
    Account.MONEY: Message("Cash and bank"),
    Account.TREASURY: Message("Treasury"),
    Account.RECEIVABLE: Message("Accounts receivable"),
    Account.COOP: Message("Co-op clearing account"),
    Account.SHARE: Message("Co-op share"),
    Account.SUPPLIER_CREDIT: Message("Prepaid credit"),
    Account.INPUT_TAX: Message("Input tax"),
    Account.PENDING_INPUT_TAX: Message("Input tax deductible later"),
    Account.BAD_DEBT_TAX: Message("Tax on bad debts"),
    Account.PAYABLE: Message("Trade payables"),
    Account.ADVANCES: Message("Advance payments"),
    Account.DEFERRED: Message("Deferred revenue"),
    Account.PREPAID: Message("Prepaid credit"),
    Account.COLLECTED: Message("Joint payments held"),
    Account.MEMBERS: Message("Members"),
    Account.CENTRAL_BILLING: Message("Central billing"),
    Account.OUTPUT_TAX: Message("Tax payable"),
    Account.TAX_OFFICE: Message("Tax office"),
    Account.CAPITAL: Message("Shares"),
    Account.OPENING: Message("Opening balances"),
    Account.RETAINED: Message("Retained earnings"),
    Account.SALES: Message("Sales"),
    Account.ROUNDING: Message("Rounding"),
    Account.UNDELIVERED: Message("Invoiced before delivery"),
    Account.FEE_INCOME: Message("Fees"),
    Account.COMMISSION_INCOME: Message("Accrued commissions"),
    Account.CONTRIBUTION_INCOME: Message("Contributions"),
    Account.REBATES: Message("Rebates"),
    Account.PATRONAGE_INCOME: Message("Patronage refunds"),
    Account.RECOVERED: Message("Bad debts recovered"),
    Account.PURCHASES: Message("Purchases"),
    Account.FEE_EXPENSE: Message("Fees"),
    Account.COMMISSION_EXPENSE: Message("Commissions"),
    Account.CONTRIBUTION_EXPENSE: Message("Contributions"),
    Account.PATRONAGE_EXPENSE: Message("Patronage refunds"),
    Account.BAD_DEBTS: Message("Bad debts"),
    Account.GENERAL_EXPENSE: Message("General"),
}


def iter_ancestors(code: str) -> Iterator[str]:
    """Yield a code, and then those of the accounts above it."""
    while code:
        yield code
        code = code.rpartition(":")[0]


def find_account(code: str) -> Account | None:
    """Return the account of which a code is a subaccount or the code, if there is one."""
    return next((Account(ancestor) for ancestor in iter_ancestors(code) if ancestor in _NAMES), None)


@lru_cache(maxsize=1_024)
def get_name(code: str) -> str:
    """Return the English name of a valid code, which exports use whatever the user's language."""
    with use_locale(ENGLISH):
        return translate_name(code)


def translate_name(code: str) -> str:
    """Return the name of a valid code in the current language, such as "Income:Sales:Taxable:Germany:19%"."""
    account = find_account(code)
    assert account is not None
    details = code.removeprefix(account).split(":")[1:]
    # Below a tax account, "AE" is a country.
    labels = {} if account in TAX_ACCOUNTS else TAX_CATEGORY_NAMES | METHOD_NAMES
    names = [_CLASS_NAMES[code.partition(":")[0]].translate(), _NAMES[account].translate()]
    if details and details[0] in labels:
        names.append(labels[details.pop(0)].translate())
    if details and re.fullmatch(r"[A-Z]{2}(-\w+)?", details[0]):
        names.append(get_place_name(details.pop(0)))
    if details and account is not Account.MONEY and re.fullmatch("[0-9.]+", details[0]):
        names.append(f"{details.pop(0)}%")
    if details and details[-1] == DEPOSITS:
        details[-1] = Message("Deposit").translate()
    return ":".join((*names, *details))


def get_place_name(place: str) -> str:
    """Return the name of a country or state, given its ISO 3166 code."""
    country, _, region = place.partition("-")
    if not region:
        return get_country_name(country)
    return next((row.name for row in get_address_rules(country).regions if row.code == region), place)


def get_position(code: str) -> tuple[int, str]:
    """Return the key by which valid codes sort as in a trial balance."""
    return list(_NAMES).index(find_account(code) or ""), code
