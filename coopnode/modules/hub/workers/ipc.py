"""IPC messages from a node to its local workers: length-prefixed MessagePack over a pipe."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import asdict
from typing import Any

import msgpack

from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import PROFILE, STOCK
from coopnode.protocol.limits import STREAM_PUBLIC

INIT_MESSAGE = "init"
CHANGE_MESSAGE = "change"
PROGRESS_MESSAGE = "progress"
PROGRESS_HEADER = "Coopnode-Progress"
"""On a worker's cacheable responses: which state of the index and the chain they reflect."""
_LENGTH_BYTES = 4


def encode_message(kind: str, **values: Any) -> bytes:
    """Encode a message from the node to a worker process as length-prefixed MessagePack."""
    body = msgpack.packb({"kind": kind, **values})
    assert isinstance(body, bytes)
    return len(body).to_bytes(_LENGTH_BYTES) + body


async def read_message(pipe: asyncio.StreamReader) -> dict[str, Any] | None:
    """Read the node's next message to this worker, or return None if the pipe is closed."""
    try:
        length = int.from_bytes(await pipe.readexactly(_LENGTH_BYTES))
        message: dict[str, Any] = msgpack.unpackb(await pipe.readexactly(length), strict_map_key=False)
    except asyncio.IncompleteReadError:
        return None
    return message


def encode_change(stream: StreamId, changed: Mapping[str, CollectionChanges]) -> bytes | None:
    """Encode a catalog change for worker processes. Returns None unless it affects stock or the seller's profile."""
    if stream.number != STREAM_PUBLIC or changed.keys().isdisjoint((STOCK, PROFILE)):
        return None
    stock = changed.get(STOCK)
    return encode_message(
        CHANGE_MESSAGE,
        member=stream.member_id,
        stock=None if stock is None else asdict(stock),
        profile_changed=PROFILE in changed,
    )


def decode_change(message: dict[str, Any]) -> tuple[StreamId, CollectionChanges | None, bool]:
    """Decode a change message from the node into (catalog ID, stock changes, whether the seller's profile changed)."""
    stock = message["stock"]
    return (
        StreamId(message["member"], STREAM_PUBLIC),
        None if stock is None else CollectionChanges(**stock),
        message["profile_changed"],
    )
