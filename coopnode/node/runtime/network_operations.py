"""Operations that change stored data after contacting another machine."""

from __future__ import annotations

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.node.governance.members import founding
from coopnode.node.governance.members.rpc_schemas import JoinCoop, JoinResult, ReconnectToCoop
from coopnode.node.runtime.https.models import CertificateStatus
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.runtime.rpc_schemas import RenewCertificate
from coopnode.node.state.rpc import node_operation


async def _join_coop(node: NodeRuntime, request: JoinCoop) -> JoinResult:
    result = await founding.join_coop(node.context, request, node)
    await node.start_coop_services()
    node.dial_now()
    return result


async def _reconnect(node: NodeRuntime, request: ReconnectToCoop) -> JoinResult:
    if not (node.context.is_member or node.context.has_left):
        raise NodeError(Message("This node is not a member of a co-op."))
    return await _join_coop(node, JoinCoop(request.invitation))


async def _renew_certificate(node: NodeRuntime, request: RenewCertificate) -> CertificateStatus:
    return await node.certificates.renew(force=request.force)


OPERATIONS = (
    node_operation(JoinCoop, _join_coop),
    node_operation(ReconnectToCoop, _reconnect),
    node_operation(RenewCertificate, _renew_certificate),
)
