"""Write SEPA direct debits as pain.008.001.08, the version of the 2023 and later rulebooks."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date
from xml.etree.ElementTree import SubElement

from coopnode.shop.payments import pain


@dataclass(frozen=True, slots=True)
class DirectDebit(pain.PaymentInstruction):
    """A direct debit with the mandate that allows it."""

    mandate_id: str
    signed_on: date


def write_direct_debits(
    message_id: str,
    created_ms: int,
    creditor: pain.PaymentParty,
    creditor_id: str,
    collection_date: date,
    debits: Sequence[DirectDebit],
) -> str:
    """Return a pain.008 file of recurring SEPA Core direct debits in euros. *message_id* is as for transfers."""
    document, message = pain.start_message(
        "pain.008.001.08", "CstmrDrctDbtInitn", message_id, created_ms, creditor, debits
    )
    batch = pain.start_batch(message, f"{message_id}-1", "DD", debits)
    payment_type = SubElement(batch, "PmtTpInf")
    pain.add_element(payment_type, "SvcLvl/Cd", "SEPA")
    pain.add_element(payment_type, "LclInstrm/Cd", "CORE")
    pain.add_element(payment_type, "SeqTp", "RCUR")  # allowed for a mandate's first debit too since the 2016 rulebook
    pain.add_element(batch, "ReqdColltnDt", collection_date.isoformat())
    pain.add_account(batch, "Cdtr", creditor)
    pain.add_agent(batch, "CdtrAgt", creditor.bic)
    pain.add_element(batch, "ChrgBr", "SLEV")
    scheme = pain.add_element(batch, "CdtrSchmeId/Id/PrvtId/Othr")
    pain.add_element(scheme, "Id", creditor_id)
    pain.add_element(scheme, "SchmeNm/Prtry", "SEPA")
    for debit in debits:
        element = SubElement(batch, "DrctDbtTxInf")
        pain.add_element(element, "PmtId/EndToEndId", debit.end_to_end_id)
        pain.add_amount(element, "InstdAmt", debit)
        mandate = pain.add_element(element, "DrctDbtTx/MndtRltdInf")
        pain.add_element(mandate, "MndtId", debit.mandate_id)
        pain.add_element(mandate, "DtOfSgntr", debit.signed_on.isoformat())
        pain.add_agent(element, "DbtrAgt", debit.party.bic)
        pain.add_account(element, "Dbtr", debit.party)
        pain.add_remittance(element, debit.remittance)
    return pain.serialize(document)
