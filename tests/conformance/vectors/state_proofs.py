"""Vectors for valid and forged state proofs, verified from the co-op ID alone.

See protocol/spec/core.md §5.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from msgspec import structs

from coopnode.protocol.catalog import trie
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import blocks as governance_blocks
from coopnode.protocol.governance import reconvene, state_proofs, visibility
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX, TELLERS_KEY, StateProofStep
from tests.conformance.vectors.builders import (
    Vector,
    get_slot,
    make_bytes,
    make_identity,
    make_member_id,
    make_vector,
    share_value,
)
from tests.conformance.vectors.chain import ChainBuilder, get_member_name
from tests.conformance.vectors.coop_builders import DAY_MS, FOUNDED_MS, VectorCoop

FEE_KEY = b"policy/fee_bp"
PEOPLE = ("anna", "bert", "cleo", "dora", "emil", "fred")


class ProvableChain:
    """A chain that keeps every state, so that a proof can be built for any block."""

    def __init__(self, *founders: str, has_fee: bool = True) -> None:
        self.coop = VectorCoop(
            founders,
            policy={"wait_ms": 0, **({"fee_bp": 150, "leave_ms": 0, "founding_ms": 3_660 * DAY_MS} if has_fee else {})},
        )
        self.builder = ChainBuilder(self.coop)
        self.builder.identities = self.coop.make_known_identities(*PEOPLE)
        self.states: list[CoopState] = []

    def add_block(self, *actions: dict[str, Any]) -> ProvableChain:
        self.builder.add_block(*actions).finalize()
        self.states.append(self.builder.state)
        return self

    def admit(self, name: str) -> ProvableChain:
        """Add a block that admits a member invited by the first founder."""
        by = self.coop.names[0]
        fields = {"nonce": make_bytes(name, 16), "until_ms": FOUNDED_MS + DAY_MS, "uses": 1}
        invitation = self.coop.sign_statement("invitation", by, fields)
        application = {"invitation": get_slot(invitation), "name": name.title(), "log": [make_identity(name)]}
        return self.add_block(
            {
                "kind": "admit",
                "invitation": invitation,
                "application": self.coop.sign_statement("application", name, application),
            }
        )

    def open_poll(self) -> ProvableChain:
        """Add a block that opens a poll, whose state entry is for members only."""
        motion = {"title": "Motion", "text": "", "method": "yes_no", "options": [], "seats": 1, "window_ms": 0}
        motion |= {"hidden": False, "review_ms": 0, "effect": {"kind": "resolve"}, "salt": make_bytes("salt", 16)}
        proposal = self.coop.sign_statement("proposal", self.coop.names[0], motion)
        return self.add_block({"kind": "open", "proposal": proposal, "seconds": []})

    def make_step(
        self, number: int, *keys: bytes, signers: Iterable[str] = (), with_tellers: bool = False
    ) -> StateProofStep:
        """Return the proof step for a block. `with_tellers` adds the entries that prove its next tellers."""
        certificate = governance_blocks.decode_certificate(self.builder.certificates[number])
        state = self.states[number]
        if signers:
            signer_ids = {make_member_id(name) for name in signers}
            certificate = replace(
                certificate, finals=tuple(item for item in certificate.finals if item.member_id in signer_ids)
            )
        teller_keys = [TELLERS_KEY, *(MEMBER_PREFIX + item for item in state.tellers)] if with_tellers else []
        return StateProofStep(certificate, state_proofs.prove_entries(state, [*teller_keys, *keys]))

    def encode_proof(self, steps: Iterable[StateProofStep], people: Iterable[str] = PEOPLE) -> bytes:
        return state_proofs.encode_state_proof(self.coop.bundle, [make_identity(name) for name in people], steps)


def build_state_proof_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    five = ProvableChain("anna", "bert", "cleo", "dora", "emil")
    leave_statement = five.coop.sign_statement("leave", "emil", {"slot": 0, "reason": ""})
    five.add_block().add_block({"kind": "leave", "statement": leave_statement}).add_block().add_block()
    alone = ProvableChain("anna").admit("bert").admit("cleo").admit("dora").admit("emil")
    offers = (alone.coop.sign_statement("ready", name, {"slot": 4, "until_ms": 2**53}) for name in PEOPLE[1:5])
    alone.add_block(*({"kind": "ready", "statement": offer} for offer in offers)).add_block()

    def add_case(
        name: str,
        description: str,
        steps: Iterable[StateProofStep] | bytes,
        expect: str = "ok",
        *,
        source: ProvableChain = five,
    ) -> None:
        data = steps if type(steps) is bytes else source.encode_proof(steps)  # type: ignore[arg-type]
        vectors.append(
            make_vector(name, description, "state_proof", expect, data=data.hex(), coop=source.coop.coop_id.hex())
        )

    anna = MEMBER_PREFIX + make_member_id("anna")
    nobody = MEMBER_PREFIX + make_bytes("nobody", 20)
    fee = five.make_step(0, FEE_KEY)
    add_case("no steps", "the genesis state is fully known", [])
    add_case("one block", "the fee, a member and a non-member", [five.make_step(0, FEE_KEY, anna, nobody)])
    few = ("anna", "bert", "cleo", "dora")
    add_case("four of five tellers", "a quorum", [five.make_step(0, FEE_KEY, signers=few)])
    add_case("three of five tellers", "one too few", [five.make_step(0, FEE_KEY, signers=few[:3])], "not_enough_finals")
    line = fee.entries[0]
    forged = structs.replace(fee, entries=(structs.replace(line, value=encode([151, 0, FOUNDED_MS])),))
    add_case("another fee", "the state has another entry", [forged], "proof_mismatch")
    denied = structs.replace(fee, entries=(structs.replace(line, value=None),))
    add_case("the fee denied", "the leaf has its entry", [denied], "proof_mismatch")
    moved = structs.replace(fee, entries=five.make_step(3, anna).entries)
    add_case("an entry of another block", "it leads to another state", [moved], "proof_mismatch")

    # Consecutive and skipped teller epochs.
    change = five.make_step(1, with_tellers=True)
    later = five.make_step(3, FEE_KEY)
    add_case("the next term", "the block that has changed the tellers names them", [change, later])
    add_case("the next term without a proof", "the block's tellers are unknown", [later], "wrong_slot")
    four = five.make_step(3, FEE_KEY, with_tellers=True)
    add_case("a term left out", "four of the five founders have signed, who are all current tellers", [four])
    add_case("backward in the chain", "only forward", [change, later, five.make_step(2, FEE_KEY)], "wrong_slot")
    add_case("the same block again", "not back either", [change, later, five.make_step(3, anna)])
    grown = alone.make_step(5, FEE_KEY, with_tellers=True)
    add_case("four admissions left out", "the founder alone is known, and has signed", [grown], source=alone)
    teller_names = [get_member_name(teller) for teller in alone.states[5].tellers]
    others = alone.make_step(
        5, FEE_KEY, with_tellers=True, signers=[teller for teller in teller_names if teller != "anna"]
    )
    add_case(
        "without the founder", "the other four are not known as tellers", [others], "not_enough_finals", source=alone
    )
    three = alone.make_step(
        5, FEE_KEY, with_tellers=True, signers=["anna", *[teller for teller in teller_names if teller != "anna"][:2]]
    )
    description = "too few of the current tellers: the block may still be dropped"
    add_case("the founder and two more", description, [three], "not_enough_finals", source=alone)

    # Certificates with several blocks.
    blocks = [governance_blocks.decode_certificate(run).blocks[0] for run in five.builder.certificates]
    finals = governance_blocks.decode_certificate(five.builder.certificates[3]).finals
    through = StateProofStep(FinalityCertificate((blocks[2], blocks[3]), finals), five.make_step(2, FEE_KEY).entries)
    add_case("finals of a later block", "make the blocks before it final", [change, through])
    gap = StateProofStep(FinalityCertificate((blocks[1], blocks[3]), finals), five.make_step(1, FEE_KEY).entries)
    add_case("a block missing between", "each names the one before it", [change, gap], "wrong_parent")
    add_case(
        "finals of another block",
        "they name it",
        [structs.replace(fee, certificate=FinalityCertificate((blocks[0],), finals))],
        "wrong_slot",
    )

    # Signer identities.
    add_case("without identities of newcomers", "the charter has those of the founders", five.encode_proof([fee], ()))
    add_case(
        "without identities",
        "nobody of them counts",
        alone.encode_proof([grown], ()),
        "not_enough_finals",
        source=alone,
    )

    vectors.extend(_build_reconvene_vectors())

    data = five.encode_proof([fee])
    add_case("state proof in the long form", "canonical", b"\xdc\x00\x04" + data[1:], "not_canonical")
    add_case("state proof of version 2", "not known", b"\x94\x02" + data[2:], "out_of_range")
    add_case("state proof of three items", "four are needed", encode([1, five.coop.bundle, []]), "wrong_shape")
    share_value("charter of five", five.coop.bundle.hex())
    return vectors


def _build_reconvene_vectors() -> Iterator[Vector]:
    """Three of four members continue from a block that was never finalized, while the state has a private entry."""
    chain = ProvableChain("anna", "bert", "cleo", "dora").admit("emil").open_poll()
    before = chain.states[-1]
    named = chain.builder.add_block().state
    group = reconvene.hash_group(named.block_id, map(make_member_id, ("anna", "bert", "dora")))
    fields = {"parent": named.block_id, "updated_at_ms": named.time_ms, "group": group}
    calls = [chain.coop.sign_statement("reconvene", name, fields) for name in ("anna", "bert", "dora")]
    chain.builder.reconvene(*calls, after_ms=20 * DAY_MS)
    chain.add_block()
    run = governance_blocks.decode_certificate(chain.builder.certificates[-1])
    rows = visibility.redact_state(before)
    entries = state_proofs.prove_entries(chain.states[-1], [FEE_KEY])
    step = StateProofStep(replace(run, blocks=run.blocks[1:]), entries, rows, run.blocks[:1])
    cleo, value = before.members[make_member_id("cleo")].row
    cases = [
        ("reconvened", "the calls appoint the tellers", step, "ok"),
        (
            "reconvened, an entry missing",
            "not the state before",
            structs.replace(step, parent_state=rows[1:]),
            "wrong_state",
        ),
        (
            "reconvened, a member hidden",
            "a public value cannot be replaced by its hash",
            structs.replace(step, parent_state=tuple((dict(rows) | {cleo: trie.make_entry(cleo, value)[32:]}).items())),
            "wrong_state",
        ),
        (
            "reconvened, a private entry disclosed",
            "its hash and size are expected",
            structs.replace(step, parent_state=tuple(before.rows())),
            "wrong_state",
        ),
        ("reconvened, a header missing", "the calls name it", structs.replace(step, unfinalized=()), "wrong_parent"),
        (
            "reconvened, another header",
            "it does not follow the previous step",
            structs.replace(step, unfinalized=run.blocks[1:]),
            "wrong_parent",
        ),
        (
            "reconvened, one call",
            "too few",
            structs.replace(step, certificate=replace(step.certificate, calls=run.calls[:1])),
            "not_enough_finals",
        ),
    ]
    for name, description, last, expect in cases:
        data = chain.encode_proof([chain.make_step(1, with_tellers=True), last])
        yield make_vector(name, description, "state_proof", expect, data=data.hex(), coop=chain.coop.coop_id.hex())
