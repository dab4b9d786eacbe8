"""A request names the version of the seller's catalog that the buyer saw, which reveals an unnoticed rollback.

Waiting orders can reach an old disk image before any gossip does. It would otherwise give them numbers that it has
already used. See protocol/spec/orders.md, section 2.7.
"""

from __future__ import annotations

from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.catalog.head import StreamId, StreamVersion, decode_head
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.protocol.messaging.messages import DirectMessage

_FIELD = "catalog_version"
_SHAPE = (("epoch", validation.integer(0, 2**48)), ("rev", validation.integer(0, 2**53)))


def build_event_fields(mailbox: MessageBox, seller: bytes) -> dict[str, list[int]]:
    """Return the field that names the local replica's version, unless there is none or the seller is this node."""
    if seller == mailbox.context.member_id:
        return {}
    replica = mailbox.tx.catalogs.get_stream(StreamId(seller, STREAM_PUBLIC))
    if replica is None or replica.head is None:
        return {}
    return {_FIELD: list(decode_head(replica.head).version)}


def detect_rollback(tx: Transaction, context: NodeContext, message: DirectMessage) -> None:
    """Treat an incoming message as a report of lost data if it names a version of ours that this database lacks."""
    if _FIELD not in message.body or message.member_id == context.member_id:
        return
    try:
        version = StreamVersion(*validation.check_row(message.body[_FIELD], _SHAPE))
    except ProtocolError:
        return  # The field is only a hint, and the order is valid without it.
    publisher = context.publisher
    if publisher.has_version(tx, version):
        return
    if version.rev // 1_000 > tx.meta.get_int(RESTORED_AT_KEY):  # The last recovery has dealt with earlier ones.
        publisher.report_data_loss(tx, message.member_id)
