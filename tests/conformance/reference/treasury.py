"""Reference for countersignatures, account reconciliation and mandates (protocol/spec/treasury.md)."""

from __future__ import annotations

import time
from collections import Counter, defaultdict
from collections.abc import Iterable
from fractions import Fraction
from typing import Any

from tests.conformance.reference.encoding import (
    Validator,
    VectorInput,
    VectorOutput,
    array_of,
    check_fields,
    decode_canonical,
    integer,
    one_of,
    require,
    sha256,
    text_field,
    unhex,
)
from tests.conformance.reference.messaging import parse_message

MAX_RECORD_BYTES = 16_384


def op_countersignatures(inputs: VectorInput) -> VectorOutput:
    marks_by_witness: dict[str, set[bytes]] = {}
    for name, rows in inputs["data"].items():
        for key, value in rows:
            office, about, _part = unhex(key).decode().split("/")
            record = decode_canonical(unhex(value), MAX_RECORD_BYTES)
            if (
                (office, about) == (inputs["office"], inputs["about"])
                and name != about
                and record["at_ms"] >= inputs["since_ms"]
            ):
                marks = record["digests"]
                marks_by_witness.setdefault(name, set()).update(marks[n : n + 16] for n in range(0, len(marks), 16))
    witnesses = sorted(
        marks_by_witness, key=lambda name: sha256(b"coopnode/witness/v1\0" + unhex(inputs["about"]) + unhex(name))
    )[:7]
    all_marks = {mark for name in witnesses for mark in marks_by_witness[name]}
    counts = {mark.hex(): sum(mark in marks_by_witness[name] for name in witnesses) for mark in all_marks}
    if inputs["office"] == "member":
        half = max(len(witnesses), min(5, inputs["peers"])) / 2
        rest = max((count for count in counts.values() if count <= half), default=0)
        return {"digests": sorted(m for m in counts if counts[m] > half), "decided": len(witnesses) - rest > half}
    if len(witnesses) < 2:
        return {"digests": None, "deleted_digests": None}
    return {
        "digests": sorted(mark for mark in counts if counts[mark] * 2 >= len(witnesses)),
        "deleted_digests": sorted(mark for mark in counts if counts[mark] * 2 > len(witnesses)),
    }


def op_accounts(inputs: VectorInput) -> VectorOutput:
    reports: dict[tuple[int, str, str, str], dict[str, Any]] = {}
    for member, rows in inputs["accounts"].items():
        for key, data in rows.items():
            month, currency, counterparty = key.split("/")
            value = decode_canonical(unhex(data), MAX_RECORD_BYTES)
            shares_sold, shares_bought, goods = value.get("group_buy_fees", [0, 0, 0])
            as_seller = reports.setdefault((int(month), currency, member, counterparty), dict(NO_REPORTS))
            as_seller["billed_sales"] = value.get("billed_sales", [0, 0])
            if value["sold"][2]:
                as_seller |= {"sold": value["sold"], "shares_sold": shares_sold}
            as_buyer = reports.setdefault((int(month), currency, counterparty, member), dict(NO_REPORTS))
            as_buyer["billed_purchases"] = value.get("billed_purchases", [0, 0])
            if value["bought"][2] and counterparty != member:
                as_buyer |= {"bought": value["bought"], "shares_bought": shares_bought, "goods": goods}
    sums: defaultdict[tuple[str, str], Counter[str]] = defaultdict(Counter)
    discrepancies = []
    for (month, currency, seller, buyer), trade in sorted(reports.items()):
        sold = trade["sold"]
        bought = trade["bought"]
        if seller != buyer and any(trade[first] != trade[second] for first, second in COMPARED):
            discrepancies.append([month, currency, seller, buyer])
        if not sold[2] and not bought[2]:
            continue
        if seller == buyer:
            sums[seller, currency].update(sold=sold[0], guests=sold[0], guest_fee=sold[1])
            continue
        fee = sold[1] if sold[1] >= 0 else min(0, max(sold[1], bought[1]))
        sums[seller, currency].update(sold=sold[0], member_fee=fee, S=trade["shares_sold"])
        sums[buyer, currency].update(bought=bought[0], G=trade["goods"], F=fee)
    for row in sums.values():  # the monthly changes add up to the cumulative figures of the last month
        uncovered = max(0, row["S"] - max(0, min(row["G"], row["F"])))
        row["fee"] = max(0, row["member_fee"]) + max(0, row["guest_fee"]) + uncovered
    return {
        "totals": [[*key, *(row[name] for name in TOTAL_NAMES)] for key, row in sorted(sums.items())],
        "discrepancies": discrepancies,
    }


def op_patronage(inputs: VectorInput) -> VectorOutput:
    year = inputs["year"]
    members = sorted(inputs["accounts"])
    on_sales = dict.fromkeys(members, 0)
    on_purchases = dict.fromkeys(members, 0)

    def read(member: str, other: str, field: str) -> dict[int, list[Any]]:
        rows = {
            int(key[:6]): decode_canonical(unhex(data), MAX_RECORD_BYTES)[field]
            for key, data in inputs["accounts"][member].items()
            if key[6:] == f"/EUR/{other}"
        }
        return {month: row for month, row in sorted(rows.items()) if row[2]}

    def sum_shares(member: str, other: str, field: str, months: Iterable[int]) -> int:
        keys = (f"{month}/EUR/{other}" for month in months if month // 100 == year and member != other)
        rows = (decode_canonical(unhex(inputs["accounts"][member][key]), MAX_RECORD_BYTES) for key in keys)
        return max(0, sum(int(row.get("group_buy_fees", (0, 0))[field == "bought"]) for row in rows))

    for seller in members:
        uncovered = inputs.get("uncovered", {}).get(seller, 0)
        shares_sold = {buyer: sum_shares(seller, buyer, "sold", read(seller, buyer, "sold")) for buyer in members}
        unpaid = inputs["unpaid"].get(seller, 0)
        net, gross = inputs.get("net_shares", {}).get(seller, (1, 1))
        total = uncovered
        for buyer in members:
            sold = read(seller, buyer, "sold")
            bought = {} if buyer == seller else read(buyer, seller, "bought")
            later = [row for month, row in sold.items() if month // 100 > year]
            evident = max(-sum(row[1] for row in later[:count]) for count in range(len(later) + 1))
            credit = max(evident, sum(row[5] for row in later if row[6] <= year))
            months = [month for month in sold if month // 100 == year]
            fee = sum(sold[month][1] for month in months)
            own = sum(min(row[1] - row[4] for row in (sold[month], bought.get(month, [0] * 7))) for month in months)
            before = [month for month in sold if month // 100 == year - 1]
            old_fee = sum(sold[month][1] for month in before)
            old_own = sum(min(row[1] - row[4] for row in (sold[month], bought.get(month, [0] * 7))) for month in before)
            moved = max(0, min(old_fee, sum(sold[month][5] for month in months if sold[month][6] < year)))
            fee += moved
            own += max(0, moved - max(0, old_fee - old_own))
            total += max(0, fee - credit)
            agreed = min(shares_sold[buyer], sum_shares(buyer, seller, "bought", sold.keys() & bought.keys()))
            part = uncovered * agreed // max(1, uncovered, sum(shares_sold.values()))
            on_purchases[buyer] += max(0, max(0, min(fee, own) - credit) + part - unpaid) * net // gross
        on_sales[seller] = max(0, total - unpaid) * net // gross
    fees = sum(on_sales.values())
    other = inputs["other_minor"]
    basis = inputs["basis"]
    pool = max(0, fees + (other if basis == "equal" or other < 0 else 0)) * Fraction(
        10000 - inputs["reserve_bp"], 10000
    )
    weights = {
        "sales": on_sales,
        "purchases": on_purchases,
        "trade": {member: Fraction(on_sales[member] + on_purchases[member], 2) for member in members},
    }
    shares = {
        member: pool // len(members) if basis == "equal" else pool and pool * weights[basis][member] // fees  # type: ignore[index]
        for member in members
    }
    return {"refunds": [[member, int(share)] for member, share in shares.items() if share]}


def op_journal(inputs: VectorInput) -> VectorOutput:
    records = {
        sha256(b"coopnode/journal/v1\0" + unhex(inputs["treasurer"]) + key.encode())[:8]: value
        for key, data in inputs["records"].items()
        if (value := decode_canonical(unhex(data), MAX_RECORD_BYTES))["at_ms"] <= inputs["until_ms"]
    }
    named = {value["reverses"] for value in records.values() if value["kind"] == "reversal"}
    named |= {key for key, value in records.items() if value["kind"] == "invoice"}  # no money moves
    parts = []
    for key, rebate in records.items():
        rows = [value for value in records.values() if value.get("rebate") == key]
        if rows and rebate["kind"] == "rebate" and key not in named:
            first_ms = min(row["at_ms"] for row in rows)
            bought = {row["member"]: row["purchases_minor"] for row in rows[::-1] if row["at_ms"] == first_ms}
            exact = {
                member: Fraction(rebate["amount_minor"] * bought[member], sum(bought.values())) for member in bought
            }
            spare = rebate["amount_minor"] - sum(map(int, exact.values()))
            favored = [member for _, member in sorted((-(part % 1), member) for member, part in exact.items())][:spare]
            parts += [[member.hex(), int(part) + (member in favored)] for member, part in exact.items()]
    return {
        "parts": sorted(parts),
        "counted": sorted(key.hex() for key, value in records.items() if "amount_minor" in value and key not in named),
    }


def op_closings(inputs: VectorInput) -> VectorOutput:
    rows = [(unhex(who), key, decode_canonical(unhex(data), MAX_RECORD_BYTES)) for who, key, data in inputs["records"]]
    rows.sort(key=lambda row: (row[2]["at_ms"], row[0], row[1]))
    closings: list[Any] = []
    accrued = []
    for author, key, value in rows:
        if value["kind"] == "accrual":
            amounts = value["fee_minor"], value.get("clawback_minor", 0), value.get("trade_minor", 0)
            accrued.append([value["member"].hex(), value["month"], value["currency"], *amounts])
        this_month = int(time.strftime("%Y%m", time.gmtime(value["at_ms"] // 1_000)))
        if (
            value["kind"] == "closing"
            and value["month"] < this_month
            and all(row[0] < value["month"] for row in closings)
        ):
            limits = {who: last.decode() for who, last in value["seen"]} | {author: key}
            closings.append([value["month"], sorted(name for who, name, _ in rows if name <= limits.get(who, ""))])
    return {"closings": closings, "accrued": accrued}


TOTAL_NAMES = ("sold", "bought", "fee", "guests")
COMPARED = (("sold", "bought"), ("shares_sold", "shares_bought"), ("billed_sales", "billed_purchases"))
NO_REPORTS = {
    **dict.fromkeys(("sold", "bought"), (0, 0, 0, b"")),
    **dict.fromkeys(("shares_sold", "shares_bought", "goods"), 0),
    **{name: [0, 0] for name in ("billed_sales", "billed_purchases")},
}


NAME = text_field(1, 280)
REFERENCE = text_field(1, 35)
MONTH = integer(0, 999912)
MANDATE_EVENTS: dict[str, dict[str, Validator]] = {
    "request": {"creditor_name": NAME, "creditor_id": REFERENCE},
    "debit": {
        "month": MONTH,
        "amount_minor": integer(1, 10**15),
        "due_ms": integer(0, 2**45),
        "mandate_id": REFERENCE,
        "file_id": REFERENCE,
    },
    "grant": {
        "creditor_id": REFERENCE,
        "name": NAME,
        "iban": text_field(15, 34),
        "bic": text_field(0, 11),
        "debited_months": array_of(0, 1000, MONTH),
    },
    "revoke": {},
    "release": {},
}


def op_mandate(inputs: VectorInput) -> VectorOutput:
    messages = [parse_message(unhex(data)) for data in inputs["messages"]]
    events_by_party: dict[bytes, tuple[str, ...]] = {}
    for message in messages:
        parties = {message["author"], *message["to"]}
        require(len(parties) == 2 and parties >= set(events_by_party), "not_a_party")
        require(message["number"] < 1000, "limit_exceeded")
        allowed = events_by_party.get(message["author"], tuple(MANDATE_EVENTS))
        if (message["number"], message["read"]) == (0, [0]):
            allowed = ("request",)
            events_by_party = {
                message["author"]: ("request", "debit", "release"),
                message["to"][0]: ("grant", "revoke"),
            }
        check_fields(message["body"], {"event": one_of(*allowed)}, allow_unknown=True)
        check_fields(message["body"], MANDATE_EVENTS[message["body"]["event"]], allow_unknown=True)
    creditor = None
    grant = None
    months = set()
    for message in sorted(messages, key=lambda item: item["number"]):
        body = message["body"]
        if body["event"] not in events_by_party.get(message["author"], ()):
            continue
        if body["event"] == "request":
            creditor = body["creditor_id"]
        elif body["event"] == "debit":
            months.add(body["month"])
        elif body["event"] == "grant":
            grant = message
            months.update(body["debited_months"])
        elif body["event"] == "revoke":
            grant = None
    if grant is None or grant["body"]["creditor_id"] != creditor:
        return {"mandate_id": "", "iban": None, "debited_months": sorted(months)}
    return {
        "mandate_id": grant["id"][:12].hex().upper(),
        "iban": grant["body"]["iban"],
        "debited_months": sorted(months),
    }


def op_bill(inputs: VectorInput) -> VectorOutput:
    message = parse_message(unhex(inputs["message"]))
    require((message["number"], message["read"], message["author"][-1]) == (0, [0], 0), "not_a_party")
    fields = {
        "event": one_of("document", "received", "paid"),
        "charge": one_of("fee", "commission", "cleared_commission"),
        "month": integer(200001, 999912),
        "currency": text_field(3, 3),
        "number": text_field(1, 64),
        "at_ms": integer(0, 2**45),
        **dict.fromkeys(("amount_minor", "net_minor", "tax_minor"), integer(-(10**15), 10**15)),
        "tax_category": one_of("", "S", "AE", "E", "O"),
        "tax_bp": integer(0, 10_000),
        "credits": text_field(0, 64),
    }
    check_fields(message["body"], fields)
    return {"amount_minor": message["body"]["amount_minor"]}
