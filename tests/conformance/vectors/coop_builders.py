"""Co-op builders for the consensus and voting vectors: genesis, states and member statements.

States are built with the production classes for brevity. Vectors contain only the state's rows, which both
implementations load as they are, so a wrong row shows up as a mismatch with the block's state hash.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from msgspec import structs

from coopnode.protocol.crypto import identity
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import blocks, state, statements
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.polls import InterimResult, PollState
from coopnode.protocol.governance.state import CoopState, MemberEntry, PolicyEntry
from tests.conformance.vectors.builders import (
    NOW_MS,
    get_object_id,
    make_bytes,
    make_identity,
    make_member_id,
    make_seed,
    make_statement,
)

DAY_MS = 24 * 3600 * 1000
FOUNDED_MS = NOW_MS - 400 * DAY_MS
THREE_NAMES = ("anna", "bert", "cleo")
ALL_NAMES = (*THREE_NAMES, "dora", "emil", "fred", "gina", "hugo")


def make_genesis_body(names: tuple[str, ...], **changes: Any) -> bytes:
    """Return an encoded genesis body."""
    fields: dict[str, Any] = {
        "name": "Harbour Co-operative",
        "founders": map(make_member_id, names),
        "time_ms": FOUNDED_MS,
        "nonce": make_bytes("charter", 16),
        "policy": {"fee_bp": 150, "currency": "EUR"},
        "charter": {"ordinary": [0, 60_000, [1, 2], [1, 2], 0]},
        **changes,
    }
    return blocks.encode_genesis_body(**fields)


def make_genesis_bundle(body: bytes, names: tuple[str, ...]) -> bytes:
    ordered = sorted(names, key=make_member_id)
    return blocks.encode_genesis_bundle(
        body, [blocks.sign_genesis(body, make_seed(f"{name} key 0")) for name in ordered], map(make_identity, ordered)
    )


class VectorCoop:
    """A co-op with the named founders."""

    def __init__(self, names: tuple[str, ...] = THREE_NAMES, **changes: Any) -> None:
        self.names = names
        self.body = make_genesis_body(names, **changes)
        self.coop_id = hashlib.sha256(self.body).digest()
        self.bundle = make_genesis_bundle(self.body, names)
        self.genesis_state = state.create_genesis_state(blocks.verify_genesis(self.bundle, self.coop_id))

    def sign_statement(self, kind: str, name: str, fields: Mapping[str, Any], **more: Any) -> bytes:
        return make_statement(kind, name, dict(fields), coop=self.coop_id, **more)

    def make_known_identities(self, *more: str) -> BlockContext:
        names = (*self.names, *more)
        return BlockContext(
            {
                make_member_id(name): identity.resolve_identity(
                    [identity.decode_identity_statement(make_identity(name))]
                )
                for name in names
            }.get
        )


def make_member_entry(name: str, status: str = state.ACTIVE, **changes: Any) -> MemberEntry:
    """Return the roster entry of a member admitted a year ago."""
    parsed = identity.decode_identity_statement(make_identity(name))
    entry = MemberEntry(
        parsed.member_id,
        status,
        parsed.statement_id,
        parsed.key,
        parsed.epoch,
        make_member_id("anna"),
        5,
        NOW_MS - 365 * DAY_MS,
        ready_ms=NOW_MS - 365 * DAY_MS if status == state.ACTIVE else None,
    )
    return replace(entry, **changes)


class StateFixture:
    """A co-op's state after some block, used as vector input."""

    def __init__(
        self, coop: VectorCoop, state: CoopState | None = None, *, slot: int = 100, time_ms: int = NOW_MS
    ) -> None:
        self.coop = coop
        state = coop.genesis_state if state is None else state
        fields = {
            "teller_epoch": state.teller_epoch,
            "slot": slot,
            "parent": make_bytes("parent", 32),
            "time_ms": time_ms,
            "actions": [],
            "state": state.state_hash,
        }
        self.block = coop.sign_statement("block", "anna", fields)
        self.state = replace(state, slot=slot, time_ms=time_ms, block_id=get_block_id(self.block))

    def to_inputs(self, *people: str) -> dict[str, Any]:
        """Return the vector inputs: the state and the members' identities."""
        names = dict.fromkeys((*self.coop.names, *people))
        return {
            "coop": self.coop.coop_id.hex(),
            "block": self.block.hex(),
            "rows": [[key.hex(), value.hex()] for key, value in sorted(self.state.rows())],
            "identities": [make_identity(name).hex() for name in names],
        }

    def with_changes(self, *entries: MemberEntry, **changes: Any) -> StateFixture:
        """Return a copy with these roster entries and state fields replaced."""
        state = replace(self.state, **changes)
        for entry in entries:
            state = state.with_member(entry)
        return StateFixture(self.coop, state, slot=self.state.slot, time_ms=self.state.time_ms)

    def with_policy(self, **values: int | str) -> StateFixture:
        entries = {name: PolicyEntry(value, 7, FOUNDED_MS) for name, value in values.items()}
        return self.with_changes(policy_entries={**self.state.policy_entries, **entries})

    def with_polls(self, *polls: PollState) -> StateFixture:
        return self.with_changes(polls={**self.state.polls, **{poll.poll_id: poll for poll in polls}})


def mark_passed(poll: PollState, enact_ms: int, chosen: tuple[int, ...] = ()) -> PollState:
    """Return the poll as passed and waiting for its timelock."""
    return structs.replace(
        poll,
        count_index=1,
        last_count=InterimResult(True, True, chosen, len(poll.voters)),
        enact_at_ms=enact_ms,
        chosen=chosen,
    )


def parse_statement(data: bytes) -> statements.SignedStatement:
    return statements.decode_statement(data)


def get_block_id(data: bytes) -> bytes:
    """Return the ID of the block in a signed statement: the hash of its header."""
    fields = statements.decode_statement(data).fields
    header = [fields[name] for name in ("teller_epoch", "slot", "parent", "time_ms", "state")]
    return hashlib.sha256(encode([*header, get_object_id(data)])).digest()
