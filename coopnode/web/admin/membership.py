"""Admin page for the member's standing in the co-op: status, attestations for others, and leaving."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.badges import format_criterion
from coopnode.common.confusables import clean_name
from coopnode.common.errors import InvalidInputError
from coopnode.core.consensus import block_dates
from coopnode.governance import operator_alerts
from coopnode.governance.members import rpc_schemas
from coopnode.governance.parsing import parse_duration
from coopnode.protocol.governance import parameters
from coopnode.protocol.limits import MAX_BLOCK_AGE_MS
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.pages import AdminPage, PageValues
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.flash import AWAITING_BLOCK

PATH = "/admin/membership"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the membership routes."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the member's status, with forms to attest for others and to leave."""
        if node.context.membership is None:
            return see_other("/admin")
        state, own_id = node.context.membership.roster, node.context.member_id.hex()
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
        can_rewind = operator_alerts.get_chain_time_ms(node.context) > node.context.env.now_ms() + MAX_BLOCK_AGE_MS
        return lambda tx, catalog: (
            values
            | {
                "can_rewind": can_rewind,
                "postponed": block_dates.get_postponed(tx),
                "own_badges": catalog.list_badges(node.context.member_id),
            }
        )

    async def attest_member(request: web.Request, form: Form) -> web.StreamResponse:
        """Confirm that a member or applicant meets a criterion, or revoke that with a `duration` of 0."""
        duration_ms = parse_duration(form.get("duration", ""))
        until_ms = node.context.env.now_ms() + duration_ms if duration_ms else 0
        await admin.execute(
            request,
            rpc_schemas.AttestMember(
                form.get("member", ""), form.get("criterion", ""), until_ms, form.get("evidence", "")
            ),
        )
        return see_other(PATH, done=AWAITING_BLOCK)

    async def leave_coop(request: web.Request, form: Form) -> web.StreamResponse:
        """Leave the co-op, whose name must be typed as a confirmation."""
        name = node.context.require_membership().roster.name
        if clean_name(form.get("confirmation", "")).casefold() != clean_name(name).casefold():
            raise InvalidInputError("Type '{name}' to confirm.", name=name).for_field("confirmation")
        await admin.execute(request, rpc_schemas.LeaveCoop(form.get("reason", "").strip()))
        return see_other(PATH, done=AWAITING_BLOCK)

    page = AdminPage(admin, PATH, "admin/membership.html", load)
    yield page.route(rpc_schemas.GetRoster)
    yield page.form("/attest", attest_member, rpc_schemas.AttestMember)
    yield page.button("/reactivate", rpc_schemas.ReactivateMembership, AWAITING_BLOCK)
    yield page.button("/support", rpc_schemas.SupportMember, AWAITING_BLOCK)
    yield page.button("/object", rpc_schemas.ObjectToMember, AWAITING_BLOCK)
    yield page.button("/rewind", rpc_schemas.RewindChain)
    yield page.button("/accept-reconvening", rpc_schemas.AcceptReconvening)
    yield page.form("/leave", leave_coop, rpc_schemas.LeaveCoop)
