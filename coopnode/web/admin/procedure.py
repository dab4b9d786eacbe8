"""Admin forms for meeting procedure: withdraw, amend, nominate, resign and vote by proxy."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError
from coopnode.common.i18n import _
from coopnode.common.schemas import Json
from coopnode.governance import parsing as governance_parsing
from coopnode.governance.procedure import operations, rpc_schemas
from coopnode.governance.rpc_schemas import GetProposal
from coopnode.governance.views import GovernanceView
from coopnode.protocol.governance.effects import TELLERS_OFFICE
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.pages import AdminPage, PageValues, operation_route
from coopnode.web.admin.proposal_forms import parse_seats, split_lines
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.flash import AWAITING_BLOCK

PROPOSAL_PATH = "/admin/votes/{proposal:[0-9a-f]+}"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for meeting procedure."""
    yield from _create_proposal_routes(admin)
    yield from _create_member_routes(admin)


def list_other_voters(governance: GovernanceView, *excluded: str) -> list[tuple[str, str]]:
    """Return (ID, name) for the active members whose IDs are not `excluded`, by name."""
    members = (entry for entry in governance.list_roster() if entry.status == "active" and entry.member not in excluded)
    return sorted(((entry.member, entry.name) for entry in members), key=lambda pair: pair[1].casefold())


def _create_proposal_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the form for an amendment, filled in with the current wording."""
        proposal = await admin.execute(request, GetProposal(request.match_info["proposal"]))
        current = {"title": proposal.title, "text": proposal.text, "options": "\n".join(proposal.options)}
        return {
            "proposal": proposal,
            "form": {**current, "seats": str(proposal.seats), **form},
            "value_labels": _get_value_labels(proposal.effect.kind),
        }

    async def amend(request: web.Request, form: Form) -> web.StreamResponse:
        """Move an amendment."""
        proposal = await admin.execute(request, GetProposal(request.match_info["proposal"]))
        names = operations.AMENDABLE_VALUES.get(proposal.effect.kind, ())
        amendment = rpc_schemas.AmendProposal(
            proposal.id,
            title=form.get("title", "").strip(),
            text=form.get("text", "").strip().replace("\r\n", "\n"),
            options=tuple(split_lines(form["options"])) if "options" in form else None,
            seats=parse_seats(form) or None,
            values={name: value for name in names if (value := form.get(name, "").strip())},
        )
        amended = await admin.execute(request, amendment)
        return see_other(f"/votes/{amended.id}", done=AWAITING_BLOCK)

    to = "/votes/{result.id}"
    yield operation_route(admin, f"{PROPOSAL_PATH}/withdraw", rpc_schemas.WithdrawProposal, to, AWAITING_BLOCK)
    yield operation_route(admin, f"{PROPOSAL_PATH}/endorse", rpc_schemas.EndorseAmendment, to, AWAITING_BLOCK)
    yield operation_route(
        admin, f"{PROPOSAL_PATH}/nominate", rpc_schemas.NominateCandidate, to, AWAITING_BLOCK, _parse_nomination
    )
    yield operation_route(
        admin, f"{PROPOSAL_PATH}/candidacy", rpc_schemas.AnswerNomination, to, AWAITING_BLOCK, _parse_answer
    )
    page = AdminPage(admin, f"{PROPOSAL_PATH}/amend", "admin/amendment.html", load)
    yield page.route(rpc_schemas.AmendProposal)
    yield page.form("", amend, rpc_schemas.AmendProposal)


def _parse_nomination(form: Form) -> rpc_schemas.NominateCandidate:
    return rpc_schemas.NominateCandidate(form["proposal"], form.get("member", ""))


def _parse_answer(form: Form) -> rpc_schemas.AnswerNomination:
    if form.get("answer") not in ("accept", "decline"):
        raise NodeError("Choose whether to accept or decline the nomination.")
    return rpc_schemas.AnswerNomination(form["proposal"], form["answer"] == "accept")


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
    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the member's proxies and elected offices."""
        context, proxies = admin.node.context, await admin.execute(request, rpc_schemas.GetProxies())

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            state, offices = context.require_membership().roster, operations.list_own_offices(context)
            return {
                "proxies": proxies,
                "holders": list_other_voters(GovernanceView(tx, context, catalog), context.member_id.hex()),
                "offices": offices,
                "is_senior_teller": TELLERS_OFFICE not in offices and context.member_id in state.tellers,
            }

        return build

    async def submit(request: web.Request, form: Form) -> web.StreamResponse:
        """Give or revoke a proxy, or resign from an office."""
        if "resign" in form:
            await admin.execute(request, rpc_schemas.ResignOffice(form["resign"]))
        elif "revoke" in form:
            await admin.execute(request, rpc_schemas.RevokeProxy())
        else:
            duration_ms = governance_parsing.parse_duration(form.get("duration", ""))
            await admin.execute(request, rpc_schemas.GiveProxy(form.get("member", ""), duration_ms))
        return see_other("/admin/proxy", done=AWAITING_BLOCK)

    page = AdminPage(admin, "/admin/proxy", "admin/proxy.html", load)
    yield page.route(rpc_schemas.GiveProxy)
    yield page.form("", submit, rpc_schemas.GiveProxy)
