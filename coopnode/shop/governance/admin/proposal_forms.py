"""Form definitions for each kind of proposal.

A form is a list of fields and a function that converts the submitted values to a `ProposalQuestion`, so one
template renders all of them. The `vote.propose` operation does the validation, as it does for the CLI.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from msgspec import Struct

from coopnode.common import regions
from coopnode.common.errors import InvalidInputError, ParseError
from coopnode.common.i18n import _
from coopnode.common.money import parse_price
from coopnode.node.catalog.categories import tree
from coopnode.node.catalog.search import tokenizer
from coopnode.node.governance import labels as governance_labels
from coopnode.node.governance import parsing as governance_parsing
from coopnode.node.governance import rpc_schemas
from coopnode.node.governance.members.rpc_schemas import MembershipApplication
from coopnode.node.governance.schemas import MembershipSchema, OfficeHolderSchema, PolicyParameterSchema, TellerSchema
from coopnode.node.governance.views import GovernanceView
from coopnode.protocol.catalog.office_records import EDITOR, STEWARD
from coopnode.protocol.governance import charter
from coopnode.protocol.governance.effects import REPLACE_SINCE_VERSION, TELLERS_OFFICE
from coopnode.protocol.governance.parameters import CATEGORY_PREFIX, CRITERION_PREFIX
from coopnode.protocol.governance.state import ACTIVE, ASSOCIATE, CURRENT_STATUSES, DORMANT, EXPELLED, LEFT
from coopnode.protocol.treasury.journal import TREASURER_OFFICE
from coopnode.shop.site import filters

Form = Mapping[str, str]
Choices = tuple[tuple[str, str], ...]
"""(value, label) pairs."""
QUESTION_KIND = "question"
OTHER_OFFICE = "other"


class ProposalField(Struct, frozen=True):
    """One field of a proposal form."""

    name: str
    label: str
    hint: str = ""
    choices: Choices | None = None
    """The options, or None for a text input."""
    multiple: bool = False
    """Whether several options or lines are allowed."""
    is_required: bool = True


class ProposalQuestion(Struct, frozen=True):
    """The part of a new proposal that depends on its kind: effect, options, voting method and number of winners."""

    effect: rpc_schemas.ProposalEffect
    options: tuple[str, ...] = ()
    method: str = ""
    seats: int = 0


class ProposalForm(Struct, frozen=True):
    """The form for one kind of proposal."""

    key: str
    title: str
    description: str
    """What the proposal is for and what effect it has."""
    example: str
    """An example title."""
    decision: str
    """The class of decision, such as an election, whose voting rule is shown; "" if it depends on the input."""
    parse: Callable[[Form], ProposalQuestion]
    """Parses the submitted values. Raises InvalidInputError."""
    fields: tuple[ProposalField, ...] = ()
    is_yes_no: bool = True
    """False if members vote on options, candidates or a number."""


@dataclass(frozen=True)
class ProposalForms:
    """The proposal forms available in the co-op's current state."""

    governance: GovernanceView
    applications: Iterable[MembershipApplication]
    can_appeal: bool

    def list_available(self) -> list[ProposalForm]:
        """Return the proposal forms that can be used now, omitting those with an empty drop-down list."""
        forms = [
            self._question_form(),
            self._options_form(),
            self._number_form(),
            self._policy_form(),
            self._spending_form(),
            self._election_form(),
            self._recall_form(),
            self._admission_form(),
            self._criterion_form(),
            self._category_form(),
            self._suspension_form(),
            self._expulsion_form(),
            self._reinstatement_form(),
            self._key_recovery_form(),
            self._appeal_form(),
            self._rule_form(),
        ]
        return [form for form in forms if all(field.choices is None or field.choices for field in form.fields)]

    def get(self, key: str) -> ProposalForm:
        """Return the proposal form for `key`, falling back to the form for a yes/no question."""
        return next((form for form in self.list_available() if form.key == key), self._question_form())

    def require(self, key: str) -> ProposalForm:
        """Return the form that was submitted. Raises InvalidInputError if it has become unavailable."""
        form = self.get(key)
        if form.key != key:
            raise InvalidInputError("This type of proposal is no longer available. Nothing was submitted.")
        return form

    # Questions and parameters

    def _question_form(self) -> ProposalForm:
        return ProposalForm(
            QUESTION_KIND,
            _("A question"),
            _("Members vote yes or no. The result is a resolution and has no automatic effect."),
            _("Should we open on Mondays?"),
            charter.ORDINARY,
            lambda _form: ProposalQuestion(rpc_schemas.ResolveEffect()),
        )

    def _options_form(self) -> ProposalForm:
        return ProposalForm(
            "options",
            _("A choice"),
            _("Members choose among the options you list."),
            _("Which day should the market be held?"),
            charter.ORDINARY,
            lambda form: ProposalQuestion(
                rpc_schemas.ResolveEffect(),
                tuple(split_lines(form.get("options", ""))),
                form.get("method") or "approval",
                parse_seats(form),
            ),
            (ProposalField("options", _("Options"), _("One per line"), multiple=True), *_voting_method_fields()),
            is_yes_no=False,
        )

    def _number_form(self) -> ProposalForm:
        numbers = [policy for policy in self._policies if policy.allowed_range]
        fee = [policy for policy in numbers if policy.name == "fee_bp"]
        others = [policy for policy in numbers if policy.decision == charter.NUMBER and policy not in fee]
        return ProposalForm(
            "set_by_median",
            _("Fee or other numeric policy"),
            _("Each member enters their preferred value and the median wins, so exaggerating does not help."),
            _("Our fee for next year"),
            charter.NUMBER,
            lambda form: ProposalQuestion(rpc_schemas.MedianEffect(name=form.get("name", ""))),
            (ProposalField("name", _("Policy to decide"), choices=_policy_choices(fee + others)),),
            is_yes_no=False,
        )

    def _policy_form(self) -> ProposalForm:
        return ProposalForm(
            "set_parameter",
            _("Policy change"),
            _("If passed, sets one of the co-op's policies to the value you enter."),
            _("Require two seconders for each proposal"),
            "",
            lambda form: ProposalQuestion(
                rpc_schemas.SetPolicyEffect(name=form.get("name", ""), value=form.get("value", "").strip())
            ),
            (
                ProposalField("name", _("Policy"), choices=_policy_choices(self._policies)),
                ProposalField(
                    "value", _("New value"), _("A percentage (1.5%), a duration (30d or 12h), a number or a word")
                ),
            ),
        )

    def _spending_form(self) -> ProposalForm:
        def parse(form: Form) -> ProposalQuestion:
            currency = form.get("currency", "").strip().upper()
            try:
                amount_minor = parse_price(form.get("amount", ""), currency)
            except ParseError as error:
                raise InvalidInputError(
                    "Enter the amount as a number, such as 500 or 49.90, and its currency."
                ) from error
            recipient = form.get("recipient", "").strip()
            return ProposalQuestion(
                rpc_schemas.SpendEffect(amount_minor, currency, recipient, payee=form.get("payee") or None)
            )

        return ProposalForm(
            "spend",
            _("Spending"),
            _("Authorizes an expense. The decision is recorded in the minutes and the treasurer makes the payment."),
            _("A second-hand van"),
            charter.SPENDING,
            parse,
            (
                ProposalField("amount", _("Amount")),
                ProposalField("currency", _("Currency"), choices=tuple(regions.list_currencies())),
                ProposalField("recipient", _("Recipient or purpose")),
                ProposalField(
                    "payee",
                    _("Member who receives the money"),
                    _("They are recused from the vote if the charter says so"),
                    choices=(("", _("No member")), *self._member_choices(*CURRENT_STATUSES, "suspended")),
                    is_required=False,
                ),
            ),
        )

    # Offices

    def _election_form(self) -> ProposalForm:
        def parse(form: Form) -> ProposalQuestion:
            candidates = split_lines(form.get("candidates", ""))
            office = _parse_office(form)
            term_ms = governance_parsing.parse_duration(form.get("term", ""))
            replace = {"replace": True, "keep": False}.get(form.get("holders", ""))
            effect = rpc_schemas.ElectEffect(office, candidates, term_ms, replace)
            return ProposalQuestion(effect, method=form.get("method", ""), seats=parse_seats(form))

        offices = (
            (TREASURER_OFFICE, _("Treasurer: keeps the co-op's books")),
            (STEWARD, _("Steward: manages brands and places holds")),
            (EDITOR, _("Editor: writes the guides")),
            (TELLERS_OFFICE, _("Tellers: sign the minutes")),
            (OTHER_OFFICE, _("Another office, without powers in this software")),
        )
        terms = (("1y", _("one year")), ("2y", _("two years")), ("3y", _("three years")), ("183d", _("six months")))
        holders = (
            ("", _("Leave office, except in a by-election")),
            ("replace", _("Leave office")),
            ("keep", _("Stay beside the winners")),
        )
        holders_field = ProposalField("holders", _("Current holders"), choices=holders, is_required=False)
        return ProposalForm(
            "elect",
            _("Election"),
            _("Fills an office for a fixed term."),
            _("Our board for the next two years"),
            charter.ELECTION,
            parse,
            (
                ProposalField("office", _("Office"), choices=offices),
                ProposalField("other_office", _("Name of the other office"), _("For example board"), is_required=False),
                ProposalField("candidates", _("Candidates"), choices=self._member_choices(ACTIVE), multiple=True),
                ProposalField("term", _("Term"), choices=terms),
                *_voting_method_fields(""),
                *([holders_field] if self.governance.rules_version >= REPLACE_SINCE_VERSION else []),
            ),
            is_yes_no=False,
        )

    def _recall_form(self) -> ProposalForm:
        holders = tuple(
            (f"{holder.member} {office}", f"{holder.name}, {governance_labels.get_office_label(office)}")
            for office, office_holders in self._offices.items()
            for holder in office_holders
        )

        def parse(form: Form) -> ProposalQuestion:
            member, _space, office = form.get("holder", "").partition(" ")
            return ProposalQuestion(rpc_schemas.RecallEffect(member=member, office=office))

        return ProposalForm(
            "recall",
            _("Recall from office"),
            _("Removes a member from office. The seat stays vacant until the next election."),
            _("Recall the treasurer"),
            charter.RECALL,
            parse,
            (ProposalField("holder", _("Office holder"), choices=holders),),
        )

    # Membership

    def _admission_form(self) -> ProposalForm:
        applicants = tuple((application.member, application.name) for application in self.applications)
        return ProposalForm(
            "admit",
            _("Admit a member"),
            _("If passed, the applicant becomes a member as soon as voting ends."),
            _("Welcome the new dairy"),
            charter.ADMISSION,
            lambda form: ProposalQuestion(rpc_schemas.AdmitEffect(application=form.get("application", ""))),
            (ProposalField("application", _("Applicant"), choices=applicants),),
        )

    def _criterion_form(self) -> ProposalForm:
        def parse(form: Form) -> ProposalQuestion:
            name = re.sub(r"\W+", "_", tokenizer.fold_text(form.get("criterion", ""))).strip("_")
            if not name:
                raise InvalidInputError("Enter a short name for the criterion, such as local.")
            return ProposalQuestion(
                rpc_schemas.SetPolicyEffect(name=CRITERION_PREFIX + name, value=form.get("requirement", "").strip())
            )

        return ProposalForm(
            "criterion",
            _("New seller criterion"),
            _("Members can then verify that a seller meets it, and buyers can filter by it."),
            _("Add a criterion for local growers"),
            charter.CHARTER,
            parse,
            (
                ProposalField(
                    "criterion",
                    _("Short name"),
                    _("For example local or organic. Saved in lowercase without accents or punctuation."),
                ),
                ProposalField("requirement", _("Requirement"), _("For example: Is most of it grown within 50 km?")),
            ),
        )

    def _category_form(self) -> ProposalForm:
        def parse(form: Form) -> ProposalQuestion:
            path = tree.parse_category_id(form.get("category", "").lower())
            if not path:
                raise InvalidInputError("Enter the ID of a category, such as food/cheese.")
            labels = tree.LABEL_SEPARATOR.join(form.get(f"label_{code}", "").strip() for code in tree.LANGUAGES)
            effect = rpc_schemas.SetPolicyEffect(
                name=CATEGORY_PREFIX + "_".join(path), value=labels.rstrip(tree.LABEL_SEPARATOR)
            )
            return ProposalQuestion(effect)

        return ProposalForm(
            "category",
            _("Change the categories"),
            _("Adds, renames or removes a category in the tree that buyers browse."),
            _("Add a category for cheese"),
            charter.ORDINARY,
            parse,
            (
                ProposalField(
                    "category", _("Category ID"), _("As in the address of its page, for example food/cheese.")
                ),
                ProposalField(
                    "label_en", _("Name in English"), _("Leave all names blank to remove it."), is_required=False
                ),
                ProposalField("label_de", _("Name in German"), is_required=False),
                ProposalField("label_fr", _("Name in French"), is_required=False),
            ),
        )

    def _suspension_form(self) -> ProposalForm:
        durations = (("7d", _("one week")), ("30d", _("30 days")), ("90d", _("90 days")), ("180d", _("180 days")))
        return ProposalForm(
            "suspend",
            _("Suspend a member"),
            _("Temporarily removes the member's vote and hides their products from search."),
            _("Too many orders were not shipped"),
            charter.SUSPENSION,
            lambda form: ProposalQuestion(
                rpc_schemas.SuspendEffect(
                    member=form.get("member", ""), for_ms=governance_parsing.parse_duration(form.get("duration", ""))
                )
            ),
            (
                ProposalField("member", _("Member"), choices=self._member_choices(ACTIVE, ASSOCIATE, DORMANT)),
                ProposalField("duration", _("Duration"), choices=durations),
            ),
        )

    def _expulsion_form(self) -> ProposalForm:
        members = self._member_choices(ACTIVE, ASSOCIATE, DORMANT, "suspended")
        return ProposalForm(
            "expel",
            _("Expel a member"),
            _("The member can respond first, and can appeal before the decision takes effect."),
            _("Repeated breaches of our rules"),
            charter.EXPULSION,
            lambda form: ProposalQuestion(rpc_schemas.ExpelEffect(member=form.get("member", ""))),
            (ProposalField("member", _("Member"), choices=members),),
        )

    def _reinstatement_form(self) -> ProposalForm:
        choices = dict(self._member_choices("suspended", ASSOCIATE, LEFT, EXPELLED))
        for member_id in self.governance.list_held_members():
            choices[member_id.hex()] = self.governance.get_member_name(member_id)
        return ProposalForm(
            "reinstate",
            _("Reinstate a member"),
            _("Ends a suspension or hold, gives an associate member a vote, or readmits a former member."),
            _("Welcome back"),
            charter.ADMISSION,
            lambda form: ProposalQuestion(rpc_schemas.ReinstateEffect(member=form.get("member", ""))),
            (ProposalField("member", _("Member"), choices=tuple(choices.items())),),
        )

    def _key_recovery_form(self) -> ProposalForm:
        hint = _("Created with `coopnode recover`")
        return ProposalForm(
            "rekey",
            _("Replace a member's key"),
            _(
                "For a member who has lost all their keys. The person who created the recovery request will "
                "control that member's products, orders and vote. Do not rely on a message: visit or call the "
                "member and have them read out the request's fingerprint."
            ),
            _("A new key after the fire"),
            charter.ADMISSION,
            lambda form: ProposalQuestion(rpc_schemas.RekeyEffect(statement=form.get("claim", "").strip())),
            (ProposalField("claim", _("Recovery request from the member"), hint, multiple=True),),
        )

    def _appeal_form(self) -> ProposalForm:
        return ProposalForm(
            "appeal",
            _("Appeal"),
            _("The members have voted to expel you. Ask them to reverse the decision before it takes effect."),
            _("Why I should stay"),
            charter.APPEAL,
            lambda _form: ProposalQuestion(rpc_schemas.AppealEffect()),
            # A select field without options hides the form.
            () if self.can_appeal else (ProposalField("", "", choices=()),),
        )

    def _rule_form(self) -> ProposalForm:
        def parse(form: Form) -> ProposalQuestion:
            changes = governance_parsing.parse_rule_changes({name: text.strip() for name, text in form.items()})
            if not changes:
                raise InvalidInputError("Change at least one value.")
            return ProposalQuestion(
                rpc_schemas.RuleEffect(form.get("decision", ""), rpc_schemas.RuleChanges(**changes))
            )

        unchanged_hint = _("Leave empty to keep the current value")
        duration_hint = _("For example 12h or 7d. {rest}", rest=unchanged_hint)
        share_hint = _("For example 2/3 or 75%. {rest}", rest=unchanged_hint)
        majority_hint = _("50% means more than half. {rest}", rest=share_hint)
        decisions = tuple((decision, filters.format_decision_class(decision)) for decision in charter.DEFAULT_RULES)
        return ProposalForm(
            "set_rule",
            _("Voting rules"),
            _("Changes the rules for one type of decision. Open proposals keep the rules they started with."),
            _("Two weeks to vote on spending"),
            charter.CHARTER,
            parse,
            (
                ProposalField("decision", _("Decision type"), choices=decisions),
                ProposalField("notice", _("Discussion period"), duration_hint, is_required=False),
                ProposalField("window", _("Voting period"), duration_hint, is_required=False),
                ProposalField("quorum", _("Quorum"), share_hint, is_required=False),
                ProposalField("threshold", _("Majority required"), majority_hint, is_required=False),
                ProposalField("timelock", _("Delay before taking effect"), duration_hint, is_required=False),
            ),
        )

    @cached_property
    def _policies(self) -> Sequence[PolicyParameterSchema]:
        return self.governance.list_policy()

    @cached_property
    def _offices(self) -> dict[str, Sequence[OfficeHolderSchema | TellerSchema]]:
        officers = self.governance.get_tellers()
        elected = [teller for teller in officers.tellers if teller.elected]
        return {**officers.offices, **({"tellers": elected} if elected else {})}

    @cached_property
    def _roster(self) -> list[MembershipSchema]:
        return sorted(self.governance.list_roster(), key=lambda member: (member.name.casefold(), member.member))

    def _member_choices(self, *statuses: str) -> Choices:
        return tuple((member.member, member.name) for member in self._roster if member.status in statuses)


def split_lines(text: str) -> list[str]:
    """Return the non-empty lines of a text area."""
    return [line.strip() for line in text.splitlines() if line.strip()]


def _parse_office(form: Form) -> str:
    """Return the office that was selected, or else named. Raises InvalidInputError if that is ambiguous."""
    office = form.get("office", "")
    name = form.get("other_office", "").strip()
    if (office == OTHER_OFFICE) != bool(name):
        raise InvalidInputError("Select an office from the list, or select another office and enter its name.")
    return name or office


def _policy_choices(policies: Iterable[PolicyParameterSchema]) -> Choices:
    """Return the policy parameters as options, labeled with their current values."""
    return tuple((policy.name, f"{filters.format_policy_name(policy)} ({policy.text})") for policy in policies)


def _voting_method_fields(default: str = "approval") -> tuple[ProposalField, ProposalField]:
    """Return the fields for the voting method and the number of winners."""
    labels = {
        "approval": _("Approval: select all acceptable options"),
        "ranked": _("Ranked: number the options, 1 being best"),
        "score": _("Score: give each option 0 to 5 points"),
        "star": _("STAR: 0 to 5 points, then a runoff between the top two"),
    }
    if not default:
        labels[""] = _("Approval if the vote is secret, otherwise ranked")
    methods = tuple(sorted(labels.items(), key=lambda choice: choice[0] != default))
    seats_hint = _("Leave empty for the usual number")
    return (
        ProposalField("method", _("Voting method"), choices=methods, is_required=bool(default)),
        ProposalField("seats", _("Number of winners"), seats_hint, is_required=False),
    )


def parse_seats(form: Form) -> int:
    """Return the number of winners, or 0 if it is left empty. Raises InvalidInputError."""
    seats = form.get("seats", "").strip()
    if seats and not (seats.isascii() and seats.isdigit() and 0 < int(seats[:9]) <= 32):
        raise InvalidInputError("Enter the number of winners as a whole number from 1 to 32.")
    return int(seats or 0)
