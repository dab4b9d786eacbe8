"""Read members' legal texts, and keep the versions that orders refer to.

A quote names each text by its digest. Both nodes archive the texts, so they stay readable after the seller has changed
them. See protocol/spec/orders.md, section 2.4.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from coopnode.common.country_defaults import has_eu_rules, has_withdrawal_right
from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import Message, _, get_country
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import get_shop_country, shows_eu_features
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.catalog import legal_texts
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.legal_texts import LegalTextKind
from coopnode.protocol.catalog.records import LEGAL
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_LEGAL_PART_BYTES, MAX_LEGAL_PARTS, STREAM_PUBLIC
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.bodies import QuoteBody, RequestBody
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.legal.schemas import LegalText, LegalTextVersion
from coopnode.shop.legal.tables import LegalTextTable
from coopnode.shop.orders import loading

HEADINGS: Mapping[str, Message] = {
    LegalTextKind.IMPRINT: Message("Imprint"),
    LegalTextKind.TERMS: Message("Terms and conditions"),
    LegalTextKind.PRIVACY: Message("Privacy notice"),
    LegalTextKind.WITHDRAWAL: Message("Withdrawal policy"),
}
_GENERAL_HEADINGS: Mapping[str, Message] = {
    LegalTextKind.TERMS: HEADINGS[LegalTextKind.TERMS],
    LegalTextKind.PRIVACY: HEADINGS[LegalTextKind.PRIVACY],
    LegalTextKind.WITHDRAWAL: Message("Return policy"),
}
_validate_text = validation.text(1, MAX_LEGAL_PARTS * MAX_LEGAL_PART_BYTES, multiline=True)


def load_texts(tx: Transaction, context: NodeContext, member_id: bytes) -> list[LegalText]:
    """Return a member's current texts in all languages. This node's own include unpublished changes."""
    rows: Iterable[tuple[bytes, bytes]]
    if member_id == context.member_id:
        rows = own_records.get_own_records(tx, context, LEGAL).items()
    else:
        rows = tx.catalogs.list_bounded(StreamId(member_id, STREAM_PUBLIC), LEGAL)
    return [
        LegalText(kind.value, language, legal_texts.hash_text(text).hex(), text)
        for kind, translations in legal_texts.join_texts(rows).items()
        for language, text in translations.items()
    ]


def follows_eu_law(tx: Transaction, context: NodeContext, member_id: bytes) -> bool:
    """Return whether a seller has an imprint and the EU's withdrawal function.

    A seller elsewhere asks for them by publishing an imprint, which every member's site can see.
    """
    if member_id == context.member_id:
        is_in_eu = shows_eu_features(tx, context)
    else:
        is_in_eu = has_eu_rules(SellerTerms(tx, context, member_id).get_profile().get("country", ""))
    return is_in_eu or any(text.kind == LegalTextKind.IMPRINT for text in load_texts(tx, context, member_id))


def offers_withdrawal(tx: Transaction, context: NodeContext, member_id: bytes) -> bool:
    """Return whether pages link to the withdrawal function for a seller."""
    if member_id == context.member_id:
        country = get_shop_country(tx, context)
    else:
        country = SellerTerms(tx, context, member_id).get_profile().get("country", "")
    return has_withdrawal_right(country) or follows_eu_law(tx, context, member_id)


def get_headings(tx: Transaction, context: NodeContext, member_id: bytes) -> Mapping[str, Message]:
    """Return the kinds of text that a seller is expected to have, with their headings."""
    return HEADINGS if follows_eu_law(tx, context, member_id) else _GENERAL_HEADINGS


def select_texts(texts: list[LegalText], language: str) -> list[LegalText]:
    """Return the one text of each kind that applies to a reader of *language*."""
    languages = {kind: [text.language for text in texts if text.kind == kind] for kind in LegalTextKind}
    return [
        text
        for text in texts
        if text.language == legal_texts.select_language(languages[LegalTextKind(text.kind)], language)
    ]


def archive_current_texts(tx: Transaction, context: NodeContext, seller_id: bytes, language: str) -> list[LegalText]:
    """Archive the seller's texts that now apply to a buyer who reads *language*, and return them."""
    texts = select_texts(load_texts(tx, context, seller_id), language)
    for text in texts:
        tx.table(LegalTextTable).add(seller_id, text.kind, bytes.fromhex(text.digest), text.language, text.text)
    return texts


def build_event_fields(texts: Iterable[LegalTextVersion]) -> QuoteBody:
    """Return the field that names texts in a quote or its request, or {} if there are none."""
    rows = [[text.kind, text.language, bytes.fromhex(text.digest)] for text in texts]
    return {"legal": rows} if rows else {}


def build_private_part(texts: Iterable[LegalText], request: RequestBody) -> dict[str, Any] | None:
    """Return the private part of a quote: the texts that the buyer's node did not have when it sent *request*."""
    known = {digest.hex() for _kind, _language, digest in request.get("legal", ())}
    missing = {text.kind: text.text for text in texts if text.digest not in known}
    return {"legal": missing} if missing else None


def archive_quoted_texts(tx: Transaction, context: NodeContext, order: OrderState) -> None:
    """Archive the texts of an order's quote that this node lacks: from the quote itself, or else from the catalog."""
    seller_id = get_party_member_id(order.seller)
    for kind, language, digest in (order.quote or {}).get("legal", ()):
        if tx.table(LegalTextTable).get(seller_id, kind, digest) is not None:
            continue
        quote = next(event for event in order.history if event.message.message_id == order.quote_id)
        attached = loading.load_private_part(tx, quote).get("legal")
        candidates = [text.text for text in load_texts(tx, context, seller_id)]
        with suppress(ProtocolError):
            validation.check_fields(attached, {kind: _validate_text}, allow_extra=True)
            candidates.append((attached or {})[kind])
        for text in candidates:
            if legal_texts.hash_text(text) == digest:
                tx.table(LegalTextTable).add(seller_id, kind, digest, language, text)


def list_order_versions(order: OrderState) -> list[LegalTextVersion]:
    """Return the versions that an order's quote names or, until there is one, those that the buyer was shown."""
    rows = (order.quote or order.request or {}).get("legal", ())
    return [LegalTextVersion(kind, language, digest.hex()) for kind, language, digest in rows]


def load_version(tx: Transaction, seller_id: bytes, kind: str, digest: str) -> LegalText:
    """Return the version of a text that an order on this node names. *digest* is in hex. Raises NotFoundError."""
    row = (
        tx.table(LegalTextTable).get(seller_id, kind, bytes.fromhex(digest))
        if re.fullmatch("[0-9a-f]{64}", digest)
        else None
    )
    if row is None:
        raise NotFoundError("This version of the text is not stored on this site.")
    return LegalText(kind, row[0], digest, row[1])


def get_order_button_label(has_eu_seller: bool = False, buyer_country: str = "") -> str:
    """Return the label of a button that orders. EU law prescribes it, and so does British law (SI 2013/3134, 14)."""
    countries = get_country(), buyer_country or get_country()
    if has_eu_seller or "GB" in countries or any(map(has_eu_rules, countries)):
        return _("Order with obligation to pay")
    return _("Place order")
