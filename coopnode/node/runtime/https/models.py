"""The certificate's status, and the error that explains why there is no new one."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from msgspec import Struct

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message


class CertificateState(StrEnum):
    """Whether the node has a certificate that browsers accept."""

    OFF = "off"
    """The node does not serve HTTPS itself. A reverse proxy may."""
    MISSING = "missing"
    VALID = "valid"
    EXPIRED = "expired"


@dataclass(frozen=True, slots=True)
class CertificateStatus:
    """A snapshot of the node's HTTPS certificate. Times are milliseconds since the epoch."""

    state: CertificateState
    host: str = ""
    """The domain name or IP address that the certificate must cover."""
    expires_at_ms: int | None = None
    next_attempt_at_ms: int | None = None
    """When the node next asks for a certificate; None if it will not before a restart."""
    problem: Message | None = None
    """Why the last request failed or a port is closed, and what to do. A valid certificate can have a problem."""


class CertificateError(NodeError):
    """No certificate was issued. `retry_after_ms` is how long the authority asks us to wait, or 0."""

    def __init__(self, message: str | Message, /, *, retry_after_ms: int = 0, **values: object) -> None:
        super().__init__(message if isinstance(message, Message) else Message(message, **values))
        self.retry_after_ms = retry_after_ms


class DomainState(StrEnum):
    """Whether a storefront's domain has a certificate."""

    PENDING = "pending"
    ACTIVE = "active"
    FAILED = "failed"
    NEEDS_HOST_APPROVAL = "needs_host_approval"
    NEEDS_PROXY = "needs_proxy"
    """Automatic HTTPS is off on the node that serves the domain, so its reverse proxy needs the certificate."""


class DomainStatus(Struct, frozen=True):
    """The state of a storefront's domain, and what is wrong with it."""

    state: DomainState
    problem: Message | None = None
