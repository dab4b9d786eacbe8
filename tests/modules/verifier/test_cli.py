"""Tests for `coopnode verify`, which checks a node's proofs without a local node."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from coopnode.modules.verifier import cli as verify
from coopnode.node.cli import main
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.state.consensus import state_proofs
from coopnode.protocol.goal_rooms import testimonial as room_testimonial
from coopnode.protocol.goal_rooms.testimonial import SignedTestimonial
from tests.modules.goal_rooms.testimonial_builders import make_testimonial_record as record_of
from tests.modules.goal_rooms.testimonial_builders import sign_testimonial
from tests.protocol.governance.recording_coop import make_chain
from tests.protocol.offer_cases import OfferCase, offer_cases
from tests.protocol.orders.sample_proofs import make_accepted_order_messages, make_proof
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc
from tests.support.voting import advance_time, run_poll
from tests.support.web_harness import MemberNode, listing_record, running_node

NAMES = ("anna", "bert", "carl")


@pytest.fixture
@set_up_once
def coop_net(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop(*NAMES)
    run_poll(net, {"anna": 40}, title="Fee", method="number", effect={"kind": "set_by_median", "name": "fee_bp"})
    return net


def run_verify(*args: str) -> Result:
    return CliRunner().invoke(main, ["verify", *args])


def save_state_proof(net: InMemoryCoop, key: bytes) -> str:
    """Save a state proof to a file, as a client of the node would."""
    context = net["anna"].context
    path = net.path / "proof.bin"
    path.write_bytes(context.database.read(state_proofs.build_state_proof, context.require_coop(), [key]))
    return str(path)


def get_coop_id(net: InMemoryCoop) -> str:
    return net["anna"].context.require_coop().coop_id.hex()


def test_membership_and_non_membership_proofs(coop_net: InMemoryCoop) -> None:
    bert = coop_net["bert"].member_id
    nobody = bytes(20)
    right = run_verify(save_state_proof(coop_net, b"member/" + bert), "--coop", get_coop_id(coop_net))
    assert right.exit_code == 0, right.output
    assert f"{bert.hex()[:12]} is a member in good standing since" in right.output
    assert "of North, signed" in right.output
    assert "confirm that this is the right co-op" not in right.output
    wrong = run_verify(save_state_proof(coop_net, b"member/" + nobody), "--coop", get_coop_id(coop_net))
    assert (wrong.exit_code, "has never been a member" in wrong.output) == (1, True)


def test_policy_parameter_proofs(coop_net: InMemoryCoop) -> None:
    path = save_state_proof(coop_net, b"policy/fee_bp")
    result = run_verify(path, "--coop", get_coop_id(coop_net))
    assert "The fee on members' sales: 0.4 %, since" in result.output
    as_json = json.loads(run_verify(path, "--coop", get_coop_id(coop_net), "--json").stdout)
    assert (as_json["claims"][0]["value"], as_json["coop"]) == (40, "North")
    unset = run_verify(save_state_proof(coop_net, b"policy/attesters"), "--coop", get_coop_id(coop_net))
    assert (unset.exit_code, "(default)" in unset.output) == (0, True)
    unknown = run_verify(save_state_proof(coop_net, b"policy/motto"), "--coop", get_coop_id(coop_net))
    assert (unknown.exit_code, "no policy parameter 'motto'" in unknown.output) == (1, True)


def test_finished_and_unknown_poll_proofs(coop_net: InMemoryCoop) -> None:
    poll_id = next(iter(coop_net["anna"].context.require_state().outcomes))
    result = run_verify(save_state_proof(coop_net, b"outcome/" + poll_id), "--coop", get_coop_id(coop_net))
    assert f"Vote {poll_id.hex()[:12]} ended in block" in result.output
    assert "1 of 3 voted." in result.output
    assert (
        run_verify(save_state_proof(coop_net, b"outcome/" + bytes(32)), "--coop", get_coop_id(coop_net)).exit_code == 1
    )


def save_testimonial_proof(net: InMemoryCoop, testimonial: SignedTestimonial) -> str:
    """Save the proof of a testimonial written by bert."""
    context = net["anna"].context
    state_proof = context.database.read(
        state_proofs.build_state_proof, context.require_coop(), [b"member/" + net["bert"].member_id]
    )
    (net.path / "testimonial.coopnode").write_bytes(
        room_testimonial.encode_testimonial_proof(testimonial.signed.to_bytes(), state_proof)
    )
    return str(net.path / "testimonial.coopnode")


def test_testimonial_proof(coop_net: InMemoryCoop) -> None:
    measures = [["Energy", "kWh", "5200", "2600", "2500"], ["Noise", "", None, "3", None]]
    testimonial = sign_testimonial(coop_net, "bert", "anna", metrics=measures, result="partly")
    result = run_verify(save_testimonial_proof(coop_net, testimonial), "--coop", get_coop_id(coop_net))
    bert, anna = (coop_net[name].member_id.hex()[:12] for name in ("bert", "anna"))
    assert result.exit_code == 0, result.output
    assert f"Member {bert} about member {anna}: 'Halve the energy bill' was partly; " in result.output
    assert "; Energy 5200 -> 2500 kWh; Noise 3 agreed. Signed " in result.output
    of_guest = run_verify(
        save_testimonial_proof(coop_net, sign_testimonial(coop_net, "bert", "anna", seat=1)),
        "--coop",
        get_coop_id(coop_net),
        "--json",
    )
    (proved,) = json.loads(of_guest.stdout)["claims"]
    assert proved["text"].startswith(f"A guest of member {bert} about")
    assert (proved["name"], proved["is_guest"]) == (f"{coop_net['anna'].member_id.hex()}/{proved['name'][-16:]}", True)
    coop_net.run_operation("bert", rpc(LeaveCoop))
    advance_time(coop_net, 30)
    assert (
        f"{bert} is no longer in the co-op: left."
        in run_verify(save_testimonial_proof(coop_net, testimonial), "--coop", get_coop_id(coop_net)).output
    )


def test_forged_testimonial_is_rejected(coop_net: InMemoryCoop) -> None:
    forged = run_verify(
        save_testimonial_proof(coop_net, sign_testimonial(coop_net, "bert", "anna", by="anna")),
        "--coop",
        get_coop_id(coop_net),
    )
    assert (forged.exit_code, "bad_signature" in forged.output) == (1, True)
    altered = room_testimonial.decode_testimonial(
        sign_testimonial(coop_net, "bert", "anna").signed.to_bytes().replace(b"Halve", b"Waste")
    )
    other = run_verify(save_testimonial_proof(coop_net, altered), "--coop", get_coop_id(coop_net))
    assert (other.exit_code, "bad_signature" in other.output) == (1, True)


def test_missing_coop_id_prints_a_warning(coop_net: InMemoryCoop) -> None:
    result = run_verify(save_state_proof(coop_net, b"policy/fee_bp"))
    assert (
        result.exit_code,
        "confirm that this is the right co-op" in result.output,
        get_coop_id(coop_net) in result.output,
    ) == (
        0,
        True,
        True,
    )


@pytest.mark.parametrize("case", offer_cases(), ids=lambda case: case.name)
def test_listing_proofs(case: OfferCase, tmp_path: Path) -> None:
    (tmp_path / "offer").write_bytes(case.data)
    result = run_verify(str(tmp_path / "offer"), "--coop", case.coop_id.hex())
    if case.expect:
        assert (result.exit_code, case.expect.value in result.output) == (1, True)
    elif case.name == "no such article":
        assert (result.exit_code, "does not currently sell 'none'" in result.output) == (1, True)
    else:
        assert result.exit_code == 0, result.output
        assert "offers Rye bread for 3.40 EUR: signed" in result.output
        assert "12 in stock" in result.output


def test_unverifiable_input_is_rejected(coop_net: InMemoryCoop) -> None:
    path = save_state_proof(coop_net, b"policy/fee_bp")
    for args, message in (
        ((path, "--coop", "00" * 32), "does not match the co-op ID"),
        ((path, "--coop", "00"), "64 hex digits"),
        (("ftp://x/policy/fee_bp",), "http://"),
        (("http://x/about",), "Enter the URL of a listing"),
        (("http://127.0.0.1:1/policy/fee_bp",), "Cannot fetch a proof"),
        ((str(Path(path).parent / "none"),), "none"),
    ):
        result = run_verify(*args)
        assert result.exit_code == 1
        assert message in result.output


async def test_proof_is_fetched_from_a_url(coop_net: InMemoryCoop) -> None:
    carl = coop_net["carl"].member_id.hex()
    coop = get_coop_id(coop_net)
    async with running_node(MemberNode(coop_net["anna"].context, coop_net["anna"].lock)) as node:
        await node.publish(listing_record("rye/1 kg", "Rye bread", price_minor=420, currency="EUR"))
        anna = coop_net["anna"].member_id.hex()

        async def verify_url(path: str) -> str:
            return (await asyncio.to_thread(run_verify, f"{node.url}{path}", "--coop", coop)).output

        assert "in good standing" in await verify_url(f"/members/{carl}")
        assert "in good standing" in await verify_url(f"/api/v1/proof/member/{carl}")
        assert "The fee" in await verify_url("/policy/fee_bp")
        assert "offers Rye bread for 4.20 EUR" in await verify_url(f"/listing/{anna}/rye%2F1%20kg")
        assert "offers Rye bread" in await verify_url(f"/listing/{anna}/?sku=rye/1%20kg")
        assert "status 404" in await verify_url("/policy/x/y/z")
        testimonial = sign_testimonial(coop_net, "bert", "anna")
        await node.publish(record_of(testimonial))
        assert "'Halve the energy bill'" in await verify_url(
            f"/api/v1/proof/testimonial/{anna}/{testimonial.key.decode()}"
        )
        assert "status 404" in await verify_url(f"/api/v1/proof/testimonial/{anna}/{'0' * 16}")


def test_proof_for_another_key_is_rejected(coop_net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    data = Path(save_state_proof(coop_net, b"policy/fee_bp")).read_bytes()
    monkeypatch.setattr(verify, "_fetch_proof", lambda *_: data)
    assert "The fee" in run_verify("http://x/policy/fee_bp").output
    assert "proof for something other" in run_verify("http://x/policy/attesters").output


def test_saved_order_record_is_verified(tmp_path: Path) -> None:
    chain = make_chain(3, 1)
    chain.commit_block()
    file = tmp_path / "order.coopnode"
    file.write_bytes(make_proof(chain, make_accepted_order_messages(chain)))
    result = run_verify(str(file), "--coop", chain.coop_id.hex())
    assert result.exit_code == 0, result.output
    for expected in ("Order 7 of a guest of member", "accepted; 2 x Flour; 5.00 EUR", "Signed by both"):
        assert expected in result.output
    file.write_bytes(make_proof(chain, make_accepted_order_messages(chain)[1:]))
    assert run_verify(str(file), "--coop", chain.coop_id.hex()).exit_code != 0
