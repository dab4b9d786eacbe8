"""Vectors for account reconciliation, witness countersignatures and mandates (protocol/spec/treasury.md)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from coopnode.protocol.catalog import countersignatures as catalog_countersignatures
from coopnode.protocol.encoding import encode
from coopnode.protocol.treasury.journal import derive_entry_id
from coopnode.protocol.treasury.sales_reports import AccountEntry, AccountKey, GroupBuyFees, SalesTotal
from tests.conformance.vectors.builders import Vector, make_bytes, make_member_id, make_vector
from tests.conformance.vectors.messaging import ANNA, BERT, CLEO, make_message

A, B, C = (make_member_id(name) for name in ("anna", "bert", "cleo"))
NOVEMBER = 202611
DECEMBER = 202612
MemberAccounts = dict[bytes, dict[AccountKey, AccountEntry]]
EMPTY_TOTAL = SalesTotal()


def make_total(minor: int, fee_minor: int, count: int = 1) -> SalesTotal:
    """Return a sales total whose set hash is derived from its amounts."""
    return SalesTotal(minor, fee_minor, count, make_bytes(f"sales {minor} {fee_minor}", 32))


def build_treasury_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_accounts(
        name: str, description: str, member_accounts: MemberAccounts, op: str = "accounts", **more: Any
    ) -> None:
        encoded = {
            member_id.hex(): {key.to_key().decode(): encode(entry.to_value()).hex() for key, entry in entries.items()}
            for member_id, entries in member_accounts.items()
        }
        vectors.append(make_vector(name, description, op, accounts=encoded, **more))

    def make_key(counterparty: bytes, month: int = DECEMBER, currency: str = "EUR") -> AccountKey:
        return AccountKey(month, currency, counterparty)

    sale = make_total(1_000, 20)
    large_sale = make_total(9_000, 180)
    add_accounts(
        "matching reports",
        "seller and buyer report the same sale",
        {A: {make_key(B): AccountEntry(sale)}, B: {make_key(A): AccountEntry(bought=sale)}},
    )
    add_accounts(
        "omitted sale",
        "the buyer's claim is disputed and charges nothing",
        {A: {make_key(C): AccountEntry(sale)}, B: {make_key(A): AccountEntry(bought=large_sale)}},
    )
    add_accounts(
        "inflated purchase",
        "the trade is disputed",
        {A: {make_key(B): AccountEntry(sale)}, B: {make_key(A): AccountEntry(bought=large_sale)}},
    )
    add_accounts(
        "buyer has no records", "the seller owes the fee that it reports", {A: {make_key(B): AccountEntry(sale)}, B: {}}
    )
    add_accounts(
        "guest sales",
        "they count as the member reports them",
        {A: {make_key(A): AccountEntry(sale)}, B: {make_key(B): AccountEntry(make_total(500, 0))}, C: {}},
    )
    refund = make_total(-400, -8)
    add_accounts(
        "return reported by one side",
        "it does not count yet",
        {A: {make_key(B): AccountEntry(refund)}, B: {make_key(C): AccountEntry(sale)}, C: {}},
    )
    add_accounts(
        "return reported by both sides",
        "it counts",
        {
            A: {make_key(B, NOVEMBER): AccountEntry(sale), make_key(B): AccountEntry(refund)},
            B: {make_key(A, NOVEMBER): AccountEntry(bought=sale), make_key(A): AccountEntry(bought=refund)},
        },
    )
    add_accounts(
        "forged purchase",
        "a member without records owes nothing",
        {A: {}, B: {make_key(A): AccountEntry(bought=make_total(100, 5_000_000))}},
    )
    add_accounts(
        "invented guest returns",
        "they neither create a credit nor cancel the fee on other sales",
        {A: {make_key(A): AccountEntry(refund), make_key(B): AccountEntry(sale)}, B: {}},
    )
    francs = make_key(B, currency="CHF")
    add_accounts(
        "two currencies",
        "totals are kept per currency",
        {A: {make_key(B): AccountEntry(sale), francs: AccountEntry(large_sale)}, B: {}},
    )

    def make_group_buy(
        goods: SalesTotal, claimed_minor: int, shares_minor: int, goods_month: int, shares_month: int
    ) -> MemberAccounts:
        """Return accounts in which anna sells goods to bert, who distributes shares to cleo."""
        free = make_total(900, 0)
        member_accounts: MemberAccounts = {A: {make_key(B, goods_month): AccountEntry(goods)}, B: {}, C: {}}
        organizer_entry = AccountEntry(bought=goods, group_buy_fees=GroupBuyFees(goods_minor=claimed_minor))
        member_accounts[B] = {
            make_key(A, goods_month): organizer_entry,
            make_key(C, shares_month): AccountEntry(free, group_buy_fees=GroupBuyFees(sold_minor=shares_minor)),
        }
        member_accounts[C] = {
            make_key(B, shares_month): AccountEntry(bought=free, group_buy_fees=GroupBuyFees(bought_minor=shares_minor))
        }
        return member_accounts

    add_accounts("group buy", "only the supplier owes a fee", make_group_buy(sale, 20, 19, DECEMBER, DECEMBER))
    add_accounts(
        "more shares than goods",
        "the organizer owes the uncovered fee",
        make_group_buy(sale, 20, 95, DECEMBER, DECEMBER),
    )
    add_accounts(
        "overstated fee on goods", "capped at the supplier's fee", make_group_buy(sale, 500, 95, DECEMBER, DECEMBER)
    )
    inflated = make_group_buy(sale, 500, 95, DECEMBER, DECEMBER)
    inflated[B][make_key(A)] = AccountEntry(
        bought=make_total(25_000, 500), group_buy_fees=GroupBuyFees(goods_minor=500)
    )
    add_accounts("invented goods", "the supplier's report counts", inflated)
    seller_left = make_group_buy(sale, 20, 19, DECEMBER, DECEMBER)
    add_accounts(
        "supplier has no records",
        "the goods cover nothing until they are proven",
        {B: seller_left[B], C: seller_left[C]},
    )
    add_accounts(
        "shares in the following month", "no fee is owed on them", make_group_buy(sale, 20, 19, NOVEMBER, DECEMBER)
    )
    others = make_group_buy(make_total(1_000, 20), 20, 19, DECEMBER, DECEMBER)
    others[A] |= {
        make_key(B, NOVEMBER): AccountEntry(make_total(5_000, 100)),
        make_key(B): AccountEntry(make_total(-4_000, -80)),
    }
    others[B] |= {make_key(A, NOVEMBER): AccountEntry(bought=make_total(5_000, 100))}
    others[B][make_key(A)] = AccountEntry(bought=make_total(-4_000, -80), group_buy_fees=GroupBuyFees(goods_minor=20))
    add_accounts("counterparty goods returned", "the shares remain covered", others)
    add_accounts(
        "goods in the following month", "the charge is reversed", make_group_buy(sale, 20, 19, DECEMBER, NOVEMBER)
    )

    def add_patronage(name: str, description: str, basis: str, later: SalesTotal = EMPTY_TOTAL, **more: Any) -> None:
        """Anna owes 1.80 on sales to bert, half of it for his guests, and cleo 0.20 on sales to her own guests."""
        mixed = replace(large_sale, guest_fee_minor=90)
        member_accounts = {
            A: {make_key(B): AccountEntry(mixed), make_key(B, 202702): AccountEntry(later)},
            B: {make_key(A): AccountEntry(bought=mixed)},
            C: {make_key(C): AccountEntry(replace(sale, guest_fee_minor=20))},
        }
        defaults = {"year": 2026, "unpaid": {}, "other_minor": -50, "reserve_bp": 2_000}
        add_accounts(name, description, member_accounts, "patronage", basis=basis, **defaults | more)

    for basis in ("sales", "purchases", "trade", "equal"):
        add_patronage(f"refund by {basis}", "expenses and the reserve are deducted", basis)
        add_patronage(f"contribution, by {basis}", "only equal shares distribute it", basis, other_minor=500_000)
    add_patronage(
        "taxed fees",
        "their tax is not refunded, whatever else covers it",
        "trade",
        other_minor=900,
        net_shares={A.hex(): [100, 119]},
    )
    add_patronage("loss", "nothing is refunded", "sales", other_minor=-201)
    add_patronage("unpaid fees", "they count for neither side", "trade", unpaid={A.hex(): 60})
    add_patronage(
        "late credit", "it counts against 2026", "trade", replace(sale, late_credit_minor=30, late_since_year=2026)
    )
    for name, minor in (("year of a late credit", 30), ("inflated late credit", 9_000)):
        later = replace(sale, late_credit_minor=minor, late_since_year=2026)
        add_patronage(name, "2027 gets back what 2026 has lost", "trade", later, year=2027, other_minor=0)
    add_patronage("undeclared late credit", "a net credit counts all the same", "trade", refund)
    share = make_total(9_000, 0)
    add_accounts(
        "refund of an uncovered fee",
        "it counts for the organizer, and for participants who confirm their shares",
        {
            A: {make_key(buyer): AccountEntry(share, group_buy_fees=GroupBuyFees(179)) for buyer in (B, C)},
            B: {make_key(A): AccountEntry(bought=share, group_buy_fees=GroupBuyFees(bought_minor=179))},
            C: {},
        },
        "patronage",
        basis="trade",
        year=2026,
        unpaid={},
        other_minor=0,
        reserve_bp=0,
        uncovered={A.hex(): 358},
    )

    def add_journal(name: str, description: str, *reversals: tuple[str, int]) -> None:
        values = dict.fromkeys("ab", {"kind": "contribution", "at_ms": 1, "amount_minor": 100, "currency": "EUR"})  # noqa: RUF024
        for index, (key, at_ms) in enumerate(reversals):
            entry_id = derive_entry_id(A, key.encode())
            values[f"r{index}"] = {"kind": "reversal", "at_ms": at_ms, "reverses": entry_id, "description": "typo"}
        encoded = {key: encode(value).hex() for key, value in values.items()}
        vectors.append(make_vector(name, description, "journal", treasurer=A.hex(), until_ms=9, records=encoded))

    add_journal("reversal", "the entry does not count", ("a", 2))
    add_journal("reversal of a reversal", "it has no effect", ("a", 2), ("r0", 3))
    add_journal("reversal after the term", "it has no effect", ("a", 10))

    def add_rebate(name: str, description: str, *rows: tuple[bytes, int, int], kind: str = "rebate") -> None:
        values = {"a": {"kind": kind, "at_ms": 1, "amount_minor": 101, "currency": "EUR"}}
        for index, (member, minor, at_ms) in enumerate(rows):
            basis = {"rebate": derive_entry_id(A, b"a"), "member": member, "purchases_minor": minor}
            values[f"b{index}"] = {"kind": "rebate_basis", "at_ms": at_ms, **basis}
        encoded = {key: encode(value).hex() for key, value in values.items()}
        vectors.append(make_vector(name, description, "journal", treasurer=A.hex(), until_ms=9, records=encoded))

    add_rebate("divided rebate", "the larger remainder gets the last cent", (A, 1, 2), (B, 2, 2))
    add_rebate("equal purchases", "the lower member ID gets the last cent", (A, 5, 2), (B, 5, 2))
    add_rebate("second division", "only the first counts", (A, 1, 3), (B, 2, 2))
    add_rebate("member named twice", "the first record counts", (A, 1, 2), (B, 2, 2), (A, 9, 2))
    add_rebate("division of a contribution", "it has no effect", (A, 1, 2), kind="contribution")

    def add_closings(name: str, description: str, *months: int) -> None:
        january = {"at_ms": 1_800_000_000_000}
        gift = {"kind": "contribution", "at_ms": 1, "amount_minor": 100, "currency": "EUR"}
        fee = {"kind": "accrual", "member": B, "month": 202611, "currency": "EUR", "fee_minor": -5, "sales_minor": -90}
        fee |= {"clawback_minor": 4, "trade_minor": -107}
        rows = [(A, "a1", gift), (A, "a2", fee | january), (A, "a9", gift), (B, "b1", gift), (B, "b2", gift)]
        for index, month in enumerate(months, 3):
            rows.append((A, f"a{index}", {"kind": "closing", "month": month, "seen": [[B, b"b1"]], **january}))
        encoded = [[author.hex(), key, encode(value).hex()] for author, key, value in rows]
        vectors.append(make_vector(name, description, "closings", records=encoded))

    add_closings("closing", "it covers no record with a later key, whatever its date", 202611, 202612)
    add_closings("closing of a closed month", "it has no effect", 202612, 202612, 202611)
    add_closings("closing of a running month", "it has no effect", 202701)

    def add_witnesses(
        name: str,
        description: str,
        lists: Mapping[str, tuple[int, ...]],
        at_ms: int = 600,
        office: str = "",
        **extra: Any,
    ) -> None:
        countersignatures = {
            make_member_id(witness).hex(): [
                [key.hex(), encode(value).hex()]
                for key, value in catalog_countersignatures.build_witness_list(
                    office or "treasurer", A, [make_bytes(f"mark {mark}", 16) for mark in marks], at_ms
                )
            ]
            for witness, marks in lists.items()
        }
        vectors.append(
            make_vector(
                name,
                description,
                "countersignatures",
                office=office if extra else "treasurer",
                about=A.hex(),
                since_ms=500,
                data=countersignatures,
                **extra,
            )
        )

    add_witnesses("no witness", "all records count", {})
    add_witnesses("one witness", "a single list has no effect", {"bert": ()})
    add_witnesses("two witnesses disagree", "half is enough", {"bert": (), "cleo": (1, 2)})
    add_witnesses(
        "three witnesses", "two list record 1, one lists record 2", {"bert": (1,), "cleo": (1, 2), "dora": ()}
    )
    add_witnesses("author as witness", "the author's own list is ignored", {"anna": (1,), "bert": (2,)})
    add_witnesses("lists from before the last term", "they are ignored", {"bert": (1,), "cleo": (1,)}, at_ms=499)
    add_witnesses("lists for another office", "they are ignored", {"bert": (1,), "cleo": (1,)}, office="editor")
    many = {f"witness {number}": (1,) if number % 2 else (2,) for number in range(12)}
    add_witnesses("twelve witnesses", "the first seven in hash order count", many)
    add_witnesses(
        "long list", "it is split into two records", {"bert": tuple(range(501)), "cleo": (500,), "dora": (499, 500)}
    )
    for name, description, peers, marks in (
        ("only peer", "their list decides", 1, [(1,)]),
        ("tie", "record 1 is confirmed, record 2 undecided", 2, [(1,), (1, 2)]),
        ("one liar", "decided for record 1", 3, [(1,), (1,), (2,)]),
        ("two early lists", "undecided", 50, [(), ()]),
        ("three lists", "decided for record 1", 50, [(1,)] * 3),
    ):
        lists = dict(zip(many, marks, strict=False))
        add_witnesses(f"former member, {name}", description, lists, office="member", peers=peers)
    return vectors + build_mandate_vectors() + build_bill_vectors()


def build_bill_vectors() -> list[Vector]:
    body = {
        "event": "document",
        "charge": "commission",
        "month": 202612,
        "currency": "EUR",
        "number": "1",
        "at_ms": 1,
    } | {"amount_minor": 119, "net_minor": 100, "tax_minor": 19, "tax_category": "S", "tax_bp": 1900, "credits": ""}

    def make(name: str, description: str, expect: str = "ok", position: int = 0, **changes: Any) -> Vector:
        message = make_message(
            "anna key 0", kind="bill", author=ANNA, number=position, to=[BERT], read=[0], body=body | changes
        )
        return make_vector(name, description, "bill", expect, message=message.hex())

    return [
        make("commission invoice", "it is valid"),
        make("commission paid back", "amounts can be negative", event="received", amount_minor=-119),
        make("second bill in a thread", "each has its own", "not_a_party", 1),
        make("bill for rent", "an unknown charge", "out_of_range", charge="rent"),
        make("bill with an account", "an unknown field", "wrong_shape", iban="X"),
    ]


def build_mandate_vectors() -> list[Vector]:
    def sign(author: bytes, number: int, body: dict[str, Any]) -> str:
        """Anna is the treasurer."""
        name = {ANNA: "anna", BERT: "bert", CLEO: "cleo"}[author]
        to, read = (BERT, 0) if author == ANNA else (ANNA, 1)
        return make_message(
            f"{name} key 0", kind="mandate", author=author, number=number, to=[to], read=[read], body=body
        ).hex()

    def make(name: str, description: str, *messages: str, expect: str = "ok") -> Vector:
        return make_vector(name, description, "mandate", expect, messages=list(messages))

    creditor = {"creditor_id": "DE98ZZZ09999999999"}
    request = {"event": "request", "creditor_name": "Valley Co-op", **creditor}
    account = {"name": "Bert", "iban": "DE89370400440532013000", "bic": ""}
    grant = {"event": "grant", **creditor, **account, "debited_months": [NOVEMBER]}
    debit = {"event": "debit", "month": DECEMBER, "amount_minor": 1, "due_ms": 0, "mandate_id": "M", "file_id": "F"}
    first = sign(ANNA, 0, request)
    granted = sign(BERT, 0, grant)
    revoked = sign(BERT, 1, {"event": "revoke"})
    other_creditor = sign(ANNA, 1, request | {"creditor_id": "ES23ZZZ47690558N"})
    other_account = sign(BERT, 2, grant | {"iban": "AT611904300234573201"})
    return [
        make("mandate requested", "none is in force", first),
        make("mandate used", "both months count as debited", first, granted, sign(ANNA, 1, debit)),
        make("mandate revoked", "none is in force", first, granted, revoked),
        make("revocation confirmed", "none is in force", first, granted, revoked, sign(ANNA, 1, {"event": "release"})),
        make("mandate granted again", "it has a new reference", first, granted, revoked, other_account),
        make("mandate for an earlier creditor", "it is not in force", first, granted, other_creditor),
        make("grant before the request", "it counts", granted, first),
        make("treasurer's grant before the request", "it is ignored", sign(ANNA, 1, grant), first),
        make("treasurer's grant", "the wrong side", first, sign(ANNA, 1, grant), expect="out_of_range"),
        make("member's debit", "the wrong side", first, sign(BERT, 0, debit), expect="out_of_range"),
        make("third member's grant", "not a party", first, sign(CLEO, 0, grant), expect="not_a_party"),
        make("debit as the first message", "a request starts the thread", sign(ANNA, 0, debit), expect="out_of_range"),
        make("debit of 0", "too low", first, sign(ANNA, 1, debit | {"amount_minor": 0}), expect="out_of_range"),
        make("grant without an account", "incomplete", first, sign(BERT, 0, {"event": "grant"}), expect="wrong_shape"),
    ]
