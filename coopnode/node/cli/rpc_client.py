"""RPC client for the local node. Uses the control socket if the node is running, or else opens its data directory.

A lock on the data directory prevents opening it while the node is running.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.node.runtime.control_client import SocketRpcClient

if TYPE_CHECKING:
    from coopnode.common.rpc import ResultT, RpcRequest

LOCK_TIMEOUT_S = 3.0
"""How long to wait for a data directory locked by another process."""


class RpcClient(Protocol):
    """Runs RPC operations on the local node."""

    @property
    def is_running(self) -> bool:
        """Whether calls go to a running node instead of directly to its data directory."""

    def execute(self, request: RpcRequest[ResultT]) -> ResultT:
        """Run an RPC operation on the node and return its result. Raises NodeError or StorageError."""

    def close(self) -> None:
        """Release the connection or the data directory."""


def connect(data_dir: DataDirectory, get_passphrase: Callable[[], str | None]) -> RpcClient:
    """Return a client for the node. `get_passphrase` is called only if the node is not running."""
    data_dir.check_exists()
    client = SocketRpcClient.find(data_dir) or _wait_for_lock(data_dir)
    if client is not None:
        return client
    from coopnode.node.cli.rpc_local import LocalRpcClient

    return LocalRpcClient(data_dir, get_passphrase())


def _wait_for_lock(data_dir: DataDirectory) -> SocketRpcClient | None:
    """Wait until the data directory is unlocked or its node responds. Raises NodeError on timeout."""
    deadline = time.monotonic() + LOCK_TIMEOUT_S
    while True:
        try:
            data_dir.lock().release()
        except NodeError as error:
            if not isinstance(error.__cause__, BlockingIOError) or time.monotonic() > deadline:
                raise
        else:
            return None
        time.sleep(0.05)
        client = SocketRpcClient.find(data_dir)
        if client is not None:
            return client
