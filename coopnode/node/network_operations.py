"""Operations that change stored data after contacting another machine."""

from __future__ import annotations

from coopnode.core.rpc import node_operation
from coopnode.governance.members import founding
from coopnode.governance.members.rpc_schemas import JoinCoop, JoinResult
from coopnode.node.https.models import CertificateStatus
from coopnode.node.rpc_schemas import RenewCertificate
from coopnode.node.runtime import NodeRuntime
from coopnode.node.succession import operations as succession
from coopnode.node.succession.rpc_schemas import JoinSuccessor, PlannedSuccession


async def _join_coop(node: NodeRuntime, request: JoinCoop) -> JoinResult:
    result = await founding.join_coop(node.context, request)
    await node.start_coop_services()
    return result


async def _join_successor(node: NodeRuntime, request: JoinSuccessor) -> PlannedSuccession:
    fetched = await succession.fetch_successor(node.context, request)
    return await node.write(succession.join_successor, node.context, *fetched)


async def _renew_certificate(node: NodeRuntime, request: RenewCertificate) -> CertificateStatus:
    return await node.certificates.renew(force=request.force)


OPERATIONS = (
    node_operation(JoinCoop, _join_coop),
    node_operation(JoinSuccessor, _join_successor),
    node_operation(RenewCertificate, _renew_certificate),
)
