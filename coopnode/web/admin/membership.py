"""Admin page for the member's standing in the co-op: status, attestations for others, and leaving."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.badges import format_criterion
from coopnode.common.confusables import clean_name
from coopnode.common.errors import InvalidInputError
from coopnode.governance.members.rpc_schemas import (
    AttestMember,
    GetRoster,
    LeaveCoop,
    ListApplications,
    ReactivateMembership,
)
from coopnode.governance.parsing import parse_duration
from coopnode.protocol.governance import parameters
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/membership"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the membership routes."""
    node = admin.node

    async def show_membership(request: web.Request) -> web.StreamResponse:
        """Show the member's status, with forms to attest for others and to leave."""
        return await render(request, {}, FormErrors())

    async def render(request: web.Request, form: Form, errors: FormErrors) -> web.StreamResponse:
        if node.context.membership is None:
            return see_other("/admin")
        state, own_id = node.context.membership.roster, node.context.member_id.hex()
        roster = {entry.member: entry for entry in (await admin.execute(request, GetRoster())).members}
        applications = (await admin.execute(request, ListApplications())).applications
        others = (roster[member_id.hex()] for member_id in state.current if member_id.hex() != own_id)
        values = {
            "own": roster.get(own_id),
            "coop_id": state.coop_id.hex(),
            "is_member": node.context.is_member,
            "criteria": list(parameters.get_criteria(state.policy).items()),
            "members": sorted(((entry.member, entry.name) for entry in others), key=lambda pair: pair[1].casefold()),
            "applications": applications,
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
            "form": form,
            "errors": errors,
        }
        return await admin.render_page(
            request,
            "admin/membership.html",
            lambda _, catalog: values | {"own_badges": catalog.list_badges(node.context.member_id)},
            status=400 if errors else 200,
        )

    async def attest_member(request: web.Request, form: Form) -> web.StreamResponse:
        """Confirm that a member or applicant meets a criterion, or revoke that with a `duration` of 0."""
        errors = FormErrors()
        with errors.catch():
            duration_ms = parse_duration(form.get("duration", ""))
            until_ms = node.context.env.now_ms() + duration_ms if duration_ms else 0
            await admin.execute(
                request,
                AttestMember(form.get("member", ""), form.get("criterion", ""), until_ms, form.get("evidence", "")),
            )
        return await render(request, form, errors) if errors else see_other(PATH, done="awaiting_block")

    async def reactivate_membership(request: web.Request, _: Form) -> web.StreamResponse:
        """Restore the voting rights of a dormant member."""
        await admin.execute(request, ReactivateMembership())
        return see_other(PATH, done="awaiting_block")

    async def leave_coop(request: web.Request, form: Form) -> web.StreamResponse:
        """Leave the co-op, whose name must be typed as a confirmation."""
        errors, name = FormErrors(), node.context.require_membership().roster.name
        with errors.catch():
            if clean_name(form.get("confirmation", "")).casefold() != clean_name(name).casefold():
                raise InvalidInputError("Type '{name}' to confirm.", name=name).for_field("confirmation")
            await admin.execute(request, LeaveCoop(form.get("reason", "").strip()))
        return await render(request, form, errors) if errors else see_other(PATH, done="awaiting_block")

    yield admin.page_route(PATH, show_membership, GetRoster)
    yield admin.form_route(f"{PATH}/attest", attest_member, AttestMember)
    yield admin.form_route(f"{PATH}/reactivate", reactivate_membership, ReactivateMembership)
    yield admin.form_route(f"{PATH}/leave", leave_coop, LeaveCoop)
