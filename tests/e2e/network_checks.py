"""Check that node processes are connected, replicate and take part in consensus."""

from __future__ import annotations

from coopnode.protocol.errors import RejectionReason
from tests.e2e.shop_process import ShopProcess, count_yes_no, get_proposal_state, wait_for_sync, wait_until


def add_listing(shop: ShopProcess, sku: str) -> None:
    shop.rpc("stock.add", sku=sku, listing={"title": f"Article {sku} of {shop.home.name}"}, quantity_milli=1_000)


def assert_no_misbehavior(shops: list[ShopProcess], *, were_cut_off: bool = False) -> None:
    """Assert that no node has rejected a peer's data or detected equivocation.

    Timeouts are counted with the rejections. They are allowed only if the test has cut or stalled connections.
    """
    allowed = {RejectionReason.TIMED_OUT.value} if were_cut_off else set()
    for shop in shops:
        status = shop.rpc("status")
        reasons = status["rejected_items"].keys() - allowed
        assert (reasons, status["equivocations"]) == (set(), 0), (shop.home.name, reasons)


def count_votes(shop: ShopProcess, proposal: str) -> list[int]:
    """Return [yes, no] as tallied by this node."""
    return count_yes_no(shop.rpc("vote.show", proposal=proposal)["tally"])


def count_search_results(shop: ShopProcess, text: str) -> int:
    return int(shop.rpc("search", text=text, limit=1)["total"])


def get_connected_peers(shop: ShopProcess) -> set[str]:
    """Return the IDs of the members that this node is connected to."""
    return {peer["member"] for peer in shop.rpc("peers")["peers"]}


def assert_full_participation(shops: list[ShopProcess], hidden: list[ShopProcess]) -> None:
    """Check that unreachable nodes can publish, propose and vote like any other."""
    proposal = hidden[0].rpc("vote.propose", title="Deliver by bicycle?", window_ms=3_600_000)["id"]
    for shop in shops:
        add_listing(shop, "bicycle")
        wait_until(lambda shop=shop: get_proposal_state(shop, proposal) == "open", "the vote to be open")  # type: ignore[misc]
        shop.rpc("vote.cast", proposal=proposal, choice="yes" if shop in hidden else "no")
    wait_for_sync(shops)
    for shop in shops:
        assert count_votes(shop, proposal) == [len(hidden), len(shops) - len(hidden)]
        wait_until(
            lambda shop=shop: count_search_results(shop, "bicycle") == len(shops),  # type: ignore[misc]
            "all listings to be searchable",
        )
    assert_no_misbehavior(shops)
