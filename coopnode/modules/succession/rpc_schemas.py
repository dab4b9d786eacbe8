"""RPC requests and results for successor co-ops."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class PlannedSuccession(Struct):
    """The successor that this node moves to when it restarts."""

    coop: str
    coop_id: str
    founder_name: str
    relaxes_admission: bool
    """Whether the predecessor required a vote or attestations for admission, which the successor does not."""


class CreateSuccessor(RpcRequest[PlannedSuccession], tag="coop.successor.create"):
    """Found a successor with the current charter and policy. Takes effect when the node restarts."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Moved the shop to a successor co-op")
    name: str = ""
    """By default, the successor keeps the name."""

    def list_permissions(self) -> list[Permission]:
        """Moving also speaks for the business in the co-op."""
        return [self.permission, Permission.GOVERNANCE_VOTE]


class JoinSuccessor(RpcRequest[PlannedSuccession], tag="coop.successor.join"):
    """Apply to a successor of the current co-op. Takes effect when the node restarts."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Moved the shop to a successor co-op")
    invitation: str

    def list_permissions(self) -> list[Permission]:
        """Moving also speaks for the business in the co-op."""
        return [self.permission, Permission.GOVERNANCE_VOTE]


class PredecessorFileList(Struct):
    """Relative paths of the archived records. The first component is the start of the predecessor's co-op ID."""

    paths: list[str]


class ListPredecessorFiles(RpcRequest[PredecessorFileList], tag="coop.successor.files"):
    """List the archived records of the co-ops that this node has left for a successor."""

    permission = Permission.GOVERNANCE_READ


class PredecessorFile(Struct):
    """The contents of an archived file."""

    data: bytes


class GetPredecessorFile(RpcRequest[PredecessorFile], tag="coop.successor.file"):
    """Return one archived file."""

    permission = Permission.GOVERNANCE_READ
    path: str
