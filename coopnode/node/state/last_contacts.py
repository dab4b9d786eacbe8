"""Each member's last contact statement, which outlasts their membership so that open orders can be finished.

A former member's statements leave gossip. See protocol/spec/messaging.md, section 1.
"""

from __future__ import annotations

from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.p2p.items import ItemKind

_PREFIX = "former_contact/"
"""Keys in `meta`, followed by a member's hex ID."""


def load_contact(tx: Transaction, member_id: bytes) -> bytes | None:
    """Return the encoded contact statement of a current or former member, if this node has one."""
    slot = statements.compute_slot(statements.CONTACT, member_id)
    return tx.gossip_items.get_by_slot(ItemKind.STATEMENT, slot) or tx.meta.get(_PREFIX + member_id.hex())


def keep_contact(tx: Transaction, member_id: bytes) -> None:
    """Keep the contact statement of a member who has left. Call before their statements are pruned."""
    tx.meta.set(_PREFIX + member_id.hex(), load_contact(tx, member_id))


def update_contact(tx: Transaction, coop: LocalCoopView, contact: SignedStatement) -> bool:
    """Store a former member's contact if it is authentic and newer than the kept one, and return whether it was."""
    if not _is_authentic(contact, coop):
        return False
    if (data := load_contact(tx, contact.member_id)) is not None:
        previous = statements.decode_statement(data)
        # A key recovery voids a thief's contact, however high its version.
        if contact.order <= previous.order and _is_authentic(previous, coop):
            return False
    tx.meta.set(_PREFIX + contact.member_id.hex(), contact.signed.to_bytes())
    return True


def _is_authentic(contact: SignedStatement, coop: LocalCoopView) -> bool:
    try:
        statements.verify_author(contact, coop.coop_id, coop.get_identity)
    except ProtocolError:
        return False
    return True
