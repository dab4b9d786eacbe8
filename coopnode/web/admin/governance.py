"""Admin forms for governance: propose, second, vote and comment."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import translate_message
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.governance import ballot_status
from coopnode.governance import parsing as governance_parsing
from coopnode.governance.members.rpc_schemas import ListApplications
from coopnode.governance.views import GovernanceView
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import effects
from coopnode.protocol.governance.statements import SECOND, decode_statement
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form, see_other
from coopnode.web.admin.proposal_forms import ProposalForm, ProposalForms

ABSTAIN = "abstain"
COMMON_FIELDS = ("title", "text", "window_more", "hidden", "review")
"""Fields shared by all proposal forms."""


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the governance form routes."""

    async def cast_ballot(request: web.Request, form: Form) -> web.StreamResponse:
        """Cast or change the member's ballot."""
        proposal_id = request.match_info["id"]
        proposal = await admin.run_operation("vote.show", proposal=proposal_id)
        choice = _parse_ballot(proposal, form)
        await admin.run_operation("vote.cast", proposal=proposal_id, choice=choice, why=form.get("why", "").strip())
        return _redirect_to_proposal(proposal_id, "voted")

    async def second_proposal(request: web.Request, _: Form) -> web.StreamResponse:
        """Second a proposal."""
        await admin.run_operation("vote.second", proposal=request.match_info["id"])
        return _redirect_to_proposal(request.match_info["id"], "seconded")

    async def post_comment(request: web.Request, form: Form) -> web.StreamResponse:
        """Comment on a proposal."""
        text = form.get("text", "").strip().replace("\r\n", "\n")
        if text:
            await admin.run_operation("vote.comment", proposal=request.match_info["id"], text=text)
        return _redirect_to_proposal(request.match_info["id"], "commented")

    async def show_proposal_form(request: web.Request) -> web.StreamResponse:
        """Show the form for one `kind` of proposal, with links to the others."""
        return await render(request, {"kind": request.query.get("kind", "")}, "")

    async def render(request: web.Request, form: Form, error_message: str) -> web.StreamResponse:
        applications = (await admin.node.execute(ListApplications())).applications

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            governance = GovernanceView(tx, admin.node.context, catalog)
            forms = ProposalForms(governance, applications, _can_appeal(admin.node.context))
            proposal_form = forms.get(form.get("kind", ""))
            rules = {rule["decision"]: rule["text"] for rule in governance.list_charter_rules()}
            values = {
                name: form.get(name, "") for name in (*COMMON_FIELDS, *(field.name for field in proposal_form.fields))
            }
            return {
                "kinds": forms.list_available(),
                "kind": proposal_form,
                "rule": rules.get(proposal_form.decision),
                "one": values,
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/new_proposal.html", build, status=400 if error_message else 200)

    async def submit_proposal(request: web.Request, form: Form) -> web.StreamResponse:
        """Submit a proposal."""
        applications = (await admin.node.execute(ListApplications())).applications

        def get_proposal_form(tx: Transaction) -> ProposalForm:
            context = admin.node.context
            return ProposalForms(GovernanceView(tx, context), applications, _can_appeal(context)).get(
                form.get("kind", "")
            )

        text = form.get("text", "").strip().replace("\r\n", "\n")
        arguments: dict[str, Any] = {"title": form.get("title", "").strip(), "text": text}
        arguments["hidden"] = form.get("hidden") == "1"
        try:
            if review := form.get("review", ""):
                arguments["review_ms"] = admin.node.context.env.now_ms() + governance_parsing.parse_duration(review)
            if window := form.get("window_more", ""):
                arguments["window_ms"] = governance_parsing.parse_duration(window)
            proposal = await admin.run_operation(
                "vote.propose", **arguments, **(await admin.node.read(get_proposal_form)).to_arguments(form)
            )
        except (NodeError, ProtocolError) as error:
            return await render(request, form, translate_message(error))
        return _redirect_to_proposal(proposal["id"], "proposed")

    yield admin.form_route("/admin/votes/{id:[0-9a-f]+}/ballot", cast_ballot)
    yield admin.form_route("/admin/votes/{id:[0-9a-f]+}/second", second_proposal)
    yield admin.form_route("/admin/votes/{id:[0-9a-f]+}/comment", post_comment)
    yield admin.page_route("/admin/propose", show_proposal_form)
    yield admin.form_route("/admin/propose", submit_proposal)


def get_participation(tx: Transaction, context: NodeContext, governance: GovernanceView, proposal_id: bytes) -> Json:
    """Return the member's participation in a proposal, for the ballot form. Raises NotFoundError."""
    proposal = next(
        (candidate for candidate in governance.list_proposals() if candidate.statement_id == proposal_id), None
    )
    if proposal is None:
        raise NotFoundError("Proposal not found.")
    details = governance.serialize_detail(proposal)
    choice, method, options = details["mine"]["choice"], details["method"], details["options"]
    own_ballots = [ballot for ballot in details["ballots"] if ballot["member"] == context.member_id.hex()]
    statements = (decode_statement(item.data) for item in tx.gossip_items.list_by_topic(proposal.statement_id))
    return {
        **details["mine"],
        "value": proposal.fields["effect"].get("name", ""),
        "proposed": proposal.member_id == context.member_id,
        "seconded": any(
            statement.kind == SECOND and statement.member_id == context.member_id for statement in statements
        ),
        "said": own_ballots[0]["choice"] if own_ballots and method == effects.MEDIAN else "",
        "why": own_ballots[0]["why"] if own_ballots else "",
        "places": _format_option_values(choice, method, len(options)),
        "receipt": ballot_status.get_ballot_status(tx, context, proposal.statement_id)["text"]
        if details["state"] == "open"
        else "",
    }


def _format_option_values(choice: Any, method: str, option_count: int) -> list[str]:
    """Return each option's input value: its score or rank."""
    if not isinstance(choice, list):
        return [""] * option_count
    if method == "ranked":
        return [str(choice.index(index) + 1) if index in choice else "" for index in range(option_count)]
    return [str(score) for score in choice] if len(choice) == option_count else [""] * option_count


def _parse_ballot(proposal: Json, form: Form) -> Any:
    """Parse the ballot form. Raises NodeError."""
    method, options, text = proposal["method"], proposal["options"], form.get("choice", "").strip()
    if method == "approval":
        chosen = sorted({int(value) for value in text.split() if value.isdecimal() and len(value) < 4})
        return chosen or ABSTAIN
    if not options:
        # A bare number is in the unit shown on the form.
        return text + form.get("unit", "")[:1] if re.fullmatch(r"[0-9]+([.,][0-9]+)?", text) else text
    values = [form.get(f"choice{index}", "").strip() for index in range(len(options))]
    if not all(value == "" or (value.isdecimal() and len(value) < 4) for value in values):
        raise NodeError("Enter whole numbers only.")
    if not any(values):
        return ABSTAIN
    if method != "ranked":
        return [int(value or 0) for value in values]
    ranks = {index: int(value) for index, value in enumerate(values) if value}
    if len(set(ranks.values())) < len(ranks):
        raise NodeError("Two options have the same rank. Give each a different number.")
    return sorted(ranks, key=lambda index: ranks[index])


def _can_appeal(context: NodeContext) -> bool:
    """Return whether this member's expulsion has passed but not yet taken effect."""
    polls = context.require_membership().roster.polls.values()
    expulsions = [poll for poll in polls if poll.effect["kind"] == "expel" and poll.enact_at_ms is not None]
    return any(poll.effect["member"] == context.member_id for poll in expulsions)


def _redirect_to_proposal(proposal_id: str, done: str) -> web.Response:
    return see_other(f"/votes/{proposal_id}", done=done)
