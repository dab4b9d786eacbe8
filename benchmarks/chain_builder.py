"""Build a co-op of any size in one process, signing the statements and blocks of all members.

Signatures are real. The clock advances only when the caller sets it.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, TypeVar

from msgspec import structs

from benchmarks.coop_builder import create_data_dir
from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.common.environment import Environment
from coopnode.node.state import local_coop_state
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.state.keystore import generate_keys
from coopnode.protocol.governance import block_validation, blocks, statements
from coopnode.protocol.governance.actions import Action
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.statements import BLOCK, FINAL, SignedStatement
from coopnode.protocol.limits import MAX_FOUNDERS

T = TypeVar("T")
START_MS = 1_800_000_000_000
DAY_MS = 24 * 3600 * 1000


def make_seeded_random_bytes(name: str) -> Callable[[int], bytes]:
    """Return a function that generates reproducible pseudorandom bytes."""
    counter = 0

    def random_bytes(length: int) -> bytes:
        nonlocal counter
        counter += 1
        return hashlib.shake_256(f"{name} {counter}".encode()).digest(length)

    return random_bytes


@dataclass(slots=True, eq=False)
class OfflineNode:
    """A member's open data directory, without networking."""

    context: NodeContext
    lock: DirectoryLock

    def close(self) -> None:
        """Close the database and release the lock."""
        self.context.database.close()
        self.lock.release()


class ChainBuilder:
    """Holds all members' keys and the state after the latest block. The first members are founders."""

    def __init__(self, members: int, policy: Mapping[str, int | str] | None = None, start_ms: int = START_MS) -> None:
        self.now_ms = start_ms
        self.keys = [generate_keys(make_seeded_random_bytes(f"member {number}"))[0] for number in range(members)]
        self.keys.sort(key=lambda member: member.identity.member_id)
        self.identities = [member.identity for member in self.keys]
        self._keys_by_member = {member.member_id: keys for member, keys in zip(self.identities, self.keys, strict=True)}
        self._revision = 0
        founders = self.keys[:MAX_FOUNDERS]
        body = blocks.encode_genesis_body(
            name="Benchmark",
            founders=[member.member_id for member in self.identities[:MAX_FOUNDERS]],
            time_ms=self.now_ms,
            nonce=bytes(16),
            policy=policy or {},
        )
        signatures = [blocks.sign_genesis(body, member.signing_seed) for member in founders]
        self.bundle = blocks.encode_genesis_bundle(
            body, signatures, [data for member in founders for data in member.identity_log]
        )
        self.coop_id = hashlib.sha256(body).digest()
        self.coop = local_coop_state.coop_from_genesis(blocks.verify_genesis(self.bundle, self.coop_id))

    def admit_all(self) -> None:
        """Make every member a founder, bypassing the charter's limit on founders."""
        self.coop = local_coop_state.coop_from_genesis(
            structs.replace(self.coop.genesis, founders=tuple(self.identities))
        )

    def sign_statement(self, member_id: bytes, kind: str, **fields: Any) -> SignedStatement:
        """Sign a statement as the given member."""
        self._revision += 1
        return statements.sign_statement(
            kind,
            member_id=member_id,
            epoch=0,
            revision=self._revision,
            coop_id=self.coop_id,
            seed=self._keys_by_member[member_id].signing_seed,
            fields=fields,
        )

    def sign_proposal(self) -> SignedStatement:
        """Sign a motion as the first member."""
        return self.sign_statement(
            self.identities[0].member_id,
            statements.PROPOSAL,
            title="Shall we open on Mondays?",
            text="Many ask for it. " * 20,
            method="yes_no",
            options=[],
            seats=1,
            window_ms=0,
            hidden=False,
            review_ms=0,
            effect={"kind": "resolve"},
        )

    def append_block(self, actions: Sequence[Action]) -> bytes:
        """Create and finalize the next block at the current time; return its finality certificate."""
        state = self.coop.state
        known_identities = self.coop.build_block_context()
        slot = state.slot + 1
        next_state = block_validation.execute_block(state, state, slot, self.now_ms, actions, known_identities)
        position = {"teller_epoch": state.teller_epoch, "slot": slot}
        block = self.sign_statement(
            state.get_leader(slot),
            BLOCK,
            **position,
            parent=state.block_id,
            time_ms=self.now_ms,
            actions=list(actions),
            state=next_state.state_hash,
        )
        signers = state.tellers[: quorum_size(len(state.tellers))]
        finals = [
            self.sign_statement(teller, FINAL, **position, block=blocks.parse_block(block).block_id)
            for teller in signers
        ]
        identities = {**self.coop.identities, **known_identities.get_updated_identities(next_state)}
        self.coop = structs.replace(
            self.coop,
            state=replace(next_state, block_id=blocks.parse_block(block).block_id),
            identities=identities,
        )
        return blocks.encode_certificate([blocks.parse_block(block)], finals)

    def open_node(self, path: Path, member: int) -> OfflineNode:
        """Open an up-to-date node for a member, using the builder's clock."""
        data_dir = DataDirectory(path)
        create_data_dir(path, path.name, keys=self.keys[member])
        environment = Environment(
            now_ms=lambda: self.now_ms,
            now_us=lambda: self.now_ms * 1_000,
            monotonic_ms=lambda: self.now_ms,
            random_bytes=make_seeded_random_bytes(path.name),
            shuffle=sorted,
        )
        context, lock = open_context(data_dir, environment, None)
        context.write(context.import_genesis, self.bundle, self.coop_id)
        context.ingest.coop = self.coop
        context.write(lambda tx: context.publisher.update_phase(tx, self.coop))
        return OfflineNode(context, lock)


def batched(items: Iterable[T], size: int) -> Iterator[list[T]]:
    """Split items into lists of at most *size*."""
    all_items = list(items)
    return (all_items[start : start + size] for start in range(0, len(all_items), size))
