"""Operations on the member's shipping methods."""

from __future__ import annotations

from coopnode.catalog import publication_status, shipping_terms
from coopnode.catalog.shipping_terms import SHIPPING_KIND
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import POLICY
from coopnode.storage import Transaction


def set_shipping_method(tx: Transaction, context: NodeContext, *, way: str, data: Json) -> tuple[Json, PostCommit]:
    """Create or replace a shipping method from its name and the other fields of its record."""
    way = " ".join(way.split())
    if not way:
        raise InvalidInputError("Enter a name for the shipping method, such as parcel or cargo bike.")
    post_commit = own_records.publish_records(
        tx, context, [(POLICY, shipping_terms.derive_shipping_key(way), {"kind": SHIPPING_KIND, "name": way, **data})]
    )
    return publication_status.legacy_publication_status(tx, context), post_commit


def remove_shipping_method(tx: Transaction, context: NodeContext, *, way: str) -> tuple[Json, PostCommit]:
    """Remove a shipping method."""
    key = shipping_terms.derive_shipping_key(way)
    if own_records.get_own_record(tx, context, POLICY, key) is None:
        raise NotFoundError("Shipping method '{way}' does not exist.", way=way[:80])
    post_commit = own_records.publish_records(tx, context, [(POLICY, key, None)])
    return publication_status.legacy_publication_status(tx, context), post_commit


def list_shipping_methods(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return all shipping methods."""
    methods = []
    for key, value in own_records.get_own_records(tx, context, POLICY).items():
        method = shipping_terms.parse_shipping_terms(key, records.decode_record(POLICY, key, value))
        if method is not None:
            methods.append(method.to_json())
    return {"ways": methods, **publication_status.legacy_publication_status(tx, context)}, PostCommit()


OPERATIONS = (
    LegacyOperation("shipping.set", set_shipping_method),
    LegacyOperation("shipping.remove", remove_shipping_method),
    LegacyOperation("shipping.list", list_shipping_methods, is_read_only=True),
)
