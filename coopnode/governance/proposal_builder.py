"""Convert user input for a proposal (names, formatted values) into protocol IDs and numbers.

Omitted fields are derived from the effect: an election's options are its candidates, and a numeric vote uses the
median. Nothing is signed here.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from coopnode.catalog import member_names
from coopnode.catalog.member_names import MemberNames
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.core import keystore
from coopnode.core.context import NodeContext
from coopnode.governance import labels, parsing
from coopnode.protocol.governance import effects, parameters, statements
from coopnode.protocol.governance.parameters import CRITERION_PREFIX, PARAMETERS
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.storage import Transaction

ROSTER_COMMAND = "coopnode coop roster"
APPLICATIONS_COMMAND = "coopnode coop applications"
MAX_OPTION_BYTES = 100


def resolve_member(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Return the ID of a current or former member. Raises NotFoundError or InvalidInputError."""
    catalog = CatalogReader(tx, context)
    candidates = [
        (member_id, catalog.get_member_name(member_id)) for member_id in context.require_membership().roster.members
    ]
    return member_names.resolve_member(text, candidates, ROSTER_COMMAND)


def resolve_member_or_applicant(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Return the ID of a member or applicant. Raises NotFoundError or InvalidInputError."""
    return member_names.resolve_member(text, _names_by_id(tx, context).items(), ROSTER_COMMAND)


def get_display_name(tx: Transaction, context: NodeContext, member_id: bytes) -> str:
    """Return the name of a member or applicant."""
    return _names_by_id(tx, context).get(member_id, member_id.hex())


def _names_by_id(tx: Transaction, context: NodeContext) -> dict[bytes, str]:
    catalog = CatalogReader(tx, context)
    applicants = {application.member_id: application.fields["name"] for application in get_pending_applications(tx)}
    return applicants | {
        member_id: catalog.get_member_name(member_id) for member_id in context.require_membership().roster.members
    }


def get_pending_applications(tx: Transaction) -> list[SignedStatement]:
    """Return the latest pending application of each applicant."""
    applications = (
        statements.decode_statement(item.data)
        for item in tx.gossip_items.list_by_topic(statements.APPLICATION.encode())
    )
    latest = {
        application.member_id: application
        for application in sorted(applications, key=lambda application: application.order)
    }
    return sorted(
        latest.values(), key=lambda application: (application.fields["name"].casefold(), application.member_id)
    )


def build_effect(tx: Transaction, context: NodeContext, requested: Json) -> dict[str, Any]:
    """Return an effect in protocol form (protocol/spec/voting.md). Raises InvalidInputError or NotFoundError."""
    effect = dict(requested)
    try:
        if effect["kind"] == "rekey" and "member" not in effect:
            effect["member"], effect["statement"] = _resolve_key_claim(context, effect["statement"])
        elif "member" in effect:
            effect["member"] = resolve_member(tx, context, effect["member"])
        if "candidates" in effect:
            effect["candidates"] = [_resolve_candidate(tx, context, candidate) for candidate in effect["candidates"]]
        if effect["kind"] == "admit":
            effect["application"] = _resolve_application(tx, effect["application"])
        if effect["kind"] == "appeal":
            effect["poll"] = _find_own_expulsion(context) if "poll" not in effect else bytes.fromhex(effect["poll"])
        if effect["kind"] in ("set_parameter", "set_by_median"):
            effect["name"] = _resolve_parameter_name(context, effect["name"])
        if effect["kind"] == "set_parameter" and isinstance(effect["value"], str):
            effect["value"] = _parse_parameter_value(effect["name"], effect["value"])
        if effect["kind"] == "set_parameter":
            _check_parameter_range(context, effect["name"], effect["value"])
        if effect["kind"] == "recall":
            effect.setdefault("office", _find_sole_office(context, effect["member"]))
        if effect["kind"] == "set_rule" and isinstance(effect["rule"], dict):
            current_rule = context.require_membership().roster.charter[effect["decision"]]
            effect["rule"] = replace(current_rule, **effect["rule"]).to_row()  # unspecified fields keep their values
        if isinstance(effect.get("statement"), str):
            effect["statement"] = bytes.fromhex(effect["statement"])
    except (TypeError, ValueError, KeyError, AttributeError) as error:
        raise InvalidInputError(
            "Invalid proposal effect. See the API reference for the supported effects and their fields."
        ) from error
    return effect


def apply_proposal_defaults(tx: Transaction, context: NodeContext, requested: Json) -> Json:
    """Return the proposal's fields, deriving omitted ones from its effect."""
    proposal = dict(requested)
    effect_kind, fields = proposal["effect"]["kind"], proposal["effect"]
    if effect_kind == "elect":
        member_names = MemberNames(CatalogReader(tx, context), context.require_membership().roster)
        proposal["options"] = [_truncate_option(member_names.get_name(candidate)) for candidate in fields["candidates"]]
        proposal["method"] = proposal["method"] or "ranked"
        proposal["seats"] = proposal["seats"] or _default_seats(context, fields)
    if not proposal["method"]:
        proposal["method"] = (
            "number" if effect_kind == "set_by_median" else "approval" if proposal["options"] else "yes_no"
        )
    proposal["seats"] = proposal["seats"] or 1
    return proposal


def _default_seats(context: NodeContext, fields: dict[str, Any]) -> int:
    if fields["office"] != effects.TELLERS_OFFICE:
        return 1
    return min(
        len(fields["candidates"]),
        parameters.get_int_parameter(context.require_membership().roster.policy, "teller_seats"),
    )


def _resolve_application(tx: Transaction, text: str) -> bytes:
    """Find an application by the applicant's name or ID."""
    pending = get_pending_applications(tx)
    applicant = member_names.resolve_member(
        text, [(application.member_id, application.fields["name"]) for application in pending], APPLICATIONS_COMMAND
    )
    return next(application.signed.to_bytes() for application in pending if application.member_id == applicant)


def _resolve_key_claim(context: NodeContext, line: str) -> tuple[bytes, bytes]:
    """Return the member ID and identity statement of a key claim. Raises NodeError or InvalidInputError."""
    claim = keystore.parse_claim(line)
    for entry in context.require_membership().roster.members.values():
        if entry.identity_id == claim.prev and entry.is_current:
            return entry.member_id, claim.signed.to_bytes()
    raise InvalidInputError(
        "This key claim does not match any identity on the co-op's roster. The member has since rotated their "
        "key, or the claim is for another co-op. Ask the sender for a new one."
    )


def _find_own_expulsion(context: NodeContext) -> bytes:
    """Return the ID of the passed poll to expel this member that is not yet in force."""
    for poll in context.require_membership().roster.polls.values():
        if (
            poll.effect["kind"] == "expel"
            and poll.effect["member"] == context.member_id
            and poll.enact_at_ms is not None
        ):
            return poll.poll_id
    raise NodeError("There is nothing to appeal: no vote has decided to expel you.")


def _find_sole_office(context: NodeContext, member_id: bytes) -> str:
    """Return the only office that a member holds."""
    roster = context.require_membership().roster
    offices = [name for name, holders in roster.offices.items() if member_id in dict(holders)]
    offices += [effects.TELLERS_OFFICE] if member_id in roster.elected else []
    if len(offices) != 1:
        problem = f"holds {len(offices)} offices: specify which one" if offices else "holds no office"
        raise InvalidInputError(
            "This member {reason}. Run `coopnode coop tellers` to see the officeholders.", reason=problem
        )
    return offices[0]


def _resolve_parameter_name(context: NodeContext, text: str) -> str:
    """Return a policy parameter's full name: `fee_bp` for "fee", `criterion_local` for "local"."""
    normalized = text.strip().lower().replace(" ", "_").replace("-", "_")
    parameter_names = [*PARAMETERS, *context.require_membership().roster.policy_entries]
    if text in parameter_names:
        return text
    for candidate in (normalized, f"{normalized}_bp", f"{normalized}_ms", CRITERION_PREFIX + normalized):
        if candidate in parameter_names:
            return candidate
    return text


def _parse_parameter_value(name: str, text: str) -> int | str:
    parameter = PARAMETERS.get(name)
    if name.startswith(CRITERION_PREFIX) or (parameter is not None and parameter.choices):
        return text
    return parsing.parse_policy_value(name, text)


def _check_parameter_range(context: NodeContext, name: str, value: int | str) -> None:
    """Raise a readable error for a change larger than the protocol allows in one decision."""
    parameter = PARAMETERS.get(name)
    if parameter is None or not isinstance(parameter.default, int) or not isinstance(value, int):
        return
    low, high = parameters.get_allowed_range(context.require_membership().roster.policy, name)
    if not low <= value <= high:
        requested, minimum, maximum = (labels.format_policy_value(name, number) for number in (value, low, high))
        raise InvalidInputError(
            "{requested} is out of range: one decision can set {name} to between {minimum} and {maximum}.",
            requested=requested,
            name=labels.get_parameter_label(name),
            minimum=minimum,
            maximum=maximum,
        )


def _resolve_candidate(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Return a candidate's ID. Raises InvalidInputError if they are not eligible."""
    member_id = resolve_member(tx, context, text)
    if not context.require_membership().roster.is_active(member_id):
        raise InvalidInputError(
            "{tx} currently has no voting rights and cannot hold an office.",
            tx=get_display_name(tx, context, member_id),
        )
    return member_id


def _truncate_option(name: str) -> str:
    """Truncate a name to the option size limit at a character boundary."""
    return name.encode()[:MAX_OPTION_BYTES].decode(errors="ignore")


def find_policy_parameter(context: NodeContext, policy: Iterable[Json], text: str) -> Json:
    """Return the policy parameter that `text` refers to. Raises NotFoundError."""
    name = _resolve_parameter_name(context, text)
    for parameter in policy:
        if parameter["name"] == name:
            return parameter
    raise NotFoundError("Unknown policy parameter '{text}'. Run `coopnode policy` to list them.", text=text)
