"""Licenses that let a storefront display a seller's listings.

License requests and rejections are sent as direct messages. To grant a license, the seller publishes a record in their
catalog; to revoke it, they delete the record.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import count

from msgspec import convert
from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.common.text import slugify
from coopnode.modules.storefronts import operations, views
from coopnode.modules.storefronts import rpc_schemas as schemas
from coopnode.modules.storefronts.tables import LicenseRequestRow, LicenseRequestStatus, StorefrontTable
from coopnode.node.catalog.member_names import resolve_current_member
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import NamedMember, PublishResult
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import omit_empty
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import POLICY
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging import messages
from coopnode.protocol.orders.commissions import LICENSE, LicenseRule
from coopnode.shop.cart.pricing_inputs import SellerTerms

_KEY_PREFIX = "license/"
_DEFAULT_NAME = "all members"
"""Identifies the unnamed license for all members. It is not stored, so that pages can translate it."""
_MAX_NAMED_MEMBERS = 3
"""How many members are named in a generated license name."""


def grant_license(tx: Transaction, context: NodeContext, request: schemas.GrantLicense) -> schemas.GrantedLicense:
    """Let members show this member's listings in their storefronts, and mark their open requests as granted."""
    member_ids = sorted({resolve_current_member(tx, context, member) for member in request.members})
    if context.member_id in member_ids:
        raise InvalidInputError("You do not need a license for your own products.")
    name = " ".join(request.name.split()) or _generate_name(tx, context, CatalogReader(tx, context), member_ids)
    if not slugify(name):
        raise InvalidInputError("The license name must contain letters or digits.")
    if request.until_ms is not None and request.until_ms < context.env.now_ms():
        raise InvalidInputError("The license end date is in the past. Choose a later date.")
    record = {
        **asdict(request),
        "kind": LICENSE,
        "name": None if name == _DEFAULT_NAME else name,
        "members": member_ids,
        "category": [segment.strip() for segment in request.category.split(">")] if request.category else None,
    }
    own_records.publish_records(tx, context, [(POLICY, _make_key(name), omit_empty(record))])
    for row in _list_incoming_requests(tx, context):
        if row.curator in member_ids or not member_ids:
            tx.table(StorefrontTable).set_license_request_status(row.seller, row.curator, LicenseRequestStatus.GRANTED)
    return schemas.GrantedLicense(get_publication_status(tx, context), name)


def revoke_license(tx: Transaction, context: NodeContext, request: schemas.RevokeLicense) -> PublishResult:
    """Revoke a license to show this member's listings in storefronts."""
    key = _make_key(request.name)
    if own_records.get_own_record(tx, context, POLICY, key) is None:
        raise NotFoundError("You have not granted a license with this name.")
    own_records.publish_records(tx, context, [(POLICY, key, None)])
    return PublishResult(get_publication_status(tx, context))


def list_licenses(tx: Transaction, context: NodeContext, request: schemas.ListLicenses) -> schemas.LicenseList:
    """Return the storefront licenses that this member has granted, and its incoming and outgoing requests."""
    catalog = CatalogReader(tx, context)
    policies = own_records.get_own_records(tx, context, POLICY)
    rules = (records.decode_record(POLICY, key, value) for key, value in policies.items())
    return schemas.LicenseList(
        licenses=[_build_license_view(rule, catalog) for rule in rules if rule["kind"] == LICENSE],
        incoming_requests=[
            _build_request_view(row, row.curator, (), catalog) for row in _list_incoming_requests(tx, context)
        ],
        outgoing_requests=[
            _build_request_view(
                row, row.seller, SellerTerms(tx, context, row.seller).list_licenses_for(row.curator), catalog
            )
            for row in _list_outgoing_requests(tx, context)
        ],
    )


def request_license(tx: Transaction, context: NodeContext, request: schemas.RequestLicense) -> NamedMember:
    """Ask a seller for permission to show their listings in a storefront."""
    seller = resolve_current_member(tx, context, request.member)
    if seller == context.member_id:
        raise InvalidInputError("You do not need a license for your own products.")
    storefronts = views.list_storefronts(tx, context, context.member_id)
    key = request.storefront or next((storefront.key for storefront in storefronts), "")
    if not key:
        raise InvalidInputError(
            "Create a storefront first, so that the seller can see where their products will appear."
        )
    operations.require_own_storefront(tx, context, key)
    mailbox = MessageBox(tx, context)
    previous = next((row for row in _list_outgoing_requests(tx, context) if row.seller == seller), None)
    thread_id = mailbox.create_thread_id(LICENSE, seller) if previous is None else previous.thread_id
    body = omit_empty({"storefront": key, "text": request.text.strip()})
    try:
        mailbox.send(LICENSE, body, thread_id=thread_id, to=[messages.make_party_id(seller)])
    except ProtocolError as error:
        raise InvalidInputError(
            "Cannot request the license: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    return CatalogReader(tx, context).get_named_member(seller)


def reject_license_request(tx: Transaction, context: NodeContext, request: schemas.RejectLicenseRequest) -> NamedMember:
    """Reject a member's license request."""
    curator = resolve_current_member(tx, context, request.member)
    reason = request.reason.strip()
    thread_id = next((row.thread_id for row in _list_incoming_requests(tx, context) if row.curator == curator), None)
    if thread_id is None:
        raise NotFoundError("This member has no open license request.")
    if not reason:
        raise InvalidInputError("Enter a reason. It will be sent to the member.")
    mailbox = MessageBox(tx, context)
    mailbox.send(LICENSE, {"reason": reason}, thread_id=thread_id, to=[messages.make_party_id(curator)])
    return CatalogReader(tx, context).get_named_member(curator)


def _list_incoming_requests(tx: Transaction, context: NodeContext) -> list[LicenseRequestRow]:
    """Return the storefront license requests that this member has received and not yet answered."""
    rows = tx.table(StorefrontTable).list_license_requests()
    return [row for row in rows if row.seller == context.member_id and row.status is LicenseRequestStatus.OPEN]


def _list_outgoing_requests(tx: Transaction, context: NodeContext) -> list[LicenseRequestRow]:
    return [row for row in tx.table(StorefrontTable).list_license_requests() if row.curator == context.member_id]


def _generate_name(tx: Transaction, context: NodeContext, catalog: CatalogReader, member_ids: list[bytes]) -> str:
    """Name a storefront license after the members it is granted to, adding a number if the name is taken."""
    names = ", ".join(map(catalog.get_member_name, member_ids[:_MAX_NAMED_MEMBERS])) or _DEFAULT_NAME
    if not slugify(names):
        names = "members"
    for number in count(1):
        name = names if number == 1 else f"{names} {number}"
        value = own_records.get_own_record(tx, context, POLICY, key := _make_key(name))
        if value is None or records.decode_record(POLICY, key, value).get("members", []) == member_ids:
            break
    return name


def _make_key(name: str) -> bytes:
    return f"{_KEY_PREFIX}{slugify(name)}".encode()


def _build_license_view(rule: LicenseRule, catalog: CatalogReader) -> schemas.LicenseView:
    members = list(map(catalog.get_named_member, rule.get("members", ())))
    defaults: Json = {"commission_bp": 0, "category": [], "tag": "", "skus": [], "countries": [], "until_ms": None}
    fields = {"name": _DEFAULT_NAME, **defaults, **rule, "is_unnamed": "name" not in rule, "members": members}
    return convert(fields, schemas.LicenseView)


def _build_request_view(
    row: LicenseRequestRow, counterparty: bytes, rules: Iterable[LicenseRule], catalog: CatalogReader
) -> schemas.LicenseRequestView:
    return schemas.LicenseRequestView(
        member=counterparty.hex(),
        member_name=catalog.get_member_name(counterparty),
        storefront=row.storefront,
        text=row.text,
        at_ms=row.at_ms,
        status=row.status.value,
        rejection_reason=row.rejection_reason,
        licenses=[_build_license_view(rule, catalog) for rule in rules],
    )


OPERATIONS = (
    mutation(schemas.GrantLicense, grant_license),
    mutation(schemas.RevokeLicense, revoke_license),
    query(schemas.ListLicenses, list_licenses),
    mutation(schemas.RequestLicense, request_license),
    mutation(schemas.RejectLicenseRequest, reject_license_request),
)
