"""RPC client for the local node. Uses the control socket if the node is running, or else opens its data directory.

A lock on the data directory prevents opening it while the node is running.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from functools import cache
from typing import TYPE_CHECKING, Protocol

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.node.cli import output
from coopnode.node.runtime.control_client import SocketRpcClient

if TYPE_CHECKING:
    from coopnode.common.rpc import ResultT, RpcRequest

LOCK_TIMEOUT_S = 120.0
"""How long to wait for a starting node, or for another command that has the data directory."""
SILENT_WAIT_S = 3.0
POLL_INTERVAL_S = 0.1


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
    """Return a client for the node, waiting while the node starts or another command has its data directory.

    `get_passphrase` is called once at most, and only if the node is not running. Raises NodeError.
    """
    data_dir.check_exists()
    get_passphrase = cache(get_passphrase)
    started_s = time.monotonic()
    is_announced = False
    while True:
        try:
            return connect_at_once(data_dir, get_passphrase)
        except NodeError as error:
            waited_s = time.monotonic() - started_s
            if not isinstance(error.__cause__, BlockingIOError) or waited_s > LOCK_TIMEOUT_S:
                raise
        if waited_s > SILENT_WAIT_S and not is_announced:
            output.print_note("Waiting for the node to start, or for another command to finish.")
            is_announced = True
        time.sleep(POLL_INTERVAL_S)


def connect_at_once(data_dir: DataDirectory, get_passphrase: Callable[[], str | None]) -> RpcClient:
    """Like `connect`, but raise NodeError from BlockingIOError instead of waiting."""
    if (client := SocketRpcClient.find(data_dir)) is not None:
        return client
    data_dir.lock().release()  # A starting node needs neither the import nor the passphrase.
    from coopnode.node.cli.rpc_local import LocalRpcClient

    return LocalRpcClient(data_dir, get_passphrase())


def poll(timeout_s: float) -> Iterator[float]:
    """Yield the seconds waited so far, at once and then ever less often, until the time is up."""
    started_s = time.monotonic()
    yield 0.0
    while (waited_s := time.monotonic() - started_s) < timeout_s:
        time.sleep(min(POLL_INTERVAL_S + waited_s / 10, 5.0, timeout_s - waited_s))
        yield time.monotonic() - started_s
