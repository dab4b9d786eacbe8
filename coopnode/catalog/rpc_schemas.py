"""Requests and results of the RPC operations on the shared catalog."""

from __future__ import annotations

from msgspec import Struct


class PublicationStatus(Struct):
    """Whether this node is publishing its member's changes."""

    state: str
    """A `PublisherPhase` value, such as "ready"."""
    reason: str
    """Why changes are held back, or empty."""
    pending_records: int
    has_duplicate_node: bool
    """Whether publishing stopped because another node uses the same keys."""


class PublishResult(Struct):
    """The result of a change to published data. Subclass it to return more."""

    publication: PublicationStatus
