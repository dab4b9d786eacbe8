"""Reference for verifying a state proof given only the co-op ID (protocol/spec/core.md §5)."""

from __future__ import annotations

from itertools import pairwise
from typing import Any

from tests.conformance.reference.blocks import SIGNED, hand_over
from tests.conformance.reference.catalog import COUNT, encode_entry, fold_proof_path, summarize_subtree
from tests.conformance.reference.encoding import (
    RejectionError,
    VectorInput,
    VectorOutput,
    array_of,
    binary,
    decode_canonical,
    encode_canonical,
    integer,
    nil_or,
    require,
    sha256,
    tuple_of,
    unhex,
)
from tests.conformance.reference.identity import parse_statement
from tests.conformance.reference.state import QUORUM_SIZES, ReferenceState, parse_genesis

MAX_BYTES = 2**21
BYTES = binary(1, MAX_BYTES)
PROVED_ROW = tuple_of(
    BYTES, nil_or(BYTES), array_of(0, 64, tuple_of(COUNT, COUNT, array_of(4, 4, binary(32)))), binary(0, 1088)
)
HEADER = tuple_of(integer(0, 2**48), integer(1, 2**48), binary(32), integer(0, 2**53), binary(32), binary(32))
REDACTED_STATE = array_of(0, MAX_BYTES, tuple_of(BYTES, BYTES))
BEFORE = tuple_of(REDACTED_STATE, array_of(0, 2048, HEADER))
STEP = tuple_of(BYTES, array_of(0, MAX_BYTES, PROVED_ROW), nil_or(BEFORE))
PUBLIC_KINDS = (
    b"tellers",
    b"member",
    b"name",
    b"policy",
    b"charter",
    b"office",
    b"outcome",
    b"attested",
    b"invitation",
)
STATE_PROOF = tuple_of(integer(1, 1), BYTES, array_of(0, MAX_BYTES, SIGNED), array_of(0, MAX_BYTES, STEP))
ProvedRows = dict[bytes, bytes | None]


def parse_header(row: list[Any]) -> dict[str, Any]:
    fields = dict(zip(("teller_epoch", "slot", "parent", "time_ms", "state", "body"), row, strict=True))
    return {**fields, "id": sha256(encode_canonical(row))}


class StateProofVerifier:
    """Tracks the current tellers and each member's recorded identity statement."""

    def __init__(self, state: ReferenceState) -> None:
        self.genesis_state = state
        self.epoch = 0
        self.tellers = state.tellers()
        self.recorded = {member_id: member_row["identity"] for member_id, member_row in state.members.items()}
        self.block: dict[str, Any] | None = None
        self.proved_rows: ProvedRows = dict(state.rows())

    def count_signers(self, tellers: list[bytes], finals: list[dict[str, Any]]) -> int:
        """Return how many of *tellers* have a valid final vote in *finals*."""
        signers = set()
        for final in finals:
            member = final["member"]
            log = self.genesis_state.logs.get(member, {})
            if member not in tellers or self.recorded.get(member) not in log:
                continue
            signer_state = ReferenceState(self.genesis_state.coop)
            signer_state.logs = {member: log}
            signer_state.members = {member: {"identity": self.recorded[member], "epoch": 0}}
            try:
                signer_state.verify(final)
            except RejectionError:
                continue
            signers.add(member)
        return len(signers)

    def apply_step(self, data: bytes, proved_rows: list[Any], before: list[Any] | None) -> None:
        value = decode_canonical(data, MAX_BYTES)
        tuple_of(array_of(1, 2048, HEADER), array_of(1, 13, SIGNED), array_of(0, 10000, SIGNED))(value)
        blocks = [parse_header(row) for row in value[0]]
        finals = [parse_statement(vote, "final") for vote in value[1]]
        if before is not None:
            self.reconvene([parse_statement(call, "reconvene") for call in value[2]], *before)
        block = blocks[0]
        last = blocks[-1]
        require(self.block is None or block["slot"] >= self.block["slot"], "wrong_slot")
        for earlier, later in pairwise(blocks):
            require(later["parent"] == earlier["id"], "wrong_parent")
        named = (last["teller_epoch"], last["slot"], last["id"])
        require(all((vote["teller_epoch"], vote["slot"], vote["block"]) == named for vote in finals), "wrong_slot")
        require(self.count_signers(self.tellers, finals) >= QUORUM_SIZES[len(self.tellers)], "not_enough_finals")
        self.proved_rows = {}
        for key, item, levels, leaf in proved_rows:
            summary, proved_entry = fold_proof_path(levels, leaf, key)
            require(summary[2] == block["state"], "proof_mismatch")
            require(proved_entry == (None if item is None else encode_entry(key, item)), "proof_mismatch")
            self.proved_rows[key] = item
            if key[:7] == b"member/" and item is not None:
                self.recorded[key[7:]] = decode_canonical(item, MAX_BYTES)[3]
        tellers_row = self.proved_rows.get(b"tellers")
        epoch, tellers = (
            (self.epoch, self.tellers) if tellers_row is None else decode_canonical(tellers_row, MAX_BYTES)[:2]
        )
        if last["teller_epoch"] != self.epoch:
            require(last["teller_epoch"] == epoch, "wrong_slot")
            require(self.count_signers(tellers, finals) >= QUORUM_SIZES[len(tellers)], "not_enough_finals")
        self.epoch = epoch
        self.tellers = tellers
        self.block = block

    def restore_state(self, rows: list[Any]) -> ReferenceState:
        """Return the public state after the last proved block, given its redacted entries."""
        if self.block is None:
            return self.genesis_state.copy()
        public = {key: item for key, item in rows if key.split(b"/")[0] in PUBLIC_KINDS}
        entries = [encode_entry(key, item) if key in public else sha256(key) + item for key, item in rows]
        require(all(len(entry) == 68 for entry in entries), "wrong_state")
        require(summarize_subtree(entries)[2] == self.block["state"], "wrong_state")
        state = ReferenceState(self.genesis_state.coop)
        state.logs = self.genesis_state.logs
        state.read_rows([[key.hex(), item.hex()] for key, item in public.items()])
        state.block_id = self.block["id"]
        state.slot = self.block["slot"]
        state.time_ms = self.block["time_ms"]
        return state

    def reconvene(self, calls: list[dict[str, Any]], rows: list[Any], headers: list[Any]) -> None:
        """Trust the tellers that the calls appoint, judged by the state after the previous step."""
        before = self.restore_state(rows)
        for header in map(parse_header, headers):
            require(header["parent"] == before.block_id, "wrong_parent")
            before.block_id = header["id"]
        self.recorded = {member_id: member_row["identity"] for member_id, member_row in before.members.items()}
        require(all(call["parent"] == before.block_id for call in calls), "wrong_parent")
        signed = [call for call in calls if self.count_signers(before.teller_candidates(), [call])]
        after = hand_over(before, {call["member"] for call in calls}, signed)
        self.epoch, self.tellers = after.teller_epoch, after.tellers()


def replay_proof(data: bytes, coop: bytes) -> tuple[StateProofVerifier, str]:
    """Return a verifier that has applied all steps of a state proof, and the co-op's name."""
    value = decode_canonical(data, MAX_BYTES)
    STATE_PROOF(value)
    _, bundle, log, steps = value
    state, name = parse_genesis(bundle, coop)
    state.add_identities(log)
    verifier = StateProofVerifier(state)
    for certificate, proved_rows, before in steps:
        verifier.apply_step(certificate, proved_rows, before)
    return verifier, name


def op_state_proof(inputs: VectorInput) -> VectorOutput:
    verifier, name = replay_proof(unhex(inputs["data"]), unhex(inputs["coop"]))
    block = verifier.block or {"slot": 0, "time_ms": verifier.genesis_state.time_ms}
    proved_rows = [
        [key.hex(), None if item is None else item.hex()] for key, item in sorted(verifier.proved_rows.items())
    ]
    return {"name": name, "slot": block["slot"], "time_ms": block["time_ms"], "lines": proved_rows}


def op_roster_proof(inputs: VectorInput) -> VectorOutput:
    value = decode_canonical(unhex(inputs["data"]), 4 * MAX_BYTES)
    tuple_of(BYTES, REDACTED_STATE, array_of(0, MAX_BYTES, SIGNED))(value)
    proof, rows, log = value
    verifier, _ = replay_proof(proof, unhex(inputs["coop"]))
    state = verifier.restore_state(rows)
    state.logs = {}
    state.add_identities(log)
    members = []
    for member, entry in sorted(state.members.items()):
        require(entry["identity"] in state.logs.get(member, {}), "unknown_author")
        members.append([member.hex(), entry["status"], state.identity(member).log[-1]["key"].hex()])
    tellers = verifier.tellers if verifier.block is None else decode_canonical(dict(rows)[b"tellers"], MAX_BYTES)[1]
    return {
        "slot": state.slot,
        "block": state.block_id.hex(),
        "tellers": [teller.hex() for teller in tellers],
        "members": members,
    }
