"""Convert user input for a proposal (names, formatted values) into protocol IDs and numbers.

Omitted fields are derived from the proposal's effect (what it does if it passes): an election's options are its
candidates, and a numeric vote uses the median. Nothing is signed here.
"""

from __future__ import annotations

from functools import partial
from operator import attrgetter
from typing import Any

import msgspec

from coopnode.common import i18n
from coopnode.common.branding import BRANDING_PARAMETER, parse_branding
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.features import find_parameter_owner
from coopnode.common.money import format_minor, parse_money
from coopnode.node.catalog import member_names
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import labels, parsing, proposal_checks, rpc_schemas
from coopnode.node.governance.offices import list_passed_proposals
from coopnode.node.governance.procedure import schedule
from coopnode.node.governance.rpc_schemas import CreateProposal, ProposalEffect
from coopnode.node.governance.service import ProposalDraft
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import effects, parameters, statements
from coopnode.protocol.governance.charter import ELECTION, RULE_FIELDS
from coopnode.protocol.governance.effect_types import Effect, OfficeElection, Spending
from coopnode.protocol.governance.parameters import CATEGORY_PREFIX, CRITERION_PREFIX, PARAMETERS, SHARE_PRICE
from coopnode.protocol.governance.secret_ballots import secrecy
from coopnode.protocol.governance.statements import SignedStatement

ROSTER_COMMAND = "coopnode coop roster"
APPLICATIONS_COMMAND = "coopnode coop applications"
MAX_OPTION_BYTES = 100


def resolve_member(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Return the ID of a current or former member. Raises NotFoundError or InvalidInputError."""
    return member_names.resolve_member(text, _load_member_names(tx, context).items(), ROSTER_COMMAND)


def resolve_member_or_applicant(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Return the ID of a member or applicant. Raises NotFoundError or InvalidInputError."""
    return member_names.resolve_member(text, _names_by_id(tx, context).items(), ROSTER_COMMAND)


def get_display_name(tx: Transaction, context: NodeContext, member_id: bytes) -> str:
    """Return the name of a member or applicant."""
    return _names_by_id(tx, context).get(member_id, member_id.hex())


def _names_by_id(tx: Transaction, context: NodeContext) -> dict[bytes, str]:
    applicants = {application.member_id: application.fields["name"] for application in get_pending_applications(tx)}
    return applicants | _load_member_names(tx, context)


def _load_member_names(tx: Transaction, context: NodeContext) -> dict[bytes, str]:
    catalog = CatalogReader(tx, context)
    return {member_id: catalog.get_member_name(member_id) for member_id in context.require_state().members}


def get_pending_applications(tx: Transaction) -> list[SignedStatement]:
    """Return the latest pending application of each applicant."""
    applications = tx.gossip_items.list_statements(statements.APPLICATION.encode())
    latest = {application.member_id: application for application in sorted(applications, key=attrgetter("order"))}
    return sorted(latest.values(), key=lambda entry: (entry.fields["name"].casefold(), entry.member_id))


def build_draft(tx: Transaction, context: NodeContext, request: CreateProposal) -> ProposalDraft:
    """Return the proposal to sign, deriving omitted fields from what it proposes. Raises NodeError."""
    proposal_checks.check_title(request.title)
    try:
        effect = _build_effect(tx, context, request.effect)
    except (ValueError, KeyError) as error:
        raise InvalidInputError(
            "Invalid proposal effect. See the API reference for the supported effects and their fields."
        ) from error
    proposal_checks.check_effect(context.require_state(), effect)
    method = request.method
    options = request.options
    seats = request.seats
    if effect["kind"] == "elect":
        if options:
            raise InvalidInputError("Options cannot be used in an election: the candidates are the options.")
        names = context.get_trading_names(tx)
        options = tuple(_truncate_option(names.get_name(candidate)) for candidate in effect["candidates"])
        method = method or _default_election_method(context, request)
        seats = seats or _default_seats(context, effect)
        assert isinstance(request.effect, rpc_schemas.ElectEffect), "it was built from one"
        if _should_replace(tx, context, effect["office"], seats, requested=request.effect.replace):
            effect["replace"] = True
    if not method:
        if effect["kind"] == "set_by_median":
            method = effects.MEDIAN
        elif options:
            method = "approval"
        else:
            method = "yes_no"
    if method not in (effects.MOTION, effects.MEDIAN):
        proposal_checks.check_options(method, request.options)
    elif seats > 1 and not options:
        raise InvalidInputError("A vote without options or candidates cannot fill {seats} seats.", seats=seats)
    window_ms = request.window_ms
    if request.closes and window_ms is not None:
        raise InvalidInputError("Enter either a voting period or a closing time, not both.")
    if request.closes and not schedule.is_date(request.closes):
        window_ms = parsing.parse_duration(request.closes)
    return ProposalDraft(
        title=request.title,
        text=request.text,
        effect=effect,
        method=method,
        options=options,
        seats=seats or 1,
        window_ms=window_ms,
        dates=_parse_dates(request, context.env.now_ms()),
        is_hidden=request.hidden,
        is_secret=request.secret,
        review_ms=request.review_ms,
    )


def _parse_dates(request: CreateProposal, now_ms: int) -> dict[str, Any]:
    """Return the proposal fields for the requested dates. A zone that either date names also applies to the other."""
    dates: dict[str, Any] = {}
    zone = request.time_zone
    texts = {"opens_ms": request.opens, "closes_ms": request.closes}
    for name in sorted(texts, key=lambda name: -len(texts[name])):  # The one with a zone first.
        if schedule.is_date(texts[name]):
            dates[name], zone = schedule.parse_moment(texts[name], zone)
    if request.opens and "opens_ms" not in dates:
        dates["opens_ms"] = now_ms + parsing.parse_duration(request.opens)
    if zone:
        schedule.require_zone(zone)
        dates["time_zone"] = zone
    return dates


def _find_payee(tx: Transaction, context: NodeContext, recipient: str) -> bytes | None:
    """Return the current member whose name or ID is an expense's recipient. Raises InvalidInputError if several."""
    catalog = CatalogReader(tx, context)
    query = parsing.normalize_option(recipient)
    matches = [
        member_id
        for member_id in context.require_state().current
        if query in (parsing.normalize_option(catalog.get_member_name(member_id)), member_id.hex())
    ]
    if len(matches) > 1:
        raise InvalidInputError("Several members are named '{name}'. Specify the payee.", name=recipient)
    return next(iter(matches), None)


def _build_effect(tx: Transaction, context: NodeContext, requested: ProposalEffect) -> Effect:
    """Return what a proposal does if it passes, in protocol form (protocol/spec/voting.md)."""
    resolve = partial(resolve_member, tx, context)
    state = context.require_state()
    match requested:
        case rpc_schemas.ResolveEffect():
            return {"kind": "resolve"}
        case rpc_schemas.SetPolicyEffect(name, value):
            name = _require_parameter(context, name)
            if name == SHARE_PRICE:
                value = format_minor(*parse_money(str(value), context.config.currency))
            value = parse_parameter_value(name, value) if isinstance(value, str) else value
            return {"kind": "set_parameter", "name": name, "value": value}
        case rpc_schemas.MedianEffect(name):
            return {"kind": "set_by_median", "name": _require_parameter(context, name)}
        case rpc_schemas.RuleEffect(decision, rule):
            if not isinstance(rule, list):  # unspecified fields keep their values
                changes = msgspec.to_builtins(rule)
                row = state.charter[decision].to_row()
                rule = [changes.get(name, value) for (name, _), value in zip(RULE_FIELDS, row, strict=True)]
            return {"kind": "set_rule", "decision": decision, "rule": rule}
        case rpc_schemas.ElectEffect(office, names, term_ms):
            candidates = [resolve_candidate(tx, context, name) for name in names]
            return {
                "kind": "elect",
                "office": _parse_elected_office(office),
                "candidates": candidates,
                "term_ms": term_ms,
            }
        case rpc_schemas.RecallEffect(member):
            office = _find_sole_office(context, resolve(member)) if requested.office is None else requested.office
            return {"kind": "recall", "member": resolve(member), "office": parse_office(office)}
        case rpc_schemas.SpendEffect(amount_minor, currency, to, payee):
            spending = Spending(kind="spend", amount_minor=amount_minor, currency=currency, to=to)
            payee_id = _find_payee(tx, context, to) if payee is None else resolve(payee)
            return spending if payee_id is None else spending | {"payee": payee_id}
        case rpc_schemas.AdmitEffect(applicant):
            return {"kind": "admit", "application": _resolve_application(tx, applicant)}
        case rpc_schemas.SuspendEffect(member, for_ms):
            return {"kind": "suspend", "member": resolve(member), "for_ms": for_ms}
        case rpc_schemas.ExpelEffect(member):
            return {"kind": "expel", "member": resolve(member)}
        case rpc_schemas.ReinstateEffect(member):
            return {"kind": "reinstate", "member": resolve(member)}
        case rpc_schemas.AppealEffect(poll):
            return {"kind": "appeal", "poll": _find_own_expulsion(context) if poll is None else bytes.fromhex(poll)}
        case rpc_schemas.RekeyEffect(text, owner):
            member_id, statement = (
                _resolve_key_claim(context, text) if owner is None else (resolve(owner), bytes.fromhex(text))
            )
            if member_id == context.member_id:
                # That would pass unopposed, so anyone who may vote for this shop could take it over.
                raise InvalidInputError(
                    "You cannot propose a key for your own shop. Run `coopnode recover --lost-sheet`."
                )
            return {"kind": "rekey", "member": member_id, "statement": statement}


def _require_parameter(context: NodeContext, text: str) -> str:
    name = resolve_parameter_name(context, text)
    proposal_checks.check_parameter_name(context.require_state(), name)
    return name


def _default_election_method(context: NodeContext, request: CreateProposal) -> str:
    """Return approval for an election that will be secret, because ranked ballots cannot be."""
    state = context.require_state()
    is_wanted = secrecy.is_secrecy_expected(state, ELECTION, request.secret)
    is_secret = request.secret or (is_wanted and secrecy.is_large_enough(state, len(state.active)))
    return "approval" if is_secret else "ranked"


def _default_seats(context: NodeContext, fields: OfficeElection) -> int:
    if fields["office"] != effects.TELLERS_OFFICE:
        return 1
    return min(len(fields["candidates"]), parameters.get_int_parameter(context.require_state().policy, "teller_seats"))


def _should_replace(tx: Transaction, context: NodeContext, office: str, seats: int, *, requested: bool | None) -> bool:
    """Return whether an election needs the field `replace`. Raises InvalidInputError if the rules forbid a request."""
    state = context.require_state()
    if office == effects.TELLERS_OFFICE:
        if requested is False:
            raise InvalidInputError("An election of tellers always replaces the elected ones.")
        return False
    if state.rules_version < effects.REPLACE_SINCE_VERSION:
        if requested:
            raise InvalidInputError("Under rules version 1, an election replaces nobody. Propose a recall as well.")
        return False
    if requested is not None:
        return requested
    # A by-election, as for a vacancy on a board, fills fewer seats than the office has.
    holder_count = len(state.offices.get(office, ()))
    elected_counts = [
        len(outcome.chosen)
        for proposal, outcome in list_passed_proposals(tx, context.require_coop())
        if (effect := proposal.effect)["kind"] == "elect"
        and effect["office"] == office
        and outcome.time_ms + effect["term_ms"] > state.time_ms
    ]
    return holder_count > 0 and seats >= max([holder_count, *elected_counts])


def _resolve_application(tx: Transaction, text: str) -> bytes:
    """Find an application by the applicant's name or ID."""
    pending = get_pending_applications(tx)
    applicant = member_names.resolve_member(
        text, [(application.member_id, application.fields["name"]) for application in pending], APPLICATIONS_COMMAND
    )
    return next(application.signed.to_bytes() for application in pending if application.member_id == applicant)


def _resolve_key_claim(context: NodeContext, text: str) -> tuple[bytes, bytes]:
    """Return the member ID and signed key change in a request for a new key. Raises NodeError or InvalidInputError."""
    claim = keystore.parse_claim(text)
    for entry in context.require_state().members.values():
        if entry.identity_id == claim.prev and entry.is_current:
            return entry.member_id, claim.signed.to_bytes()
    raise InvalidInputError(
        "This key claim does not match any identity on the co-op's roster. The member has since rotated their "
        "key, or the claim is for another co-op. Ask the sender for a new one."
    )


def list_own_expulsions(context: NodeContext) -> list[bytes]:
    """Return the IDs of the polls that decided to expel this member and can still be appealed."""
    return [
        poll.poll_id
        for poll in context.require_state().polls.values()
        if poll.effect["kind"] == "expel"
        and poll.effect["member"] == context.member_id
        and poll.enact_at_ms is not None
    ]


def _find_own_expulsion(context: NodeContext) -> bytes:
    poll_ids = list_own_expulsions(context)
    if not poll_ids:
        raise NodeError("There is nothing to appeal: no vote has decided to expel you.")
    return poll_ids[0]


def _find_sole_office(context: NodeContext, member_id: bytes) -> str:
    """Return the only elected office that a member holds. Raises InvalidInputError for none or several."""
    state = context.require_state()
    offices = [name for name, holders in state.offices.items() if member_id in dict(holders)]
    offices += [effects.TELLERS_OFFICE] if member_id in state.elected else []
    if not offices:
        raise InvalidInputError("This member holds no office. Run `coopnode coop tellers` to see the officeholders.")
    if len(offices) > 1:
        raise InvalidInputError(
            "This member holds {count} offices: specify which one. Run `coopnode coop tellers` to see the "
            "officeholders.",
            count=len(offices),
        )
    return offices[0]


def resolve_parameter_name(context: NodeContext, text: str) -> str:
    """Return a policy parameter's full name: `fee_bp` for "fee", `criterion_local` for "local"."""
    normalized = text.strip().lower().replace(" ", "_").replace("-", "_")
    parameter_names = [*PARAMETERS, *context.require_state().policy_entries]
    candidates = text, normalized, f"{normalized}_bp", f"{normalized}_ms", CRITERION_PREFIX + normalized
    return next((candidate for candidate in candidates if candidate in parameter_names), text)


def parse_parameter_value(name: str, text: str) -> int | str:
    """Parse user input for a policy parameter. Raises InvalidInputError."""
    if name == BRANDING_PARAMETER:
        return parse_branding(text).to_policy_value()
    has_choices = name in PARAMETERS and PARAMETERS[name].choices
    if has_choices or name.startswith((CATEGORY_PREFIX, CRITERION_PREFIX, SHARE_PRICE)):
        return text
    return text if find_parameter_owner(name) else parsing.parse_policy_value(name, text)


def resolve_candidate(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Return a candidate's ID. Raises InvalidInputError if they are not eligible."""
    member_id = resolve_member(tx, context, text)
    if not context.require_state().is_active(member_id):
        raise InvalidInputError(
            "{name} currently has no voting rights and cannot hold an office.",
            name=get_display_name(tx, context, member_id),
        )
    return member_id


def _truncate_option(name: str) -> str:
    """Truncate a name to the size limit of a ballot option, at a character boundary."""
    return name.encode()[:MAX_OPTION_BYTES].decode(errors="ignore")


def _parse_elected_office(text: str) -> str:
    """Return the office that an election fills. One with powers is recognized in any case: "Treasurer" has them too.

    Raises InvalidInputError for a translation of such an office, which would look like it but lack its powers.
    """
    name = parse_office(text.strip().lower())
    if name in labels.OFFICE_LABELS:
        return name
    for language in i18n.LANGUAGES:
        with i18n.use_locale(language):
            offices = {label.translate().lower(): office for office, label in labels.OFFICE_LABELS.items()}
        if name in offices:
            raise InvalidInputError(
                "'{name}' means the office '{office}'. Choose that, or another name.", name=text, office=offices[name]
            )
    return text


def parse_office(text: str) -> str:
    """Return the name under which an office is recorded. One holder of the office `tellers` is called a teller."""
    return effects.TELLERS_OFFICE if text.strip().lower() == "teller" else text
