"""Tests that a node's state proofs verify after every block and stay short."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Any

import pytest

from coopnode.core import membership
from coopnode.core.consensus import state_proofs
from coopnode.core.membership import CoopMembership
from coopnode.protocol.encoding import decode
from coopnode.protocol.governance import block_validation, blocks
from coopnode.protocol.governance import state_proofs as governance_state_proofs
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.state_proofs import VerifiedState
from coopnode.protocol.governance.statements import LEAVE, RECONVENE
from coopnode.protocol.limits import MAX_MESSAGE_BYTES
from coopnode.storage import Database, Transaction, open_database
from tests.unit.protocol.builders import CoopHarness, MemberSigner, make_coop, make_member, to_wire
from tests.unit.protocol.governance.test_state_proofs import rotate_signing_key

FEE = b"policy/fee_bp"


@dataclass
class StoredChain(CoopHarness):
    """A co-op whose blocks are stored in a database. A seeded random quorum signs each block."""

    store: Database | None = None
    stored_membership: CoopMembership | None = None
    rng: Random = field(default_factory=lambda: Random(7))

    def apply_certificate(self, certificate: FinalityCertificate) -> CoopState:
        current, before = self.stored_membership, self.state
        assert current is not None
        after = super().apply_certificate(certificate)
        self.stored_membership = current = current.apply_certificate(certificate, self.action_context.get_ballots)

        def save(tables: Transaction) -> None:
            tables.blocks.append(after.slot, after.block_id, self.chain[-1])
            state_proofs.update_epoch_path(tables, before, current)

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

    def extract(self, *keys: bytes) -> bytes:
        assert self.stored_membership is not None
        return self.database.read(state_proofs.build_state_proof, self.stored_membership, keys or (FEE,))

    def check(self) -> VerifiedState:
        """Verify a state proof for the latest block as an outsider would."""
        proof = governance_state_proofs.verify_state_proof(self.extract(), self.coop_id)
        assert (proof.slot, proof.get_policy_entry("fee_bp")) == (self.state.slot, self.state.standing["fee_bp"])
        return proof

    @property
    def last_signers(self) -> set[bytes]:
        return {final.member_id for final in blocks.decode_certificate(self.chain[-1]).finals}

    def steps(self) -> int:
        return len(decode(self.extract(), MAX_MESSAGE_BYTES)[3])


@pytest.fixture
def create_chain(tmp_path: Path) -> Iterator[Any]:
    stores: list[Database] = []

    def create(founders: int, **policy: Any) -> StoredChain:
        built = make_coop(founders, **{"wait_ms": 0, "late_ms": 0, "dormant_ms": 0, **policy})
        stores.append(open_database(tmp_path / f"{len(stores)}.db"))
        initial = membership.membership_from_genesis(built.genesis)
        stores[-1].write(lambda tables: tables.blocks.append(0, built.coop_id, built.genesis.bundle))
        return StoredChain(**vars(built), store=stores[-1], stored_membership=initial)

    yield create
    for store in stores:
        store.close()


def test_every_block_of_growing_coop_is_provable(create_chain: Any) -> None:
    chain = create_chain(1)
    assert (chain.steps(), chain.check().slot) == (0, 0)
    for number in range(2, 12):
        chain.admit(make_member(number))
        chain.check()
        chain.write(days=1)
        chain.check()
    assert chain.roster.teller_epoch > 4
    # The founder was the only teller at first, so one step suffices for a block that the founder signed.
    while make_member(1).member_id not in chain.last_signers:
        chain.write()
    assert chain.steps() == 1


def test_proofs_stay_short_under_member_churn(create_chain: Any) -> None:
    """All four or five members are tellers, and each is replaced repeatedly."""
    chain = create_chain(4)
    max_steps = 0
    for number in range(5, 25):
        chain.admit(make_member(number))
        for _ in range(6):
            chain.write(days=10)
        chain.check()
        max_steps = max(max_steps, chain.steps())
        leaver = chain.by_id(chain.roster.active[number % len(chain.roster.active)])
        if len(chain.roster.active) > 4:
            chain.write(
                {"act": "leave", "statement": to_wire(chain.says(leaver, LEAVE, slot=chain.roster.slot, why=""))}
            )
        chain.check()
    assert chain.roster.teller_epoch == 40
    assert max_steps <= 20  # one step per new teller and almost none for those who leave
    assert len(chain.extract()) < 60_000


def test_proof_verifies_after_teller_is_rekeyed_by_vote(create_chain: Any) -> None:
    chain = create_chain(4)
    anna, *others = chain.members
    changed, statement = rotate_signing_key(anna, by=b"k" * 32)
    chain.enact("rekey", member=anna.member_id, statement=to_wire(statement), by=others[0])
    chain.check()
    while chain.secretary().member_id == anna.member_id:
        chain.adopt(chain.run(chain.page(), signers=others))
    block = chain.wait(1).page()
    chain.adopt(
        FinalityCertificate(
            (block,), (chain.final(block, changed, epoch=1), *(chain.final(block, teller) for teller in others[:2]))
        )
    )
    chain.check()


def test_proof_verifies_after_reconvening(create_chain: Any) -> None:
    chain = create_chain(5)
    chain.write()
    for rest in (chain.members[:4], chain.members[:3]):
        before = chain.roster
        calls = [chain.says(caller, RECONVENE, parent=before.block_id, updated_at_ms=chain.now_ms) for caller in rest]
        chain.wait(30)
        chain.roster = block_validation.apply_reconvene(before, calls, chain.now_ms, chain.known)
        block = chain.page()
        chain.roster = before
        chain.adopt(chain.run(block, signers=rest, calls=calls))
        assert chain.check().is_whole
        chain.write()
        chain.check()
    chain.admit(make_member(9))
    chain.check()


def test_proof_shows_presence_and_absence(create_chain: Any) -> None:
    chain = create_chain(3)
    chain.write()
    anna, nobody = make_member(1).member_id, bytes(20)
    proof = governance_state_proofs.verify_state_proof(
        chain.extract(b"member/" + anna, b"member/" + nobody), chain.coop_id
    )
    assert proof.get_member(anna) == chain.roster.members[anna]
    assert proof.get_member(nobody) is None


def test_teller_change_finalized_with_its_parent_is_provable(create_chain: Any) -> None:
    chain = create_chain(1)
    for number in range(2, 7):
        first = chain.page()
        invited = chain.make_admit_action(make_member(number))
        second = chain.page(invited, before=chain.after(first))
        chain.adopt(chain.run(first, second))
        assert len(chain.roster.tellers) == number
        chain.check()
