"""RPC operations for the pickup routes that this member offers."""

from __future__ import annotations

from coopnode.catalog import publication_status
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.money import format_minor
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import POLICY, PROFILE, PROFILE_KEY
from coopnode.protocol.limits import MAX_KEY_BYTES
from coopnode.sales.shipping.pickup_routes import PICKUP_ROUTE_KIND
from coopnode.storage import Transaction

_KEY_PREFIX = b"pickup-route/"


def set_pickup_route(tx: Transaction, context: NodeContext, *, name: str, data: Json) -> tuple[Json, PostCommit]:
    """Create or replace the terms of a pickup route. *data* holds the record's other fields."""
    name = " ".join(name.split())
    if not name:
        raise InvalidInputError("Enter a name for the pickup route, such as cargo bike or van.")
    profile = own_records.get_own_record(tx, context, PROFILE, PROFILE_KEY)
    if profile is None or "place" not in records.decode_record(PROFILE, PROFILE_KEY, profile):
        raise InvalidInputError(
            "Set your location first with `coopnode profile set --location LAT,LON`. Pickup routes start there."
        )
    post_commit = own_records.publish_records(
        tx, context, [(POLICY, _make_key(name), {"kind": PICKUP_ROUTE_KIND, "name": name, **data})]
    )
    return publication_status.legacy_publication_status(tx, context), post_commit


def remove_pickup_route(tx: Transaction, context: NodeContext, *, name: str) -> tuple[Json, PostCommit]:
    """Stop offering a pickup route."""
    if own_records.get_own_record(tx, context, POLICY, _make_key(name)) is None:
        raise NotFoundError("There is no pickup route named '{name}'.", name=truncate_input(name))
    post_commit = own_records.publish_records(tx, context, [(POLICY, _make_key(name), None)])
    return publication_status.legacy_publication_status(tx, context), post_commit


def list_pickup_routes(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return the terms of this member's pickup routes."""
    policies = own_records.get_own_records(tx, context, POLICY)
    route_records = (
        records.decode_record(POLICY, key, value) for key, value in policies.items() if key.startswith(_KEY_PREFIX)
    )
    routes = [
        {
            "name": record.get("name", ""),
            "currency": record["currency"],
            **{
                name: format_minor(record.get(f"{name}_minor", 0), record["currency"])
                for name in ("fee", "per_stop", "per_km")
            },
            "within_m": record.get("within_m"),
            "max_weight_g": record.get("max_weight_g"),
        }
        for record in route_records
        if record["kind"] == PICKUP_ROUTE_KIND and "fee_minor" in record
    ]
    return {"tours": routes, **publication_status.legacy_publication_status(tx, context)}, PostCommit()


def _make_key(name: str) -> bytes:
    return _KEY_PREFIX + "-".join(name.casefold().split()).encode()[: MAX_KEY_BYTES - len(_KEY_PREFIX)]


OPERATIONS = (
    LegacyOperation("pickup_route.set", set_pickup_route),
    LegacyOperation("pickup_route.remove", remove_pickup_route),
    LegacyOperation("pickup_route.list", list_pickup_routes, is_read_only=True),
)
