"""The voted agreement: the policy parameter `partner_<32 hex digits>` holds a co-op ID and its sites' URLs."""

from __future__ import annotations

import re
from contextlib import suppress

from msgspec import Struct

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import _
from coopnode.modules.partners import MODULE
from coopnode.node.p2p.address_policy import AddressKind, AddressNotAllowedError, classify_url, parse_strict_url
from coopnode.protocol.governance.state import CoopState, PolicyEntry

MAX_PARTNERS = 8
MAX_URLS = 4


class PartnerAgreement(Struct, frozen=True):
    """One co-op's vote for a partner."""

    coop_id: bytes
    urls: tuple[str, ...]


def get_name(coop_id: bytes) -> str:
    """Return the name of the parameter about a co-op."""
    return MODULE.parameter_prefix + coop_id.hex()[:32]


def get_label(name: str) -> str:
    """Return what proposals and the list of policies call a parameter."""
    return _("the partnership with co-op {id}", id=name.removeprefix(MODULE.parameter_prefix)[:12])


def parse_agreement(value: object, name: str = "") -> PartnerAgreement:
    """Parse a parameter's value, which must fit its *name* if that is given. Raises InvalidInputError."""
    coop, *urls = str(value).lower().split() or [""]
    if not re.fullmatch("[0-9a-f]{64}", coop) or name not in ("", get_name(bytes.fromhex(coop))):
        raise InvalidInputError("Enter the other co-op's full ID, which has 64 characters.").for_field("coop")
    if not 1 <= len(urls) <= MAX_URLS:
        raise InvalidInputError("Enter one to four addresses of the other co-op's sites.").for_field("urls")
    return PartnerAgreement(bytes.fromhex(coop), tuple(dict.fromkeys(map(_parse_url, urls))))


def _parse_url(url: str) -> str:
    """Accept a public HTTPS site, or one on this machine, which only a co-op that is being tried out there calls."""
    with suppress(AddressNotAllowedError):
        parse_strict_url(url)
        kind = classify_url(url)
        if kind is AddressKind.LOOPBACK or (kind is AddressKind.PUBLIC and url.startswith("https://")):
            return url.rstrip("/")
    raise InvalidInputError(
        "'{url}' is not a public address of the form https://shop.example.", url=truncate_input(url)
    ).for_field("urls")


def read_agreement(name: str, entry: PolicyEntry | None) -> PartnerAgreement | None:
    """Return None for a value that is empty, malformed, or inherited through a successor's genesis without a vote."""
    with suppress(InvalidInputError):
        if entry is not None and entry.slot:
            return parse_agreement(entry.value, name)
    return None


def list_agreements(state: CoopState) -> list[PartnerAgreement]:
    """Return the agreements that apply, oldest first."""
    entries = state.policy_entries
    names = sorted((entry.slot, name) for name, entry in entries.items() if name.startswith(MODULE.parameter_prefix))
    agreements = (read_agreement(name, entries[name]) for _slot, name in names)
    return [agreement for agreement in agreements if agreement and agreement.coop_id != state.coop_id][:MAX_PARTNERS]


def check_value(state: CoopState, name: str, value: object) -> None:
    """Raise InvalidInputError for a proposed value that would have no effect."""
    if value == "" and state.policy.get(name):
        return
    coop_id = parse_agreement(value, name).coop_id
    if coop_id == state.coop_id:
        raise InvalidInputError("This is the ID of your own co-op. Enter the other one's.").for_field("coop")
    if sum(agreement.coop_id != coop_id for agreement in list_agreements(state)) >= MAX_PARTNERS:
        raise InvalidInputError("A co-op can have {limit} partners. End a partnership first.", limit=MAX_PARTNERS)
