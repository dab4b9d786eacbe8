"""Vectors for account reconciliation and witness countersignatures (protocol/spec/treasury.md)."""

from __future__ import annotations

from collections.abc import Mapping

from coopnode.protocol.catalog import countersignatures as catalog_countersignatures
from coopnode.protocol.encoding import encode
from coopnode.protocol.treasury.accounts import AccountEntry, AccountKey, GroupBuyFees, SalesTotal
from tests.conformance.vectors.builders import Vector, make_bytes, make_member_id, make_vector

A, B, C = (make_member_id(name) for name in ("anna", "bert", "cleo"))
NOVEMBER, DECEMBER = 202611, 202612
MemberAccounts = dict[bytes, dict[AccountKey, AccountEntry]]
EMPTY_TOTAL = SalesTotal()


def make_total(minor: int, fee_minor: int, count: int = 1) -> SalesTotal:
    """Return a sales total whose set hash is derived from its amounts."""
    return SalesTotal(minor, fee_minor, count, make_bytes(f"sales {minor} {fee_minor}", 32))


def build_treasury_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_accounts(name: str, description: str, member_accounts: MemberAccounts) -> None:
        encoded = {
            member_id.hex(): {key.to_key().decode(): encode(entry.to_value()).hex() for key, entry in entries.items()}
            for member_id, entries in member_accounts.items()
        }
        vectors.append(make_vector(name, description, "accounts", accounts=encoded))

    def make_key(other: bytes, month: int = DECEMBER, currency: str = "EUR") -> AccountKey:
        return AccountKey(month, currency, other)

    sale, large_sale = make_total(1_000, 20), make_total(9_000, 180)
    add_accounts(
        "a sale",
        "both say the same",
        {A: {make_key(B): AccountEntry(sale)}, B: {make_key(A): AccountEntry(bought=sale)}},
    )
    add_accounts(
        "a sale left out",
        "the fee is due, and nothing earns",
        {A: {make_key(C): AccountEntry(sale)}, B: {make_key(A): AccountEntry(bought=large_sale)}},
    )
    add_accounts(
        "a purchase made up",
        "the less earns",
        {A: {make_key(B): AccountEntry(sale)}, B: {make_key(A): AccountEntry(bought=large_sale)}},
    )
    add_accounts("nothing written yet", "contradicts nobody", {A: {make_key(B): AccountEntry(sale)}, B: {}})
    add_accounts(
        "to guests",
        "what owes a fee earns",
        {A: {make_key(A): AccountEntry(sale)}, B: {make_key(B): AccountEntry(make_total(500, 0))}, C: {}},
    )
    refund = make_total(-400, -8)
    add_accounts(
        "taken back",
        "as one says: not yet",
        {A: {make_key(B): AccountEntry(refund)}, B: {make_key(C): AccountEntry(sale)}, C: {}},
    )
    add_accounts(
        "taken back by both",
        "it counts",
        {A: {make_key(B): AccountEntry(refund)}, B: {make_key(A): AccountEntry(bought=refund)}},
    )
    francs = make_key(B, currency="CHF")
    add_accounts(
        "two currencies", "apart", {A: {make_key(B): AccountEntry(sale), francs: AccountEntry(large_sale)}, B: {}}
    )

    def make_group_buy(
        goods: SalesTotal, claimed_minor: int, shares_minor: int, bought: int, handed_out: int
    ) -> MemberAccounts:
        """Return accounts in which anna sells goods to bert, who distributes shares to cleo."""
        free = make_total(900, 0)
        member_accounts: MemberAccounts = {A: {make_key(B, bought): AccountEntry(goods)}, B: {}, C: {}}
        organizer_entry = AccountEntry(bought=goods, pool=GroupBuyFees(goods_minor=claimed_minor))
        member_accounts[B] = {
            make_key(A, bought): organizer_entry,
            make_key(C, handed_out): AccountEntry(free, pool=GroupBuyFees(sold_minor=shares_minor)),
        }
        member_accounts[C] = {
            make_key(B, handed_out): AccountEntry(bought=free, pool=GroupBuyFees(bought_minor=shares_minor))
        }
        return member_accounts

    add_accounts("a pool", "the owner alone owes", make_group_buy(sale, 20, 19, DECEMBER, DECEMBER))
    add_accounts("more shares than goods", "the rest is owed", make_group_buy(sale, 20, 95, DECEMBER, DECEMBER))
    add_accounts(
        "goods that owe less than is said", "count for that", make_group_buy(sale, 500, 95, DECEMBER, DECEMBER)
    )
    inflated = make_group_buy(sale, 500, 95, DECEMBER, DECEMBER)
    inflated[B][make_key(A)] = AccountEntry(bought=make_total(25_000, 500), pool=GroupBuyFees(goods_minor=500))
    add_accounts("goods made up", "the owner's word counts", inflated)
    seller_left = make_group_buy(sale, 20, 19, DECEMBER, DECEMBER)
    add_accounts("an owner that has left", "the organiser's word counts", {B: seller_left[B], C: seller_left[C]})
    add_accounts("shares in the month after", "owe nothing", make_group_buy(sale, 20, 19, NOVEMBER, DECEMBER))
    others = make_group_buy(make_total(1_000, 20), 20, 19, DECEMBER, DECEMBER)
    others[A] |= {
        make_key(B, NOVEMBER): AccountEntry(make_total(5_000, 100)),
        make_key(B): AccountEntry(make_total(-4_000, -80)),
    }
    others[B] |= {make_key(A, NOVEMBER): AccountEntry(bought=make_total(5_000, 100))}
    others[B][make_key(A)] = AccountEntry(bought=make_total(-4_000, -80), pool=GroupBuyFees(goods_minor=20))
    add_accounts("other goods came back", "the shares owe nothing all the same", others)
    add_accounts("goods in the month after", "take it off again", make_group_buy(sale, 20, 19, DECEMBER, NOVEMBER))

    def add_witnesses(
        name: str, description: str, lists: Mapping[str, tuple[int, ...]], at_ms: int = 600, office: str = ""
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
                name, description, "witnessed", office="treasurer", about=A.hex(), since_ms=500, data=countersignatures
            )
        )

    add_witnesses("no witness", "all counts", {})
    add_witnesses("one witness", "settles nothing alone", {"bert": ()})
    add_witnesses("two that differ", "half is enough", {"bert": (), "cleo": (1, 2)})
    add_witnesses("three", "two name 1, one names 2", {"bert": (1,), "cleo": (1, 2), "dora": ()})
    add_witnesses("the member itself", "is no witness", {"anna": (1,), "bert": (2,)})
    add_witnesses("lists from before the last term", "are not heard", {"bert": (1,), "cleo": (1,)}, at_ms=499)
    add_witnesses("lists for another office", "are not heard", {"bert": (1,), "cleo": (1,)}, office="editor")
    many = {f"witness {number}": (1,) if number % 2 else (2,) for number in range(12)}
    add_witnesses("twelve", "the first seven by lot are heard", many)
    add_witnesses("a long list", "two parts", {"bert": tuple(range(501)), "cleo": (500,), "dora": (499, 500)})
    return vectors
