"""Benchmark a multi-year chain: two blocks and one new poll a day, with members joining in the first months."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

from benchmarks.chain_builder import DAY_MS, START_MS, ChainBuilder, batched
from benchmarks.microbenchmarks import measure_bare_signature_rate
from benchmarks.results import BenchmarkResult
from coopnode.node.state import local_coop_state
from coopnode.node.storage import Transaction, open_database
from coopnode.protocol.governance import blocks, statements
from coopnode.protocol.governance.actions import Action
from coopnode.protocol.governance.invitation import compute_nonce, sign_proof
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.limits import MAX_FOUNDERS
from coopnode.protocol.p2p.items import ItemKind

DAYS_PER_YEAR = 365
ADMISSIONS_PER_BLOCK = 12
TURNOUT = (0.9, 0.5, 0.1, 0.1, 0.1)
"""Voting probability of each fifth of the members."""


class ChainGenerator:
    """Generates the chain block by block."""

    def __init__(self, members: int, start_ms: int = START_MS) -> None:
        self.builder = ChainBuilder(members, start_ms=start_ms)
        self._random = Random(members)
        self._turnout = {
            identity.member_id: TURNOUT[number % len(TURNOUT)]
            for number, identity in enumerate(self.builder.identities)
        }
        self._newcomers = batched(self.builder.keys[MAX_FOUNDERS:], ADMISSIONS_PER_BLOCK)

    def generate(self, years: int) -> list[bytes]:
        """Return the finality certificates for *years* years of blocks."""
        certificates = []
        for half_day in range(2 * DAYS_PER_YEAR * years):
            self.builder.now_ms += DAY_MS // 2
            actions = [*self._tally_actions(), *self._admit_actions()]
            if half_day % 2 == 0:
                actions.append(
                    {"kind": "open", "proposal": self.builder.sign_proposal().signed.to_bytes(), "seconds": []}
                )
            certificates.append(self.builder.append_block(actions))
        return certificates

    def generate_admissions(self) -> Iterator[bytes]:
        """Yield the finality certificates of blocks that only admit the remaining members, one second apart."""
        while actions := list(self._admit_actions()):
            self.builder.now_ms += 1_000
            yield self.builder.append_block(actions)

    def _admit_actions(self) -> Iterator[Action]:
        """Admit the next batch of members with a single invitation."""
        batch = next(self._newcomers, [])
        if not batch:
            return
        builder = self.builder
        inviter = builder.identities[0].member_id
        secret = builder.now_ms.to_bytes(16, "big")
        invitation = builder.sign_statement(
            inviter,
            statements.INVITATION,
            nonce=compute_nonce(secret),
            until_ms=builder.now_ms + DAY_MS,
            uses=len(batch),
        )
        for keys in batch:
            proof = sign_proof(secret, builder.coop_id, keys.identity.member_id)
            fields = {"invitation": invitation.slot, "name": "A member", "log": [*keys.identity_log, proof]}
            application = builder.sign_statement(keys.identity.member_id, statements.APPLICATION, **fields)
            signed = [statement.signed.to_bytes() for statement in (invitation, application)]
            yield {"kind": "admit", "invitation": signed[0], "application": signed[1]}

    def _tally_actions(self) -> Iterator[Action]:
        """Tally the polls that are due."""
        state = self.builder.coop.state
        for poll in state.polls.values():
            if poll.due_ms is not None and poll.due_ms <= self.builder.now_ms:
                yield self._build_tally_action(poll, state.tellers)

    def _build_tally_action(self, poll: PollState, tellers: tuple[bytes, ...]) -> Action:
        bits = bytearray(-(-len(poll.voters) // 8))
        voters = 0
        for position, voter in enumerate(poll.voters):
            if self._random.random() < self._turnout[voter]:
                bits[position // 8] |= 0x80 >> position % 8
                voters += 1
        result: list[Any] = [voters, 0, voters > 1, [], [["votes", [], [], [voters, 0]]]]
        return {
            "kind": "count",
            "poll": poll.poll_id,
            "count_index": poll.count_index,
            "lists": [[teller, bytes(32)] for teller in tellers],
            "ballots": bytes(32),
            "voted": bytes(bits),
            "result": result,
        }


def benchmark_chain_verification(members: int, years: int) -> Iterator[BenchmarkResult]:
    """Measure verifying a whole chain, as a joining member does, and starting a node that stores it."""
    generator = ChainGenerator(members)
    certificates = generator.generate(years)
    builder = generator.builder
    params = {"members": members, "years": years, "blocks": len(certificates)}

    started = time.process_time()
    coop = local_coop_state.coop_from_genesis(blocks.verify_genesis(builder.bundle, builder.coop_id))
    for certificate in certificates:
        coop = coop.apply_certificate(blocks.decode_certificate(certificate))
    seconds = time.process_time() - started
    assert coop.state.state_hash == builder.coop.state.state_hash
    assert len(coop.state.current) == members

    def store_chain(tx: Transaction) -> None:
        tx.meta.set("coop_id", builder.coop_id)
        tx.blocks.append(0, builder.coop_id, builder.bundle)
        for slot, certificate in enumerate(certificates, 1):
            tx.blocks.append(slot, certificate[:32], certificate)
        local_coop_state.save_snapshot_if_due(tx, coop)  # A node saves this checkpoint every 32 blocks.
        for identity in builder.identities:
            for statement in identity.log:
                key = statement.statement_id
                tx.gossip_items.save(
                    ItemKind.IDENTITY, key, key, identity.member_id, statement.signed.to_bytes(), 0, None
                )

    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base:
        store = open_database(Path(base) / "node.db")
        store.write(store_chain)
        started = time.process_time()
        loaded = store.write(local_coop_state.load_coop)
        start_seconds = time.process_time() - started
        store.close()
    assert loaded is not None
    assert loaded.state.state_hash == coop.state.state_hash
    signatures = sum(len(blocks.decode_certificate(certificate).finals) + 1 for certificate in certificates)
    baseline = signatures / measure_bare_signature_rate(clock=time.process_time)
    yield BenchmarkResult("chain verification", seconds, "s", baseline, "s for the block signatures alone", params)
    yield BenchmarkResult("  bytes", sum(map(len, certificates)) / 1e6, "MB", None, "", params)
    yield BenchmarkResult("  node startup", start_seconds, "s", None, "", params)
