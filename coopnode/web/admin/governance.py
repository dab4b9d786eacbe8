"""Admin forms for governance: propose, second, vote and comment."""

from __future__ import annotations

import re
from collections.abc import Iterator

from aiohttp import web
from msgspec import Struct

from coopnode.catalog.queries import CatalogReader
from coopnode.common import regions
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import format_scaled
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.governance import ballot_status, rpc_schemas
from coopnode.governance import parsing as governance_parsing
from coopnode.governance.members.rpc_schemas import CallToReconvene, ListApplications
from coopnode.governance.parsing import BallotChoice
from coopnode.governance.procedure.views import serialize_procedure
from coopnode.governance.proposal_builder import list_own_expulsions
from coopnode.governance.rpc_schemas import ProposalProcedure
from coopnode.governance.views import GovernanceView
from coopnode.node.secret_polls import fetch_export_records
from coopnode.p2p.ballot_confirmation import confirm_ballots
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import effects
from coopnode.protocol.governance.effect_types import (
    get_parameter_name,
)
from coopnode.protocol.governance.statements import SECOND
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import parse_form
from coopnode.web.admin.pages import AdminPage, PageValues, operation_route
from coopnode.web.admin.procedure import list_other_voters
from coopnode.web.admin.proposal_forms import QUESTION_KIND, ProposalForm, ProposalForms
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.flash import PROPOSED, flash
from coopnode.web.rendering.headers import download_response

ABSTAIN = "abstain"
_COMMENTED = flash("commented", "Published to all members.")
_RECONVENE_CALLED = flash("reconvene_called", "You have called to reconvene. Keep your node running.")


class BallotForm(Struct, frozen=True):
    """The data that the ballot form shows for this member and one proposal."""

    status: rpc_schemas.BallotStatus
    is_proposer: bool
    has_seconded: bool
    parameter: str
    """The policy parameter that the proposal sets, if any."""
    number: str
    """The value entered in a numeric poll."""
    option_values: list[str]
    reason: str
    is_against_others: bool
    """Whether the ballot in an election has the box for voting against candidates checked."""
    procedure: ProposalProcedure
    nominees: list[tuple[str, str]]
    """(ID, name) of the members who can still be nominated."""


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the governance form routes."""

    async def cast_ballot(request: web.Request, form: Form) -> web.StreamResponse:
        """Cast or change the member's ballot."""
        proposal_id = request.match_info["id"]
        proposal = await admin.execute(request, rpc_schemas.GetProposal(proposal_id))
        choice = _parse_ballot(proposal, form)
        if form.get("against"):
            chosen = choice if isinstance(choice, list) else []
            choice = governance_parsing.reject_other_candidates(chosen, proposal.method, len(proposal.options))
        await admin.execute(request, rpc_schemas.CastBallot(proposal_id, choice, form.get("reason", "").strip()))
        await confirm_ballots(admin.node)
        return see_other(f"/votes/{proposal_id}")  # no flash message: the page says whether the ballot has arrived

    async def export_secret_poll(request: web.Request) -> web.StreamResponse:
        """Download a secret poll as a Belenios archive."""
        await fetch_export_records(admin.node, admin.node.forwarder, request.match_info["id"])
        export = await admin.execute(request, rpc_schemas.ExportSecretPoll(request.match_info["id"]))
        return download_response(export.archive, export.file_name, "application/x-tar")

    async def post_comment(request: web.Request, form: Form) -> web.StreamResponse:
        """Comment on a proposal."""
        text = form.get("text", "").strip().replace("\r\n", "\n")
        if text:
            await admin.execute(request, rpc_schemas.CommentOnProposal(request.match_info["id"], text))
        return see_other(f"/votes/{request.match_info['id']}", done=_COMMENTED)

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the form for one `kind` of proposal, with links to the others."""
        form = form or {name: request.query.get(name, "") for name in ("kind", "application")} | {
            "time_zone": admin.node.context.config.time_zone
        }
        applications = (await admin.execute(request, ListApplications())).applications

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            governance = GovernanceView(tx, admin.node.context, catalog)
            forms = ProposalForms(governance, applications, can_appeal=bool(list_own_expulsions(admin.node.context)))
            proposal_form = forms.get(form.get("kind", ""))
            charter_rules = governance.list_charter_rules(is_yes_no=proposal_form.is_yes_no)
            rules = {rule.decision: rule.text for rule in charter_rules}
            return {
                "kinds": forms.list_available(),
                "kind": proposal_form,
                "rule": rules.get(proposal_form.decision),
                "form": form,
                "time_zones": [name for name, _label in regions.list_time_zones()],
            }

        return build

    async def submit_proposal(request: web.Request, form: Form) -> web.StreamResponse:
        """Submit a proposal."""
        applications = (await admin.execute(request, ListApplications())).applications

        def get_proposal_form(tx: Transaction) -> ProposalForm:
            context = admin.node.context
            return ProposalForms(
                GovernanceView(tx, context), applications, can_appeal=bool(list_own_expulsions(context))
            ).require(form.get("kind", QUESTION_KIND))

        try:
            review, voting_period = form.get("review", ""), form.get("voting_period", "").strip()
            review_ms = admin.node.context.env.now_ms() + governance_parsing.parse_duration(review) if review else 0
            window_ms = governance_parsing.parse_duration(voting_period) if voting_period else None
            question = (await admin.node.read(get_proposal_form)).parse(form)
            proposal = await admin.execute(
                request,
                parse_form(
                    rpc_schemas.CreateProposal,
                    form,
                    effect=question.effect,
                    method=question.method,
                    options=question.options,
                    seats=question.seats,
                    window_ms=window_ms,
                    secret={"secret": True, "open": False}.get(form.get("ballots", "")),
                    review_ms=review_ms,
                ),
            )
        except ProtocolError as error:
            raise InvalidInputError(str(error)) from error
        return see_other(f"/votes/{proposal.id}", done=PROPOSED)

    yield admin.form_route("/admin/votes/{id:[0-9a-f]+}/ballot", cast_ballot, rpc_schemas.CastBallot)
    path, to = "/admin/votes/{proposal:[0-9a-f]+}", "/votes/{proposal}"
    yield operation_route(
        admin, f"{path}/second", rpc_schemas.SecondProposal, to, flash("seconded", "You seconded the proposal.")
    )
    yield operation_route(admin, f"{path}/outcome", rpc_schemas.ConcludeProposal, to, _COMMENTED)
    yield operation_route(admin, "/admin/reconvene", CallToReconvene, "/admin", _RECONVENE_CALLED)
    page = AdminPage(admin, "/admin/propose", "admin/new_proposal.html", load)
    yield page.route(rpc_schemas.CreateProposal)
    yield page.form("", submit_proposal, rpc_schemas.CreateProposal)
    yield admin.form_route("/admin/votes/{id:[0-9a-f]+}/comment", post_comment, rpc_schemas.CommentOnProposal)
    yield admin.page_route("/admin/votes/{id:[0-9a-f]+}/export", export_secret_poll, rpc_schemas.ExportSecretPoll)


def build_ballot_form(
    tx: Transaction, context: NodeContext, governance: GovernanceView, proposal_id: bytes
) -> BallotForm:
    """Return the values for a proposal's ballot form. Raises NotFoundError."""
    proposal = governance.require_proposal(proposal_id)
    details, status = governance.serialize_detail(proposal), ballot_status.get_ballot_status(tx, context, proposal_id)
    in_person = (ballot for ballot in details.ballots if ballot.proxy_holder is None)
    own_ballot = next((ballot for ballot in in_person if ballot.member == context.member_id.hex()), None)
    parameter = get_parameter_name(proposal.effect)
    number = own_ballot.choice if own_ballot and details.method == effects.MEDIAN else ""
    if number and isinstance(status.choice, int) and parameter.endswith("_bp"):
        number = format_scaled(status.choice, 2)  # the field's label has the percent sign
    statements = tx.gossip_items.list_statements(proposal_id)
    procedure = serialize_procedure(tx, context, governance, proposal)
    candidates = (candidate.member for candidate in procedure.candidates)
    choice = status.choice if isinstance(status.choice, list) else None
    rejecting = governance_parsing.reject_other_candidates([], details.method, len(details.options))
    return BallotForm(
        is_against_others=choice is not None and (choice[-1:] if details.method == "ranked" else choice) == rejecting,
        procedure=procedure,
        nominees=list_other_voters(governance, *candidates) if procedure.can_nominate else [],
        status=status,
        is_proposer=proposal.member_id == context.member_id,
        has_seconded=any(
            statement.kind == SECOND and statement.member_id == context.member_id for statement in statements
        ),
        parameter=parameter,
        number=number,
        option_values=_format_option_values(status.choice, details.method, len(details.options)),
        reason=own_ballot.reason if own_ballot else "",
    )


def _format_option_values(choice: BallotChoice | None, method: str, option_count: int) -> list[str]:
    """Return the score or rank that a ballot gives each option, as text to prefill the ballot form."""
    if not isinstance(choice, list):
        return [""] * option_count
    if method == "ranked":
        return [str(choice.index(index) + 1) if index in choice else "" for index in range(option_count)]
    return [str(score) for score in choice] if len(choice) == option_count else [""] * option_count


def _parse_ballot(proposal: rpc_schemas.ProposalView, form: Form) -> BallotChoice:
    """Parse the ballot form. Raises NodeError."""
    method, options, text = proposal.method, proposal.options, form.get("choice", "").strip()
    if method == "approval":
        chosen = sorted({int(value) for value in text.split() if value.isdecimal() and len(value) < 4})
        return chosen or ABSTAIN
    if proposal.secrecy.values and text.isdecimal() and len(text) < 20:
        return int(text)  # from a list, in the parameter's own unit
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
