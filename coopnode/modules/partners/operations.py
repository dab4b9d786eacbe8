"""Propose, list, disable and end partnerships."""

from __future__ import annotations

from coopnode.common.errors import NotFoundError, truncate_input
from coopnode.common.i18n import _
from coopnode.modules.partners import parameters
from coopnode.modules.partners import rpc_schemas as schemas
from coopnode.modules.partners.service import PartnerService, load_partners
from coopnode.modules.partners.tables import PartnerTable
from coopnode.node.governance.operations import create_proposal
from coopnode.node.governance.rpc_schemas import CreateProposal, ProposalView, SetPolicyEffect
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, node_operation, query
from coopnode.node.storage import Transaction


def list_partners(tx: Transaction, context: NodeContext, _request: object = None) -> schemas.PartnerList:
    """Return the co-ops that ours has voted for."""
    return schemas.PartnerList(context.require_coop().coop_id.hex(), load_partners(tx, context))


async def check_partners(node: NodeRuntime, _request: schemas.CheckPartners) -> schemas.PartnerList:
    """Fetch the partners' votes."""
    await node.services.update()
    await node.services.get(PartnerService).check_partners(is_forced=True)
    return await node.read(list_partners, node.context)


def add_partner(tx: Transaction, context: NodeContext, request: schemas.AddPartner) -> ProposalView:
    """Submit the proposal for a partnership. Raises NodeError."""
    agreement = parameters.parse_agreement(" ".join((request.coop, *request.urls)))
    title = _("Partnership with {name}", name=truncate_input(agreement.urls[0].partition("://")[2]))
    effect = SetPolicyEffect(
        parameters.get_name(agreement.coop_id), " ".join((agreement.coop_id.hex(), *agreement.urls))
    )
    return create_proposal(tx, context, CreateProposal(title, effect=effect, closes=request.closes))


def remove_partner(tx: Transaction, context: NodeContext, request: schemas.RemovePartner) -> ProposalView:
    """Submit the proposal to end a partnership. Raises NodeError."""
    partner = _require_partner(load_partners(tx, context), request.partner)
    title = _("End the partnership with {name}", name=truncate_input(partner.name))
    effect = SetPolicyEffect(parameters.get_name(bytes.fromhex(partner.id)), "")
    return create_proposal(tx, context, CreateProposal(title, effect=effect, closes=request.closes))


def switch_partner(
    tx: Transaction, context: NodeContext, request: schemas.DisablePartner | schemas.EnablePartner
) -> schemas.PartnerList:
    """Disable or enable a partner or URL on this site. Raises NotFoundError."""
    partners = load_partners(tx, context)
    target = request.partner.lower().rstrip("/")
    if all(target not in (*partner.urls, *partner.disabled_urls) for partner in partners):
        target = _require_partner(partners, request.partner).id
    tx.table(PartnerTable).set_blocked(target, isinstance(request, schemas.DisablePartner))
    return list_partners(tx, context)


def _require_partner(partners: list[schemas.PartnerView], text: str) -> schemas.PartnerView:
    matches = [partner for partner in partners if text and partner.id.startswith(text.lower())]
    matches = matches or [partner for partner in partners if partner.name.casefold() == text.casefold()]
    if len(matches) != 1:
        raise NotFoundError("'{text}' does not identify one partner. Enter its ID.", text=truncate_input(text))
    return matches[0]


OPERATIONS = (
    query(schemas.ListPartners, list_partners),
    node_operation(schemas.CheckPartners, check_partners, is_read_only=True),
    mutation(schemas.AddPartner, add_partner),
    mutation(schemas.RemovePartner, remove_partner),
    mutation(schemas.DisablePartner, switch_partner),
    mutation(schemas.EnablePartner, switch_partner),
)
