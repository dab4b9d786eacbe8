"""Secret polls on in-memory nodes: key generation, voting, decryption and what members are told."""

from __future__ import annotations

from itertools import combinations
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.governance.procedure.rpc_schemas import WithdrawProposal
from coopnode.node.governance.rpc_schemas import (
    CastBallot,
    CreateProposal,
    ExportSecretPoll,
    GetMinutes,
    GetProposal,
    VerifyMinutes,
)
from coopnode.node.state.consensus import trustee_secrets
from coopnode.node.state.consensus.trustees import TrusteeBoard, TrusteeService
from coopnode.protocol.crypto.belenios import ballots, key_generation, tally
from coopnode.protocol.crypto.belenios.election import Election
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots import elections
from coopnode.protocol.governance.statements import BALLOT, TRUSTEE
from coopnode.protocol.p2p.items import ItemKind
from tests.support.belenios import assert_belenios_accepts
from tests.support.lying_trustee import make_liar
from tests.support.members import InMemoryCoop, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_quiescent,
    cast_ballots,
    get_coop_state,
    get_poll,
    get_sent_statements,
    heal_network,
    open_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

FIVE = ("anna", "bert", "carl", "dora", "emil")
FEE = {"kind": "set_by_median", "name": "fee"}


@pytest.fixture
def coop(net: InMemoryCoop) -> InMemoryCoop:
    create_named_coop(net, *FIVE, decryption_ms=20_000)
    return net


def create_named_coop(net: InMemoryCoop, *names: str, **policy: int) -> None:
    net.create_coop(*names, policy=policy)
    for name in names:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))


def get_state(net: InMemoryCoop, poll: str) -> PollState:
    return get_coop_state(net).polls[bytes.fromhex(poll)]


def show(net: InMemoryCoop, poll: str, name: str = "anna") -> dict[str, Any]:
    return dict(net.run_operation(name, rpc(GetProposal), proposal=poll))


def read_minutes(net: InMemoryCoop) -> str:
    blocks = net.run_operation("anna", rpc(GetMinutes))["blocks"]
    return "\n".join(entry["text"] for block in blocks for entry in block["entries"])


def wait_for(net: InMemoryCoop, poll: str, state: str) -> None:
    for _ in range(90):
        if show(net, poll)["state"] == state:
            return
        advance_time(net, 1)
    pytest.fail(f"the poll never became {state}: {show(net, poll)}")


def load_secrets(net: InMemoryCoop, name: str) -> dict[bytes, trustee_secrets.TrusteeSecret]:
    return net[name].context.database.read(trustee_secrets.load_secrets)


def silence_trustees(monkeypatch: pytest.MonkeyPatch, net: InMemoryCoop, step_name: str, *names: str) -> None:
    """Make these members skip one step as trustees while they go on working as tellers."""
    make_message = TrusteeService.make_message
    silent_ids = {net[name].member_id for name in names}

    def make_or_skip(service: TrusteeService, tx: Any, step: Any, own_id: bytes) -> bytes | None:
        return (
            None if step.secret.step == step_name and own_id in silent_ids else make_message(service, tx, step, own_id)
        )

    monkeypatch.setattr(TrusteeService, "make_message", make_or_skip)


def test_secret_fee_vote_reveals_only_totals_and_belenios_accepts_it(coop: InMemoryCoop) -> None:
    poll = open_poll(coop, effect=FEE, secret=True)
    secrecy = get_poll(coop, poll)["secrecy"]
    assert (secrecy["threshold"], secrecy["values"]) == (3, list(range(0, 101, 5)))
    with pytest.raises(InvalidInputError, match=r"0\.12 % is not on this secret ballot"):
        cast_ballots(coop, poll, anna="0.12%")
    with pytest.raises(InvalidInputError, match="cannot have a reason"):
        coop.run_operation("anna", rpc(CastBallot), proposal=poll, choice=10, reason="Enough")
    with pytest.raises(NodeError, match="nothing to export"):
        coop.run_operation("anna", rpc(ExportSecretPoll), proposal=poll)
    cast_ballots(coop, poll, anna=100, bert=20, carl=50, dora=80, emil="abstain")
    cast_ballots(coop, poll, anna=10)
    view = get_poll(coop, poll)
    assert (view["ballots"], view["own_ballot"]["choice"], view["tally"]["voters"]) == ([], None, 5)
    assert "rounds" not in view["tally"]

    advance_time(coop)
    view = get_poll(coop, poll)
    assert view["tally"]["text"].startswith("median 0.2 %: 1 ballot below, 1 equal, 2 above, 1 abstained")
    assert (view["is_secret"], view["ballots"], view["own_ballot"]["stage"]) == (True, [], "counted")
    assert get_coop_state(coop).policy["fee_bp"] == 20
    assert not any(load_secrets(coop, name) for name in FIVE)
    assert "It takes 3 of these members to decrypt" in read_minutes(coop)
    audit = coop.run_operation("bert", rpc(VerifyMinutes))
    assert audit["text"].endswith("1 count recomputed; no faults found.")
    assert_quiescent(coop)
    assert_belenios_accepts(coop.run_operation("carl", rpc(ExportSecretPoll), proposal=poll)["archive"])


def test_payee_can_end_a_secret_vote_that_has_ballots(coop: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.protocol.governance.recusal.MIN_VOTERS_AFTER_RECUSAL", 5)  # It needs five voters.
    spend = {"kind": "spend", "amount_minor": 500_000, "currency": "EUR", "to": "Van", "payee": "carl"}
    poll = open_poll(coop, effect=spend, secret=True, window_ms=10_000)
    cast_ballots(coop, poll, anna="yes", bert="no")
    coop.run_operation("carl", rpc(WithdrawProposal), proposal=poll)
    wait_for(coop, poll, "withdrawn")
    assert not any(load_secrets(coop, name) for name in FIVE)
    assert coop.run_operation("bert", rpc(VerifyMinutes))["text"].endswith("no faults found.")
    assert_quiescent(coop)


def test_decisions_about_a_person_are_secret_by_default(coop: InMemoryCoop) -> None:
    election = {"kind": "elect", "office": "board", "candidates": ["anna"], "term_ms": 10**9}
    poll = open_poll(coop, effect=election)
    assert (show(coop, poll)["is_secret"], show(coop, poll)["method"]) == (True, "approval")
    cast_ballots(coop, poll, anna=[0], bert=[0], carl="abstain")
    advance_time(coop)
    assert show(coop, poll)["tally"]["chosen"] == ["anna"]
    assert "needs open ballots" in show(coop, open_poll(coop, effect=election, method="ranked"))["secrecy"]["text"]
    view = show(coop, open_poll(coop, effect=election, secret=False))
    assert (view["method"], view["secrecy"]["text"]) == (
        "ranked",
        "This vote is not secret: the proposer chose open ballots.",
    )
    with pytest.raises(InvalidInputError, match="a secret vote cannot use the method 'star'"):
        open_poll(coop, effect=election, method="star", secret=True)


def test_small_coop_says_before_the_vote_that_it_is_open(net: InMemoryCoop) -> None:
    create_named_coop(net, *FIVE[:3])
    view = net.run_operation("anna", rpc(CreateProposal), title="Out", effect={"kind": "expel", "member": "carl"})
    assert view["secrecy"]["text"].startswith("This vote is not secret: that takes at least 5 voters, and 3 members")
    election = {"kind": "elect", "office": "board", "candidates": ["anna"], "term_ms": 10**9}
    assert "at least 5 voters, and 3 members" in show(net, open_poll(net, effect=election))["secrecy"]["text"]
    with pytest.raises(InvalidInputError, match="this one would have 3 and 3"):
        open_poll(net, secret=True)


def test_fewer_than_threshold_databases_and_all_traffic_reveal_no_ballot(coop: InMemoryCoop) -> None:
    poll = open_poll(coop, secret=True, window_ms=60_000)
    choices = {"anna": "yes", "bert": "no", "carl": "abstain", "dora": "no", "emil": "yes"}
    cast_ballots(coop, poll, **choices)
    state = get_state(coop, poll)
    coop_id = get_coop_state(coop).coop_id
    election = elections.build_election(state, coop_id)
    trustees = state.require_secret().trustees
    sent = {ballot.member_id: ballot.fields["choice"] for ballot in get_sent_statements(coop, BALLOT)}
    assert len({len(ballot) for ballot in sent.values()}) == 1

    # The attacker derives each share from a stolen seed and the recorded key generation.
    messages = sorted(get_sent_statements(coop, TRUSTEE), key=lambda message: message.member_id)
    keys, dealings = (
        [item.fields["data"] for item in messages if item.fields["step"] == step] for step in ("keys", "deal")
    )
    ceremony = key_generation.KeyCeremony(coop_id, state.poll_id, 0, tuple(keys))
    shares = {}
    for name in FIVE:
        index = trustees.index(coop[name].member_id)
        secret = load_secrets(coop, name)[state.poll_id]
        shares[index] = key_generation.derive_key_share(ceremony, index, secret.seed, dealings)
        assert shares[index] == secret.key_share

    def read_ballots(indexes: tuple[int, ...]) -> dict[str, str | None]:
        stolen = {index: shares[index] for index in indexes}
        return {name: decrypt_ballot(election, sent[coop[name].member_id], stolen) for name in FIVE}

    for indexes in combinations(range(5), 2):
        assert read_ballots(indexes) == dict.fromkeys(FIVE)
    assert read_ballots((0, 2, 4)) == choices, "the control: three databases suffice"

    # A database holds no other trustee's secret, and no choice in the protocol's encoding, not even the voter's own.
    secrets = {name: load_secrets(coop, name)[state.poll_id] for name in FIVE}
    traffic = b"".join(item.data for item in coop.sent)
    for name in FIVE:
        files = b"".join(path.read_bytes() for path in (coop.path / name).rglob("*") if path.is_file()) + traffic
        assert not any(value in files for other in FIVE if other != name for value in secrets[other][1:])
        assert not any(
            b"choice" + bytes([0xA0 + len(choice)]) + choice.encode() in files for choice in choices.values()
        )
    cast_ballots(coop, open_poll(coop), anna="yes")
    assert b"choice\xa3yes" in b"".join(item.data for item in coop.sent), "the control: an open ballot is found"


def decrypt_ballot(election: Election, ballot: bytes, shares: dict[int, bytes]) -> str | None:
    ciphertexts = tally.sum_ballots(election.question, [ballot])
    partials = {index: tally.make_partial_decryption(election, ciphertexts, share) for index, share in shares.items()}
    try:
        totals = tally.decrypt_totals(election.question, ciphertexts, partials, 1)
    except ProtocolError:
        return None
    return "abstain" if totals.abstentions else election.question.answers[totals.counts.index(1)]


def test_copied_or_plain_ballot_is_neither_stored_nor_forwarded(coop: InMemoryCoop) -> None:
    poll = open_poll(coop, secret=True)
    cast_ballots(coop, poll, anna="yes")
    (ballot,) = get_sent_statements(coop, BALLOT)
    forgeries = {
        RejectionReason.PROOF_MISMATCH: ballot.fields,
        RejectionReason.WRONG_CHOICE: {**ballot.fields, "choice": "yes"},
        RejectionReason.WRONG_SHAPE: {**ballot.fields, "choice": ballot.fields["choice"][: ballots.CIPHERTEXT_BYTES]},
    }
    for reason, fields in forgeries.items():
        data = sign_statement(coop["bert"], BALLOT, revision=ballot.revision, **fields)
        (result,) = coop.submit_items("carl", None, ItemKind.STATEMENT, data)
        assert result.reason is reason
    assert get_sent_statements(coop, BALLOT) == [ballot]


def test_trustee_who_deals_a_false_share_is_excluded(coop: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    liar_id = coop["dora"].member_id
    liar = make_liar(lambda step, own_id: (step.secret.step, own_id) == ("deal", liar_id))
    monkeypatch.setattr(TrusteeService, "make_message", liar)
    view = get_poll(coop, open_poll(coop, secret=True))
    assert (view["state"], view["secrecy"]["trustees"]) == ("open", ["anna", "bert", "carl", "emil"])
    assert "dora sent a false message and is excluded" in read_minutes(coop)
    assert not load_secrets(coop, "dora")
    assert coop.run_operation("bert", rpc(VerifyMinutes))["is_valid"]


def test_poll_waits_for_a_quorum_of_trustees_and_keeps_its_full_period(coop: InMemoryCoop) -> None:
    with pytest.MonkeyPatch.context() as patch:
        silence_trustees(patch, coop, "keys", "dora", "emil")
        poll = open_poll(coop, secret=True)
        advance_time(coop, 15)
        view = get_poll(coop, poll)
        assert (view["state"], view["secrecy"]["waiting_for"]) == ("notice", ["dora", "emil"])
        assert "At least 4 of them must take part" in view["secrecy"]["waiting_text"]
        with pytest.raises(NodeError, match="not ready yet"):
            cast_ballots(coop, poll, anna="yes")
    with pytest.MonkeyPatch.context() as patch:
        silence_trustees(patch, coop, "keys", "emil")
        wait_for(coop, poll, "open")
    view = get_poll(coop, poll)
    assert (view["opens_ms"], view["closes_ms"] - view["opens_ms"]) == (coop.clock.now_us // 1_000, 3_000)


def test_silent_trustee_is_excluded_and_restarts_lose_no_share(
    coop: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    silence_trustees(monkeypatch, coop, "deal", "emil")
    poll = open_poll(coop, secret=True, window_ms=5_000)
    assert show(coop, poll)["secrecy"]["waiting_for"] == ["emil"]
    wait_for(coop, poll, "open")
    assert "without the members who missed the deadline: emil" in read_minutes(coop)
    cast_ballots(coop, poll, anna="yes", emil="no", bert="yes")
    for name in FIVE[:3]:
        coop.stop(name)
        coop.start(name)
    sync_all(coop)
    wait_for(coop, poll, "enacted")
    assert get_poll(coop, poll)["tally"]["text"] == "2 yes, 1 no"


def test_nothing_is_decrypted_without_a_quorum(coop: InMemoryCoop) -> None:
    rule = open_poll(coop, effect={"kind": "set_rule", "decision": "ordinary", "rule": {"quorum": [1, 2]}})
    cast_ballots(coop, rule, anna="yes")
    wait_for(coop, rule, "enacted")
    poll = open_poll(coop, secret=True)
    cast_ballots(coop, poll, anna="yes", bert="no")
    wait_for(coop, poll, "no_quorum")
    assert get_poll(coop, poll)["tally"]["text"] == "the secret ballots were not decrypted"
    assert all(message.fields["step"] != "decrypt" for message in get_sent_statements(coop, TRUSTEE))
    assert not any(load_secrets(coop, name) for name in FIVE)


@pytest.mark.long
def test_vote_is_held_again_if_too_few_trustees_decrypt(coop: InMemoryCoop) -> None:
    poll = open_poll(coop, secret=True)
    cast_ballots(coop, poll, anna="yes", bert="yes")
    old_ballot = get_sent_statements(coop, BALLOT)[1]
    old_key = get_state(coop, poll).require_secret().public_key
    with pytest.MonkeyPatch.context() as patch:
        liar_id = coop["carl"].member_id
        liar = make_liar(lambda step, own_id: (step.secret.step, own_id) == ("decrypt", liar_id))
        patch.setattr(TrusteeService, "make_message", liar)
        silence_trustees(patch, coop, "decrypt", "dora", "emil")
        advance_time(coop)
        view = get_poll(coop, poll)
        assert (view["state"], view["secrecy"]["waiting_for"]) == ("counting", ["carl", "dora", "emil"])
        assert "2 of the 3 members needed" in view["secrecy"]["waiting_text"]
        assert view["secrecy"]["waiting_text"].endswith("Sent an invalid message: carl.")
        assert "being decrypted" in view["own_ballot"]["text"]
        wait_for(coop, poll, "open")
    assert get_state(coop, poll).require_secret().public_key != old_key
    assert "the vote is held again with a new key" in read_minutes(coop)
    assert "Please vote again" in show(coop, poll)["own_ballot"]["text"]
    (result,) = coop.submit_items("carl", None, ItemKind.STATEMENT, old_ballot.signed.to_bytes())
    assert result.reason is RejectionReason.SUPERSEDED
    cast_ballots(coop, poll, anna="no")
    wait_for(coop, poll, "rejected")
    assert get_poll(coop, poll)["tally"]["text"] == "0 yes, 1 no"
    heal_network(coop)
    assert_quiescent(coop)
    assert_belenios_accepts(coop.run_operation("anna", rpc(ExportSecretPoll), proposal=poll)["archive"])


def test_tellers_refuse_false_totals(coop: InMemoryCoop) -> None:
    """Every leader proposes swapped totals until the patch ends."""
    poll = open_poll(coop, secret=True)
    iter_actions = TrusteeService.iter_step_actions
    cast_ballots(coop, poll, anna="yes", bert="yes", carl="no")
    with pytest.MonkeyPatch.context() as patch:
        forge = lambda service, ctx: ({**action, "totals": [0, 1, 2]} for action in iter_actions(service, ctx))  # noqa: E731
        patch.setattr(TrusteeService, "iter_step_actions", forge)
        advance_time(coop)
        assert show(coop, poll)["state"] == "counting"
    wait_for(coop, poll, "enacted")


def test_tellers_agree_on_which_of_a_trustees_two_messages_counts(
    coop: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Anna gets Emil's valid keys first, and Bert his junk."""
    silence_trustees(monkeypatch, coop, "keys", "emil")
    poll = get_state(coop, open_poll(coop, secret=True))
    coop.offline = set(FIVE)
    fields: dict[str, Any] = {"poll": poll.poll_id, "attempt": 0, "step": "keys"}
    keys = key_generation.make_trustee_keys(bytes(32))
    both = [sign_statement(coop["emil"], TRUSTEE, **fields, data=data) for data in (keys, b"junk")]
    coop.submit_items("anna", None, ItemKind.STATEMENT, *both)
    coop.submit_items("bert", None, ItemKind.STATEMENT, *reversed(both))
    annas, berts = (coop[name].context.database.read(TrusteeBoard().get_messages, poll) for name in FIVE[:2])
    assert annas[coop["emil"].member_id].statement_id == berts[coop["emil"].member_id].statement_id


def test_replayed_ballot_costs_no_verification(coop: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    poll = open_poll(coop, secret=True)
    for choice in ("yes", "no"):
        cast_ballots(coop, poll, anna=choice)
    old_ballot = min(get_sent_statements(coop, BALLOT), key=lambda ballot: ballot.order)
    monkeypatch.setattr(ballots, "check_ballot", lambda *_: pytest.fail("the proofs were verified"))
    (result,) = coop.submit_items("carl", None, ItemKind.STATEMENT, old_ballot.signed.to_bytes())
    assert result.reason is RejectionReason.SUPERSEDED


@pytest.mark.on_file  # scans the database files
def test_erased_secrets_are_in_no_file_even_if_the_trustee_has_left(coop: InMemoryCoop) -> None:
    poll = open_poll(coop, secret=True, window_ms=10_000)
    secrets = {name: load_secrets(coop, name)[bytes.fromhex(poll)] for name in FIVE}

    def list_holders() -> list[str]:
        files = {name: [path.read_bytes() for path in (coop.path / name).rglob("*") if path.is_file()] for name in FIVE}
        return [name for name in FIVE if any(value in data for value in secrets[name][1:] for data in files[name])]

    coop.run_operation("emil", rpc(LeaveCoop), reason="")
    advance_time(coop, 2)
    assert list_holders() == list(FIVE[:4])
    cast_ballots(coop, poll, anna="yes", bert="yes")
    wait_for(coop, poll, "enacted")
    assert list_holders() == []
