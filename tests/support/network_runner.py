"""CLI runners for the members of an in-memory co-op whose clock the test controls."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import msgspec
import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.rpc import RpcRequest, get_operation_name, get_result_type
from coopnode.node.cli import context
from coopnode.node.runtime.registry import get_operation
from tests.support.cli_runner import NodeCli
from tests.support.members import InMemoryCoop


class InMemoryRpcClient:
    """Runs operations on an in-memory node in place of the control socket."""

    is_running = True

    def __init__(self, net: InMemoryCoop, name: str) -> None:
        self._net = net
        self._name = name

    def execute(self, request: RpcRequest[Any]) -> Any:
        operation = get_operation(get_operation_name(type(request)))
        context = self._net[self._name].context
        if operation.is_read_only:
            result = context.database.read(operation.run, context, request)
        else:
            result = self._net.run_operation(self._name, operation.run, request)
        return msgspec.msgpack.decode(msgspec.msgpack.encode(result), type=get_result_type(type(request)))

    def close(self) -> None:
        """Do nothing; the client holds no resources."""


class NetworkCliRunner(NodeCli):
    """Runs commands against an in-memory node."""

    def __init__(self, net: InMemoryCoop, name: str) -> None:
        super().__init__(net.path / f"cli of {name}")
        self.home = net.path / name

    def run_ok(self, *args: str) -> str:
        """Run a command that must succeed and return its output."""
        result = self.invoke(*args)
        assert result.exit_code == 0, result.output
        return result.stdout


def create_cli_runners(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, *names: str) -> list[NetworkCliRunner]:
    """Create a co-op and return a CLI runner for each member."""

    def connect(directory: DataDirectory, passphrase: Callable[[], str | None]) -> InMemoryRpcClient:
        return InMemoryRpcClient(net, directory.path.name)

    monkeypatch.setattr(context, "connect", connect)
    net.create_coop(*names)
    return [NetworkCliRunner(net, name) for name in names]


@contextmanager
def open_cli_runners(net: InMemoryCoop, *names: str) -> Iterator[list[NetworkCliRunner]]:
    """Yield the runners of `create_cli_runners`. Without the `monkeypatch` fixture, a test can copy its co-op."""
    with pytest.MonkeyPatch.context() as patch:
        yield create_cli_runners(net, patch, *names)
