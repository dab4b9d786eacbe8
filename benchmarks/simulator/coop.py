"""The simulated co-op: members with real keys and signed catalog versions (heads), sharing one member list.

Signatures are real Ed25519, and verification results are cached for all nodes (`VerificationCache`). Forged data still
goes through full verification and fails. The member list is built directly, so the limit on the number of founding
members (MAX_FOUNDERS) does not apply.
"""

from __future__ import annotations

import hashlib
from typing import Any

from msgspec import Struct

from coopnode.node.state.ingest import pipeline as ingest_pipeline
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import SignedHead, StreamId, StreamVersion
from coopnode.protocol.crypto import identity, keys, signing
from coopnode.protocol.crypto.identity import IdentityStatement, MemberIdentity
from coopnode.protocol.crypto.signing import NO_COOP, SignedObject
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import state, statements
from coopnode.protocol.governance.blocks import CoopGenesis
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.p2p import messages, session
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import WireMessage

START_TIME_MS = 1_800_000_000_000
"""Wall-clock time at the start of a run."""
MAX_CACHE_ENTRIES = 20_000


class SimulatedMember(Struct, frozen=True):
    """A member and its key. *number* is its index in the simulation."""

    number: int
    seed: bytes
    identity: MemberIdentity
    instance: bytes

    @property
    def member_id(self) -> bytes:
        """The member ID."""
        return self.identity.member_id


class VerificationCache:
    """Decoding and verification results shared by all nodes, so that equal bytes are checked once."""

    def __init__(self) -> None:
        self._messages: dict[bytes, WireMessage] = {}
        self._identities: dict[bytes, IdentityStatement] = {}
        self._heads: dict[bytes, SignedHead] = {}
        self._head_results: dict[tuple[bytes, bytes, bytes, bool], ProtocolError | None] = {}
        self._public_keys: dict[bytes, bytes] = {}
        self._signed: dict[bytes, tuple[bytes, bytes, bytes]] = {}
        self.verified_count = 0
        """Number of Ed25519 verifications performed."""

    def get_session_functions(self) -> session.SessionBackend:
        """Return caching versions of the decode, sign and verify functions that peer connections use."""
        return session.SessionBackend(self.decode_message, self.decode_identity, self.sign, self.verify)

    def get_head_functions(self) -> ingest_pipeline.HeadFunctions:
        """Return caching functions that decode and verify signed catalog versions (heads) received by gossip."""
        return ingest_pipeline.HeadFunctions(self.decode_head, self.verify_head)

    def decode_message(self, data: bytes) -> WireMessage:
        """Decode a wire message. Only gossip push messages, which reach many nodes, are cached."""
        message = self._messages.get(data)
        if message is None:
            message = messages.decode_wire_message(data)
            if isinstance(message, messages.PushMessage):
                if len(self._messages) >= MAX_CACHE_ENTRIES:
                    self._messages.clear()
                self._messages[data] = message
        return message

    def decode_identity(self, data: bytes) -> IdentityStatement:
        """Decode a member's signed identity statement (its public keys) and verify the signature."""
        statement = self._identities.get(data)
        if statement is None:
            statement = self._identities[data] = identity.decode_identity_statement(data)
        return statement

    def decode_head(self, data: bytes) -> SignedHead:
        """Decode a signed catalog head (a catalog's version and root hash), using the cache."""
        head = self._heads.get(data)
        if head is None:
            head = catalog_head.decode_head(data)
            if len(self._heads) >= MAX_CACHE_ENTRIES:
                self._heads.clear()
            self._heads[data] = head
        return head

    def verify_head(self, head: SignedHead, coop_id: bytes, identity: MemberIdentity) -> None:
        """Verify a signed catalog version (head), caching the result per signature, body and author's keys."""
        key = (head.signed.signature, head.signed.body, identity.current.statement_id, identity.is_frozen)
        if key not in self._head_results:
            if len(self._head_results) >= MAX_CACHE_ENTRIES:
                self._head_results.clear()
            self.verified_count += 1
            try:
                catalog_head.verify_head(head, coop_id, identity)
                self._head_results[key] = None
            except ProtocolError as error:
                self._head_results[key] = error
        cached_error = self._head_results[key]
        if cached_error is not None:
            raise ProtocolError(cached_error.reason, cached_error.detail)

    def sign(self, what: str, coop_id: bytes, body: bytes, seed: bytes) -> SignedObject:
        """Sign data, and remember the signature so that the next `verify` of it can skip the Ed25519 check."""
        signed = signing.sign_object(what, coop_id, body, seed)
        public = self._public_keys.get(seed)
        if public is None:
            public = self._public_keys[seed] = keys.derive_public_key(seed)
        self._signed[signed.signature] = (public, coop_id + what.encode(), body)
        return signed

    def verify(self, signed: SignedObject, what: str, coop_id: bytes, public_key: bytes) -> None:
        """Verify a signature, skipping the Ed25519 check if this cache's `sign` made it for the same key and bytes."""
        if self._signed.pop(signed.signature, None) != (public_key, coop_id + what.encode(), signed.body):
            self.verified_count += 1
            signing.verify_object(signed, what, coop_id, public_key)


class SimulatedCoop:
    """The simulated co-op: its members, the member list that all nodes share, and helpers to sign as any member."""

    def __init__(self, size: int, seed: int) -> None:
        self.seed = seed
        self.cache = VerificationCache()
        self.members = [self._create_member(number) for number in range(size)]
        self.number_by_id = {member.member_id: member.number for member in self.members}
        self.view = self._create_view()
        self.coop_id = self.view.coop_id
        self.identity_items = [
            (
                ItemKind.IDENTITY,
                member.identity.current.statement_id,
                member.identity.current.signed.to_bytes(),
                member.member_id,
            )
            for member in self.members
        ]

    def derive_bytes(self, *labels: object) -> bytes:
        """Derive 32 deterministic bytes from the seed and *labels*."""
        text = ":".join(str(label) for label in labels)
        return hashlib.sha256(f"coopnode simulation {self.seed} {text}".encode()).digest()

    def sign_head(
        self, member: SimulatedMember, rev: int, content: bytes, *, seed: bytes | None = None, epoch: int = 1
    ) -> bytes:
        """Sign a version and root hash (a head) for *member*'s public catalog.

        Pass another key's *seed* to produce a forgery.
        """
        body = catalog_head.encode_head_body(
            stream=StreamId(member.member_id, 0),
            version=StreamVersion(epoch, rev),
            instance=member.instance,
            prev=hashlib.sha256(content + b"before").digest(),
            state_root=hashlib.sha256(content).digest(),
            record_count=1_000,
            record_bytes=300_000,
            since_rev=rev - 1,
            delta_root=hashlib.sha256(content + b"operations").digest(),
            delta_op_count=3,
            delta_bytes=900,
        )
        return signing.sign_object(
            catalog_head.HEAD_DOMAIN, self.coop_id, body, member.seed if seed is None else seed
        ).to_bytes()

    def sign_statement(self, member: SimulatedMember, kind: str, rev: int, fields: dict[str, Any]) -> SignedStatement:
        """Sign a statement, such as a ballot, as *member*."""
        member_id = member.member_id
        seed = member.seed
        return statements.sign_statement(
            kind, member_id=member_id, epoch=1, revision=rev, coop_id=self.coop_id, seed=seed, fields=fields
        )

    def create_outsider_identity(self, label: bytes) -> MemberIdentity:
        """Return the identity of a non-member."""
        return self._create_identity(self.derive_bytes("outsider", label.hex()))

    def _create_member(self, number: int) -> SimulatedMember:
        seed = self.derive_bytes("member", number)
        return SimulatedMember(number, seed, self._create_identity(seed), self.derive_bytes("instance", number)[:8])

    def _create_identity(self, seed: bytes) -> MemberIdentity:
        key = keys.derive_public_key(seed)
        body = identity.encode_identity_body(
            seq=0, prev=None, rotation=[key], key=key, epoch=1, next_hash=None, signer_key=key
        )
        data = signing.sign_object(identity.IDENTITY_DOMAIN, NO_COOP, body, seed).to_bytes()
        return identity.resolve_identity([self.cache.decode_identity(data)])

    def _create_view(self) -> LocalCoopView:
        founders = tuple(member.identity for member in self.members)
        genesis = CoopGenesis(self.derive_bytes("co-op"), "Simulated", founders, START_TIME_MS, {}, {}, b"")
        return LocalCoopView(
            genesis, state.create_genesis_state(genesis), {member.member_id: member for member in founders}
        )
