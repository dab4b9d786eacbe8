"""Write ISO 20022 payment files: credit transfers (pain.001.001.09) and SEPA direct debits (pain.008.001.08).

These are the versions that the 2023 and later SEPA rulebooks use. Callers validate the accounts.
"""

from __future__ import annotations

import re
import unicodedata
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from coopnode.common.money import format_amount, to_decimal
from coopnode.common.unicode import normalize_unicode
from coopnode.sales.invoices.bank_details import is_creditor_reference, is_sepa

MEDIA_TYPE = "application/xml"
_NAMESPACE = "urn:iso:std:iso:20022:tech:xsd:"
_NOT_PROVIDED = "NOTPROVIDED"
_TRANSLITERATIONS = str.maketrans(
    {"ä": "ae", "ö": "oe", "ü": "ue", "Ä": "Ae", "Ö": "Oe", "Ü": "Ue", "ß": "ss", "&": "+", "’": "'"}
    | {"æ": "ae", "Æ": "Ae", "œ": "oe", "Œ": "Oe", "ø": "o", "Ø": "O", "ł": "l", "Ł": "L", "đ": "d", "Đ": "D"}
)


@dataclass(frozen=True, slots=True)
class PaymentParty:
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


@dataclass(frozen=True, slots=True)
class DirectDebit(PaymentInstruction):
    """A direct debit with the mandate that allows it."""

    mandate_id: str
    signed_on: date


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
    document, message = _start_message("pain.001.001.09", "CstmrCdtTrfInitn", message_id, created_ms, debtor, transfers)
    batches: defaultdict[tuple[str, bool], list[PaymentInstruction]] = defaultdict(list)
    for transfer in transfers:
        is_sepa_transfer = all(is_sepa(party.iban, transfer.currency) for party in (debtor, transfer.party))
        batches[transfer.currency, is_sepa_transfer].append(transfer)
    for number, ((_, is_sepa_batch), members) in enumerate(batches.items(), 1):
        batch = _start_batch(message, f"{message_id}-{number}", "TRF", members)
        if is_sepa_batch:
            _add(batch, "PmtTpInf/SvcLvl/Cd", "SEPA")
        _add(batch, "ReqdExctnDt/Dt", execution_date.isoformat())
        _add_account(batch, "Dbtr", debtor)
        _add_agent(batch, "DbtrAgt", debtor.bic)
        _add(batch, "ChrgBr", "SLEV" if is_sepa_batch else "SHAR")
        for transfer in members:
            element = SubElement(batch, "CdtTrfTxInf")
            _add(element, "PmtId/EndToEndId", transfer.end_to_end_id)
            _add_amount(element, "Amt/InstdAmt", transfer)
            if transfer.party.bic:
                _add_agent(element, "CdtrAgt", transfer.party.bic)
            _add_account(element, "Cdtr", transfer.party)
            _add_remittance(element, transfer.remittance)
    return _serialize(document)


def write_direct_debits(
    message_id: str,
    created_ms: int,
    creditor: PaymentParty,
    creditor_id: str,
    collection_date: date,
    debits: Sequence[DirectDebit],
) -> str:
    """Return a pain.008 file of recurring SEPA Core direct debits in euros. *message_id* is as for transfers."""
    document, message = _start_message("pain.008.001.08", "CstmrDrctDbtInitn", message_id, created_ms, creditor, debits)
    batch = _start_batch(message, f"{message_id}-1", "DD", debits)
    payment_type = SubElement(batch, "PmtTpInf")
    _add(payment_type, "SvcLvl/Cd", "SEPA")
    _add(payment_type, "LclInstrm/Cd", "CORE")
    _add(payment_type, "SeqTp", "RCUR")  # allowed for a mandate's first debit too since the 2016 rulebook
    _add(batch, "ReqdColltnDt", collection_date.isoformat())
    _add_account(batch, "Cdtr", creditor)
    _add_agent(batch, "CdtrAgt", creditor.bic)
    _add(batch, "ChrgBr", "SLEV")
    scheme = _add(batch, "CdtrSchmeId/Id/PrvtId/Othr")
    _add(scheme, "Id", creditor_id)
    _add(scheme, "SchmeNm/Prtry", "SEPA")
    for debit in debits:
        element = SubElement(batch, "DrctDbtTxInf")
        _add(element, "PmtId/EndToEndId", debit.end_to_end_id)
        _add_amount(element, "InstdAmt", debit)
        mandate = _add(element, "DrctDbtTx/MndtRltdInf")
        _add(mandate, "MndtId", debit.mandate_id)
        _add(mandate, "DtOfSgntr", debit.signed_on.isoformat())
        _add_agent(element, "DbtrAgt", debit.party.bic)
        _add_account(element, "Dbtr", debit.party)
        _add_remittance(element, debit.remittance)
    return _serialize(document)


def to_utc_date(time_ms: int) -> date:
    """Return the date of a timestamp in UTC."""
    return datetime.fromtimestamp(time_ms // 1_000, UTC).date()


def _start_message(
    version: str,
    name: str,
    message_id: str,
    created_ms: int,
    sender: PaymentParty,
    payments: Sequence[PaymentInstruction],
) -> tuple[Element, Element]:
    document = Element("Document", xmlns=_NAMESPACE + version)
    message = SubElement(document, name)
    header = SubElement(message, "GrpHdr")
    _add(header, "MsgId", message_id)
    _add(header, "CreDtTm", datetime.fromtimestamp(created_ms // 1_000, UTC).isoformat())
    _add_totals(header, payments)
    _add(header, "InitgPty/Nm", _to_sepa_text(sender.name, 70))
    return document, message


def _start_batch(message: Element, batch_id: str, method: str, payments: Sequence[PaymentInstruction]) -> Element:
    batch = SubElement(message, "PmtInf")
    _add(batch, "PmtInfId", batch_id)
    _add(batch, "PmtMtd", method)
    _add_totals(batch, payments)
    return batch


def _add_totals(parent: Element, payments: Sequence[PaymentInstruction]) -> None:
    _add(parent, "NbOfTxs", str(len(payments)))
    # By definition, the control sum ignores currencies.
    _add(parent, "CtrlSum", f"{sum(to_decimal(payment.amount_minor, payment.currency) for payment in payments):f}")


def _add_amount(parent: Element, path: str, payment: PaymentInstruction) -> None:
    _add(parent, path, format_amount(payment.amount_minor, payment.currency)).set("Ccy", payment.currency)


def _add_account(parent: Element, role: str, party: PaymentParty) -> None:
    _add(parent, f"{role}/Nm", _to_sepa_text(party.name, 70))
    _add(parent, f"{role}Acct/Id/IBAN", party.iban)


def _add_agent(parent: Element, role: str, bic: str) -> None:
    _add(parent, f"{role}/FinInstnId/{'BICFI' if bic else 'Othr/Id'}", bic or _NOT_PROVIDED)


def _add_remittance(parent: Element, remittance: str) -> None:
    if not is_creditor_reference(remittance):
        _add(parent, "RmtInf/Ustrd", _to_sepa_text(remittance, 140))
        return
    reference = _add(parent, "RmtInf/Strd/CdtrRefInf")
    kind = SubElement(reference, "Tp")
    _add(kind, "CdOrPrtry/Cd", "SCOR")
    _add(kind, "Issr", "ISO")
    _add(reference, "Ref", remittance)


def _add(parent: Element, path: str, text: str | None = None) -> Element:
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


def _serialize(document: Element) -> str:
    indent(document)
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{tostring(document, encoding="unicode")}\n'
