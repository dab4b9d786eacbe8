"""A co-op that records its blocks, so that state proofs can be built from them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from coopnode.protocol.crypto import identity, keys, signing
from coopnode.protocol.crypto.identity import IdentityStatement
from coopnode.protocol.governance import state_proofs
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX, TELLERS_KEY, StateProofStep
from tests.protocol.builders import CoopHarness, MemberSigner, derive_bytes, make_coop, make_member


@dataclass
class RecordingCoop(CoopHarness):
    """A co-op that keeps every certificate with the resulting state, so that any block can be proved."""

    history: list[tuple[FinalityCertificate, CoopState]] = field(default_factory=list)

    def apply_certificate(self, certificate: FinalityCertificate) -> CoopState:
        self.history.append((certificate, super().apply_certificate(certificate)))
        return self.state

    def make_step(self, index: int, *line_keys: bytes) -> StateProofStep:
        """Return a proof step for the given state keys at a block; -1 is the latest block."""
        certificate, state = self.history[index]
        return StateProofStep(certificate, state_proofs.prove_entries(state, line_keys))

    def make_tellers_step(self, index: int) -> StateProofStep:
        """Return a proof step that establishes the tellers after a block."""
        return self.make_step(
            index, TELLERS_KEY, *(MEMBER_PREFIX + teller_id for teller_id in self.history[index][1].tellers)
        )

    def encode_proof(self, *steps: StateProofStep, log: Iterable[IdentityStatement] | None = None) -> bytes:
        """Encode a state proof. Without `log`, all identity statements are included."""
        log_statements = (
            [statement for member_identity in self.identities.values() for statement in member_identity.log]
            if log is None
            else log
        )
        return state_proofs.encode_state_proof(
            self.genesis.bundle, [statement.signed.to_bytes() for statement in log_statements], steps
        )

    def verify_proof(
        self, *steps: StateProofStep, log: Iterable[IdentityStatement] | None = None
    ) -> state_proofs.VerifiedState:
        return state_proofs.verify_state_proof(self.encode_proof(*steps, log=log), self.coop_id)


def make_chain(founders: int, newcomers: int = 0) -> RecordingCoop:
    """Return a co-op whose founders have admitted `newcomers` members, and seated one per block.

    The history leaves out the block with the admissions, which changes no tellers.
    """
    chain = RecordingCoop(**vars(make_coop(founders, wait_ms=0, poll_extension_ms=0)))
    joiners = [make_member(founders + 1 + index) for index in range(newcomers)]
    if joiners:
        chain.admit(*joiners)
        chain.history.clear()
    for joiner in joiners:
        chain.commit_block(chain.make_ready_action(joiner))
    return chain


def rotate_signing_key(holder: MemberSigner, *, by: bytes | None = None) -> tuple[MemberSigner, IdentityStatement]:
    """Rotate a member's signing key, signed by their rotation key or by the unauthorized key `by`."""
    before = holder.identity.log[-1]
    seed = derive_bytes(f"next {holder.seed.hex()}")
    signer = by or holder.rotation_seed
    body = identity.encode_identity_body(
        seq=before.seq + 1,
        prev=before.statement_id,
        rotation=before.rotation,
        key=keys.derive_public_key(seed),
        epoch=before.epoch + 1,
        next_hash=None,
        signer_key=keys.derive_public_key(signer),
    )
    statement = identity.decode_identity_statement(
        signing.sign_object(identity.IDENTITY_DOMAIN, signing.NO_COOP, body, signer).to_bytes()
    )
    return replace(
        holder, seed=seed, identity=replace(holder.identity, log=(*holder.identity.log, statement))
    ), statement
