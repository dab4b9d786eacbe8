"""The profile in the review after a recovery. It stays public meanwhile.

Buyers reply to its email address, goods are collected from its address, and its text can name a bank account.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from coopnode.common.i18n import Message
from coopnode.common.schemas import Json
from coopnode.node.state import destinations, own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.state.hooks import profile_changed
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY, try_decode_record

_FIELDS = ("address", "email", "phone", "url", "text")


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the profile's contact details and text."""
    profile = {} if shop.keys is None else _load_profile(tx, shop.keys.identity.member_id)
    for field in _FIELDS:
        value = profile.get(field, "")
        key = DestinationKey(f"profile {field}", value)
        yield Destination(key, Message("Profile"), " ".join(value.split()), partial(_remove, field))


def _load_profile(tx: Transaction, member_id: bytes) -> Json:
    value = own_records.load_own_collection(tx, member_id, PROFILE).get(PROFILE_KEY)
    return try_decode_record(PROFILE, PROFILE_KEY, value) or {}


def _remove(field: str, tx: Transaction, context: NodeContext) -> None:
    profile = _load_profile(tx, context.member_id)
    if profile.pop(field, None) is not None:
        own_records.publish_records(tx, context, [(PROFILE, PROFILE_KEY, profile)])
        profile_changed.run(tx, context)
