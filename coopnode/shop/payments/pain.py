"""Write ISO 20022 payment files: credit transfers (pain.001.001.09) and the parts that other messages share.

This is the version that the 2023 and later SEPA rulebooks use. Callers validate the accounts.
"""

from __future__ import annotations

import re
import unicodedata
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from msgspec import Struct

from coopnode.common.money import format_amount, to_decimal
from coopnode.common.unicode import normalize_unicode
from coopnode.shop.invoices.bank_details import is_creditor_reference, is_sepa

MEDIA_TYPE = "application/xml"
_NAMESPACE = "urn:iso:std:iso:20022:tech:xsd:"
_NOT_PROVIDED = "NOTPROVIDED"
_TRANSLITERATIONS = str.maketrans(
    {"ä": "ae", "ö": "oe", "ü": "ue", "Ä": "Ae", "Ö": "Oe", "Ü": "Ue", "ß": "ss", "&": "+", "’": "'"}
    | {"æ": "ae", "Æ": "Ae", "œ": "oe", "Œ": "Oe", "ø": "o", "Ø": "O", "ł": "l", "Ł": "L", "đ": "d", "Đ": "D"}
)


class PaymentParty(Struct, frozen=True):
    """The holder of a bank account."""

    name: str
    iban: str
    bic: str = ""


@dataclass(frozen=True, slots=True)
class PaymentInstruction:
    """One transfer to, or one direct debit from, another party."""

    end_to_end_id: str
    """At most 35 letters, digits and hyphens. It appears on both parties' statements."""
    party: PaymentParty
    amount_minor: int
    currency: str
    remittance: str
    """An ISO 11649 reference or free text."""


def write_credit_transfers(
    message_id: str,
    created_ms: int,
    debtor: PaymentParty,
    execution_date: date,
    transfers: Sequence[PaymentInstruction],
) -> str:
    """Return a pain.001 file, with one batch for SEPA transfers and one for each currency of the others.

    *message_id* has at most 32 characters. Banks use it to detect a file that is uploaded twice.
    """
    document, message = start_message("pain.001.001.09", "CstmrCdtTrfInitn", message_id, created_ms, debtor, transfers)
    batches: defaultdict[tuple[str, bool], list[PaymentInstruction]] = defaultdict(list)
    for transfer in transfers:
        is_sepa_transfer = all(is_sepa(party.iban, transfer.currency) for party in (debtor, transfer.party))
        batches[transfer.currency, is_sepa_transfer].append(transfer)
    for number, ((_, is_sepa_batch), members) in enumerate(batches.items(), 1):
        batch = start_batch(message, f"{message_id}-{number}", "TRF", members)
        if is_sepa_batch:
            add_element(batch, "PmtTpInf/SvcLvl/Cd", "SEPA")
        add_element(batch, "ReqdExctnDt/Dt", execution_date.isoformat())
        add_account(batch, "Dbtr", debtor)
        add_agent(batch, "DbtrAgt", debtor.bic)
        add_element(batch, "ChrgBr", "SLEV" if is_sepa_batch else "SHAR")
        for transfer in members:
            element = SubElement(batch, "CdtTrfTxInf")
            add_element(element, "PmtId/EndToEndId", transfer.end_to_end_id)
            add_amount(element, "Amt/InstdAmt", transfer)
            if transfer.party.bic:
                add_agent(element, "CdtrAgt", transfer.party.bic)
            add_account(element, "Cdtr", transfer.party)
            add_remittance(element, transfer.remittance)
    return serialize(document)


def to_utc_date(time_ms: int) -> date:
    """Return the date of a timestamp in UTC."""
    return datetime.fromtimestamp(time_ms // 1_000, UTC).date()


def start_message(
    version: str,
    name: str,
    message_id: str,
    created_ms: int,
    sender: PaymentParty,
    payments: Sequence[PaymentInstruction],
) -> tuple[Element, Element]:
    """Return a new document and its message, which has the group header."""
    document = Element("Document", xmlns=_NAMESPACE + version)
    message = SubElement(document, name)
    header = SubElement(message, "GrpHdr")
    add_element(header, "MsgId", message_id)
    add_element(header, "CreDtTm", datetime.fromtimestamp(created_ms // 1_000, UTC).isoformat())
    _add_totals(header, payments)
    add_element(header, "InitgPty/Nm", _to_sepa_text(sender.name, 70))
    return document, message


def start_batch(message: Element, batch_id: str, method: str, payments: Sequence[PaymentInstruction]) -> Element:
    """Append and return a batch of payments. *method* is TRF or DD."""
    batch = SubElement(message, "PmtInf")
    add_element(batch, "PmtInfId", batch_id)
    add_element(batch, "PmtMtd", method)
    _add_totals(batch, payments)
    return batch


def _add_totals(parent: Element, payments: Sequence[PaymentInstruction]) -> None:
    add_element(parent, "NbOfTxs", str(len(payments)))
    # By definition, the control sum ignores currencies.
    add_element(
        parent, "CtrlSum", f"{sum(to_decimal(payment.amount_minor, payment.currency) for payment in payments):f}"
    )


def add_amount(parent: Element, path: str, payment: PaymentInstruction) -> None:
    """Append a payment's amount with its currency."""
    add_element(parent, path, format_amount(payment.amount_minor, payment.currency)).set("Ccy", payment.currency)


def add_account(parent: Element, role: str, party: PaymentParty) -> None:
    """Append a party's name and IBAN. *role* is Dbtr or Cdtr."""
    add_element(parent, f"{role}/Nm", _to_sepa_text(party.name, 70))
    add_element(parent, f"{role}Acct/Id/IBAN", party.iban)


def add_agent(parent: Element, role: str, bic: str) -> None:
    """Append a party's bank, whose BIC may be empty."""
    add_element(parent, f"{role}/FinInstnId/{'BICFI' if bic else 'Othr/Id'}", bic or _NOT_PROVIDED)


def add_remittance(parent: Element, remittance: str) -> None:
    """Append a creditor reference in structured form, or any other text as it is."""
    if not is_creditor_reference(remittance):
        add_element(parent, "RmtInf/Ustrd", _to_sepa_text(remittance, 140))
        return
    reference = add_element(parent, "RmtInf/Strd/CdtrRefInf")
    kind = SubElement(reference, "Tp")
    add_element(kind, "CdOrPrtry/Cd", "SCOR")
    add_element(kind, "Issr", "ISO")
    add_element(reference, "Ref", remittance)


def add_element(parent: Element, path: str, text: str | None = None) -> Element:
    """Append a chain of new elements, and return the innermost."""
    for name in path.split("/"):
        parent = SubElement(parent, name)
    parent.text = text
    return parent


def _to_sepa_text(text: str, max_chars: int) -> str:
    """Convert text to the basic Latin character set that every SEPA bank accepts (EPC217-08)."""
    decomposed = normalize_unicode("NFKD", normalize_unicode("NFC", text).translate(_TRANSLITERATIONS))
    letters = "".join(char for char in decomposed if not unicodedata.combining(char))
    return re.sub(r"[^A-Za-z0-9/?:().,'+ -]", ".", " ".join(letters.split()))[:max_chars] or _NOT_PROVIDED


def serialize(document: Element) -> str:
    """Return a document as indented XML."""
    indent(document)
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{tostring(document, encoding="unicode")}\n'
