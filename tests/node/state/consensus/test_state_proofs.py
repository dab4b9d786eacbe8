"""Tests that a node's state proofs verify after every block and stay short."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Any

import pytest

from coopnode.node.state import local_coop_state
from coopnode.node.state.consensus import state_proofs
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Database, Transaction, open_database
from coopnode.protocol.encoding import decode
from coopnode.protocol.governance import blocks, reconvene
from coopnode.protocol.governance import state_proofs as governance_state_proofs
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.state_proofs import VerifiedState
from coopnode.protocol.governance.statements import LEAVE
from coopnode.protocol.limits import MAX_MESSAGE_BYTES
from tests.protocol.builders import CoopHarness, MemberSigner, make_coop, make_member, to_wire
from tests.protocol.governance.test_state_proofs import rotate_signing_key

pytestmark = [pytest.mark.slow, pytest.mark.batch]

FEE = b"policy/fee_bp"


@dataclass
class StoredChain(CoopHarness):
    """A co-op whose blocks are stored in a database. A seeded random quorum signs each block."""

    store: Database | None = None
    stored_membership: LocalCoopView | None = None
    rng: Random = field(default_factory=lambda: Random(7))

    def apply_certificate(self, certificate: FinalityCertificate) -> CoopState:
        current = self.stored_membership
        before = self.state
        assert current is not None
        after = super().apply_certificate(certificate)
        self.stored_membership = current = current.apply_certificate(certificate, self.action_context.get_ballots)

        def save(tx: Transaction) -> None:
            tx.blocks.append(after.slot, after.block_id, self.chain[-1])
            state_proofs.update_epoch_path(tx, before, current)

        self.database.write(save)
        return after

    def make_certificate(
        self, *blocks: Any, signers: Iterable[MemberSigner] | None = None, calls: Iterable[Any] = ()
    ) -> FinalityCertificate:
        if signers is None:
            signers = self.rng.sample(self.tellers, quorum_size(len(self.tellers)))
        return super().make_certificate(*blocks, signers=signers, calls=calls)

    @property
    def database(self) -> Database:
        assert self.store is not None
        return self.store

    def build_proof(self, *keys: bytes) -> bytes:
        assert self.stored_membership is not None
        return self.database.read(state_proofs.build_state_proof, self.stored_membership, keys or (FEE,))

    def check(self) -> VerifiedState:
        """Verify a state proof for the latest block as an outsider would."""
        proof = governance_state_proofs.verify_state_proof(self.build_proof(), self.coop_id)
        assert (proof.slot, proof.get_policy_entry("fee_bp")) == (self.state.slot, self.state.policy_entries["fee_bp"])
        return proof

    @property
    def last_signers(self) -> set[bytes]:
        return {final.member_id for final in blocks.decode_certificate(self.chain[-1]).finals}

    def count_steps(self) -> int:
        return len(decode(self.build_proof(), MAX_MESSAGE_BYTES)[3])


@pytest.fixture
def create_chain(tmp_path: Path) -> Iterator[Any]:
    stores: list[Database] = []

    def create(founders: int, **policy: Any) -> StoredChain:
        built = make_coop(founders, **{"wait_ms": 0, "poll_extension_ms": 0, "dormant_ms": 0, **policy})
        stores.append(open_database(tmp_path / f"{len(stores)}.db"))
        initial = local_coop_state.coop_from_genesis(built.genesis)
        stores[-1].write(lambda tx: tx.blocks.append(0, built.coop_id, built.genesis.bundle))
        return StoredChain(**vars(built), store=stores[-1], stored_membership=initial)

    yield create
    for store in stores:
        store.close()


def test_every_block_of_growing_coop_is_provable(create_chain: Any) -> None:
    chain = create_chain(1)
    assert (chain.count_steps(), chain.check().slot) == (0, 0)
    for number in range(2, 12):
        chain.seat(make_member(number))
        chain.check()
        chain.commit_block(days=1)
        chain.check()
    assert chain.state.teller_epoch > 4
    # The founder was the only teller at first, so one step suffices for a block that the founder signed.
    while make_member(1).member_id not in chain.last_signers:
        chain.commit_block()
    assert chain.count_steps() == 1


def test_proofs_stay_short_under_member_churn(create_chain: Any) -> None:
    """All four or five members are tellers, and each is replaced repeatedly."""
    chain = create_chain(4)
    max_steps = 0
    for number in range(5, 25):
        chain.seat(make_member(number))
        for _ in range(6):
            chain.commit_block(days=10)
        chain.check()
        max_steps = max(max_steps, chain.count_steps())
        leaver = chain.get_member(chain.state.active[number % len(chain.state.active)])
        if len(chain.state.active) > 4:
            chain.commit_block(
                {
                    "kind": "leave",
                    "statement": to_wire(chain.sign_statement(leaver, LEAVE, slot=chain.state.slot, reason="")),
                }
            )
        chain.check()
    assert chain.state.teller_epoch == 40
    assert max_steps <= 20  # one step per new teller and almost none for those who leave
    assert len(chain.build_proof()) < 60_000


def test_proof_verifies_after_teller_is_rekeyed_by_vote(create_chain: Any) -> None:
    chain = create_chain(4)
    anna, *others = chain.members
    changed, statement = rotate_signing_key(anna, by=b"k" * 32)
    chain.enact("rekey", member=anna.member_id, statement=to_wire(statement), proposer=others[0])
    chain.check()
    while chain.get_leader().member_id == anna.member_id:
        chain.apply_certificate(chain.make_certificate(chain.make_block(), signers=others))
    block = chain.advance_clock(1).make_block()
    chain.apply_certificate(
        FinalityCertificate(
            (block,),
            (chain.sign_final(block, changed, epoch=1), *(chain.sign_final(block, teller) for teller in others[:2])),
        )
    )
    chain.check()


def test_proof_verifies_after_reconvening(create_chain: Any) -> None:
    chain = create_chain(5)
    chain.commit_block()
    for rest in (chain.members[:4], chain.members[:3]):
        before = chain.state
        calls = chain.make_confirmations(rest)
        chain.advance_clock(30)
        chain.state = reconvene.apply_calls(before, calls, chain.now_ms, chain.identities.get)
        block = chain.make_block()
        chain.state = before
        chain.apply_certificate(chain.make_certificate(block, signers=rest, calls=calls))
        assert chain.check().slot == chain.state.slot
        chain.commit_block()
        chain.check()
    chain.admit(make_member(9))
    chain.check()


def test_proof_shows_presence_and_absence(create_chain: Any) -> None:
    chain = create_chain(3)
    chain.commit_block()
    anna = make_member(1).member_id
    nobody = bytes(20)
    proof = governance_state_proofs.verify_state_proof(
        chain.build_proof(b"member/" + anna, b"member/" + nobody), chain.coop_id
    )
    assert proof.get_member(anna) == chain.state.members[anna]
    assert proof.get_member(nobody) is None


def test_teller_change_finalized_with_its_parent_is_provable(create_chain: Any) -> None:
    chain = create_chain(1)
    for number in range(2, 7):
        chain.admit(make_member(number))
        first = chain.make_block()
        second = chain.make_block(
            chain.make_ready_action(make_member(number)), parent_state=chain.validate_block(first)
        )
        chain.apply_certificate(chain.make_certificate(first, second))
        assert len(chain.state.tellers) == number
        chain.check()
