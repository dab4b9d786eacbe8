"""Vectors for genesis, finality certificates, reconvening and policy parameters.

See protocol/spec/core.md §5 and consensus.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import block_validation, blocks, reconvene, statements
from tests.conformance.reference import encoding
from tests.conformance.vectors.builders import (
    NOW_MS,
    Vector,
    flip_bit,
    make_bytes,
    make_identity,
    make_key_change,
    make_member_id,
    make_public_key,
    make_seed,
    make_vector,
    share_value,
    to_hex_list,
)
from tests.conformance.vectors.coop_builders import ALL_NAMES, DAY_MS, FOUNDED_MS, THREE_NAMES, VectorCoop, get_block_id

SMALL_COOP = VectorCoop(policy={"fee_bp": 150, "leave_ms": 0})


def get_member_name(member_id: bytes) -> str:
    return next(name for name in (*ALL_NAMES, "ivan") if make_member_id(name) == member_id)


class ChainBuilder:
    """Builds a co-op's chain, one finality certificate at a time."""

    def __init__(self, coop: VectorCoop) -> None:
        self.coop = coop
        self.identities = coop.make_known_identities("dora")
        self.state = self.epoch_state = coop.genesis_state
        self.blocks: list[bytes] = []
        self.calls: list[bytes] = []
        self.certificates: list[bytes] = []

    def get_leader(self, slot: int) -> str:
        return get_member_name(self.epoch_state.get_leader(slot))

    def add_block(self, *actions: dict[str, Any], slot: int = 0, epoch: int = 0) -> ChainBuilder:
        """Add a valid block to the next certificate."""
        slot = slot or self.state.slot + 1
        self.blocks.append(
            self.coop.sign_statement(
                "block", self.get_leader(slot), self._make_proposal(slot, list(actions)), epoch=epoch, key=epoch
            )
        )
        block = blocks.parse_block(statements.decode_statement(self.blocks[-1]))
        self.state = block_validation.validate_block(block, self.state, self.epoch_state, self.identities)
        self.identities = self.identities.with_block_identities(self.state)
        return self

    def add_invalid_block(self, by: str = "", epoch: int = 0, key: int = 0, **changes: Any) -> ChainBuilder:
        """Add an empty block with overridden fields. No block can follow it."""
        slot = self.state.slot + 1
        fields = {**self._make_proposal(slot, []), **changes}
        self.blocks.append(self.coop.sign_statement("block", by or self.get_leader(slot), fields, epoch=epoch, key=key))
        return self

    def _make_proposal(self, slot: int, actions: list[dict[str, Any]]) -> dict[str, Any]:
        return block_validation.build_block(
            self.state, self.epoch_state, slot, actions, self.state.time_ms + 10, self.identities
        )

    def reconvene(self, *calls: bytes, after_ms: int) -> ChainBuilder:
        """Reconvene without the members who did not call."""
        self.calls = list(calls)
        parsed = [statements.decode_statement(call) for call in calls]
        now_ms = self.state.time_ms + after_ms
        self.state = self.epoch_state = reconvene.apply_calls(self.state, parsed, now_ms, self.identities.get_identity)
        self.state = replace(self.state, time_ms=now_ms - 10)
        return self

    def make_final_vote(self, name: str, **changes: Any) -> bytes:
        """Return a member's final vote for the last block."""
        last = encoding.decode_canonical(self.blocks[-1][64:], 16384)
        fields = {"teller_epoch": last["teller_epoch"], "slot": last["slot"], "block": get_block_id(self.blocks[-1])}
        return self.coop.sign_statement("final", name, {**fields, **changes})

    def encode_certificate(self, *finals: bytes) -> bytes:
        """Encode the next certificate with these final votes, or with those of all tellers."""
        tellers = map(get_member_name, self.epoch_state.tellers)
        return encode([self.blocks, list(finals) or [self.make_final_vote(name) for name in tellers], self.calls])

    def finalize(self) -> ChainBuilder:
        """Complete the certificate and continue from its state."""
        self.certificates.append(self.encode_certificate())
        self.identities, state = self.coop.make_known_identities("dora"), self.coop.genesis_state
        for data in self.certificates:
            state = block_validation.verify_certificate(blocks.decode_certificate(data), state, self.identities)
            self.identities = self.identities.with_block_identities(state)
        self.state = self.epoch_state = state
        self.blocks = []
        self.calls = []
        return self


def build_genesis_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    coop = SMALL_COOP
    body = coop.body
    shared_bundle = share_value("genesis of three", coop.bundle.hex())
    names = sorted(THREE_NAMES, key=make_member_id)
    log = [make_identity(name) for name in names]
    signatures = [blocks.sign_genesis(body, make_seed(f"{name} key 0")) for name in names]

    def add_genesis(
        name: str, description: str, expect: str = "ok", *, bundle: Any = None, coop_id: bytes = coop.coop_id
    ) -> None:
        data = shared_bundle if bundle is None else (bundle if type(bundle) is bytes else encode(bundle)).hex()
        vectors.append(make_vector(name, description, "genesis", expect, bundle=data, coop=coop_id.hex()))

    def add_charter(title: str, description: str, expect: str = "ok", **changes: Any) -> None:
        value = {**encoding.decode_canonical(body, 16384), **changes}
        changed = encode({key: item for key, item in value.items() if item is not ...})
        signed_by = [blocks.sign_genesis(changed, make_seed(f"{name} key 0")) for name in names]
        add_genesis(
            title, description, expect, bundle=[changed, signed_by, log], coop_id=hashlib.sha256(changed).digest()
        )

    add_genesis("charter", "three founders")
    after = make_key_change(names[0], log[0], f"{names[0]} rotation 1")
    add_genesis("genesis after a key change", "the first key signed", bundle=[body, signatures, [*log, after]])
    by_new_key = [blocks.sign_genesis(body, make_seed(f"{names[0]} key 1")), *signatures[1:]]
    add_genesis("genesis signed with a later key", "the latest key signed", bundle=[body, by_new_key, [*log, after]])
    add_genesis("later key unknown", "its statement is missing", "bad_signature", bundle=[body, by_new_key, log])
    add_charter("named founders", "in the order of founders", names=["Mill", "Dairy", "Bakery"])
    add_charter("a name is missing", "one per founder", "wrong_shape", names=["Mill", "Dairy"])
    add_charter("successor", "continues another co-op", predecessors=[make_bytes("predecessor", 32)])
    add_charter("no predecessors", "omitted if empty", "out_of_range", predecessors=[])
    add_genesis("another co-op", "the ID comes from elsewhere", "wrong_coop", coop_id=make_bytes("other", 32))
    swapped = [signatures[1], signatures[0], signatures[2]]
    forged = [flip_bit(signatures[0], 0), *signatures[1:]]
    add_genesis("forged signature", "one bit is flipped", "bad_signature", bundle=[body, forged, log])
    add_genesis("signatures exchanged", "in the order of founders", "bad_signature", bundle=[body, swapped, log])
    add_genesis("two signatures", "every founder signs", "bad_signature", bundle=[body, signatures[:2], log])
    add_genesis("identity missing", "of one founder", "unknown_author", bundle=[body, signatures, log[:2]])
    orphan = make_key_change("dora", make_identity("dora"), "dora rotation 1")
    description = "a statement that connects to nothing"
    add_genesis("change without beginning", description, "not_successor", bundle=[body, signatures, [*log, orphan]])
    short = [signatures[0][:63], *signatures[1:]]
    add_genesis("short signature", "64 bytes", "wrong_shape", bundle=[body, short, log])
    add_genesis("bundle of two", "three items", "wrong_shape", bundle=[body, signatures])
    add_genesis("bundle in the long form", "canonical", "not_canonical", bundle=b"\xdc\x00\x03" + coop.bundle[1:])
    description = "16448 bytes with trailing data"
    longest = [*log, bytes(16448)]
    add_genesis("identity statement as long as allowed", description, "trailing", bundle=[body, signatures, longest])
    longer = [*log, bytes(16449)]
    add_genesis("identity statement too long", "16449 bytes", "out_of_range", bundle=[body, signatures, longer])
    later = encode({"v": 2, "motto": "x"})
    description = "the version is looked at first"
    later_id = hashlib.sha256(later).digest()
    add_genesis(
        "version 2 of another shape", description, "wrong_version", bundle=[later, signatures, log], coop_id=later_id
    )

    founders = [make_member_id(item) for item in names]
    add_charter("founders out of order", "ascending", "not_canonical", founders=founders[::-1])
    add_charter("founder twice", "strictly", "not_canonical", founders=[founders[0], founders[0], founders[2]])
    add_charter("no founders", "at least one", "out_of_range", founders=[])
    add_charter("rules version 2", "the founders support it", "ok", policy={"rules_version": 2})
    add_charter("version 2", "not known", "wrong_version", v=2)
    add_charter("version 300", "any other number", "wrong_version", v=300)
    add_charter("another kind", "genesis", "out_of_range", kind="block")
    add_charter("no name", "at least one byte", "out_of_range", name="")
    add_charter("short nonce", "16 bytes", "wrong_shape", nonce=bytes(15))
    add_charter("unknown field", "unknown fields are rejected", "wrong_shape", motto="x")
    add_charter("without charter", "required, if only as an empty map", "wrong_shape", charter=...)

    rule: list[Any] = [90 * DAY_MS, 90 * DAY_MS, [1, 1], [1, 1], 366 * DAY_MS]
    add_charter("no rules", "the defaults apply", charter={}, policy={})
    add_charter("maximum rule", "all at their upper bounds", charter={"recall": rule})
    add_charter("minimum rule", "all at their lower bounds", charter={"recall": [0, 1000, [0, 1], [1, 2], 0]})
    add_charter("unknown class", "there is none of this name", "out_of_range", charter={"war": rule})
    add_charter("rule of four", "five items", "wrong_shape", charter={"recall": rule[:4]})
    add_charter("rule of six", "five items", "wrong_shape", charter={"recall": [*rule, 0]})
    add_charter("rules as list", "a map", "wrong_shape", charter=[])
    add_charter("rule as text", "a list", "wrong_shape", charter={"recall": "soon"})
    for name, about, verdict, share in (
        ("two thirds", "a fraction", "ok", [2, 3]),
        ("four sixths", "not in lowest terms", "out_of_range", [4, 6]),
        ("basis points", "a fraction is a row", "wrong_shape", 6667),
    ):
        add_charter(f"threshold of {name}", about, verdict, charter={"recall": [*rule[:3], share, 0]})
    bounds = [
        (0, -1),
        (0, rule[0] + 1),
        (1, 999),
        (1, rule[1] + 1),
        (2, [-1, 2]),
        (2, [3, 2]),
        (2, [1, 0]),
        (2, [1, 10001]),
        (3, [4999, 10000]),
        (3, [3, 2]),
        (4, -1),
        (4, rule[4] + 1),
    ]
    for index, value in bounds:
        changed = [*rule[:index], value, *rule[index + 1 :]]
        add_charter(f"rule, item {index} is {value}", "beyond its bound", "out_of_range", charter={"recall": changed})
    add_charter("policy with a list", "numbers and texts", "wrong_shape", policy={"a": []})
    add_charter("policy with true", "numbers and texts", "wrong_shape", policy={"a": True})
    add_charter("policy too high", "2^53", "out_of_range", policy={"a": 2**53 + 1})
    add_charter("policy with a long text", "500 bytes", "out_of_range", policy={"a": "x" * 501})
    add_charter("policy with a long name", "64 bytes", "out_of_range", policy={"a" * 65: 1})
    add_charter("policy of 64", "as many as allowed", policy={f"{item:02}": item for item in range(64)})
    add_charter("policy of 65", "one too many", "wrong_shape", policy={f"{item:02}": item for item in range(65)})
    return vectors


def build_certificate_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    seven = VectorCoop(ALL_NAMES[:7])
    share_value("genesis of three", SMALL_COOP.bundle.hex())
    share_value("genesis of seven", seven.bundle.hex())

    def add_case(
        name: str,
        description: str,
        certificates: Iterable[bytes],
        expect: str = "ok",
        *,
        coop: VectorCoop = SMALL_COOP,
        extra_identities: Any = (),
    ) -> None:
        identities = [
            *(share_value(person, make_identity(person).hex()) for person in (*coop.names, "dora")),
            *to_hex_list(extra_identities),
        ]
        common = {"bundle": coop.bundle.hex(), "coop": coop.coop_id.hex()}
        vectors.append(
            make_vector(
                name,
                description,
                "certificates",
                expect,
                **common,
                identities=identities,
                certificates=to_hex_list(certificates),
            )
        )

    def new_chain(coop: VectorCoop = SMALL_COOP) -> ChainBuilder:
        return ChainBuilder(coop)

    def add_invalid_case(name: str, description: str, expect: str, by: str = "", **changes: Any) -> None:
        add_case(name, description, [new_chain().add_invalid_block(by, **changes).encode_certificate()], expect)

    add_case("no certificates", "the founders", [])
    add_case("empty block", "nothing changes but the slot", new_chain().add_block().finalize().certificates)
    add_case(
        "slot left out", "whose turn it is goes by the slot", new_chain().add_block(slot=3).finalize().certificates
    )
    add_case(
        "two certificates",
        "one after the other",
        new_chain().add_block().finalize().add_block().finalize().certificates,
    )
    add_case(
        "certificate of two",
        "finals of the second make both final",
        new_chain().add_block().add_block().finalize().certificates,
    )
    add_invalid_case("another teller epoch", "not the current teller epoch", "wrong_slot", teller_epoch=1)
    add_invalid_case("another parent", "not the latest block", "wrong_parent", parent=make_bytes("x", 32))
    add_invalid_case("another leader", "not that member's turn", "wrong_leader", new_chain().get_leader(0))
    add_invalid_case("before its parent", "time must not decrease", "wrong_time", time_ms=FOUNDED_MS - 1)
    add_invalid_case("another state", "not what the actions lead to", "wrong_state", state=make_bytes("x", 32))
    add_invalid_case("unknown action", "poem", "bad_action", actions=[{"kind": "poem"}])
    again = new_chain().add_block().add_invalid_block(new_chain().get_leader(1), slot=1)
    add_case("slot twice", "the second block has the slot of the first", [again.encode_certificate()], "wrong_slot")
    forged = new_chain().add_block()
    forged.blocks = [flip_bit(forged.blocks[0], 0)]
    add_case("forged block", "the leader did not sign", [forged.encode_certificate()], "bad_signature")

    # Finality.
    single_block = new_chain().add_block()
    tellers = [get_member_name(member_id) for member_id in single_block.epoch_state.tellers]
    finals = [single_block.make_final_vote(name) for name in tellers]

    def add_signed_case(name: str, description: str, expect: str, *signatures: bytes) -> None:
        add_case(name, description, [encode([single_block.blocks, list(signatures), []])], expect)

    add_signed_case("finals in another order, one twice", "does no harm", "ok", *finals[::-1], finals[0])
    add_signed_case("two of three finals", "up to three tellers, all sign", "not_enough_finals", *finals[:2])
    add_signed_case("one final three times", "it counts once", "not_enough_finals", *finals[:1] * 3)
    add_signed_case("no finals", "at least one", "out_of_range")
    add_signed_case(
        "final for another block",
        "they name it",
        "wrong_slot",
        single_block.make_final_vote("anna", block=make_bytes("x", 32)),
        *finals,
    )
    add_signed_case(
        "final for another slot", "they name it", "wrong_slot", single_block.make_final_vote("anna", slot=2), *finals
    )
    add_signed_case(
        "final of another term",
        "they name it",
        "wrong_slot",
        single_block.make_final_vote("anna", teller_epoch=1),
        *finals,
    )
    add_signed_case("final of an outsider", "no teller", "not_entitled", *finals, single_block.make_final_vote("dora"))
    add_signed_case("forged final", "one bit is flipped", "bad_signature", *finals[:2], flip_bit(finals[2], 0))
    accept = SMALL_COOP.sign_statement(
        "accept", "anna", {"teller_epoch": 0, "slot": 1, "block": get_block_id(single_block.blocks[0])}
    )
    add_signed_case("accept for a final", "another kind", "unknown_kind", *finals, accept)
    add_case(
        "certificate in the long form",
        "canonical",
        [b"\xdc\x00\x03" + single_block.encode_certificate()[1:]],
        "not_canonical",
    )
    add_case("certificate of two items", "three are needed", [encode([single_block.blocks, finals])], "wrong_shape")
    add_case("certificate without blocks", "at least one", [encode([[], finals, []])], "out_of_range")
    seven_tellers = new_chain(seven).add_block()
    signers = [
        seven_tellers.make_final_vote(get_member_name(member_id)) for member_id in seven_tellers.epoch_state.tellers
    ]
    add_case("five of seven finals", "a quorum", [seven_tellers.encode_certificate(*signers[2:])], coop=seven)
    add_case(
        "four of seven finals",
        "one too few",
        [seven_tellers.encode_certificate(*signers[3:])],
        "not_enough_finals",
        coop=seven,
    )

    # A change of tellers ends the epoch.
    leave_action = {"kind": "leave", "statement": SMALL_COOP.sign_statement("leave", "cleo", {"slot": 0, "reason": ""})}
    after_leave = new_chain().add_block(leave_action)
    add_case("one leaves", "two tellers are left, in a new term", after_leave.finalize().certificates)
    after_leave = new_chain().add_block(leave_action).add_block()
    add_case(
        "empty block after a change of tellers",
        "helps to finalize it and is discarded",
        after_leave.finalize().certificates,
    )
    add_case("the next term", "goes on from the slot of the change", after_leave.add_block().finalize().certificates)
    return_statement = SMALL_COOP.sign_statement("return", "anna", {"slot": 0, "nonce": make_bytes("return", 16)})
    with_action = (
        new_chain()
        .add_block(leave_action)
        .add_invalid_block(actions=[{"kind": "return", "statement": return_statement}])
    )
    add_case("action after a change of tellers", "only empty blocks", [with_action.encode_certificate()], "bad_action")
    two_blocks = new_chain().add_block().add_block()
    parts = [new_chain().add_block().encode_certificate(), two_blocks.encode_certificate()]
    add_case("same chain, other certificate boundaries", "the certificate begins with a known block", parts)
    add_case("certificate of known blocks", "is ignored", parts[::-1])
    add_case(
        "empty blocks after a known change",
        "are ignored",
        [new_chain().add_block(leave_action).encode_certificate(), after_leave.certificates[0]],
    )

    # Key changes are recorded in the chain itself.
    author = new_chain().get_leader(2)
    changed = make_key_change(author, make_identity(author), f"{author} rotation 1")
    key = {"kind": "key", "member": make_member_id(author), "log": [changed]}
    add_case(
        "signed by a new key",
        "the block before has put it recorded",
        new_chain().add_block(key).add_block(epoch=1).finalize().certificates,
    )
    add_case(
        "signed by an old key",
        "once another is recorded",
        [new_chain().add_block(key).add_invalid_block().encode_certificate()],
        "epoch_not_fenced",
    )

    # Blocks that tellers validated with the keys they knew stay valid, whatever is discovered later.
    author = new_chain().get_leader(1)
    changed = make_key_change(author, make_identity(author), f"{author} rotation 1")
    rival = make_key_change(author, make_identity(author), f"{author} rotation 1", key=make_public_key("thief"))
    stranger = make_key_change(author, make_identity(author), "thief")
    early = new_chain().add_invalid_block(epoch=1, key=1)
    add_case(
        "signed by a key that no block has",
        "its statement is known",
        [early.encode_certificate()],
        extra_identities=[changed],
    )
    add_case(
        "signed by a key that is not known", "its statement is missing", [early.encode_certificate()], "bad_signature"
    )
    add_case(
        "signed before a fork was known",
        "either branch will do",
        [early.encode_certificate()],
        extra_identities=[changed, rival],
    )
    add_case(
        "signed by a key of a non-member",
        "the key is not authorized",
        [early.encode_certificate()],
        "bad_signature",
        extra_identities=[stranger],
    )
    return vectors


def build_graded_reconvene_vectors() -> list[Vector]:
    four = VectorCoop(("anna", "bert", "cleo", "dora"))
    senior, *others = sorted(four.names, key=make_member_id)  # founders rank by member ID

    def make_case(
        name: str,
        description: str,
        expect: str,
        callers: list[str],
        after_ms: int,
        coop: VectorCoop = four,
        unconfirmed: str = "",
    ) -> Vector:
        group = reconvene.hash_group(coop.coop_id, map(make_member_id, callers))
        fields = {"parent": coop.coop_id, "updated_at_ms": FOUNDED_MS, "group": group}
        builder = ChainBuilder(coop)
        builder.calls = [
            coop.sign_statement("reconvene", caller, fields | {"group": b"" if caller == unconfirmed else group})
            for caller in callers
        ]
        builder.epoch_state = reconvene.build_state(builder.state, list(map(make_member_id, callers)))
        builder.state = replace(builder.epoch_state, time_ms=FOUNDED_MS + after_ms - 10)
        inputs: dict[str, Any] = {"bundle": coop.bundle.hex(), "coop": coop.coop_id.hex()}
        inputs["identities"] = [share_value(person, make_identity(person).hex()) for person in coop.names]
        certificates = [builder.add_block().encode_certificate().hex()]
        return make_vector(name, description, "certificates", expect, **inputs, certificates=certificates)

    half = [senior, others[0]]
    pair = ["anna", "bert"]
    three = VectorCoop(policy={"rules_version": 2})
    everyone = [*pair, "cleo"]
    return [
        make_case("everyone confirms, version 2", "nobody waits", "ok", everyone, 1_000, three),
        make_case("everyone confirms, version 1", "they wait", "wrong_time", list(four.names), 1_000),
        make_case("everyone calls, version 2", "one has not confirmed", "wrong_time", everyone, 1_000, three, "cleo"),
        make_case("three of four", "more than two thirds wait 14 days", "ok", others, 14 * DAY_MS),
        make_case("three of four, too early", "by a millisecond", "wrong_time", others, 14 * DAY_MS - 1),
        make_case("half with the senior", "a majority waits 30 days", "ok", half, 30 * DAY_MS),
        make_case("half with the senior, too early", "by a millisecond", "wrong_time", half, 30 * DAY_MS - 1),
        make_case("half without the senior", "is no majority", "not_enough_finals", others[1:], 365 * DAY_MS),
        make_case("two of three, version 2", "wait 14 days; the third is on standby", "ok", pair, 14 * DAY_MS, three),
        make_case("two of three, version 2, too early", "by a millisecond", "wrong_time", pair, 14 * DAY_MS - 1, three),
    ]


def build_reconvene_vectors() -> list[Vector]:
    vectors: list[Vector] = []
    coop = SMALL_COOP
    wait_ms = 30 * DAY_MS
    called_at_ms = FOUNDED_MS + DAY_MS

    def make_call(
        name: str,
        when_ms: int = called_at_ms,
        *,
        revision: int = 1,
        parent: bytes = coop.coop_id,
        group: tuple[str, ...] = ("anna", "bert"),
    ) -> bytes:
        group_id = reconvene.hash_group(parent, map(make_member_id, group)) if group else b""
        fields = {"parent": parent, "updated_at_ms": when_ms, "group": group_id}
        return coop.sign_statement("reconvene", name, fields, revision=revision)

    def add_calls_case(
        name: str, description: str, expect: str, calls: Iterable[bytes], after_ms: int = DAY_MS + wait_ms
    ) -> None:
        valid = ChainBuilder(coop).reconvene(make_call("anna"), make_call("bert"), after_ms=DAY_MS + wait_ms)
        time_ms = FOUNDED_MS + after_ms
        builder = valid.add_invalid_block(time_ms=time_ms) if after_ms != DAY_MS + wait_ms else valid.add_block()
        builder.calls = list(calls)
        identities = [share_value(person, make_identity(person).hex()) for person in (*coop.names, "dora")]
        common = {"bundle": coop.bundle.hex(), "coop": coop.coop_id.hex()}
        vectors.append(
            make_vector(
                name,
                description,
                "certificates",
                expect,
                **common,
                identities=identities,
                certificates=[builder.encode_certificate().hex()],
            )
        )

    def add_chain_case(
        name: str, description: str, certificates: Iterable[bytes], expect: str = "ok", coop: VectorCoop = coop
    ) -> None:
        identities = [share_value(person, make_identity(person).hex()) for person in (*coop.names, "dora")]
        common = {"bundle": coop.bundle.hex(), "coop": coop.coop_id.hex()}
        vectors.append(
            make_vector(
                name,
                description,
                "certificates",
                expect,
                **common,
                identities=identities,
                certificates=to_hex_list(certificates),
            )
        )

    chain = ChainBuilder(coop).add_block()
    unfinished = [make_call(name, parent=get_block_id(chain.blocks[0])) for name in ("anna", "bert")]
    behind = chain.reconvene(*unfinished, after_ms=DAY_MS + wait_ms).add_block()
    add_chain_case(
        "reconvened after an unfinished block", "it comes first in the certificate", [behind.encode_certificate()]
    )
    certificate = ChainBuilder(coop).add_block().encode_certificate()
    add_chain_case(
        "reconvened after a known block",
        "the certificate begins before the chain tip",
        [certificate, behind.encode_certificate()],
    )
    add_chain_case(
        "reconvening certificate repeated", "is ignored", [behind.encode_certificate(), behind.encode_certificate()]
    )
    coup = ChainBuilder(coop)
    coup.state, leader = replace(coup.state, time_ms=FOUNDED_MS + wait_ms), coup.get_leader(1)
    others = sorted(make_member_id(name) for name in coop.names if name != leader)
    coup.add_block({"kind": "silent", "members": others, "dormant": True})
    coup.reconvene(make_call(leader, parent=get_block_id(coup.blocks[0]), group=(leader,)), after_ms=wait_ms)
    add_chain_case(
        "a leader reconvenes alone",
        "after a block of their own that declares the others silent",
        [coup.add_block().encode_certificate()],
        "not_enough_finals",
    )
    coup = ChainBuilder(VectorCoop(policy={"rules_version": 2}))
    coup.state, leader = replace(coup.state, time_ms=FOUNDED_MS + wait_ms), coup.get_leader(1)
    silenced, accomplice = (name for name in coop.names if name != leader)
    coup.add_block({"kind": "silent", "members": [make_member_id(silenced)], "dormant": True})
    parent = get_block_id(coup.blocks[0])
    group_id = reconvene.hash_group(parent, map(make_member_id, (leader, accomplice)))
    fields = {"parent": parent, "updated_at_ms": coup.state.time_ms, "group": group_id}
    coup.reconvene(*(coup.coop.sign_statement("reconvene", name, fields) for name in (leader, accomplice)), after_ms=1)
    add_chain_case(
        "everyone confirms but a silenced member, version 2",
        "the block that declares them silent is not final",
        [coup.add_block().encode_certificate()],
        "wrong_time",
        coup.coop,
    )
    without_successor = ChainBuilder(coop).add_block()
    without_successor.calls = unfinished
    add_chain_case(
        "calls for the last block",
        "the chain has not advanced",
        [without_successor.encode_certificate()],
        "wrong_parent",
    )

    anna = make_call("anna")
    bert = make_call("bert")
    add_calls_case("reconvened", "two of three go on; the third is dormant", "ok", [anna, bert])
    add_calls_case("calls in another order, one twice", "does no harm", "ok", [bert, anna, bert])
    add_calls_case("unconfirmed calls", "a majority confirms", "not_enough_finals", [anna, make_call("bert", group=())])
    add_calls_case(
        "another group confirmed",
        "the group is all authors",
        "not_enough_finals",
        [anna, bert, make_call("cleo", group=())],
    )
    add_calls_case("one call", "two of three are needed", "not_enough_finals", [anna])
    add_calls_case("one calls twice", "it is one", "not_enough_finals", [anna, make_call("anna", revision=2)])
    add_calls_case(
        "call for another block",
        "the latest is meant",
        "wrong_parent",
        [anna, bert, make_call("bert", parent=make_bytes("x", 32))],
    )
    add_calls_case("call of an outsider", "only active members", "not_entitled", [anna, bert, make_call("dora")])
    add_calls_case("forged call", "one bit is flipped", "bad_signature", [anna, flip_bit(bert, 0)])
    add_calls_case(
        "a millisecond too early", "the old tellers can still return", "wrong_time", [anna, bert], DAY_MS + wait_ms - 1
    )
    add_calls_case(
        "one has called later",
        "from then on there are enough",
        "wrong_time",
        [anna, make_call("bert", called_at_ms + 1)],
    )
    add_calls_case(
        "called again",
        "the later statement counts",
        "wrong_time",
        [anna, bert, make_call("bert", called_at_ms + 1, revision=2)],
    )
    add_calls_case(
        "dated before the block",
        "counts from its time",
        "wrong_time",
        [make_call("anna", 0), make_call("bert", 0)],
        wait_ms - 1,
    )
    return vectors


def build_parameter_vectors() -> list[Vector]:
    vectors: list[Vector] = []

    def add_case(name: str, description: str, parameter: str, expect: str = "ok", /, **policy: Any) -> None:
        vectors.append(make_vector(name, description, "parameter", expect, policy=policy, name=parameter))

    numbers = (
        "fee_bp",
        "seconders",
        "attesters",
        "wait_ms",
        "poll_extension_ms",
        "dormant_ms",
        "teller_seats",
        "reconvene_ms",
        "reconvene_majority_ms",
        "teller_silence_ms",
        "member_silence_ms",
    )
    for name in (*numbers, "ballot_grace_ms", "quota_active_heads_per_minute", "quota_applicant_bytes"):
        add_case(f"{name}, missing", "the default", name)
        add_case(f"{name}, too low", "the lower bound", name, **{name: -1})
        add_case(f"{name}, too high", "the upper bound", name, **{name: 2**53})
    add_case("fee as text", "the default", "fee_bp", fee_bp="150")
    add_case("fee in the middle", "one decision moves it by a step", "fee_bp", fee_bp=150)
    add_case("fee near its bound", "a step ends there", "fee_bp", fee_bp=1950)
    add_case("admission, missing", "the default", "admission")
    add_case("admission by vote", "an allowed value", "admission", admission="vote")
    add_case("admission, unknown value", "the default", "admission", admission="open")
    add_case("admission as number", "the default", "admission", admission=1)
    add_case("no number", "no median can set it", "motto", "out_of_range", motto=5)
    return vectors


def build_chain_vectors() -> list[Vector]:
    block = SMALL_COOP.sign_statement(
        "block",
        "anna",
        {**encoding.decode_canonical(ChainBuilder(SMALL_COOP).add_block().blocks[0][64:], 16384), "time_ms": NOW_MS},
    )
    return [
        *build_genesis_vectors(),
        *build_certificate_vectors(),
        *build_reconvene_vectors(),
        *build_graded_reconvene_vectors(),
        make_vector("five minutes ahead", "may be signed", "block_time", block=block.hex(), now_ms=NOW_MS - 300_000),
        make_vector(
            "a millisecond more", "may not", "block_time", "wrong_time", block=block.hex(), now_ms=NOW_MS - 300_001
        ),
        make_vector("a day behind", "may be signed", "block_time", block=block.hex(), now_ms=NOW_MS + 86_400_000),
        make_vector("backdated", "may not", "block_time", "wrong_time", block=block.hex(), now_ms=NOW_MS + 86_400_001),
        *build_parameter_vectors(),
    ]
