"""Admin page for invitations and applicants."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from markupsafe import Markup

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.qr import render_qr_svg
from coopnode.governance.members import founding, rpc_schemas
from coopnode.node.connectivity import report as connectivity
from coopnode.node.connectivity.findings import describe_invitation_problem
from coopnode.node.runtime import NodeRuntime
from coopnode.p2p.address_policy import AddressKind, classify_url
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance.parameters import get_criteria
from coopnode.web.admin import joining
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.pages import AdminPage, PageValues
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.flash import AWAITING_BLOCK, flash

PATH = "/admin/invitations"
MAX_USES = 100


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the invitation routes."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the applicants and this member's open invitations."""
        urls = await _get_endpoints(node, request)
        if joining.is_waiting(node.context):
            return see_other(joining.PATH)
        invitations = (await admin.execute(request, rpc_schemas.ListInvitations(urls))).invitations
        site = node.context.config.public_url or str(request.url.origin())
        return {
            "form": form or {"uses": "1", "days": "14"},
            "warning": await _get_warning(node, urls),
            "applications": await admin.execute(request, rpc_schemas.ListApplications()),
            "criteria": get_criteria(node.context.require_membership().roster.policy),
            "invitations": invitations,
            "links": {entry.id: f"{site}/join#{entry.invitation}" for entry in invitations},
            "selected": request.query.get("qr", ""),
            "render_qr": lambda link: Markup(render_qr_svg(link)),  # noqa: S704  # contains only paths
        }

    async def create_invitation(request: web.Request, form: Form) -> web.StreamResponse:
        """Create an invitation."""
        uses, days = _parse_count(form, "uses", MAX_USES), _parse_count(form, "days", founding.MAX_INVITATION_DAYS)
        await admin.execute(request, rpc_schemas.CreateInvitation(uses, days, await _get_endpoints(node, request)))
        return see_other(PATH)

    async def attest_applicant(request: web.Request, form: Form) -> web.StreamResponse:
        """Confirm publicly, for a year, that an applicant meets a membership criterion."""
        until_ms = node.context.env.now_ms() + 365 * DAY_MS
        await admin.execute(
            request, rpc_schemas.AttestMember(form.get("member", ""), form.get("criterion", ""), until_ms)
        )
        return see_other(PATH, done=AWAITING_BLOCK)

    yield admin.form_route(f"{PATH}/attest", attest_applicant, rpc_schemas.AttestMember)
    page = AdminPage(admin, PATH, "admin/invitations.html", load, inputs=rpc_schemas.CreateInvitation)
    yield page.route(rpc_schemas.ListInvitations)
    yield page.form("", create_invitation, rpc_schemas.CreateInvitation)
    yield page.button("/revoke", rpc_schemas.RevokeInvitation, flash("invitation_revoked", "Invitation revoked."))


async def _get_endpoints(node: NodeRuntime, request: web.Request) -> list[str]:
    """Return the URLs for an invitation. If the node knows none, use the one at which the browser reaches it."""
    if hosting_url := node.context.config.hosting_url:
        return [hosting_url]
    urls = node.relay_client.get_invitation_urls() or await node.reachability.get_invitation_urls()
    return urls or [str(request.url.origin())]


async def _get_warning(node: NodeRuntime, urls: list[str]) -> Message | None:
    if AddressKind.PUBLIC not in map(classify_url, urls):
        return Message(
            "Invitations lead to {url}, which cannot be reached from the internet. To invite someone elsewhere, set "
            "a public address or open a port on the router first.",
            url=urls[0],
        )
    access = (await connectivity.get_report(node)).peer_access
    return None if access is None else describe_invitation_problem(access, None)


def _parse_count(form: Form, name: str, maximum: int) -> int:
    text = form.get(name, "").strip()
    if not (text.isascii() and text.isdecimal() and len(text) < 10 and 1 <= int(text) <= maximum):
        raise InvalidInputError("Enter a number from 1 to {maximum}.", maximum=maximum).for_field(name)
    return int(text)
