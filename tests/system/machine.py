"""A member's computer: a real node with default settings, used only from the outside."""

from __future__ import annotations

import json
import signal
import sqlite3
import subprocess
import tempfile
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.node.runtime.control_client import SocketRpcClient
from tests.support.fork_server import ForkedCommand, use_source
from tests.support.ports import find_free_port
from tests.system.clock import SharedInteger, WorldClock, measure_starvation_s
from tests.system.network import LOCALHOST, Internet, to_loopback
from tests.system.sandbox import Sandbox

HTTP_TIMEOUT_S = 120


class Machine:
    """A data directory with its clock, uplink and log, and the node while it runs.

    Methods raise AssertionError if the node does not do as asked.
    """

    def __init__(
        self, base: Path, name: str, clock: WorldClock, internet: Internet, *, is_reachable: bool, delay_s: float = 0
    ) -> None:
        self.name = name
        self.home = base / name
        self.log = base / f"{name}.log"
        self.member_id = ""
        self.recovery_key = ""
        self.source: Path | None = None
        """Where the installed release is; None for this checkout."""
        self.clock_error_ms = SharedInteger(base / f"{name}.clock")
        self._clock = clock
        self._internet = internet
        self._port = find_free_port()
        self._node: ForkedCommand | None = None
        self.uplink = internet.connect(self._port if is_reachable else None, delay_s)

    def __repr__(self) -> str:
        return self.name

    @property
    def is_reachable(self) -> bool:
        return self.uplink.port is not None

    @property
    def listen_address(self) -> str:
        return f"{LOCALHOST}:{self._port}"

    @property
    def is_on(self) -> bool:
        """Whether the node should be running: it was started, and not stopped or killed."""
        return self._node is not None

    @property
    def is_running(self) -> bool:
        return self._node is not None and self._node.poll() is None

    def measure_starvation_s(self) -> float:
        """Return how long the running node has waited for a free CPU so far."""
        assert self._node is not None
        return measure_starvation_s(self._node.pid)

    # Setting up, starting and stopping

    def install(self) -> None:
        self.recovery_key = self.cli("init", "--name", self.name, "--port", str(self._port))["recovery_key"]
        self._enter_address()

    def change_address(self) -> None:
        """Get a new address from the provider, while the node is off. The old one leads nowhere."""
        self._internet.disconnect(self.uplink)
        self.uplink = self._internet.connect(self._port if self.is_reachable else None, self.uplink.delay_s)
        self._enter_address()

    def _enter_address(self) -> None:
        if self.is_reachable:
            self.cli("config", "set", "public_url", self.uplink.url)

    def launch(self) -> None:
        """Start the node without waiting for it."""
        DataDirectory(self.home).runtime_file.unlink(missing_ok=True)
        self._node = self._fork(["run", "--port", str(self._port), "--verbose"], self.log, self.log)

    def wait_until_started(self) -> None:
        self._clock.wait_for(lambda: self.has_started or not self.is_running, f"{self} to start", is_cheap=True)
        assert self.is_running, f"{self} does not start: {self.log.read_text()[-2_000:]}"

    @property
    def has_started(self) -> bool:
        return DataDirectory(self.home).runtime_file.exists()

    def start(self) -> None:
        self.launch()
        self.wait_until_started()

    def stop(self) -> None:
        """Shut the node down in an orderly way."""
        assert self._node is not None
        self._node.send_signal(signal.SIGTERM)
        assert self._wait_for_exit(self._node) == 0, f"{self} failed to stop"
        self._node = None

    def kill(self) -> None:
        if self._node is not None:
            self._node.send_signal(signal.SIGKILL)
            self._wait_for_exit(self._node)
            self._node = None

    # The terminal

    def try_cli(self, *args: str) -> subprocess.CompletedProcess[str]:
        """Run a command, and return its exit status and output."""
        with tempfile.TemporaryDirectory() as directory:
            stdout = Path(directory, "stdout")
            stderr = Path(directory, "stderr")
            command = self._fork(list(args), stdout, stderr)
            try:
                status = self._wait_for_exit(command)
            finally:
                command.send_signal(signal.SIGKILL)
            return subprocess.CompletedProcess(args, status, stdout.read_text(), stderr.read_text())

    def cli(self, *args: str) -> Any:
        """Run a command that must succeed, and return its JSON output."""
        result = self.try_cli(*args, "--json")
        assert result.returncode == 0, f"{self} {args}: {result.stdout}{result.stderr}"
        return json.loads(result.stdout)

    def call(self, operation: str, **arguments: object) -> Any:
        """Run the operation behind a command over the control socket, which spares a process."""
        client = SocketRpcClient.find(DataDirectory(self.home))
        assert client is not None, f"{self} is not running"
        try:
            return client.send(operation, arguments)
        except NodeError as error:
            raise AssertionError(f"{self} refuses {operation} {arguments}: {error}") from error

    def list_alerts(self) -> set[str]:
        return {alert["code"] for alert in self.call("status")["alerts"]}

    def query(self, sql: str, *parameters: object) -> list[Any]:
        """Read the database, for what no command shows."""
        with closing(sqlite3.connect(f"file:{self.home}/node.db?mode=ro", uri=True)) as connection:
            return connection.execute(sql, parameters).fetchall()

    def _fork(self, args: list[str], stdout: Path, stderr: Path) -> ForkedCommand:
        clock = self._clock
        sandbox = Sandbox(clock.jumped_ms, clock.skipped_ms, self.clock_error_ms, self.uplink.ip, self.recovery_key)
        with use_source(self.source):
            process = ForkedCommand(
                ["--home", str(self.home), *args], stdout=stdout, stderr=stderr, setup=sandbox.enter
            )
        clock.pids.add(process.pid)
        return process

    def _wait_for_exit(self, process: ForkedCommand) -> int:
        self._clock.wait_for(lambda: process.poll() is not None, f"{process.args} to end", is_cheap=True)
        self._clock.pids.discard(process.pid)
        return process.wait(0)

    # The web site

    def http(self, path: str, body: object = None, *, client_ip: str | None = None) -> Any:
        """GET or POST JSON, from this machine or from a public address. Return None for 404.

        Raises OSError or HTTPException if the node is off or goes off meanwhile.
        """
        port = self._port if client_ip is None else self.uplink.port
        source = (LOCALHOST if client_ip is None else to_loopback(client_ip)), 0
        with closing(HTTPConnection(LOCALHOST, port, HTTP_TIMEOUT_S, source)) as connection:
            if body is None:
                connection.request("GET", path)
            else:
                connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            text = response.read().decode()
        if response.status == HTTPStatus.NOT_FOUND:
            return None
        assert response.status < HTTPStatus.BAD_REQUEST, f"{self} answers {path} with {response.status}: {text}"
        return json.loads(text)
