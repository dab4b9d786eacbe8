"""The requests with which members store and fetch their backups, inside the HTTP tunnel."""

from __future__ import annotations

import asyncio
import re
from collections import defaultdict

import msgspec
from aiohttp import hdrs, web

from coopnode.common.errors import NodeError
from coopnode.node.p2p.dialer_proof import identify_dialer, identify_sheet_owner
from coopnode.node.p2p.peer_client import BACKUPS_PATH, MSGPACK_CONTENT_TYPE
from coopnode.node.p2p.tunnel_transport import HANDSHAKE_HASH_INFO
from coopnode.node.runtime.backups import holder
from coopnode.node.runtime.backups.stores import APPEND_STATUSES, CHUNK_BYTES
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.request_bodies import read_body
from coopnode.protocol.backups import NAME_PATTERN
from coopnode.protocol.errors import RejectionReason


def create_routes(node: NodeRuntime) -> list[web.RouteDef]:
    """Return the routes of protocol/spec/backups.md §4."""
    context = node.context
    hashing = defaultdict[bytes, asyncio.Lock](asyncio.Lock)

    def identify_owner(request: web.Request) -> bytes:
        coop = context.require_coop()
        handshake_hash = request.get_extra_info(HANDSHAKE_HASH_INFO, b"")
        proof = request.headers.get(hdrs.AUTHORIZATION, "")
        member_id = identify_dialer(coop, proof, handshake_hash)
        if member_id is None and request.method == hdrs.METH_GET:
            member_id = identify_sheet_owner(coop, proof, handshake_hash)
        if member_id is None or not coop.state.is_member(member_id):
            raise NodeError(
                "Only members of the co-op may read this.", status=403, code=RejectionReason.NOT_MEMBER.value
            )
        return member_id

    async def list_backups(request: web.Request) -> web.Response:
        """Return the requester's logs."""
        owner_id = identify_owner(request)
        listing = await node.read(holder.build_listing, context, owner_id, _parse_number(request, "before"))
        return web.Response(body=msgspec.msgpack.encode(listing), content_type=MSGPACK_CONTENT_TYPE)

    async def read_backup(request: web.Request) -> web.Response:
        """Return part of a log."""
        directory = holder.get_directory(context.data_dir, identify_owner(request))
        offset = _parse_number(request, "offset")
        size = min(_parse_number(request, "size"), CHUNK_BYTES)
        try:
            return web.Response(body=await asyncio.to_thread(directory.read, request.match_info["name"], offset, size))
        except OSError:
            return web.Response(status=404)

    async def hash_backup(request: web.Request) -> web.Response:
        """Return the hash of a log's beginning."""
        owner_id = identify_owner(request)
        directory = holder.get_directory(context.data_dir, owner_id)
        size = _parse_number(request, "size")
        async with hashing[owner_id]:  # so that no member can occupy all threads
            try:
                digest = await asyncio.to_thread(directory.hash_prefix, request.match_info["name"], size)
            except OSError:
                return web.Response(status=404)
        return web.Response(body=digest)

    async def append_backup(request: web.Request) -> web.Response:
        """Extend a log."""
        target = identify_owner(request), request.match_info["name"], _parse_number(request, "offset")
        outcome = await asyncio.to_thread(holder.append, context, *target, await read_body(request, CHUNK_BYTES))
        return web.Response(status=APPEND_STATUSES[outcome])

    async def retire_backups(request: web.Request) -> web.Response:
        """Set which of the requester's logs may be deleted after the retention period."""
        owner_id = identify_owner(request)
        try:
            names = msgspec.msgpack.decode(await read_body(request, CHUNK_BYTES), type=set[str])
        except (ValueError, RecursionError) as error:
            raise web.HTTPBadRequest from error
        await asyncio.to_thread(holder.retire, context, owner_id, names)
        return web.Response()

    path = f"{BACKUPS_PATH}/{{name:{NAME_PATTERN}}}"
    return [
        web.get(BACKUPS_PATH, list_backups),
        web.post(BACKUPS_PATH, retire_backups),
        web.get(path, read_backup),
        web.get(f"{path}/hash", hash_backup),
        web.post(path, append_backup),
    ]


def _parse_number(request: web.Request, name: str) -> int:
    if not re.fullmatch("[0-9]{1,15}", request.query.get(name, "")):
        raise web.HTTPBadRequest
    return int(request.query[name])
