"""Admin forms for governance: propose, second, amend, nominate, vote, comment, resign and vote by proxy."""

from __future__ import annotations

import re
from collections.abc import Iterator

from aiohttp import web
from msgspec import Struct
from msgspec.structs import asdict

from coopnode.common import regions
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import _, format_scaled
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import ballot_status, rpc_schemas
from coopnode.node.governance import parsing as governance_parsing
from coopnode.node.governance.members.rpc_schemas import ListApplications
from coopnode.node.governance.parsing import BallotChoice
from coopnode.node.governance.procedure import operations
from coopnode.node.governance.procedure import rpc_schemas as procedure_schemas
from coopnode.node.governance.procedure.views import serialize_procedure
from coopnode.node.governance.proposal_builder import list_own_expulsions
from coopnode.node.governance.rpc_schemas import ProposalProcedure
from coopnode.node.governance.views import GovernanceView
from coopnode.node.p2p.ballot_confirmation import confirm_ballots
from coopnode.node.runtime.ballot_catch_up import fetch_export_records
from coopnode.node.server.headers import download_response
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import effects
from coopnode.protocol.governance.effect_types import get_parameter_name
from coopnode.protocol.governance.effects import TELLERS_OFFICE
from coopnode.protocol.governance.statements import SECOND
from coopnode.shop.governance.admin.proposal_forms import (
    QUESTION_KIND,
    ProposalForm,
    ProposalForms,
    parse_seats,
    split_lines,
)
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues, operation_route
from coopnode.shop.site.flash import AWAITING_BLOCK, PROPOSED, flash
from coopnode.shop.site.redirects import see_other

ABSTAIN = "abstain"
_COMMENTED = flash("commented", "Published to all members.")
PROPOSAL_PATH = "/admin/votes/{proposal:[0-9a-f]+}"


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
        reason = form.get("reason", "").strip()
        await admin.execute(request, rpc_schemas.CastBallot(proposal_id, choice, reason, is_final="final" in form))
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
            can_appeal = bool(list_own_expulsions(admin.node.context))
            forms = ProposalForms(GovernanceView(tx, admin.node.context), applications, can_appeal)
            return forms.require(form.get("kind", QUESTION_KIND))

        try:
            review = form.get("review", "")
            voting_period = form.get("voting_period", "").strip()
            review_ms = admin.node.context.env.now_ms() + governance_parsing.parse_duration(review) if review else 0
            window_ms = governance_parsing.parse_duration(voting_period) if voting_period else None
            question = asdict((await admin.node.read(get_proposal_form)).parse(form))
            secret = {"secret": True, "open": False}.get(form.get("ballots", ""))
            operation = parse_form(
                rpc_schemas.CreateProposal, form, **question, window_ms=window_ms, secret=secret, review_ms=review_ms
            )
            proposal = await admin.execute(request, operation)
        except ProtocolError as error:
            raise InvalidInputError(str(error)) from error
        return see_other(f"/votes/{proposal.id}", done=PROPOSED)

    yield admin.form_route("/admin/votes/{id:[0-9a-f]+}/ballot", cast_ballot, rpc_schemas.CastBallot)
    path = PROPOSAL_PATH
    to = "/votes/{proposal}"
    yield operation_route(
        admin, f"{path}/second", rpc_schemas.SecondProposal, to, flash("seconded", "You seconded the proposal.")
    )
    yield operation_route(admin, f"{path}/outcome", rpc_schemas.ConcludeProposal, to, _COMMENTED)
    page = AdminPage(admin, "/admin/propose", "admin/new_proposal.html", load)
    yield page.route(rpc_schemas.CreateProposal)
    yield page.form("", submit_proposal, rpc_schemas.CreateProposal)
    yield admin.form_route("/admin/votes/{id:[0-9a-f]+}/comment", post_comment, rpc_schemas.CommentOnProposal)
    yield admin.page_route("/admin/votes/{id:[0-9a-f]+}/export", export_secret_poll, rpc_schemas.ExportSecretPoll)
    yield from _create_procedure_routes(admin)
    yield from _create_member_routes(admin)


def build_ballot_form(
    tx: Transaction, context: NodeContext, governance: GovernanceView, proposal_id: bytes
) -> BallotForm:
    """Return the values for a proposal's ballot form. Raises NotFoundError."""
    proposal = governance.require_proposal(proposal_id)
    details = governance.serialize_detail(proposal)
    status = ballot_status.get_ballot_status(tx, context, proposal_id)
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
    method = proposal.method
    options = proposal.options
    text = form.get("choice", "").strip()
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


def list_other_voters(governance: GovernanceView, *excluded: str) -> list[tuple[str, str]]:
    """Return (ID, name) for the active members whose IDs are not `excluded`, by name."""
    members = (entry for entry in governance.list_roster() if entry.status == "active" and entry.member not in excluded)
    return sorted(((entry.member, entry.name) for entry in members), key=lambda pair: pair[1].casefold())


def _create_procedure_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the form for an amendment, filled in with the current wording."""
        proposal = await admin.execute(request, rpc_schemas.GetProposal(request.match_info["proposal"]))
        current = {"title": proposal.title, "text": proposal.text, "options": "\n".join(proposal.options)}
        return {
            "proposal": proposal,
            "form": {**current, "seats": str(proposal.seats), **form},
            "value_labels": _get_value_labels(proposal.effect.kind),
        }

    async def amend(request: web.Request, form: Form) -> web.StreamResponse:
        """Move an amendment."""
        proposal = await admin.execute(request, rpc_schemas.GetProposal(request.match_info["proposal"]))
        names = operations.AMENDABLE_VALUES.get(proposal.effect.kind, ())
        amendment = procedure_schemas.AmendProposal(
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
    yield operation_route(admin, f"{PROPOSAL_PATH}/withdraw", procedure_schemas.WithdrawProposal, to, AWAITING_BLOCK)
    yield operation_route(admin, f"{PROPOSAL_PATH}/endorse", procedure_schemas.EndorseAmendment, to, AWAITING_BLOCK)
    yield operation_route(
        admin, f"{PROPOSAL_PATH}/nominate", procedure_schemas.NominateCandidate, to, AWAITING_BLOCK, _parse_nomination
    )
    yield operation_route(
        admin, f"{PROPOSAL_PATH}/candidacy", procedure_schemas.AnswerNomination, to, AWAITING_BLOCK, _parse_answer
    )
    page = AdminPage(admin, f"{PROPOSAL_PATH}/amend", "admin/amendment.html", load)
    yield page.route(procedure_schemas.AmendProposal)
    yield page.form("", amend, procedure_schemas.AmendProposal)


def _parse_nomination(form: Form) -> procedure_schemas.NominateCandidate:
    return procedure_schemas.NominateCandidate(form["proposal"], form.get("member", ""))


def _parse_answer(form: Form) -> procedure_schemas.AnswerNomination:
    if form.get("answer") not in ("accept", "decline"):
        raise NodeError("Choose whether to accept or decline the nomination.")
    return procedure_schemas.AnswerNomination(form["proposal"], form["answer"] == "accept")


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
        context = admin.node.context
        proxies = await admin.execute(request, procedure_schemas.GetProxies())

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            state = context.require_state()
            offices = operations.list_own_offices(context)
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
            await admin.execute(request, procedure_schemas.ResignOffice(form["resign"]))
        elif "revoke" in form:
            await admin.execute(request, procedure_schemas.RevokeProxy())
        else:
            duration_ms = governance_parsing.parse_duration(form.get("duration", ""))
            await admin.execute(request, procedure_schemas.GiveProxy(form.get("member", ""), duration_ms))
        return see_other("/admin/proxy", done=AWAITING_BLOCK)

    page = AdminPage(admin, "/admin/proxy", "admin/proxy.html", load)
    yield page.route(procedure_schemas.RevokeProxy)
    yield page.form("", submit, procedure_schemas.RevokeProxy)
