"""Members who propose and vote, and the check that each tally equals the ballots cast."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from coopnode.protocol.durations import DAY_MS
from tests.e2e.shop_process import count_yes_no
from tests.system.coop import Coop, list_names
from tests.system.machine import Machine
from tests.system.model import Ballot, Poll

RESULTS = ("passed", "enacted", "rejected", "no_quorum")
MAX_POLL_STEPS = 12
"""Enough steps of four days for any ordinary poll to end, even if it is extended."""


def propose(coop: Coop, voters: Sequence[Machine], title: str, *options: str) -> Poll:
    """Let one of the voters make a proposal, with the options of `vote propose`, and another second it."""
    proposer, seconder = coop.rng.sample(voters, 2)
    coop.log(f"{proposer} proposes '{title}'")
    proposal_id = proposer.cli("vote", "propose", title, *options)["id"]
    coop.interrupt()
    coop.clock.retry(partial(seconder.call, "vote.second", proposal=proposal_id))
    coop.interrupt()
    coop.polls.append(Poll(title, proposal_id, set(list_names(voters))))
    return coop.polls[-1]


def elect(coop: Coop, office: str) -> Machine:
    """With all nodes running, elect the member who proposes the election, and return them."""
    members = list(coop.members.values())
    candidates = (f"--candidate={member.name}" for member in members)
    poll = propose(coop, members, f"Our {office}", f"--elect={office}", "--no-secret", *candidates)
    for _ in range(MAX_POLL_STEPS):
        view = coop.clock.retry(partial(_check_progress, coop, poll, members))
        state = view["state"]
        winner = coop.members[view["proposer_name"]]
        if state == "enacted":
            poll.is_decided = True
            return winner
        if state == "open" and not poll.ballots:
            for member in members:
                cast(coop, poll, member, winner.name)
            _vote(coop, poll, members)  # waits until everyone has the ballots
        coop.clock.jump(4 * DAY_MS)
    raise AssertionError(f"{poll} is still {state}")


def cast(coop: Coop, poll: Poll, voter: Machine, choice: str) -> None:
    coop.log(f"{voter} votes {choice} on {poll.proposal_id[:8]}")
    voter.call("vote.cast", proposal=poll.proposal_id, choice=choice)
    poll.ballots[voter.name] = Ballot(choice, {voter.name})
    coop.interrupt()


def show(member: Machine, poll: Poll) -> Any:
    return member.call("vote.show", proposal=poll.proposal_id)


def is_active(member: Machine) -> bool:
    """Return whether a member has a vote, which they lose after a long absence."""
    return bool(member.call("status")["membership_status"] == "active")


def void_ballots(coop: Coop, member: Machine) -> None:
    """Record that a member must vote again in open polls, as the node says after a restore or a new key."""
    for poll in coop.polls:
        if member.name in poll.ballots:
            poll.ballots[member.name].holders.clear()


def attend_to_polls(coop: Coop, group: Sequence[Machine]) -> None:
    """Let a group vote in the open polls that it knows of, and check the results of those that have closed."""
    voters = coop.list_voters(group)
    for poll in coop.polls:
        if poll.is_decided or poll.informed.isdisjoint(list_names(voters)):
            continue
        poll.informed.update(list_names(voters))
        view = coop.clock.retry(partial(_check_progress, coop, poll, voters))
        if view["state"] == "open":
            _vote(coop, poll, voters)
        elif view["state"] in RESULTS:
            check_result(coop, poll, voters)


def _check_progress(coop: Coop, poll: Poll, voters: Sequence[Machine]) -> Any:
    """The voters agree on the state of a poll. If a decision is due, they make it or say that they cannot."""
    _follow_proposal(poll, voters[0])
    views = {member: show(member, poll) for member in voters}
    states = {member: view["state"] for member, view in views.items()}
    assert len(set(states.values())) == 1, f"{poll} is in different states: {states}"
    view = views[voters[0]]
    if view["state"] == "proposed" and len(view["seconders"]) < view["required_seconders"]:
        seconders = [member for member in voters if member.name != view["proposer_name"] and is_active(member)]
        if not seconders:
            return view
        seconders[0].call("vote.second", proposal=poll.proposal_id)
    if view["state"] in ("proposed", "counting"):
        assert len(voters) < len(coop.list_voters(coop.members.values())), f"everyone is there, but {poll} is {states}"
        for member in voters:
            liveness = member.call("status")["liveness"]
            assert liveness["stall"], f"{poll} is stuck as {states}, but {member} reports {liveness}"
    return view


def _follow_proposal(poll: Poll, member: Machine) -> None:
    """A node with a new key signs its pending proposals again. They get new IDs, and must be seconded again."""
    ids = [proposal["id"] for proposal in member.call("vote.list")["proposals"] if proposal["title"] == poll.title]
    assert len(ids) == 1, f"{member} lists {poll} as {ids}"
    poll.proposal_id = ids[0]


def _vote(coop: Coop, poll: Poll, voters: Sequence[Machine]) -> None:
    for member in voters:
        ballot = poll.ballots.get(member.name)
        if not (ballot and ballot.holders) and show(member, poll)["own_ballot"]["can_vote"]:
            cast(coop, poll, member, ballot.choice if ballot else coop.rng.choice(["yes", "yes", "no"]))
    poll.spread_ballots(list_names(voters))
    for member in voters:
        coop.clock.retry(partial(_check_ballots, poll, member))


def _check_ballots(poll: Poll, member: Machine) -> None:
    """A node shows every ballot that has been able to reach it."""
    shown = {ballot["name"] for ballot in show(member, poll)["ballots"]}
    expected = {name for name, ballot in poll.ballots.items() if member.name in ballot.holders}
    assert expected <= shown, f"{member} shows only the ballots of {shown} in {poll}"


def check_result(coop: Coop, poll: Poll, voters: Sequence[Machine]) -> None:
    """The final tally has every ballot that arrived in time, as it was cast, and no other."""
    for member in voters:
        coop.clock.wait_for(partial(_has_result, member, poll), f"the result of {poll} at {member}")
        coop.clock.wait_for(partial(_has_ballots, member, poll), f"the ballots of {poll} at {member}")
        view = show(member, poll)
        if view["is_secret"]:
            counted = set(poll.ballots)
        else:
            counted = {ballot["name"] for ballot in view["ballots"]}
            certain = poll.list_certain_voters(len(coop.members))
            assert certain <= counted <= poll.ballots.keys(), f"{member} counts the ballots of {counted} in {poll}"
        choices = [poll.ballots[name].choice for name in counted]
        yes, no = count_yes_no(view["tally"])
        assert (yes, no) == (choices.count("yes"), choices.count("no")), f"{member} counts {yes} to {no} in {poll}"
        outcomes = ("passed", "enacted") if yes > no else ("rejected",)
        if not view["tally"]["has_quorum"]:
            outcomes = ("no_quorum",)
        assert view["state"] in outcomes, f"{member} shows {yes} to {no} as {view['state']}"
    coop.log(f"{poll.proposal_id[:8]} is {view['state']}, {yes} to {no}")
    poll.is_decided = True


def _has_ballots(member: Machine, poll: Poll) -> bool:
    """A member who was away at the count gets the result first, and then the ballots behind it."""
    view = show(member, poll)
    return bool(view["is_secret"] or view["ballots"] or not any(count_yes_no(view["tally"])))


def _has_result(member: Machine, poll: Poll) -> bool:
    return show(member, poll)["state"] in RESULTS


# With all nodes running


def wait_at_voters(coop: Coop, condition: Callable[[Machine], object], description: str) -> None:
    for member in coop.list_voters(coop.list_running()):
        coop.clock.wait_for(partial(condition, member), f"{description} at {member}")


def wait_for_dates(coop: Coop, poll: Poll) -> None:
    path = f"/api/v1/proposals/{poll.proposal_id}"
    wait_at_voters(coop, lambda member: (member.http(path) or {}).get("opens_ms"), "the poll")


def start_secret_vote(coop: Coop, poll: Poll) -> None:
    wait_for_dates(coop, poll)
    wait_at_voters(coop, lambda member: show(member, poll)["secrecy"]["step"] == "vote", "the poll's key")
    coop.clock.jump(4 * DAY_MS)


def cast_all(coop: Coop, poll: Poll, voters: Sequence[Machine], choice: str = "") -> None:
    """Cast this choice or random ones, and wait until every node has the ballots."""
    for member in voters:
        cast(coop, poll, member, choice or coop.rng.choice(["yes", "no"]))
    count = len(poll.ballots)
    wait_at_voters(coop, lambda member: show(member, poll)["tally"]["voters"] == count, "all ballots")
    poll.spread_ballots(list_names(coop.list_voters(coop.list_running())))


def pass_change(coop: Coop, change: str, proposers: Sequence[Machine]) -> None:
    """Pass a change against one vote, so that it takes effect only after the charter's delay."""
    voters = coop.list_voters(coop.list_running())
    poll = propose(coop, proposers, "A change", "--set", change)
    wait_for_dates(coop, poll)
    coop.clock.jump(8 * DAY_MS)
    cast_all(coop, poll, voters[:1], "no")
    cast_all(coop, poll, voters[1:], "yes")
    coop.clock.jump(7 * DAY_MS)
    check_result(coop, poll, voters)
