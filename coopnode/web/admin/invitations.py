"""Admin page for invitations and applicants."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from markupsafe import Markup

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.qr import render_qr_svg
from coopnode.common.schemas import Json
from coopnode.governance.members import founding
from coopnode.governance.members.rpc_schemas import (
    AttestMember,
    CreateInvitation,
    ListApplications,
    ListInvitations,
    RevokeInvitation,
)
from coopnode.node.connectivity import report as connectivity
from coopnode.node.connectivity.findings import describe_invitation_problem
from coopnode.node.runtime import NodeRuntime
from coopnode.p2p.address_policy import AddressKind, classify_url
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance.parameters import get_criteria
from coopnode.web.admin import joining
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/invitations"
MAX_USES = 100


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the invitation routes."""
    node = admin.node

    async def show_invitations(request: web.Request) -> web.StreamResponse:
        """Show the applicants and this member's open invitations."""
        return await render(request, {"uses": "1", "days": "14"}, FormErrors())

    async def render(request: web.Request, form: Form, errors: FormErrors) -> web.StreamResponse:
        urls = await _get_endpoints(node, request)
        if joining.is_waiting(node.context):
            return see_other(joining.PATH)
        invitations = (await admin.execute(request, ListInvitations(urls))).invitations
        site = node.context.config.public_url or str(request.url.origin())
        page: Json = {
            "form": form,
            "errors": errors,
            "warning": await _get_warning(node, urls),
            "applications": await admin.execute(request, ListApplications()),
            "criteria": get_criteria(node.context.require_membership().roster.policy),
            "invitations": invitations,
            "links": {entry.id: f"{site}/join#{entry.invitation}" for entry in invitations},
            "selected": request.query.get("qr", ""),
            "render_qr": lambda link: Markup(render_qr_svg(link)),  # noqa: S704  # contains only paths
        }
        return await admin.render_page(
            request, "admin/invitations.html", lambda *_: page, status=400 if errors else 200
        )

    async def create_invitation(request: web.Request, form: Form) -> web.StreamResponse:
        """Create an invitation."""
        errors = FormErrors()
        with errors.catch():
            uses, days = _parse_count(form, "uses", MAX_USES), _parse_count(form, "days", founding.MAX_INVITATION_DAYS)
            await admin.execute(request, CreateInvitation(uses, days, await _get_endpoints(node, request)))
        return await render(request, form, errors) if errors else see_other(PATH)

    async def revoke_invitation(request: web.Request, form: Form) -> web.StreamResponse:
        """Revoke an invitation."""
        await admin.execute(request, RevokeInvitation(form.get("id", "")))
        return see_other(PATH, done="invitation_revoked")

    async def attest_applicant(request: web.Request, form: Form) -> web.StreamResponse:
        """Confirm publicly, for a year, that an applicant meets a membership criterion."""
        until_ms = node.context.env.now_ms() + 365 * DAY_MS
        await admin.execute(request, AttestMember(form.get("member", ""), form.get("criterion", ""), until_ms))
        return see_other(PATH, done="awaiting_block")

    yield admin.form_route(f"{PATH}/attest", attest_applicant, AttestMember)
    yield admin.page_route(PATH, show_invitations, ListInvitations)
    yield admin.form_route(PATH, create_invitation, CreateInvitation)
    yield admin.form_route(f"{PATH}/revoke", revoke_invitation, RevokeInvitation)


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
