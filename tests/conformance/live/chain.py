"""The test co-op's blocks, invitations and roster proofs (core.md §5 and §7)."""

from __future__ import annotations

import base64
import os
from copy import copy, deepcopy

from tests.conformance.live.members import DAY_MS, Fields, Member, now_ms
from tests.conformance.reference.blocks import execute_block, op_invitation_proof
from tests.conformance.reference.catalog import encode_entry, pair_hash, summarize_subtree
from tests.conformance.reference.encoding import ZERO_HASH, encode_canonical, sha256
from tests.conformance.reference.identity import parse_statement
from tests.conformance.reference.state import parse_genesis
from tests.conformance.reference.state_proofs import PUBLIC_KINDS

TELLER_SILENCE_MS = 20_000
"""Short, so that heartbeats fall due during a run."""
ORDINARY_RULE = [1000, 1000, [1, 4], [1, 2], 0]
"""A poll opens a second after its proposal or amendment."""


def _prove_entry(rows: dict[bytes, bytes], key: bytes) -> list[object]:
    """Return an entry of a state proof, with its Merkle path."""
    entries = sorted(encode_entry(*row) for row in rows.items())
    levels: list[object] = []
    while len(entries) > 16:
        depth = len(levels)
        digit = int(sha256(key).hex()[depth], 16)
        children = [[entry for entry in entries if int(entry.hex()[depth], 16) == index] for index in range(16)]
        hashes = [summarize_subtree(child, depth + 1)[2] for child in children]
        siblings = []
        for height in range(4):
            siblings.append(hashes[(digit >> height) ^ 1])
            hashes = list(map(pair_hash, hashes[::2], hashes[1::2]))
        levels.append([*summarize_subtree(entries, depth)[:2], siblings])
        entries = children[digit]
    return [key, rows[key], levels, b"".join(entries)]


class Chain:
    """A new co-op. Its founder is the only teller, until `hand_over` seats another."""

    def __init__(self) -> None:
        self.teller = Member(ZERO_HASH)
        genesis = {
            "v": 1,
            "kind": "genesis",
            "nonce": os.urandom(16),
            "name": "Conformance test",
            "time_ms": now_ms(),
            "founders": [self.teller.id],
            "charter": {"ordinary": ORDINARY_RULE},
            "policy": {"rules_version": 2, "wait_ms": 0, "leave_ms": 0, "teller_silence_ms": TELLER_SILENCE_MS},
        }
        self.id = self.teller.coop_id = sha256(encode_canonical(genesis))
        signed = self.teller.sign("genesis", genesis)
        self.bundle = encode_canonical([signed[64:], [signed[:64]], self.teller.log])
        self.state, _ = parse_genesis(self.bundle, self.id)
        self.identities = self.teller.log
        self.certificates: list[bytes] = []
        self.discarded: list[bytes] = []
        """Certificates of blocks off the chain, which sessions serve too."""
        self.state_proof = encode_canonical([1, self.bundle, [], []])
        self._signer = self.teller
        self._handovers: list[object] = []
        self.secret = os.urandom(16)
        nonce = self._prove_invitation(self.teller)["nonce"]
        self._invitation = self.teller.sign_statement("invitation", nonce=nonce, until_ms=now_ms() + DAY_MS, uses=100)

    def _prove_invitation(self, applicant: Member) -> dict[str, bytes]:
        inputs = {"secret": self.secret.hex(), "coop": self.id.hex(), "member": applicant.id.hex()}
        return {name: bytes.fromhex(value) for name, value in op_invitation_proof(inputs).items()}

    def format_invitation(self, endpoints: list[str]) -> str:
        code = encode_canonical([1, self.id, self._invitation, endpoints, self.secret])
        return "coopnode:" + base64.urlsafe_b64encode(code).decode().rstrip("=")

    def add_block(self, *actions: Fields, time_ms: int = 0, finalized_by: Member | None = None) -> None:
        """Finalize a block. Raises RejectionError. It only replaces attributes, so a shallow copy is a fork."""
        state = execute_block(self.state, self.state, self.state.slot + 1, time_ms or now_ms(), list(actions))
        position = {"teller_epoch": self.state.teller_epoch, "slot": state.slot}
        header = {**position, "parent": self.state.block_id, "time_ms": state.time_ms, "state": state.hash()}
        block = parse_statement(self._signer.sign_statement("block", actions=list(actions), **header))
        state.block_id = block["block_id"]
        final = (finalized_by or self._signer).sign_statement("final", block=state.block_id, **position)
        self.state = state
        self.certificates = [*self.certificates, encode_canonical([[block["data"]], [final], []])]
        is_handover = state.teller_epoch != position["teller_epoch"]
        keys = [b"tellers", b"member/" + state.tellers()[0]] if is_handover else []
        certificate = encode_canonical([[[*header.values(), block["id"]]], [final], []])
        steps = [*self._handovers, [certificate, [_prove_entry(state.rows(), key) for key in keys], None]]
        self.state_proof = encode_canonical([1, self.bundle, self.identities if self._handovers else [], steps])
        if is_handover:
            self._handovers = steps

    def hand_over(self, successor: Member) -> None:
        """Make a member the only teller."""
        statements = [
            successor.sign_statement("seat", declined=False, standby=False),
            self._signer.sign_statement("seat", declined=True, standby=False),
        ]
        if self.state.members[successor.id]["ready_ms"] is None:
            statements.append(successor.sign_statement("ready", slot=self.state.slot, until_ms=now_ms() + DAY_MS))
        self.add_block(*({"kind": parse_statement(data)["kind"], "statement": data} for data in statements))
        self._signer = successor

    def decree(self, member_id: bytes, **roster_fields: object) -> None:
        """Change a roster entry without the action that it takes. Only a node that executes no blocks accepts that."""
        self.state = deepcopy(self.state)
        self.state.members[member_id].update(roster_fields)
        self.add_block(time_ms=self.state.time_ms)

    def admit(self, *members: Member, finalized_by: Member | None = None) -> None:
        actions = []
        for member in members:
            application = member.sign_statement(
                "application",
                invitation=parse_statement(self._invitation)["slot_id"],
                name=member.name,
                log=[*member.log, self._prove_invitation(member)["proof"]],
            )
            actions.append({"kind": "admit", "invitation": self._invitation, "application": application})
            self.identities = [*self.identities, *member.log]
        self.add_block(*actions, finalized_by=finalized_by)

    def forge_roster(self, intruder: Member) -> Chain:
        """Return a fork whose roster proof has the genuine block, but one more member."""
        fork = copy(self)
        fork.admit(intruder)
        fork.state_proof = self.state_proof
        return fork

    def forge_block(self, intruder: Member) -> Chain:
        """Return a fork that admits the intruder in a block with a forged `final`."""
        fork = copy(self)
        fork.admit(intruder, finalized_by=self.teller.with_wrong_key())
        return fork

    def prove_roster(self) -> bytes:
        redacted = [
            [key, value if key.split(b"/")[0] in PUBLIC_KINDS else encode_entry(key, value)[32:]]
            for key, value in sorted(self.state.rows().items())
        ]
        return encode_canonical([self.state_proof, redacted, self.identities])
