"""Public governance pages: votes, policy and minutes."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec import structs

from coopnode.node.governance.rpc_schemas import CommentOnProposal, ConcludeProposal
from coopnode.node.governance.schemas import PolicyHistoryEntrySchema, TallySchema
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.shop.governance import filters as governance_filters
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.served_members import ALL_YES, MEMBER_NAMES, four_members, serve_member
from tests.support.voting import advance_time, cast_ballots, open_poll, run_poll

__all__ = ["four_members"]
FEE = {"kind": "set_by_median", "name": "fee_bp"}


async def test_vote_pages_separate_final_from_provisional_results(four_members: InMemoryCoop) -> None:
    run_poll(four_members, {"anna": "yes", "bert": "no", "carl": "yes"}, title="Share a van")
    poll = open_poll(four_members, title="Set the fee", method="number", effect=FEE, window_ms=3 * 3_600_000)
    cast_ballots(four_members, poll, anna=40, bert=60)
    four_members.run_operation("carl", rpc(CommentOnProposal), proposal=poll, text="What for?")
    async with serve_member(four_members) as node:
        votes = parse_page(await node.get("/votes")).text
        detail = parse_page(await node.get(f"/votes/{poll}")).text
        assert "No more proposals." in parse_page(await node.get("/votes?offset=20")).text
        assert (await node.get("/votes/00")).status == 404
    assert votes.index("Set the fee") < votes.index("Share a van")
    assert "Voting open closes in 2 h, on" in votes
    assert "this proposal sets the fee on members' sales to the median of all ballots. Proposed by anna" in votes
    assert "2 of 4 have voted; quorum of 1 reached" in votes
    assert "Provisional result on this site: median 0.4 %" in votes
    assert "Passed 2 yes, 1 no" in votes
    assert "Current results provisional" in detail
    assert "Results final" not in detail
    assert "quorum of 1 ballot" in detail
    assert "yes and no votes" not in detail, "a median vote needs no majority"
    assert "What for?" in detail
    assert f"coopnode vote cast {poll[:8]}" in detail


async def test_closed_vote_shows_rounds_and_ballots(four_members: InMemoryCoop) -> None:
    options = ["North", "South", "West"]
    poll = open_poll(four_members, title="Where to?", method="ranked", options=options)
    cast_ballots(four_members, poll, anna=[0], bert=[1, 0], carl=[1, 2], dora=[2, 0])
    advance_time(four_members)
    four_members.run_operation("anna", rpc(ConcludeProposal), proposal=poll, text="We move in May.")
    async with serve_member(four_members) as node:
        page = parse_page(await node.get(f"/votes/{poll}"))
    assert "Results final" in page.text
    assert "We move in May." in page.text
    assert "First choices" in page.text
    assert "eliminated" in page.text
    assert "selected" in page.text
    assert "North > " not in page.text
    assert "bert : South > North" in page.text
    assert "In the minutes" in page.text


async def test_tie_is_explained_on_pages_and_in_the_api(four_members: InMemoryCoop) -> None:
    poll = run_poll(four_members, {"anna": [0], "bert": [1]}, method="approval", options=["Tree", "Bridge"])
    async with serve_member(four_members) as node:
        for path in ("/votes", f"/votes/{poll}", "/minutes"):
            assert "a tie (Tree, Bridge), decided by lot" in parse_page(await node.get(path)).text
        tally = (await node.json(f"/api/v1/proposals/{poll}"))["tally"]
    assert tally["ties"] == [
        {"stage": "result", "rule": "lot", "options": ["Tree", "Bridge"], "picked": tally["chosen"]}
    ]


async def test_superseded_decision_links_to_the_later_one(four_members: InMemoryCoop) -> None:
    first = run_poll(four_members, {"anna": 100}, title="High fee", effect=FEE)
    second = run_poll(four_members, {"anna": 20}, title="<Low> fee", effect=FEE)
    async with serve_member(four_members) as node:
        proposal = await node.json(f"/api/v1/proposals/{first}")
        for path in ("/about", "/votes", f"/votes/{first}", f"/minutes/{proposal['block']}"):
            page = parse_page(await node.get(path))
            assert "Superseded see <Low> fee" in page.text
            assert f"/votes/{second}" in page.attribute_values("a", "href")
        assert parse_page(await node.get("/policy/fee_bp")).text.count("Superseded") == 2
        assert "Superseded" not in parse_page(await node.get(f"/votes/{second}")).text
    assert (proposal["state"], [later["id"] for later in proposal["superseded_by"]]) == ("superseded", [second])
    assert proposal["minutes"][-1]["standing"] == "superseded"


async def test_minutes_have_the_wording_and_say_what_they_omit(
    four_members: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coopnode.node.governance.minutes.MAX_LISTED_VOTERS", 3)
    run_poll(four_members, {"anna": "yes"}, text="We open at <b>nine</b>.")
    async with serve_member(four_members) as node:
        complete, excerpt = [parse_page(await node.get(path)).text for path in ("/minutes", "/minutes?limit=2")]
        listings = [await node.json(f"/api/v1/minutes{query}") for query in ("", "?limit=2", "?offset=1")]
    assert "We open at <b>nine</b>." in complete
    assert "The voters are not listed here. See minutes entry 8" in complete
    assert "excerpt" not in complete
    assert "This is an excerpt: 2 of 9 entries." in excerpt
    assert [listing["is_complete"] for listing in listings] == [True, False, False]
    entry = listings[0]["blocks"][0]["entries"][0]
    assert (entry["wording"]["text"], entry["voters_omitted"]) == ("We open at <b>nine</b>.", True)


async def test_hidden_poll_explains_that_results_are_hidden(four_members: InMemoryCoop) -> None:
    poll = open_poll(four_members, title="Who speaks?", method="approval", options=["Anna", "Bert"], hidden=True)
    cast_ballots(four_members, poll, anna=[0])
    async with serve_member(four_members) as node:
        votes = parse_page(await node.get("/votes")).text
        detail = parse_page(await node.get(f"/votes/{poll}")).text
    assert "Results are hidden until voting closes." in votes
    assert "members can still count them in their own database" in detail
    assert "Individual votes" not in detail
    assert "Options: Anna Bert" in detail


async def test_every_poll_state_has_a_distinct_label(four_members: InMemoryCoop) -> None:
    async with serve_member(four_members) as node:
        from coopnode.shop.site import rendering

        macro: Any = rendering._TEMPLATES.get_template("macros/governance.html").module
        now_ms = node.node.context.env.now_ms()
        poll = {"opens_ms": now_ms + 60_000, "closes_ms": now_ms + 5 * 3_600_000, "enact_ms": now_ms + 3 * 86_400_000}
        later = [{"id": "ab", "title": "Later"}]
        labels = {
            state: str(
                macro.status(
                    {
                        **poll,
                        "is_awaiting_key": False,
                        "time_zone": None,
                        "state": "passed" if state in ("in_force", "overdue") else state,
                        "enactment": state if state in ("in_force", "overdue") else None,
                        "superseded_by": later if state == "superseded" else [],
                    },
                    now_ms,
                )
            )
            for state in (
                "proposed",
                "notice",
                "open",
                "counting",
                "passed",
                "in_force",
                "overdue",
                "enacted",
                "superseded",
                "expired",
                "rejected",
                "no_quorum",
                "void",
            )
        }
    assert "voting opens in 1 min" in labels["notice"]
    assert "closes in 5 h" in labels["open"]
    assert "takes effect in 3 days" in labels["passed"]
    assert len(set(labels.values())) == len(labels)


async def test_public_page_says_which_overdue_decisions_apply(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    rules = CHARTER_PRESETS["fast"].rules
    for name, rule in rules.items():
        monkeypatch.setitem(rules, name, structs.replace(rule, timelock_ms=60_000))
    net.create_coop("anna", "bert", "cara")
    for effect in ({"kind": "set_parameter", "name": "fee_bp", "value": 100}, {"kind": "resolve"}):
        cast_ballots(net, open_poll(net, effect=effect), anna="yes", bert="yes", cara="yes")
        advance_time(net, 1)
    net.stop("cara")
    net.clock.tick(30)
    async with serve_member(net) as node:
        text = parse_page(await node.get("/votes")).text
    assert "applies to sales since 15 Jan 2027, 08:01 UTC" in text
    assert "due since 15 Jan 2027, 08:01 UTC" in text
    assert "but not yet in force" in text


async def test_about_policy_and_minutes_pages(four_members: InMemoryCoop) -> None:
    run_poll(four_members, {"anna": 40}, title="Fee", method="number", effect=FEE)
    run_poll(
        four_members,
        ALL_YES,
        title="Local",
        effect={"kind": "set_parameter", "name": "criterion_local", "value": "Is it from here?"},
    )
    async with serve_member(four_members) as node:
        about = parse_page(await node.get("/about"))
        policy = parse_page(await node.get("/policy"))
        value = parse_page(await node.get("/policy/fee_bp"))
        text = parse_page(await node.get("/policy/criterion_local"))
        minutes = parse_page(await node.get("/minutes?limit=3"))
        page = parse_page(await node.get("/minutes/8"))
        rest = parse_page(await node.get("/minutes?limit=3&offset=9"))
    assert "Each entry in the minutes must be certified by 3 of these 4 tellers." in about.text
    assert "Is it from here?" in about.text
    assert all(name in about.text for name in MEMBER_NAMES)
    assert "Fee on members' sales: 0.4 %" in policy.text
    assert any(path.startswith("M0 100H") for path in policy.attribute_values("path", "d"))
    assert "0.4 % since" in value.text
    assert "Is it from here?" in text.text
    assert "Entry 10" in minutes.text
    assert "Voted: anna." in page.text or "Voted: anna ." in page.text
    assert "Charter" in rest.text


@pytest.mark.parametrize(
    ("parts", "written"),
    [(0, "0"), (400_000, "4"), (333_328, "3.33"), (50_000, "0.5"), (120_000_000, "1,200"), (999, "0")],
)
def test_fractional_vote_counts_are_shortened(parts: int, written: str) -> None:
    assert governance_filters.format_ranked_votes(parts) == written


def test_runoff_column_has_two_entries() -> None:
    tally = TallySchema(
        eligible=7,
        voters=7,
        chosen=("b",),
        rounds=(("scores", (), (0, 1), (9, 8, 1)), ("runoff", (0, 1), (1,), (3, 4))),
    )
    table = governance_filters.build_rounds_table(tally, ["a", "b", "c"])
    assert table["columns"] == ["Points", "Runoff votes"]
    assert [row["cells"] for row in table["rows"]] == [["9", "3"], ["8", "4"], ["1", ""]]
    assert [row["chosen"] for row in table["rows"]] == [False, True, False]


def test_policy_history_is_drawn_as_steps() -> None:
    history = [
        PolicyHistoryEntrySchema(value=value, text="", block=0, since_ms=since_ms, proposal=None)
        for value, since_ms in ((0, 0), (200, 500), (100, 750))
    ]
    assert governance_filters.build_step_chart(history, 1_000) == "M0 100H500V0H750V50H1000"
