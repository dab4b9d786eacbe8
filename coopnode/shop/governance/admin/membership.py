"""Admin pages for membership: the member's status, attestations for others, leaving, invitations and applicants."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from markupsafe import Markup

from coopnode.common.confusables import clean_name
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.qr import render_qr_svg
from coopnode.node.catalog.badges import format_criterion
from coopnode.node.governance.members import founding, rpc_schemas
from coopnode.node.governance.parsing import parse_duration
from coopnode.node.p2p.address_policy import AddressKind, classify_url
from coopnode.node.runtime.connectivity import report as connectivity
from coopnode.node.runtime.connectivity.findings import describe_invitation_problem
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.parameters import get_criteria
from coopnode.shop.governance.admin import joining
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues, operation_route
from coopnode.shop.site.flash import AWAITING_BLOCK, flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/membership"
INVITATIONS_PATH = "/admin/invitations"
MAX_USES = 100


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the membership routes."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the member's status, with forms to attest for others and to leave."""
        if node.context.coop is None:
            return see_other("/admin")
        state = node.context.coop.state
        own_id = node.context.member_id.hex()
        roster = {entry.member: entry for entry in (await admin.execute(request, rpc_schemas.GetRoster())).members}
        applications = (await admin.execute(request, rpc_schemas.ListApplications())).applications
        others = (roster[member_id.hex()] for member_id in state.current if member_id.hex() != own_id)
        values = {
            "own": roster.get(own_id),
            "coop_id": state.coop_id.hex(),
            "is_member": node.context.is_member,
            "criteria": list(parameters.get_criteria(state.policy).items()),
            "members": sorted(((entry.member, entry.name) for entry in others), key=lambda pair: pair[1].casefold()),
            "applications": applications,
            "leaves_at_ms": state.departures.get(node.context.member_id),
            "newcomers": [
                {
                    "entry": roster[member_id.hex()],
                    "poll": state.objections.get(member_id, b"").hex(),
                    "can_object": entry.supporter_id not in (None, node.context.member_id),
                    "can_support": not entry.supported_ms and entry.supporter_id != node.context.member_id,
                }
                for member_id, entry in state.probations.items()
                if member_id.hex() in roster
            ],
            "given": [
                {
                    "member": subject.hex(),
                    "name": roster[subject.hex()].name,
                    "criterion": name,
                    "label": format_criterion(name),
                    "until_ms": entry.until_ms,
                }
                for (subject, name), entries in sorted(state.attested.items())
                for entry in entries
                if entry.attester_id == node.context.member_id and subject.hex() in roster
            ],
        }
        return lambda tx, catalog: {
            **values,
            "own_badges": catalog.list_badges(node.context.member_id),
        }

    def parse_attestation(form: Form) -> rpc_schemas.AttestMember:
        """Confirm that a member or applicant meets a criterion, or revoke that with a `duration` of 0."""
        duration_ms = parse_duration(form.get("duration", ""))
        until_ms = node.context.env.now_ms() + duration_ms if duration_ms else 0
        member, criterion, evidence = (form.get(name, "") for name in ("member", "criterion", "evidence"))
        return rpc_schemas.AttestMember(member, criterion, until_ms, evidence)

    def parse_leaving(form: Form) -> rpc_schemas.LeaveCoop:
        """Leave the co-op, whose name must be typed as a confirmation."""
        name = node.context.require_state().name
        if clean_name(form.get("confirmation", "")).casefold() != clean_name(name).casefold():
            raise InvalidInputError("Type '{name}' to confirm.", name=name).for_field("confirmation")
        return rpc_schemas.LeaveCoop(form.get("reason", "").strip())

    page = AdminPage(admin, PATH, "admin/membership.html", load)
    yield page.route(rpc_schemas.GetRoster)
    yield page.action("/attest", rpc_schemas.AttestMember, AWAITING_BLOCK, parse_attestation)
    yield page.button("/reactivate", rpc_schemas.ReactivateMembership, AWAITING_BLOCK)
    yield page.button("/support", rpc_schemas.SupportMember, AWAITING_BLOCK)
    yield page.button("/object", rpc_schemas.ObjectToMember, AWAITING_BLOCK)
    yield page.action("/leave", rpc_schemas.LeaveCoop, AWAITING_BLOCK, parse_leaving)
    yield from _create_invitation_routes(admin)


def _create_invitation_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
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
            "criteria": get_criteria(node.context.require_state().policy),
            "invitations": invitations,
            "links": {entry.id: f"{site}/join#{entry.invitation}" for entry in invitations},
            "selected": request.query.get("qr", ""),
            "render_qr": lambda link: Markup(render_qr_svg(link)),  # noqa: S704  # contains only paths
        }

    async def create_invitation(request: web.Request, form: Form) -> web.StreamResponse:
        """Create an invitation."""
        uses = _parse_count(form, "uses", MAX_USES)
        days = _parse_count(form, "days", founding.MAX_INVITATION_DAYS)
        await admin.execute(request, rpc_schemas.CreateInvitation(uses, days, await _get_endpoints(node, request)))
        return see_other(INVITATIONS_PATH)

    def parse_attestation(form: Form) -> rpc_schemas.AttestMember:
        """Confirm publicly, for a year, that an applicant meets a membership criterion."""
        until_ms = node.context.env.now_ms() + 365 * DAY_MS
        return rpc_schemas.AttestMember(form.get("member", ""), form.get("criterion", ""), until_ms)

    yield operation_route(
        admin,
        f"{INVITATIONS_PATH}/attest",
        rpc_schemas.AttestMember,
        INVITATIONS_PATH,
        AWAITING_BLOCK,
        parse_attestation,
    )
    page = AdminPage(admin, INVITATIONS_PATH, "admin/invitations.html", load, inputs=rpc_schemas.CreateInvitation)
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
    if AddressKind.PUBLIC in map(classify_url, await node.read(founding.list_other_urls, node.context)):
        return None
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
