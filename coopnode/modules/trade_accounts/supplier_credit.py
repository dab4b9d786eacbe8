"""What this member has paid suppliers in advance, for their books."""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.common.i18n import to_entered_date
from coopnode.modules.trade_accounts.handlers import BANK_REFERENCE
from coopnode.modules.trade_accounts.tables import TradeAccountTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import decode_direct_message, make_party_id
from coopnode.protocol.orders.trade_accounts import TRADE_ACCOUNT, TradeMessageType
from coopnode.shop.ledger import hooks
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.payments.schemas import MANUAL_METHODS


@hooks.list_ledger_entries.implement
def list_ledger_entries(tx: Transaction, context: NodeContext) -> list[LedgerEntry]:
    """Return the top-ups and repayments that the suppliers have confirmed."""
    catalog = CatalogReader(tx, context)
    entries = {}
    for account in tx.table(TradeAccountTable).list_by_customer(context.member_id):
        for message in map(decode_direct_message, tx.messages.list_first_from(make_party_id(account.seller, 0))):
            body = message.body
            if message.kind != TRADE_ACCOUNT or (body["type"], body["customer"]) != (
                TradeMessageType.CREDIT,
                context.member_id,
            ):
                continue
            # After a restore, a seller may credit a bank transaction again.
            reference = body.get("reference", "")
            source = reference if BANK_REFERENCE.fullmatch(reference) else message.thread_id.hex()
            key = f"{account.seller.hex()} {source} {body['amount_minor']}"
            day = to_entered_date(body["revision"], context.config.zone)
            kind = "credit_top_up" if body["amount_minor"] > 0 else "credit_repayment"
            entries[key] = replace(
                LedgerEntry(key, kind, day, day, body["currency"], message.sent_at_ms, is_purchase=True),
                party=catalog.get_member_name(account.seller),
                account=Account.SUPPLIER_CREDIT,
                party_account=Account.SUPPLIER_CREDIT,
                paid_minor=body["amount_minor"],
                payment_method=body["method"] if body.get("method") in MANUAL_METHODS else "transfer",
            )
    return list(entries.values())
