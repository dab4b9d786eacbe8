"""A chain of blocks in a database, from which state proofs are built."""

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
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.governance import blocks
from coopnode.protocol.governance import state_proofs as governance_state_proofs
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.state_proofs import VerifiedState
from coopnode.protocol.limits import MAX_MESSAGE_BYTES
from tests.protocol.builders import CoopHarness, MemberSigner, make_coop

FEE = b"policy/fee_bp"


@dataclass
class StoredChain(CoopHarness):
    """A co-op whose blocks are stored in a database. A seeded random quorum signs each block."""

    store: Database | None = None
    stored_membership: LocalCoopView | None = None
    rng: Random = field(default_factory=lambda: Random(7))
    states: list[CoopState] = field(default_factory=list)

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
        self.states.append(after)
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
        for checkpoint in self.states[-4:-1]:
            self.check_from(checkpoint)
        return proof

    def check_from(self, checkpoint: CoopState) -> None:
        """Verify a roster proof as a seller node would, which trusts only the tellers of an earlier block."""
        assert self.stored_membership is not None
        data = self.database.read(state_proofs.build_roster_proof, self.stored_membership, checkpoint.slot)
        state_proof, rows, _ = decode(data, MAX_MESSAGE_BYTES)
        *start, steps = decode(state_proof, MAX_MESSAGE_BYTES)
        verifier = governance_state_proofs.replay_state_proof(encode([*start, []]), self.coop_id)
        certificate = blocks.decode_certificate(self.chain[self.states.index(checkpoint) - len(self.states)])
        verifier.block = next(block for block in certificate.blocks if block.block_id == checkpoint.block_id)
        verifier.tellers = checkpoint.tellers
        verifier.teller_epoch = checkpoint.teller_epoch
        verifier.recorded_identities = {key: entry.identity_id for key, entry in checkpoint.members.items()}
        for step in governance_state_proofs.parse_steps(steps):
            verifier.apply_step(step)
        assert verifier.restore_public_state(rows).block_id == self.state.block_id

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
