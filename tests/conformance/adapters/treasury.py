"""Vector adapters for countersignatures, account reconciliation and mandates."""

from __future__ import annotations

from fractions import Fraction

from coopnode.protocol.catalog import countersignatures, records
from coopnode.protocol.messaging.messages import decode_direct_message
from coopnode.protocol.treasury import bills, journal, mandates, refunds, sales_reports
from coopnode.protocol.treasury.sales_reports import ACCOUNT_COLLECTION
from tests.conformance.adapters.base import VectorInput, VectorOutput, unhex
from tests.support.reconciliation import reconcile_accounts


def op_countersignatures(inputs: VectorInput) -> VectorOutput:
    by_witness = {
        unhex(member_hex): [countersignatures.decode_witness_list(unhex(key), unhex(value)) for key, value in rows]
        for member_hex, rows in inputs["data"].items()
    }
    author_id = unhex(inputs["about"])
    listed = countersignatures.merge_witness_lists(by_witness, inputs["office"], author_id, inputs["since_ms"])
    if inputs["office"] == "member":
        digests, is_decided = countersignatures.tally_account_digests(listed, author_id, inputs["peers"])
        return {"digests": sorted(digest.hex() for digest in digests), "decided": is_decided}
    results = {
        name: countersignatures.get_confirmed_digests(listed, author_id, is_deleted=is_gone)
        for name, is_gone in (("digests", False), ("deleted_digests", True))
    }
    return {name: None if marks is None else sorted(mark.hex() for mark in marks) for name, marks in results.items()}


def _parse_accounts(inputs: VectorInput) -> refunds.MemberAccounts:
    return {
        unhex(member_hex): {
            sales_reports.parse_account_key(key.encode()): sales_reports.parse_account_entry(
                records.decode_record(ACCOUNT_COLLECTION, key.encode(), unhex(value))
            )
            for key, value in rows.items()
        }
        for member_hex, rows in inputs["accounts"].items()
    }


def op_patronage(inputs: VectorInput) -> VectorOutput:
    accounts = _parse_accounts(inputs)
    unpaid = {unhex(member): minor for member, minor in inputs["unpaid"].items()}
    net_shares = {unhex(member): Fraction(*ratio) for member, ratio in inputs.get("net_shares", {}).items()}
    uncovered = {unhex(member): minor for member, minor in inputs.get("uncovered", {}).items()}
    patronage = refunds.compute_patronage(accounts, inputs["year"], "EUR", unpaid, net_shares, uncovered=uncovered)
    shares = refunds.allocate_surplus(patronage, inputs["other_minor"], accounts, inputs["basis"], inputs["reserve_bp"])
    return {"refunds": [[member_id.hex(), minor] for member_id, minor in sorted(shares.items())]}


def op_journal(inputs: VectorInput) -> VectorOutput:
    author = unhex(inputs["treasurer"])
    rows = [(author, key.encode(), unhex(data)) for key, data in inputs["records"].items()]
    entries = journal.build_journal(rows, {author: [(0, inputs["until_ms"])]}).valid_entries
    parts = sorted([member.hex(), minor] for entry in entries for member, minor in entry.divide_rebate().items())
    return {"counted": sorted(entry.entry_id.hex() for entry in entries), "parts": parts}


def op_closings(inputs: VectorInput) -> VectorOutput:
    rows = [(unhex(author), key.encode(), unhex(data)) for author, key, data in inputs["records"]]
    built = journal.build_journal(rows, {row[0]: [(0, 2**53)] for row in rows})
    return {
        "closings": [
            [closing.month, sorted(key.decode() for author, key in built.keys.values() if closing.covers(author, key))]
            for closing in built.closings
        ],
        "accrued": [
            [row.key[0].hex(), *row.key[1:], row.fee_minor, row.clawback_minor, row.trade_minor]
            for row in built.accruals.values()
        ],
    }


def op_accounts(inputs: VectorInput) -> VectorOutput:
    reconciled = reconcile_accounts(_parse_accounts(inputs))
    return {
        "totals": [
            [
                *(member_id.hex(), currency, item.sold_minor, item.bought_minor, item.fee_minor),
                item.guest_sales_minor,
            ]
            for (member_id, currency), item in sorted(reconciled.totals.items())
        ],
        "discrepancies": [
            [item.month, item.currency, item.seller.hex(), item.buyer.hex()] for item in reconciled.discrepancies
        ],
    }


def op_mandate(inputs: VectorInput) -> VectorOutput:
    messages = [decode_direct_message(unhex(data)) for data in inputs["messages"]]
    first = None
    for message in messages:
        mandates.check_message(message, first)
        first = message if message.starts_thread else first
    assert first is not None
    messages.sort(key=lambda message: message.number)
    sides = ([item for item in messages if item.author == party] for party in (first.author, first.recipients[0]))
    state = mandates.reduce_mandate(*sides)
    return {
        "mandate_id": state.mandate_id,
        "iban": None if state.grant is None else state.grant.body["iban"],
        "debited_months": sorted(state.debited_months),
    }


def op_bill(inputs: VectorInput) -> VectorOutput:
    bills.check_message(message := decode_direct_message(unhex(inputs["message"])))
    return {"amount_minor": message.body["amount_minor"]}
