"""Node subprocesses for the demo.

Each node runs with `--with-stdin` on a pipe held by this process, so it stops however this process ends.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import msgspec

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.common.rpc import ResultT, RpcRequest
from coopnode.common.schemas import ApiRequest
from coopnode.demo.countries import DemoCountry
from coopnode.demo.shops import DemoShop
from coopnode.node.cli.rpc_client import RpcClient
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.rpc_schemas import CreateLoginLink
from coopnode.node.server.api.endpoints import ApiEndpoint, ResponseT

STOP_TIMEOUT_S = 10
_RESPONSE_TIMEOUT_S = 60


class DemoFailedError(NodeError):
    """A demo check failed."""


class DemoNode:
    """The node process of one demo shop."""

    def __init__(self, shop: DemoShop, country: DemoCountry, path: Path) -> None:
        self.shop = shop
        self.country = country
        self.data_dir = DataDirectory(path)
        self.member = ""
        self.url = ""
        self._client: RpcClient | None = None
        self._log_path = path / "node.log"
        self._process: subprocess.Popen[bytes] | None = None

    def build_run_command(self) -> list[str]:
        """Return the command that runs the node in the foreground."""
        command = [sys.executable, "-m", "coopnode", "--home", str(self.data_dir.path), "run"]
        if self.url:  # A restarted node keeps the address that has been printed.
            command += ["--port", str(urlsplit(self.url).port)]
        return command

    def start(self) -> None:
        """Start the process. `get_client` returns a client once it is ready."""
        self._client = None
        # This process's settings must not apply to the five nodes.
        environment = {name: value for name, value in os.environ.items() if not name.startswith("COOPNODE_")}
        with self._log_path.open("ab") as log:
            self._process = subprocess.Popen(  # noqa: S603 (our own program, no shell)
                [*self.build_run_command(), "--with-stdin"],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                env=environment,
                start_new_session=True,  # Ctrl-C reaches only this process, which then stops the nodes
            )

    def get_client(self) -> RpcClient | None:
        """Return a client for the node, or None if it is not ready yet."""
        self.check_alive()
        if self._client is None and (client := SocketRpcClient.find(self.data_dir)) is not None:
            self._client = client
            self.url = client.runtime_info.url
        return self._client

    @property
    def has_exited(self) -> bool:
        """Whether the process has ended without being waited for."""
        return self._process is not None and self._process.poll() is not None

    def create_login_url(self, path: str) -> str:
        """Return a link that logs in as the owner and opens a page. It lasts for days, like an invitation."""
        return f"{self.execute(CreateLoginLink(is_invitation=True)).urls[0]}?next={path}"

    def check_alive(self) -> None:
        """Raise DemoFailedError if the process has exited."""
        if self.has_exited:
            raise DemoFailedError(
                f"The node of '{self.shop.name}' has exited. Last line of {self._log_path}: "
                f"{self._read_last_log_line()}"
            )

    def execute(self, request: RpcRequest[ResultT]) -> ResultT:
        """Run an RPC operation as the shop's operator."""
        client = self.get_client()
        if client is None:
            raise DemoFailedError(f"The node of '{self.shop.name}' is not responding.")
        return client.execute(request)

    def get(self, path: str) -> dict[str, Any] | None:
        """Send a GET request to the public API. Return None on 404."""
        return self._request("GET", path)

    def get_required(self, path: str) -> dict[str, Any]:
        """Like `get`, but raise DemoFailedError on 404."""
        body = self.get(path)
        if body is None:
            raise DemoFailedError(f"{self.url}{path} was not found.")
        return body

    def post(self, endpoint: ApiEndpoint[ResponseT], request: ApiRequest) -> ResponseT:
        """Send a POST request to the public API."""
        assert endpoint.response_type is not None
        response = self._request("POST", endpoint.path, msgspec.json.encode(request))
        if response is None:
            raise DemoFailedError(f"{self.url}{endpoint.path} was not found.")
        return msgspec.convert(response, endpoint.response_type, str_keys=True)

    def _request(self, method: str, path: str, payload: bytes | None = None) -> dict[str, Any] | None:
        self.check_alive()
        address = urlsplit(self.url)
        connection = HTTPConnection(address.hostname or "", address.port, timeout=_RESPONSE_TIMEOUT_S)
        try:
            connection.request(method, path, payload, {"Content-Type": "application/json"} if payload else {})
            response = connection.getresponse()
            data = response.read()
        except (OSError, HTTPException) as error:
            raise DemoFailedError(f"{self.url}{path} is not responding: {error}.") from error
        finally:
            connection.close()
        if response.status == 404:
            return None
        if response.status != 200:
            raise DemoFailedError(f"{self.url}{path} returned HTTP status {response.status}: {data.decode()}")
        body: dict[str, Any] = json.loads(data)
        return body

    def request_stop(self) -> None:
        """Ask the process to stop, without waiting."""
        if self._process is None:
            return
        if self._process.poll() is None:
            self._process.terminate()
        if self._process.stdin is not None:
            self._process.stdin.close()

    def wait_until_stopped(self) -> None:
        """Wait for the process to exit, and kill it on timeout."""
        if self._process is None:
            return
        try:
            self._process.wait(STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        self._process = None

    def _read_last_log_line(self) -> str:
        try:
            lines = self._log_path.read_text("utf-8", "replace").strip().splitlines()
        except OSError:
            return "nothing"
        return lines[-1] if lines else "nothing"
