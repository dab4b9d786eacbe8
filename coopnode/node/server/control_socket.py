"""Control socket through which the CLI talks to a running node.

It is a Unix socket that only the owning user can open, never a TCP port, so web pages cannot reach it. A request is
`POST /op/NAME` with a MessagePack map of arguments. Responses are MessagePack too, so imports can carry bytes. It
serves all RPC operations plus those that need the network or the search index.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

import msgpack
import msgspec
from aiohttp import web

from coopnode.common.data_dir import DataDirectory, write_durably
from coopnode.common.errors import NodeError
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.storage import StorageError

if TYPE_CHECKING:
    from coopnode.node.server import control_operations

MAX_REQUEST_BYTES = 64 * 1024 * 1024


class ControlServer:
    """Serves a node's control socket. *create_operations* is called when the first command arrives."""

    def __init__(
        self, node: NodeRuntime, create_operations: Callable[[], control_operations.ControlOperations]
    ) -> None:
        self._node = node
        self._create_operations = create_operations
        self._operations: control_operations.ControlOperations | None = None
        self._runner: web.AppRunner | None = None
        self._path: Path | None = None

    async def start(self, data_dir: DataDirectory) -> None:
        """Start listening and record the socket's location in the data directory."""
        app = web.Application(client_max_size=MAX_REQUEST_BYTES)
        app.router.add_post("/op/{name}", self._handle)
        self._runner = web.AppRunner(app, access_log=None)
        await self._runner.setup()
        self._path = data_dir.get_socket_path("control.sock")
        self._path.unlink(missing_ok=True)
        old_umask = os.umask(0o177)  # create the socket with owner-only permissions
        try:
            await web.UnixSite(self._runner, str(self._path)).start()
        finally:
            os.umask(old_umask)
        info = {
            "socket": str(self._path),
            "url": self._node.url,
            "pid": os.getpid(),
            "home": str(data_dir.path.absolute()),
        }
        write_durably(data_dir.runtime_file, json.dumps(info).encode())

    async def stop(self, data_dir: DataDirectory) -> None:
        """Stop listening and remove the socket."""
        data_dir.runtime_file.unlink(missing_ok=True)
        if self._operations is not None:
            self._operations.stop()
        if self._runner is not None:
            await self._runner.cleanup()
        if self._path is not None:
            self._path.unlink(missing_ok=True)
            if self._path.parent != data_dir.path:
                self._path.parent.rmdir()

    async def _handle(self, request: web.Request) -> web.Response:
        self._operations = self._operations or self._create_operations()
        try:
            arguments = msgpack.unpackb(await request.read(), raw=False, strict_map_key=True) or {}
            result = await self._operations.dispatch(request.match_info["name"], arguments)
        except (NodeError, StorageError) as error:
            return _msgpack_response({"error": str(error), "code": getattr(error, "code", "storage")}, status=409)
        except (TypeError, ValueError) as error:
            return _msgpack_response({"error": f"Invalid command: {error}.", "code": "bad_input"}, status=400)
        return _msgpack_response(result, status=200)


def _msgpack_response(value: object, *, status: int) -> web.Response:
    return web.Response(body=msgspec.msgpack.encode(value), status=status, content_type="application/msgpack")
