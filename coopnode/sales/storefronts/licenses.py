"""Licenses that let a storefront display a seller's listings.

Requests and rejections are direct messages. A grant is a public record, and revoking it deletes the record, so neither
needs a message.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import count
from typing import Any

from coopnode.catalog import publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.common.text import slugify
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.p2p.messaging.handlers import MessageHandler
from coopnode.p2p.messaging.mailbox import MessageBox
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import POLICY
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders import commissions
from coopnode.protocol.orders.commissions import LICENSE
from coopnode.sales.cart.seller_terms import SellerTerms
from coopnode.sales.orders import notifications as order_notifications
from coopnode.sales.storefronts import operations
from coopnode.sales.storefronts.sections import resolve_member
from coopnode.storage import Transaction
from coopnode.storage.tables.notifications import DeliveryChannel
from coopnode.storage.tables.storefronts import LicenseRequestRow, LicenseRequestStatus

_KEY_PREFIX = "license/"
_MAX_NAMED_MEMBERS = 3
"""How many members are named in a generated license name."""
LICENSE_NOTIFICATION_SIDE = "license"
"""Distinguishes license notifications from order notifications."""
REQUESTED, DECLINED = "asked", "declined"
"""Notification events for the seller and the requester respectively."""


def grant_license(
    tx: Transaction, context: NodeContext, *, name: str = "", members: Sequence[str] = (), data: Json
) -> tuple[Json, PostCommit]:
    """License *members*, or everyone if empty, to display this member's listings.

    *data* holds the record's other fields. Reusing a name replaces that license.
    """
    catalog = CatalogReader(tx, context)
    member_ids = sorted({resolve_member(tx, context, member) for member in members})
    if context.member_id in member_ids:
        raise InvalidInputError("You do not need a license for your own products.")
    license_name = " ".join(name.split()) or _generate_name(tx, context, catalog, member_ids)
    if not slugify(license_name):
        raise InvalidInputError("The license name must contain letters or digits.")
    if "until_ms" in data and data["until_ms"] < context.env.now_ms():
        raise InvalidInputError("The license end date is in the past. Choose a later date.")
    value: dict[str, Any] = {"kind": LICENSE, "name": license_name, **data}
    if member_ids:
        value["members"] = member_ids
    post_commit = own_records.publish_records(tx, context, [(POLICY, _make_key(license_name), value)])
    for request in tx.storefronts.list_license_requests():
        if (
            request.seller == context.member_id
            and request.status == LicenseRequestStatus.OPEN
            and (request.curator in member_ids or not member_ids)
        ):
            tx.storefronts.set_license_request_status(request.seller, request.curator, LicenseRequestStatus.GRANTED)
    return {"name": license_name, **publication_status.legacy_publication_status(tx, context)}, post_commit


def revoke_license(tx: Transaction, context: NodeContext, *, name: str) -> tuple[Json, PostCommit]:
    """Revoke a license. Commissions on existing quotes remain due."""
    key = _make_key(name)
    if own_records.get_own_record(tx, context, POLICY, key) is None:
        raise NotFoundError("You have not granted a license with this name.")
    post_commit = own_records.publish_records(tx, context, [(POLICY, key, None)])
    return publication_status.legacy_publication_status(tx, context), post_commit


def list_licenses(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return granted licenses, incoming requests and outgoing requests."""
    catalog, own_member_id = CatalogReader(tx, context), context.member_id
    granted = []
    for key, row in own_records.get_own_records(tx, context, POLICY).items():
        value = records.decode_record(POLICY, key, row)
        if value["kind"] == LICENSE:
            granted.append(_serialize_license(value, catalog))
    requests = tx.storefronts.list_license_requests()
    return {
        "licenses": granted,
        "wishes": [
            _serialize_request(request, request.curator, catalog)
            for request in requests
            if request.seller == own_member_id and request.status == LicenseRequestStatus.OPEN
        ],
        "own_wishes": [
            {
                **_serialize_request(request, request.seller, catalog),
                "state": request.status.value,
                "licenses": [
                    _serialize_license(value, catalog)
                    for value in SellerTerms(tx, context, request.seller).list_licenses_for(own_member_id)
                ],
            }
            for request in requests
            if request.curator == own_member_id
        ],
    }, PostCommit()


def request_license(
    tx: Transaction, context: NodeContext, *, member: str, front: str = "", text: str = ""
) -> tuple[Json, PostCommit]:
    """Ask a member for a license for storefront *front*, which defaults to the first one."""
    seller = resolve_member(tx, context, member)
    if seller == context.member_id:
        raise InvalidInputError("You do not need a license for your own products.")
    storefronts = operations.list_own_storefronts(tx, context)[0]["storefronts"]
    key = front or next((storefront["key"] for storefront in storefronts), "")
    if not key:
        raise InvalidInputError(
            "Create a storefront first, so that the seller can see where their products will appear."
        )
    operations.require_own_storefront(tx, context, key)
    mailbox = MessageBox(tx, context)
    previous = next(
        (
            request
            for request in tx.storefronts.list_license_requests()
            if (request.seller, request.curator) == (seller, context.member_id)
        ),
        None,
    )
    thread_id = context.env.random_bytes(messages.THREAD_ID_BYTES) if previous is None else previous.thread_id
    body = {"storefront": key, **({"text": text.strip()} if text.strip() else {})}
    try:
        mailbox.send(LICENSE, body, thread_id=thread_id, to=[messages.make_party_id(seller)])
    except ProtocolError as error:
        raise InvalidInputError(
            "Cannot request the license: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    return {
        "member": seller.hex(),
        "member_name": CatalogReader(tx, context).get_member_name(seller),
    }, mailbox.post_commit


def decline_license_request(tx: Transaction, context: NodeContext, *, member: str, why: str) -> tuple[Json, PostCommit]:
    """Decline a member's license request."""
    curator = resolve_member(tx, context, member)
    request = next(
        (
            candidate
            for candidate in tx.storefronts.list_license_requests()
            if (candidate.seller, candidate.curator) == (context.member_id, curator)
        ),
        None,
    )
    if request is None or request.status != LicenseRequestStatus.OPEN:
        raise NotFoundError("This member has no open license request.")
    if not why.strip():
        raise InvalidInputError("Enter a reason. It will be sent to the member.")
    mailbox = MessageBox(tx, context)
    mailbox.send(LICENSE, {"reason": why.strip()}, thread_id=request.thread_id, to=[messages.make_party_id(curator)])
    return {"member": curator.hex()}, mailbox.post_commit


def _generate_name(tx: Transaction, context: NodeContext, catalog: CatalogReader, member_ids: list[bytes]) -> str:
    """Name a license after its licensees, avoiding names in use for other licensees."""
    names = (
        ", ".join(catalog.get_member_name(member_id) for member_id in member_ids[:_MAX_NAMED_MEMBERS]) or "all members"
    )
    if not slugify(names):
        names = "members"
    policies = {
        key: records.decode_record(POLICY, key, row)
        for key, row in own_records.get_own_records(tx, context, POLICY).items()
    }
    candidates = (names if number == 1 else f"{names} {number}" for number in count(1))
    return next(
        candidate
        for candidate in candidates
        if policies.get(_make_key(candidate), {}).get("members", []) == member_ids
        or _make_key(candidate) not in policies
    )


def _make_key(name: str) -> bytes:
    return f"{_KEY_PREFIX}{slugify(name)}".encode()


def _serialize_license(value: Json, catalog: CatalogReader) -> Json:
    return {
        "name": value.get("name", ""),
        "members": [
            {"member": member_id.hex(), "member_name": catalog.get_member_name(member_id)}
            for member_id in value.get("members", ())
        ],
        "commission_bp": value.get("commission_bp", 0),
        **{name: value.get(name, []) for name in ("category", "skus", "countries")},
        "tag": value.get("tag", ""),
        "until_ms": value.get("until_ms"),
    }


def _serialize_request(request: LicenseRequestRow, counterparty: bytes, catalog: CatalogReader) -> Json:
    return {
        "member": counterparty.hex(),
        "member_name": catalog.get_member_name(counterparty),
        "storefront": request.storefront,
        "text": request.text,
        "at_ms": request.at_ms,
        "answer": request.rejection_text,
    }


# Message handling


def _validate_message(message: DirectMessage, first: DirectMessage | None) -> None:
    """Reject a message that is neither a license request nor a response to one."""
    if len(message.recipients) != 1 or (
        first is not None and (first.parties != message.parties or first.kind != message.kind)
    ):
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "a license request must be from one member to one other")
    if message.starts_thread or (first is not None and first.author == message.author):
        commissions.check_license_request(message.body)
    else:
        commissions.check_license_denial(message.body)


def _handle_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    """Store the latest request, or its rejection if that came later."""
    thread = mailbox.load_thread(thread_id)
    if thread.first_message is None:
        return
    curator, seller = thread.first_message.author, thread.first_message.recipients[0]
    requests, responses = thread.by_author.get(curator, ()), thread.by_author.get(seller, ())
    if not requests:
        return
    latest = requests[-1]
    is_declined = bool(responses) and responses[-1].read_counts[0] >= len(requests)
    request = LicenseRequestRow(
        messages.get_party_member_id(seller),
        messages.get_party_member_id(curator),
        thread_id,
        latest.body["storefront"],
        latest.body.get("text", ""),
        latest.sent_at_ms,
        LicenseRequestStatus.REJECTED if is_declined else LicenseRequestStatus.OPEN,
        responses[-1].body["reason"] if is_declined else "",
    )
    if mailbox.tx.storefronts.save_license_request(request):
        _notify(mailbox, request, responses[-1].sent_at_ms if is_declined else request.at_ms)


def _notify(mailbox: MessageBox, request: LicenseRequestRow, at_ms: int) -> None:
    """Notify the seller of a request, or the requester of a rejection. The admin page shows both anyway."""
    event = REQUESTED if request.status is LicenseRequestStatus.OPEN else DECLINED
    if mailbox.context.member_id == (request.seller if event == REQUESTED else request.curator):
        channels = order_notifications.get_notification_channels(
            mailbox.context.config, is_guest=False, has_email=False
        ) - {DeliveryChannel.WEB}
        mailbox.tx.notifications.withdraw(request.thread_id, LICENSE_NOTIFICATION_SIDE, event)
        mailbox.tx.notifications.add(
            request.thread_id, LICENSE_NOTIFICATION_SIDE, event, min(at_ms, mailbox.context.env.now_ms()), channels
        )


HANDLERS = {LICENSE: MessageHandler(_validate_message, _handle_thread, lambda _: None, lambda _: True)}


OPERATIONS = (
    LegacyOperation("license.grant", grant_license),
    LegacyOperation("license.revoke", revoke_license),
    LegacyOperation("license.list", list_licenses, is_read_only=True),
    LegacyOperation("license.ask", request_license),
    LegacyOperation("license.refuse", decline_license_request),
)
