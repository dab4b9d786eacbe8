"""Who runs an operation. The command line, the admin and the API all pass through `Actor.perform`."""

from __future__ import annotations

from collections.abc import Container, Iterator
from contextlib import contextmanager
from typing import Any

import msgspec
from msgspec import Struct

from coopnode.common.authors import use_author, use_permissions
from coopnode.common.errors import truncate_input
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest, get_operation_name
from coopnode.node.runtime.audit import IDENTIFYING_FIELDS, AuditEvent, describe_target
from coopnode.node.runtime.audit_schemas import AuditChannel, AuditOutcome


class PermissionDeniedError(Exception):
    """The actor lacks the permission that is the argument. Not a NodeError, which handlers catch."""


class StaleAuthenticationError(Exception):
    """The actor must authenticate again. Not a NodeError, which handlers catch."""


class Actor(Struct):
    """A user, an API token or the operator at the terminal, for the duration of one request or command."""

    channel: AuditChannel
    name: str
    permissions: Container[str]
    is_fresh: bool = False
    """Whether they have authenticated in the last minutes. Never true of an API token."""
    address: str = ""
    path: str = ""
    """The admin page on which they act."""
    events: list[AuditEvent] = msgspec.field(default_factory=list)
    """What they have done or tried so far."""

    @classmethod
    def for_terminal(cls) -> Actor:
        """Return the operator, who may do everything because they can open the data directory."""
        return cls(AuditChannel.CLI, "", frozenset(Permission), is_fresh=True)

    @property
    def signature(self) -> str:
        """How records name them: "ann", "API till" or "CLI"."""
        return self.name if self.channel is AuditChannel.WEB else f"{self.channel.name} {self.name}".strip()

    def require(self, *permissions: Permission, fresh: bool = False) -> None:
        """Raise PermissionDeniedError unless they have all permissions, then StaleAuthenticationError if needed."""
        for permission in permissions:
            if permission not in self.permissions:
                raise PermissionDeniedError(permission)
        if fresh and not self.is_fresh:
            raise StaleAuthenticationError

    @contextmanager
    def perform(self, request: RpcRequest[Any], *, is_read_only: bool) -> Iterator[None]:
        """Enforce what a request declares, before the block that runs it. Raises as `require` does.

        Adds to `events`, which the caller stores, if the request writes, is sensitive or is denied.
        """
        is_sensitive = request.is_sensitive()
        outcome = AuditOutcome.FAILED
        is_audited = is_sensitive or (request.is_audited and not is_read_only)
        try:
            self.require(*request.list_permissions(), fresh=is_sensitive)
            with use_author(self.signature), use_permissions(self.permissions):
                yield
            outcome = AuditOutcome.OK
        except PermissionDeniedError:
            outcome = AuditOutcome.DENIED
            is_audited = True
            raise
        except StaleAuthenticationError:
            is_audited = False  # it is repeated once they have authenticated
            raise
        finally:
            if is_audited:
                action = get_operation_name(type(request))
                target = describe_target({name: getattr(request, name, None) for name in IDENTIFYING_FIELDS}, self.path)
                if request.is_name_audited:
                    target = f"{target} name={truncate_input(getattr(request, 'name', ''))}".lstrip()
                self.events.append(
                    AuditEvent(self.channel, self.name, action, target, outcome, is_sensitive, self.address)
                )
