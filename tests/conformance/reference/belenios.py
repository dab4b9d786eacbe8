"""Reference for the cryptography of secret ballots (protocol/spec/secret-ballots.md), with its own curve arithmetic."""

from __future__ import annotations

import base64
import hmac
import json
from collections.abc import Iterable, Sequence
from functools import cache, reduce
from typing import Any

from tests.conformance.reference.encoding import VectorInput, VectorOutput, require, sha256, unhex

P = 2**255 - 19
Q = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P
BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"

Point = tuple[int, int]
Extended = tuple[int, int, int, int]
Proof = tuple[int, int]
Pair = tuple[Point, Point]
ZERO: Point = (0, 1)


def add_extended(one: Extended, other: Extended) -> Extended:
    """RFC 8032 §5.1.4."""
    a = (one[1] - one[0]) * (other[1] - other[0]) % P
    b = (one[1] + one[0]) * (other[1] + other[0]) % P
    c = 2 * D * one[3] * other[3] % P
    d = 2 * one[2] * other[2] % P
    e = b - a
    f = d - c
    g = d + c
    h = b + a
    return e * f % P, g * h % P, f * g % P, e * h % P


@cache
def combine(*terms: tuple[int, Point]) -> Point:
    """Return the sum of non-negative multiples of points."""
    total = (0, 1, 1, 0)
    for bit in reversed(range(max((scalar.bit_length() for scalar, _ in terms), default=0))):
        total = add_extended(total, total)
        for scalar, (x, y) in terms:
            if scalar >> bit & 1:
                total = add_extended(total, (x, y, 1, x * y % P))
    inverse = pow(total[2], -1, P)
    return total[0] * inverse % P, total[1] * inverse % P


def add_points(points: Iterable[Point]) -> Point:
    return combine(*((1, point) for point in points))


def add_pairs(pairs: Sequence[Pair]) -> Pair:
    return add_points(alpha for alpha, _ in pairs), add_points(beta for _, beta in pairs)


@cache
def decode_point(data: bytes) -> Point:
    """RFC 8032 §5.1.3, and the subgroup check."""
    sign, y = divmod(int.from_bytes(data, "little"), 2**255)
    square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    x = pow(square, (P + 3) // 8, P)
    if x * x % P != square:
        x = x * pow(2, (P - 1) // 4, P) % P
    require(y < P and x * x % P == square and (x, sign) != (0, 1), "bad_key")
    point = (x if x % 2 == sign else P - x, y)
    require(combine((Q, point)) == ZERO, "bad_key")
    return point


def encode_point(point: Point) -> bytes:
    return (point[1] + point[0] % 2 * 2**255).to_bytes(32, "little")


G = decode_point((4 * pow(5, -1, P) % P).to_bytes(32, "little"))


class MessageReader:
    def __init__(self, data: bytes, size: int) -> None:
        require(len(data) == size, "wrong_shape")
        self.data = data

    def take(self, size: int) -> bytes:
        field = self.data[:size]
        self.data = self.data[size:]
        return field

    def point(self, *, allow_identity: bool = False) -> Point:
        point = decode_point(self.take(32))
        require(allow_identity or point != ZERO, "bad_key")
        return point

    def scalar(self) -> int:
        scalar = int.from_bytes(self.take(32), "little")
        require(scalar < Q, "not_canonical")
        return scalar

    def proof(self) -> Proof:
        return self.scalar(), self.scalar()

    def proofs(self, count: int) -> list[Proof]:
        return [self.proof() for _ in range(count)]


def show(*points: Point) -> str:
    return ",".join(encode_point(point)[::-1].hex() for point in points)


def to_json(**fields: Any) -> str:
    return json.dumps(fields, separators=(",", ":"), ensure_ascii=False)


def show_proofs(proofs: Iterable[Proof]) -> list[dict[str, str]]:
    return [{"challenge": str(challenge), "response": str(response)} for challenge, response in proofs]


def hash_base64(text: str) -> str:
    return base64.b64encode(sha256(text.encode())).decode()[:43]


def require_challenge(prefix: str, commitments: Iterable[Point], challenge: int) -> None:
    digest = sha256((prefix + show(*commitments)).encode())
    require((int.from_bytes(digest, "big") - challenge) % Q == 0, "proof_mismatch")


def check_knowledge(prefix: str, proof: Proof, points: Sequence[Point], bases: Sequence[Point] = (G,)) -> None:
    c, s = proof
    require_challenge(prefix, [combine((s, base), (c, point)) for base, point in zip(bases, points, strict=True)], c)


def check_disjunction(prefix: str, proofs: list[Proof], key: Point, claims: Sequence[tuple[Pair, int]]) -> None:
    commitments = []
    for (c, s), ((alpha, beta), number) in zip(proofs, claims, strict=True):
        commitments += [combine((s, G), (c, alpha)), combine((s, key), (c, beta), (-c * number % Q, G))]
    require_challenge(prefix, commitments, sum(c for c, _ in proofs))


class KeyRound:
    """The checked messages of one round, as far as they have been added."""

    def __init__(self, coop: bytes, poll: bytes, number: int, keys: Sequence[bytes]) -> None:
        self.size = len(keys)
        self.threshold = len(keys) // 2 + 1
        self.context = sha256(coop + poll + number.to_bytes(8, "big") + b"".join(keys)).hex()
        self.keys = [(reader.point(), reader.point()) for reader in (MessageReader(data, 64) for data in keys)]
        self.hashes: dict[int, bytes] = {}
        self.certificates: dict[int, dict[str, Any]] = {}
        self.dealings: dict[int, tuple[list[Point], Point, list[int]]] = {}

    def check_signature(self, index: int, message: str, proof: Proof) -> None:
        check_knowledge(f"sigmsg|{message}|", proof, [self.keys[index][0]])

    def add_commitment(self, index: int, data: bytes) -> None:
        reader = MessageReader(data, 96)
        digest = reader.take(32)
        proof = reader.proof()
        context = {"group": "Ed25519", "size": self.size, "threshold": self.threshold, "index": index + 1}
        signing, encryption = self.keys[index]
        message = to_json(context=context, verification=show(signing), encryption=show(encryption))
        self.check_signature(index, message, proof)
        self.hashes[index] = digest
        self.certificates[index] = {"message": message, "signature": show_proofs([proof])[0]}

    def add_dealing(self, index: int, data: bytes) -> None:
        reader = MessageReader(data, 32 * (self.threshold + self.size + 7))
        label = f"coopnode/commitment/v1|{self.context}|{index}|".encode()
        require(sha256(label + data[: 32 * self.threshold]) == self.hashes[index], "proof_mismatch")
        coefficients = [reader.point() for _ in range(self.threshold)]
        first = reader.proof()
        second = reader.proof()
        ephemeral = reader.point()
        proof = reader.proof()
        shares = [reader.scalar() for _ in range(self.size)]
        shown = list(map(show, coefficients))
        certificates = [self.certificates[other] for other in range(self.size)]
        self.check_signature(index, to_json(coefexps=shown), first)
        self.check_signature(index, "certs_sig|" + to_json(certs=certificates, coefexps=shown), second)
        check_knowledge(f"coopnode/ephemeral-key/v1|{self.context}|{index}|{show(ephemeral)}|", proof, [ephemeral])
        self.dealings[index] = coefficients, ephemeral, shares

    def evaluate(self, dealer: int, index: int) -> Point:
        return combine(*(((index + 1) ** power, point) for power, point in enumerate(self.dealings[dealer][0])))

    def check_verification_key(self, index: int, data: bytes) -> None:
        reader = MessageReader(data, 160)
        key = reader.point()
        require(key == add_points(self.evaluate(dealer, index) for dealer in range(self.size)), "proof_mismatch")
        check_knowledge(f"pok|Ed25519|{show(key)}|", reader.proof(), [key])
        self.check_signature(index, show(key), reader.proof())

    def check_complaint(self, index: int, data: bytes) -> int:
        reader = MessageReader(data, 97)
        dealer = reader.take(1)[0]
        require(dealer < self.size, "out_of_range")
        key = reader.point(allow_identity=True)
        (_, ephemeral, shares) = self.dealings[dealer]
        prefix = f"coopnode/complaint/v1|{self.context}|{dealer}|{index}|{show(ephemeral, key)}|"
        check_knowledge(prefix, reader.proof(), [self.keys[index][1], key], [G, ephemeral])
        pad = hmac.digest(encode_point(key), f"coopnode/share/v1|{self.context}|{dealer}|{index}".encode(), "sha512")
        share = (shares[index] - int.from_bytes(pad, "little")) % Q
        require(combine((share, G)) != self.evaluate(dealer, index), "proof_mismatch")
        return dealer

    def get_election_key(self) -> bytes:
        return encode_point(add_points(self.dealings[dealer][0][0] for dealer in range(self.size)))


class SecretElection:
    def __init__(self, coop: bytes, poll: bytes, key: bytes, answers: list[str], is_approval: bool) -> None:
        self.key = decode_point(key)
        self.count = len(answers) + 1
        self.is_approval = is_approval
        self.uuid = "".join(BASE58[byte % 58] for byte in sha256(coop + poll)[:22])
        single = {"answers": ["abstain", *answers], "min": 1, "max": 1, "question": ""}
        approval = {"answers": answers, "blank": True, "min": 0, "max": len(answers), "question": ""}
        description = to_json(
            version=1,
            description=f"co-op {coop.hex()}",
            name=f"poll {poll.hex()}",
            group="Ed25519",
            public_key=show(self.key),
            questions=[approval if is_approval else single],
            uuid=self.uuid,
        )
        self.fingerprint = hash_base64(description)

    def check_ballot(self, member: bytes, epoch: int, revision: int, data: bytes) -> list[Pair]:
        answers = self.count - 1
        reader = MessageReader(data, 608 + 256 * answers if self.is_approval else 416 + 192 * answers)
        credential = reader.point()
        pairs = [(reader.point(), reader.point()) for _ in range(self.count)]
        individual = [reader.proofs(2) for _ in pairs]
        overall = reader.proofs(answers + 2 if self.is_approval else 1)
        blank = reader.proofs(2 if self.is_approval else 0)
        signature, owner_proof = reader.proofs(2)

        short = f"{self.fingerprint}|{show(credential)}"
        full = f"{short}|{show(*(point for pair in pairs for point in pair))}"
        for pair, proofs in zip(pairs, individual, strict=True):
            check_disjunction(f"prove|{short}|{show(*pair)}|", proofs, self.key, [(pair, 0), (pair, 1)])
        if self.is_approval:
            total = add_pairs(pairs[1:])
            claims = [(pairs[0], 1), *((total, number) for number in range(answers + 1))]
            check_disjunction(f"bproof1|{full}|", overall, self.key, claims)
            check_disjunction(f"bproof0|{full}|", blank, self.key, [(pairs[0], 0), (total, 0)])
        else:
            total = add_pairs(pairs)
            check_disjunction(f"prove|{full}|{show(*total)}|", overall, self.key, [(total, 1)])

        answer = {
            "choices": [{"alpha": show(alpha), "beta": show(beta)} for alpha, beta in pairs],
            "individual_proofs": list(map(show_proofs, individual)),
            "overall_proof": show_proofs(overall),
            **({"blank_proof": show_proofs(blank)} if blank else {}),
        }
        digest = hash_base64(
            to_json(
                election_uuid=self.uuid, election_hash=self.fingerprint, credential=show(credential), answers=[answer]
            )
        )
        check_knowledge(f"sig|{digest}|", signature, [credential])
        prefix = f"coopnode/ballot-owner/v1|{member.hex()}|{epoch}|{revision}|{digest}|"
        check_knowledge(prefix, owner_proof, [credential])
        return pairs

    def add_ballots(self, ballots: Sequence[list[Pair]]) -> list[Pair]:
        return [add_pairs([ballot[column] for ballot in ballots]) for column in range(self.count)]

    def check_partial(self, sums: list[Pair], key: Point, data: bytes) -> list[Point]:
        reader = MessageReader(data, 96 * self.count + 64)
        alphas = [alpha for alpha, _ in sums]
        factors = [reader.point(allow_identity=True) for _ in sums]
        for alpha, factor in zip(alphas, factors, strict=True):
            check_knowledge(f"decrypt|{self.fingerprint}|{show(key)}|", reader.proof(), [key, factor], [G, alpha])
        prefix = f"coopnode/decryption/v1|{self.fingerprint}|{show(key, *alphas, *factors)}|"
        check_knowledge(prefix, reader.proof(), [key, *factors], [G, *alphas])
        return factors


def decrypt(sums: list[Pair], factors: dict[int, list[Point]], ballot_count: int) -> list[int]:
    weights = {
        j: reduce(lambda product, k: product * (k + 1) * pow(k - j, -1, Q), factors.keys() - {j}, 1) for j in factors
    }
    multiples = [combine((number, G)) for number in range(ballot_count + 1)]
    points = [
        combine((1, beta), *((-weights[j] % Q, factors[j][column]) for j in factors))
        for column, (_, beta) in enumerate(sums)
    ]
    require(all(point in multiples for point in points), "decryption_failed")
    return [multiples.index(point) for point in points]


def op_key_generation(inputs: VectorInput) -> VectorOutput:
    keys = list(map(unhex, inputs["keys"]))
    key_round = KeyRound(unhex(inputs["coop"]), unhex(inputs["poll"]), inputs["round"], keys)
    for index, data in enumerate(inputs["commitments"]):
        key_round.add_commitment(index, unhex(data))
    for index, data in enumerate(inputs["dealings"]):
        key_round.add_dealing(index, unhex(data))
    if "complaint" in inputs:
        return {"dealer": key_round.check_complaint(inputs["complaint"][0], unhex(inputs["complaint"][1]))}
    for index, data in enumerate(inputs["verification_keys"]):
        key_round.check_verification_key(index, unhex(data))
    return {"election_key": key_round.get_election_key().hex()}


def op_encrypted_tally(inputs: VectorInput) -> VectorOutput:
    coop, poll, key = (unhex(inputs[name]) for name in ("coop", "poll", "election_key"))
    election = SecretElection(coop, poll, key, inputs["answers"], inputs["approval"])
    ballots = [
        election.check_ballot(unhex(member), epoch, revision, unhex(data))
        for member, epoch, revision, data in inputs["ballots"]
    ]
    sums = election.add_ballots(ballots)
    factors = {
        index: election.check_partial(sums, decode_point(unhex(trustee_key)), unhex(data))
        for index, trustee_key, data in inputs["partials"]
    }
    return {
        "fingerprint": election.fingerprint,
        "sum": b"".join(encode_point(point) for pair in sums for point in pair).hex(),
        "totals": decrypt(sums, factors, len(ballots)) if factors else None,
    }
