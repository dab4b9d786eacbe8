"""Tell a buyer how to pay for an order that they placed while the shop's payment details were paused.

An accepted order cannot be quoted again, so the details follow in a comment, which a buyer on any release can read.
"""

from __future__ import annotations

from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices import signed_accounts
from coopnode.shop.invoices.bank_accounts import AccountNumbers
from coopnode.shop.invoices.bank_details import format_iban
from coopnode.shop.orders import sending
from coopnode.shop.payments import methods, status


def send_details(mailbox: MessageBox, order: OrderState) -> bool:
    """Send the details if they are confirmed now and the buyer lacks them, and return whether it did."""
    offer = methods.find_withheld_offer(mailbox.tx, mailbox.context, order)
    if (
        offer is None
        or status.get_payment_status(order) not in status.OPEN_STATUSES
        or status.is_too_early_to_pay(order)
    ):
        return False
    lines = [offer.get("url", ""), offer.get("text", "")]
    account = signed_accounts.read_account(offer)
    if "iban" in account:
        lines = [account["name"], f"IBAN {format_iban(account['iban'])}", account.get("bic", ""), *lines]
    elif account:
        lines = [account["name"], AccountNumbers.of(account).to_text(), *lines]
    text = "\n".join(filter(None, lines))
    if not text or any(event.side is OrderSide.SELLER and event.body.get("text") == text for event in order.history):
        return False
    body: EventBody = {"event": OrderEventKind.COMMENT.value, "text": text}
    sending.send_event(mailbox, order, OrderSide.SELLER, body)
    return True
