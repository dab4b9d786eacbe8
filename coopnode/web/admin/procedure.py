"""Admin forms for meeting procedure: withdraw, amend, nominate, resign and vote by proxy."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError
from coopnode.common.i18n import _, translate_message
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.governance import parsing as governance_parsing
from coopnode.governance.procedure import operations
from coopnode.governance.procedure.rpc_schemas import (
    AmendProposal,
    AnswerNomination,
    EndorseAmendment,
    GetProxies,
    GiveProxy,
    NominateCandidate,
    ResignOffice,
    RevokeProxy,
    WithdrawProposal,
)
from coopnode.governance.rpc_schemas import GetProposal, ProposalView
from coopnode.governance.views import GovernanceView
from coopnode.protocol.governance.effects import TELLERS_OFFICE
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form, get_flash_message
from coopnode.web.admin.proposal_forms import parse_seats, split_lines
from coopnode.web.middleware.redirects import see_other

PROPOSAL_PATH = "/admin/votes/{id:[0-9a-f]+}"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for meeting procedure."""
    yield from _create_proposal_routes(admin)
    yield from _create_member_routes(admin)


def list_other_voters(governance: GovernanceView, *excluded: str) -> list[tuple[str, str]]:
    """Return (ID, name) for the active members whose IDs are not `excluded`, by name."""
    members = (entry for entry in governance.list_roster() if entry.status == "active" and entry.member not in excluded)
    return sorted(((entry.member, entry.name) for entry in members), key=lambda pair: pair[1].casefold())


def _create_proposal_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    def redirect(proposal: ProposalView) -> web.StreamResponse:
        return see_other(f"/votes/{proposal.id}", done="awaiting_block")

    async def withdraw(request: web.Request, _form: Form) -> web.StreamResponse:
        """Withdraw the member's proposal."""
        return redirect(await admin.execute(request, WithdrawProposal(request.match_info["id"])))

    async def endorse(request: web.Request, form: Form) -> web.StreamResponse:
        """Support an amendment."""
        return redirect(await admin.execute(request, EndorseAmendment(form.get("amendment", ""))))

    async def nominate(request: web.Request, form: Form) -> web.StreamResponse:
        """Nominate a candidate."""
        return redirect(
            await admin.execute(request, NominateCandidate(request.match_info["id"], form.get("member", "")))
        )

    async def answer_nomination(request: web.Request, form: Form) -> web.StreamResponse:
        """Accept or decline the member's nomination."""
        if form.get("answer") not in ("accept", "decline"):
            raise NodeError("Choose whether to accept or decline the nomination.")
        return redirect(
            await admin.execute(request, AnswerNomination(request.match_info["id"], form["answer"] == "accept"))
        )

    async def show_amendment_form(
        request: web.Request, form: Form | None = None, error_message: str = ""
    ) -> web.StreamResponse:
        """Show the form for an amendment, filled in with the current wording."""
        proposal = await admin.execute(request, GetProposal(request.match_info["id"]))
        current = {"title": proposal.title, "text": proposal.text, "options": "\n".join(proposal.options)}
        values = {
            "proposal": proposal,
            "form": {**current, "seats": str(proposal.seats), **(form or {})},
            "value_labels": _get_value_labels(proposal.effect.kind),
            "error_message": error_message,
        }
        status = 400 if error_message else 200
        return await admin.render_page(request, "admin/amendment.html", lambda tx, catalog: values, status=status)

    async def amend(request: web.Request, form: Form) -> web.StreamResponse:
        """Move an amendment."""
        proposal = await admin.execute(request, GetProposal(request.match_info["id"]))
        names = operations.AMENDABLE_VALUES.get(proposal.effect.kind, ())
        try:
            amendment = AmendProposal(
                proposal.id,
                title=form.get("title", "").strip(),
                text=form.get("text", "").strip().replace("\r\n", "\n"),
                options=tuple(split_lines(form["options"])) if "options" in form else None,
                seats=parse_seats(form) or None,
                values={name: value for name in names if (value := form.get(name, "").strip())},
            )
            return redirect(await admin.execute(request, amendment))
        except NodeError as error:
            return await show_amendment_form(request, form, translate_message(error))

    yield admin.form_route(f"{PROPOSAL_PATH}/withdraw", withdraw, WithdrawProposal)
    yield admin.form_route(f"{PROPOSAL_PATH}/endorse", endorse, EndorseAmendment)
    yield admin.form_route(f"{PROPOSAL_PATH}/nominate", nominate, NominateCandidate)
    yield admin.form_route(f"{PROPOSAL_PATH}/candidacy", answer_nomination, AnswerNomination)
    yield admin.page_route(f"{PROPOSAL_PATH}/amend", show_amendment_form, Permission.GOVERNANCE_VOTE)
    yield admin.form_route(f"{PROPOSAL_PATH}/amend", amend, AmendProposal)


def _get_value_labels(effect_kind: str) -> dict[str, str]:
    labels = {
        "value": _("New value"),
        "amount": _("Amount"),
        "term": _("Term"),
        "duration": _("Duration"),
        "notice": _("Discussion period"),
        "window": _("Voting period"),
        "quorum": _("Quorum"),
        "threshold": _("Majority required"),
        "timelock": _("Delay before taking effect"),
    }
    return {name: labels[name] for name in operations.AMENDABLE_VALUES.get(effect_kind, ())}


def _create_member_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    async def show_page(request: web.Request, error_message: str = "") -> web.StreamResponse:
        """Show the member's proxies and elected offices."""
        context, proxies = admin.node.context, await admin.execute(request, GetProxies())

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            state, offices = context.require_membership().roster, operations.list_own_offices(context)
            return {
                "proxies": proxies,
                "holders": list_other_voters(GovernanceView(tx, context, catalog), context.member_id.hex()),
                "offices": offices,
                "is_senior_teller": TELLERS_OFFICE not in offices and context.member_id in state.tellers,
                "done": get_flash_message(request.query.get("done", "")),
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/proxy.html", build, status=400 if error_message else 200)

    async def submit(request: web.Request, form: Form) -> web.StreamResponse:
        """Give or revoke a proxy, or resign from an office."""
        try:
            if "resign" in form:
                await admin.execute(request, ResignOffice(form["resign"]))
            elif "revoke" in form:
                await admin.execute(request, RevokeProxy())
            else:
                duration_ms = governance_parsing.parse_duration(form.get("duration", ""))
                await admin.execute(request, GiveProxy(form.get("member", ""), duration_ms))
        except NodeError as error:
            return await show_page(request, translate_message(error))
        return see_other("/admin/proxy", done="awaiting_block")

    yield admin.page_route("/admin/proxy", show_page, Permission.GOVERNANCE_VOTE)
    yield admin.form_route("/admin/proxy", submit, Permission.GOVERNANCE_VOTE)
