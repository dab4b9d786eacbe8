"""Open, change, move and erase trade accounts.

Both sides derive an account from the same direct messages, so a node that is restored from a backup gets it back from
the other side. See protocol/spec/trade-accounts.md.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from msgspec.structs import astuple

from coopnode.common.errors import InvalidInputError
from coopnode.modules.trade_accounts.tables import TradeAccountRow, TradeAccountTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.crypto.keys import derive_public_key
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging.messages import (
    DirectMessage,
    decode_direct_message,
    decode_private_part,
    get_party_member_id,
    make_party_id,
)
from coopnode.protocol.orders.trade_accounts import (
    PRIVATE_FIELDS,
    TRADE_ACCOUNT,
    AccountStatus,
    TradeMessageType,
    sign_company_message,
)
from coopnode.shop.orders.loading import parse_customer_details
from coopnode.shop.orders.rpc_schemas import CustomerDetails
from coopnode.shop.orders.sending import checking_input
from coopnode.shop.taxes.models import TaxExemption

OPTIONAL_TERMS = ("exemption_reason", "monthly_invoice", "price_list", "vat_id_verified")


@dataclass(frozen=True, slots=True)
class CompanyCredentials:
    """What a home node needs to speak for a company."""

    customer_id: bytes
    seed: bytes
    """The Ed25519 private key."""
    sequence: int
    """How often the company has moved."""
    transfer_seed: bytes


def send_application(
    mailbox: MessageBox, seller: bytes, details: Mapping[str, Any], company: CompanyCredentials | None = None
) -> bool:
    """Apply to a seller for a company, or for this node's member. Returns False if an account exists or is pending."""
    account = mailbox.tx.table(TradeAccountTable).get(
        seller, company.customer_id if company else mailbox.context.member_id
    )
    previous = 0 if account is None else max(account.application_revision, account.answered_revision)
    if account is not None and is_taken_elsewhere(mailbox.context, account):
        erase_account(mailbox.tx, account)
    elif account is not None and account.status != AccountStatus.DECLINED:
        return False
    _send_to_seller(mailbox, seller, TradeMessageType.APPLICATION, previous, company, details)
    return True


def is_taken_elsewhere(context: NodeContext, account: TradeAccountRow) -> bool:
    """Return whether a seller has turned this node away because the company has an account through another.

    The seller does not tell this node when it declines that account, so the company may try again at any time.
    """
    is_involved = context.member_id in (account.seller, account.home, account.candidate)
    return account.status == AccountStatus.PENDING and not is_involved


def announce_move(mailbox: MessageBox, seller: bytes, company: CompanyCredentials) -> None:
    """Tell a seller that this node claims a company's account or, if it is the home already, has a new key."""
    _send_to_seller(mailbox, seller, TradeMessageType.MOVE, 0, company, None)


def announce_import(mailbox: MessageBox, former_home: bytes, company: CompanyCredentials) -> None:
    """Tell the node that exported a company that this node has imported it."""
    _send_to_seller(mailbox, former_home, TradeMessageType.IMPORT, 0, company, None)


def send_instruction(
    mailbox: MessageBox, account: TradeAccountRow, message_type: TradeMessageType, **fields: bytes
) -> None:
    """As a company's home node, send the seller a `confirm` or `close` message."""
    body = _start_body(mailbox.context, message_type, account.customer_id, 0) | fields
    thread_id = mailbox.create_thread_id(TRADE_ACCOUNT, account.seller)
    mailbox.send(TRADE_ACCOUNT, body, thread_id=thread_id, to=[make_party_id(account.seller)], seat=1)


def send_terms(
    mailbox: MessageBox,
    account: TradeAccountRow,
    exemptions: Sequence[TaxExemption] | None = None,
    *,
    has_new_details: bool = False,
) -> None:
    """Send the status, terms and note of *account*, which also stores them. Raises InvalidInputError.

    Its tax exemptions stay, unless others are given or it is declined.
    """
    body = {
        "application": max(account.application_revision, account.answered_revision),
        "status": str(account.status),
        "currency": account.currency,
        "credit_limit_minor": account.credit_limit_minor,
        "payment_days": account.payment_days,
    }
    for name in OPTIONAL_TERMS:
        if value := getattr(account, name):
            body[name] = value if isinstance(value, str) else True
    private: dict[str, object] = {"text": account.note} if account.note else {}
    if account.is_opened_by_seller or has_new_details:
        private |= load_details(account)
    if exemptions is None:
        exemptions = load_exemptions(mailbox.tx, account)
    if exemptions and account.status != AccountStatus.DECLINED:
        private["exemptions"] = [list(astuple(exemption)) for exemption in exemptions]
    with checking_input():
        validation.check_fields(private, {}, PRIVATE_FIELDS)
    send_to_customer(mailbox, account, TradeMessageType.TERMS, account.terms_revision, body, private or None)


def send_to_customer(
    mailbox: MessageBox,
    account: TradeAccountRow,
    message_type: TradeMessageType,
    previous_revision: int,
    fields: Mapping[str, Any],
    private: Mapping[str, Any] | None = None,
) -> None:
    """Send one of the seller's messages. Raises InvalidInputError."""
    body = {**_start_body(mailbox.context, message_type, account.customer_id, previous_revision), **fields}
    thread_id = mailbox.create_thread_id(TRADE_ACCOUNT, get_party_member_id(account.party))
    try:
        mailbox.send(TRADE_ACCOUNT, body, thread_id=thread_id, to=[account.party], private=private)
    except ProtocolError as error:
        raise InvalidInputError("Invalid input: {detail}.", detail=error.detail, code=error.reason.value) from error


def load_details(account: TradeAccountRow) -> dict[str, Any]:
    """Return the valid fields of the application's private part."""
    details: dict[str, Any] = json.loads(account.details)
    return details


def load_customer_details(account: TradeAccountRow) -> CustomerDetails:
    """Return the details that an order for this customer starts with."""
    return parse_customer_details(load_details(account))


def load_exemptions(tx: Transaction, account: TradeAccountRow) -> tuple[TaxExemption, ...]:
    """Return the certificates in the latest terms, expired ones too.

    They are read from the message, so a node that stored it under version 0.3 has them after an upgrade.
    """
    for message in map(decode_direct_message, tx.messages.list_thread(account.terms_thread)):
        if message.member_id == account.seller and message.body.get("revision") == account.terms_revision:
            return tuple(TaxExemption(*row) for row in load_private_part(tx, message).get("exemptions", ()))
    return ()


def load_private_part(tx: Transaction, message: DirectMessage) -> dict[str, Any]:
    """Return a message's private part without unknown or malformed fields, which another node may send."""
    stored = tx.messages.get(message.message_id)
    fields = {}
    for name, value in ({} if stored is None else decode_private_part(message, stored.private)).items():
        with suppress(ProtocolError):
            validation.check_fields({name: value}, {}, PRIVATE_FIELDS)
            json.dumps(value, default=_reject_value)
            fields[name] = value
    return fields


def _reject_value(_: object) -> None:
    raise ProtocolError(RejectionReason.WRONG_SHAPE, "an address has a binary field")


def erase_account(tx: Transaction, account: TradeAccountRow) -> None:
    """Delete an account and the messages that hold its personal data."""
    for thread_id in filter(None, (account.application_thread, account.terms_thread, account.statement_thread)):
        tx.messages.delete_thread(thread_id)
    tx.table(TradeAccountTable).delete(account.seller, account.customer_id)


def _start_body(
    context: NodeContext, message_type: TradeMessageType, customer_id: bytes, previous_revision: int
) -> dict[str, Any]:
    revision = max(context.env.now_ms(), previous_revision + 1)
    return {"type": message_type.value, "customer": customer_id, "revision": revision}


def _send_to_seller(
    mailbox: MessageBox,
    seller: bytes,
    message_type: TradeMessageType,
    previous_revision: int,
    company: CompanyCredentials | None,
    private: Mapping[str, Any] | None,
) -> None:
    context = mailbox.context
    thread_id = mailbox.create_thread_id(TRADE_ACCOUNT, seller)
    body = _start_body(context, message_type, company.customer_id if company else context.member_id, previous_revision)
    if company is not None:
        body |= {"sequence": company.sequence, "transfer_key": derive_public_key(company.transfer_seed)}
        for name, seed in (("signature", company.seed), ("transfer_signature", company.transfer_seed)):
            body[name] = sign_company_message(context.require_coop().origin_id, thread_id, body, seed)
    seat = int(company is not None)
    mailbox.send(TRADE_ACCOUNT, body, thread_id=thread_id, to=[make_party_id(seller)], seat=seat, private=private)
