"""Public governance pages: proposals, the co-op and its charter, policies and minutes.

Logged-in members also see members' business and ballot forms, which post to the admin routes. Finalized results and
this node's provisional tallies are always shown separately.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.permissions import Permission
from coopnode.common.schemas import MAX_ROW_OFFSET, MAX_ROWS, Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance.public_views import PublicGovernanceView
from coopnode.node.runtime.liveness import report as liveness
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api import catalog, governance
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import parameters
from coopnode.shop.governance.admin import governance as governance_admin
from coopnode.shop.site.filters import render_message
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import get_visitor, has_permission, render_page
from coopnode.shop.treasury.payouts import get_spending_cover

POLLS_PER_PAGE = 20
MEMBERS_PER_PAGE = 200
BLOCKS_PER_PAGE = 25
LATEST_PROPOSALS = 3
CHARTED_POLICY = "fee_bp"
"""The policy parameter whose history is charted prominently: the fee that every member pays."""


def create_view(
    node: NodeRuntime, request: web.Request, tx: Transaction, catalog: CatalogReader
) -> PublicGovernanceView:
    """Return the view of governance data that a page's visitor may see."""
    is_member = has_permission(tx, node, get_visitor(request, node), Permission.GOVERNANCE_READ)
    return PublicGovernanceView(tx, node.context, catalog, render_message, is_member=is_member)


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the governance page routes."""
    node = services.node

    async def render(
        request: web.Request, template: str, build: Callable[[PublicGovernanceView], Json]
    ) -> web.Response:
        return await render_page(
            node, request, template, lambda tx, catalog: build(create_view(node, request, tx, catalog))
        )

    async def show_proposals(request: web.Request) -> web.Response:
        """Show the proposals, open ones first."""
        offset = catalog.parse_int_param(request, "offset", 0, 0, MAX_ROW_OFFSET)
        return await render(
            request, "shop/proposals.html", lambda views: asdict(views.list_proposals(POLLS_PER_PAGE, offset))
        )

    async def show_proposal(request: web.Request) -> web.Response:
        """Show a proposal with its ballots and comments."""
        proposal_id = governance.parse_proposal_id(request.match_info["id"])
        connected = liveness.list_connected_members(node)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            views = create_view(node, request, tx, catalog)
            return {
                "proposal": views.get_proposal(proposal_id),
                "ballot_form": governance_admin.build_ballot_form(tx, node.context, views.governance, proposal_id),
                "cover": get_spending_cover(tx, node.context, views.governance.require_proposal(proposal_id)),
                "liveness": liveness.build_report(tx, node.context, connected),
            }

        return await render_page(node, request, "shop/proposal.html", build)

    async def show_about(request: web.Request) -> web.Response:
        """Show the co-op's members and charter."""
        offset = catalog.parse_int_param(request, "offset", 0, 0, MAX_ROW_OFFSET)

        def build(views: PublicGovernanceView) -> Json:
            coop = catalog.require_coop(node)
            return {
                **asdict(views.list_members(MEMBERS_PER_PAGE, offset)),
                **asdict(views.governance.get_tellers()),
                "polls": views.list_proposals(LATEST_PROPOSALS, 0).proposals,
                "charter": views.governance.list_charter_rules(),
                "fee": views.get_policy(CHARTED_POLICY),
                "criteria": parameters.get_criteria(coop.state.policy),
                "coop_id": coop.coop_id.hex(),
                "founded_ms": coop.genesis.time_ms,
            }

        return see_other("/") if node.context.has_left else await render(request, "shop/about.html", build)

    async def show_policies(request: web.Request) -> web.Response:
        """Show all policy parameters and the history of the fee."""
        return await render(
            request,
            "shop/policy.html",
            lambda views: {"fee": views.get_policy(CHARTED_POLICY), "policy": views.governance.list_policy()},
        )

    async def show_policy(request: web.Request) -> web.Response:
        """Show one policy parameter with its history."""
        name = request.match_info["name"]
        return await render(request, "shop/policy_parameter.html", lambda views: {"parameter": views.get_policy(name)})

    async def show_minutes(request: web.Request) -> web.Response:
        """Show the minutes, the co-op's record of decisions, newest first."""
        offset = catalog.parse_int_param(request, "offset", 0, 0, MAX_ROW_OFFSET)
        limit = catalog.parse_int_param(request, "limit", BLOCKS_PER_PAGE, 1, MAX_ROWS)
        return await render(request, "shop/minutes.html", lambda views: asdict(views.list_minutes(limit, offset)))

    async def show_block(request: web.Request) -> web.Response:
        """Show one block of the minutes, the co-op's record of decisions."""
        slot = request.match_info["block"]
        return await render(request, "shop/minutes_entry.html", lambda views: {"minutes_block": views.get_block(slot)})

    yield web.get("/votes", show_proposals)
    yield web.get("/votes/{id}", show_proposal)
    yield web.get("/about", show_about)
    yield web.get("/policy", show_policies)
    yield web.get("/policy/{name}", show_policy)
    yield web.get("/minutes", show_minutes)
    yield web.get("/minutes/{block}", show_block)
