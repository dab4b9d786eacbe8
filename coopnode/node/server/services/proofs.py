"""Builds proofs of governance state, offers and testimonials for clients that trust no node.

A proof of governance state (a member, policy or poll result) involves dozens of signatures and is the same for
everyone, so it is cached until the next block is finalized.
"""

from __future__ import annotations

from coopnode.common.errors import NotFoundError
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.services import listing_lookup
from coopnode.node.state.consensus import state_proofs
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.protocol.goal_rooms import testimonial as room_testimonial
from coopnode.protocol.governance import offer_proof
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX
from coopnode.protocol.messaging.messages import get_party_member_id

MAX_CACHED_PROOFS = 100


class ProofService:
    """Builds the proofs of offers, testimonials and governance state that a node serves to clients."""

    def __init__(self, node: NodeRuntime) -> None:
        self._node = node
        self._state_proofs: dict[tuple[int, bytes, bytes], bytes] = {}
        """Cached proofs by block number, state key and the ID of the member's current key record."""

    async def get_committed_coop(self) -> LocalCoopView:
        """Return the node's view of the co-op and its members, without changes from uncommitted transactions."""
        return await self._node.write(lambda _: self._node.context.require_coop())

    async def get_state_proof(self, coop: LocalCoopView, key: bytes) -> bytes:
        """Return a proof for one entry of the governance state, such as a member or a policy value."""
        # the member's latest key may not be in a block yet
        identity = coop.identities.get(key.removeprefix(MEMBER_PREFIX))
        cache_key = coop.state.slot, key, b"" if identity is None else identity.current.statement_id
        if cache_key not in self._state_proofs:
            body = await self._node.read(state_proofs.build_state_proof, coop, [key])
            if len(self._state_proofs) >= MAX_CACHED_PROOFS:
                self._state_proofs.clear()
            self._state_proofs[cache_key] = body
        return self._state_proofs[cache_key]

    async def get_offer_proof(self, member_id: bytes, sku: str) -> bytes:
        """Return a listing with proofs of its contents and of its seller's membership. Raises NotFoundError."""
        state_proof = await self.get_state_proof(await self.get_committed_coop(), MEMBER_PREFIX + member_id)
        rows = await self._node.read(listing_lookup.prove_listing, self._node, member_id, sku, include_profile=True)
        return offer_proof.encode_offer_proof(rows, state_proof)

    async def get_testimonial_proof(self, member_id: bytes, key: str) -> bytes:
        """Return a published testimonial with proof that its signer is a member. Raises NotFoundError."""
        coop = await self.get_committed_coop()
        from coopnode.node.catalog import testimonials

        testimonial = await self._node.read(
            testimonials.find_testimonial, self._node.context, member_id, key.lower().encode()
        )
        if testimonial is None:
            raise NotFoundError("Testimonial not found for this member.")
        return room_testimonial.encode_testimonial_proof(
            testimonial.signed.to_bytes(),
            await self.get_state_proof(coop, MEMBER_PREFIX + get_party_member_id(testimonial.buyer)),
        )
