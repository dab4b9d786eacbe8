"""The demo's data directory. Stops and replaces an earlier demo, but never deletes other data."""

from __future__ import annotations

import os
import shutil
import tempfile
import time
from contextlib import suppress
from pathlib import Path

from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.common.errors import NodeError
from coopnode.demo.processes import DemoFailedError
from coopnode.demo.shops import SHOPS
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.rpc_schemas import StopNode

MARKER_NAME = "coopnode-demo"
TAKEOVER_TIMEOUT_S = 30.0


def get_default_demo_dir() -> Path:
    """Return the default demo directory."""
    base = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    try:
        base.mkdir(parents=True, exist_ok=True)
    except OSError:
        base = Path(tempfile.gettempdir())
    return (
        base / MARKER_NAME if os.access(base, os.W_OK) else Path(tempfile.gettempdir()) / f"{MARKER_NAME}-{os.getuid()}"
    )


def acquire_demo_dir(path: Path) -> DirectoryLock:
    """Lock and empty `path` for this demo, stopping an earlier demo first.

    Raises NodeError if the directory contains something other than a demo.
    """
    if path.exists() and not (path / MARKER_NAME).exists() and (not path.is_dir() or any(path.iterdir())):
        raise NodeError("{path} is not a demo directory. Choose another one with --dir.", path=path)
    path.mkdir(parents=True, exist_ok=True, mode=0o700)
    deadline = time.monotonic() + TAKEOVER_TIMEOUT_S
    lock = _acquire_marker_lock(path, deadline)
    try:
        # Nodes of a killed demo may still be shutting down.
        while [data_dir for data_dir in _list_node_dirs(path) if not _is_unlocked(data_dir)]:
            _sleep_or_time_out(path, deadline)
        for entry in path.iterdir():
            if entry.name != MARKER_NAME:
                shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
    except BaseException:
        lock.release()
        raise
    return lock


def _list_node_dirs(path: Path) -> list[DataDirectory]:
    return [data_dir for shop in SHOPS if (data_dir := DataDirectory(path / shop.dir_name)).path.is_dir()]


def _acquire_marker_lock(path: Path, deadline: float) -> DirectoryLock:
    """Lock the demo directory's marker file. If an earlier demo holds the lock, ask its nodes to stop and retry."""
    while True:
        try:
            return DirectoryLock(path / MARKER_NAME)
        except NodeError as error:
            if not isinstance(error.__cause__, BlockingIOError):
                raise
        for data_dir in _list_node_dirs(path):
            _request_stop(data_dir)
        _sleep_or_time_out(path, deadline)


def _sleep_or_time_out(path: Path, deadline: float) -> None:
    if time.monotonic() > deadline:
        raise DemoFailedError(f"An earlier demo in {path} did not stop. End its processes or choose another --dir.")
    time.sleep(0.1)


def _is_unlocked(data_dir: DataDirectory) -> bool:
    """Return whether a node's data directory is unlocked; if it is locked, ask that node to stop.

    The caller must hold the lock on the demo directory's marker file.
    """
    try:
        data_dir.lock().release()
    except NodeError:
        _request_stop(data_dir)
        return False
    return True


def _request_stop(data_dir: DataDirectory) -> None:
    client = SocketRpcClient.find(data_dir)
    if client is not None:
        with suppress(NodeError):  # already stopping
            client.execute(StopNode())
