"""Requests and results of the RPC operations on the shared catalog."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.schemas import ListingSearchResponse


class SearchListings(RpcRequest[ListingSearchResponse], tag="search"):
    """Search all members' listings."""

    permission = Permission.PRODUCTS_READ
    text: str
    limit: int = 20
    offset: int = 0


class ReplicationStatus(Struct):
    """Which catalogs of other members this node is configured to store, and how much it has stored."""

    mode: str
    members: list[str]
    regions: list[str]
    collections: list[str]
    max_records: int
    errors: list[str]
    """Entries of the `replica_members` setting that cannot be resolved."""
    complete_catalogs: int
    other_members: int
    records: int
    signed_records: int
    """Number of records that the other members have published, whether or not they are stored here."""
    database_bytes: int


class AuthorFault(Struct):
    """A member whose signed catalog is inconsistent, and the reason."""

    member: str
    name: str
    reason: str


class NamedMember(Struct):
    """A member's hex ID and name."""

    member: str
    member_name: str


class PublicationStatus(Struct):
    """Whether this node is publishing its own catalog changes to the co-op and, if not, why."""

    state: str
    """A `PublisherPhase` value, such as "ready"."""
    reason: str
    """Why changes are held back, or empty."""
    pending_records: int
    has_duplicate_node: bool
    """Whether publishing stopped because another node uses the same keys."""


class PublishResult(Struct):
    """The result of an RPC operation that changes this member's published data. Subclass it to add fields."""

    publication: PublicationStatus
