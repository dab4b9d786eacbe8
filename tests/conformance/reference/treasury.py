"""Reference for countersignatures and account reconciliation (protocol/spec/treasury.md)."""

from __future__ import annotations

from typing import Any

from tests.conformance.reference.encoding import VectorInput, VectorOutput, decode_canonical, sha256, unhex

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
    if len(witnesses) < 2:
        return {"digests": None, "deleted_digests": None}
    all_marks = {mark for name in witnesses for mark in marks_by_witness[name]}
    counts = {mark.hex(): sum(mark in marks_by_witness[name] for name in witnesses) for mark in all_marks}
    return {
        "digests": sorted(mark for mark in counts if counts[mark] * 2 >= len(witnesses)),
        "deleted_digests": sorted(mark for mark in counts if counts[mark] * 2 > len(witnesses)),
    }


def op_accounts(inputs: VectorInput) -> VectorOutput:
    reports: dict[tuple[int, str, str, str], dict[str, tuple[Any, Any]]] = {}
    reported = set()
    for member, rows in inputs["accounts"].items():
        for key, data in rows.items():
            month, currency, counterparty = key.split("/")
            value = decode_canonical(unhex(data), MAX_RECORD_BYTES)
            group_buy_fees = value.get("group_buy_fees", [0, 0, 0])
            reported.add((member, int(month)))
            if value["sold"][2]:
                reports.setdefault((int(month), currency, member, counterparty), {})["seller"] = (
                    value["sold"],
                    group_buy_fees,
                )
            if value["bought"][2] and counterparty != member:
                reports.setdefault((int(month), currency, counterparty, member), {})["buyer"] = (
                    value["bought"],
                    group_buy_fees,
                )
    member_totals: dict[tuple[str, str], dict[str, int]] = {}
    shares: dict[tuple[str, str], dict[int, list[tuple[int, int, int]]]] = {}
    discrepancies = []

    def add(member: str, currency: str, **amounts: int) -> None:
        totals = member_totals.setdefault((member, currency), dict.fromkeys(TOTAL_NAMES, 0))
        for name, minor in amounts.items():
            totals[name] += minor

    for (month, currency, seller, buyer), sides in sorted(reports.items()):
        no_report = ([0, 0, 0, b""], [0, 0, 0])
        (sold, seller_fees), (bought, buyer_fees) = sides.get("seller", no_report), sides.get("buyer", no_report)
        if seller == buyer:
            add(seller, currency, sold=sold[0], guests=sold[0], fee=sold[1], patronage_sales=sold[0] if sold[1] else 0)
            continue
        fee, amount = max((item[1], item[0]) for item in (sold, bought))
        both = min(sold[0], bought[0])
        add(seller, currency, sold=amount, fee=fee, patronage_sales=both)
        add(buyer, currency, bought=amount, patronage_purchases=both)
        seller_shares, buyer_shares = (shares.setdefault((item, currency), {}) for item in (seller, buyer))
        owed = bought[1] if "seller" not in sides else sold[1] if sold[1] > 0 else max(sold[1], min(0, bought[1]))
        seller_shares.setdefault(month, []).append((max(seller_fees[0], buyer_fees[1]), 0, 0))
        buyer_shares.setdefault(month, []).append((0, buyer_fees[2], owed))
        if (sold, seller_fees[0]) != (bought, buyer_fees[1]) and {(seller, month), (buyer, month)} <= reported:
            discrepancies.append([month, currency, seller, buyer])
    for (member, currency), months in shares.items():
        due = 0
        for last in sorted(months):
            rows = [row for month, month_rows in months.items() if month <= last for row in month_rows]
            distributed, goods, owed = (sum(column) for column in zip(*rows, strict=True))
            before, due = due, max(0, distributed - min(goods, max(0, owed)))
            add(member, currency, fee=due - before)
    return {
        "totals": [[*key, *(item[name] for name in TOTAL_NAMES)] for key, item in sorted(member_totals.items())],
        "discrepancies": discrepancies,
    }


TOTAL_NAMES = ("sold", "bought", "fee", "guests", "patronage_sales", "patronage_purchases")
