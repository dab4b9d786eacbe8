"""Open and pass proposals among node processes."""

from __future__ import annotations

from typing import Any

from tests.e2e.shop_process import ShopProcess, get_proposal_state, wait_until

_DEFAULT_DRAFT = {"title": "Shall we?", "window_ms": 3_600_000}
"""The voting period outlasts any test, so that no ballot is late on a busy machine. A poll closes when all agree."""


def wait_for_proposal_state(shops: list[ShopProcess], poll: str, *states: str) -> None:
    for shop in shops:
        wait_until(lambda shop=shop: get_proposal_state(shop, poll) in states, f"{states} at {shop.home.name}")  # type: ignore[misc]


def open_proposal(shop: ShopProcess, shops: list[ShopProcess], **draft: Any) -> str:
    """Submit a proposal and wait until it is open on all nodes."""
    poll: str = shop.rpc("vote.propose", **(_DEFAULT_DRAFT | draft))["id"]
    wait_for_proposal_state(shops, poll, "open")
    return poll


def pass_proposal(shops: list[ShopProcess], choice: Any = "yes", **draft: Any) -> str:
    """Submit a proposal, have everyone cast the same ballot, and wait until it has passed.

    A poll that cannot close early, such as an expulsion, needs a short `window_ms`.
    """
    poll = open_proposal(shops[0], shops, **draft)
    for shop in shops:
        if shop.rpc("vote.cast", proposal=poll, choice=choice)["procedure"]["can_accept"]:
            shop.rpc("vote.candidacy", proposal=poll, accept=True)
    wait_for_proposal_state(shops, poll, "enacted", "passed")
    return poll


def pass_proposals(shops: list[ShopProcess], *drafts: dict[str, Any]) -> None:
    """Submit several proposals, have everyone vote for them, and wait until they are enacted."""
    polls = [shops[0].rpc("vote.propose", **(_DEFAULT_DRAFT | draft))["id"] for draft in drafts]
    for poll, draft in zip(polls, drafts, strict=True):
        wait_for_proposal_state(shops, poll, "open")
        for shop in shops:
            view = shop.rpc("vote.cast", proposal=poll, choice=[0] if "method" in draft else "yes")
            if view["procedure"]["can_accept"]:
                shop.rpc("vote.candidacy", proposal=poll, accept=True)
    for poll in polls:
        wait_for_proposal_state(shops, poll, "enacted")


def policy_change(name: str, value: Any) -> dict[str, Any]:
    """Return a proposal draft that sets a policy parameter."""
    return {"effect": {"kind": "set_parameter", "name": name, "value": value}}
