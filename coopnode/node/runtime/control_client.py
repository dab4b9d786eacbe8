"""Client for a running node's control socket."""

from __future__ import annotations

import socket
from pathlib import Path
from typing import TYPE_CHECKING

from coopnode.common.data_dir import DataDirectory, RuntimeInfo, read_runtime_info
from coopnode.common.errors import NodeError
from coopnode.common.schemas import Json

if TYPE_CHECKING:
    from coopnode.common.rpc import ResultT, RpcRequest

_CONNECT_TIMEOUT_S = 5.0
_RESPONSE_TIMEOUT_S = 60.0


class SocketRpcClient:
    """Runs RPC operations on a running node. Every call blocks."""

    is_running = True

    def __init__(self, runtime_info: RuntimeInfo) -> None:
        self.runtime_info = runtime_info

    @classmethod
    def find(cls, data_dir: DataDirectory) -> SocketRpcClient | None:
        """Return a client for the running node, or None if it is not running."""
        runtime_info = read_runtime_info(data_dir)
        if runtime_info is None:
            return None
        try:
            _open_socket(runtime_info.socket, _CONNECT_TIMEOUT_S).close()
        except PermissionError as error:
            raise NodeError(
                "The node in {path} belongs to another user of this machine.", path=data_dir.path
            ) from error
        except OSError:
            return None
        return cls(runtime_info)

    def execute(self, request: RpcRequest[ResultT]) -> ResultT:
        """Run an RPC operation over the node's control socket."""
        import msgspec

        from coopnode.common.rpc import get_operation_name, get_result_type

        arguments = msgspec.to_builtins(request, builtin_types=(bytes,))
        timeout_s = None if request.is_long_running else _RESPONSE_TIMEOUT_S
        response = self.send(get_operation_name(type(request)), arguments, timeout_s)
        try:
            result: ResultT = msgspec.convert(response, get_result_type(type(request)))
        except msgspec.ValidationError as error:
            raise NodeError("The node still runs another version of coopnode. Run `coopnode restart`.") from error
        return result

    def send(self, name: str, arguments: Json, timeout_s: float | None = _RESPONSE_TIMEOUT_S) -> Json:
        """Call an RPC operation by name, with plain dicts as arguments and result. Raises NodeError."""
        import msgpack

        status, data = self._post(name, msgpack.packb(arguments, use_bin_type=True), timeout_s)
        try:
            response: Json = msgpack.unpackb(data, raw=False)
        except ValueError as error:
            raise NodeError("The node returned an invalid response. See its log for details.") from error
        if status != 200:
            raise NodeError(
                str(response.get("error", "The node rejected the request.")),
                code=str(response.get("code", "error")),
            )
        return response

    def close(self) -> None:
        """Do nothing; each call uses its own connection."""

    def _post(self, name: str, body: bytes, timeout_s: float | None) -> tuple[int, bytes]:
        from http.client import HTTPConnection, HTTPException

        connection = HTTPConnection("localhost")
        try:
            connection.sock = _open_socket(self.runtime_info.socket, timeout_s)
            connection.request("POST", f"/op/{name}", body, {"Content-Type": "application/msgpack"})
            response = connection.getresponse()
            return response.status, response.read()
        except TimeoutError as error:
            raise NodeError("The node did not respond in time. Try again, or check its log.") from error
        except (OSError, HTTPException) as error:
            raise NodeError("The node stopped before responding. Start it again with `coopnode run`.") from error
        finally:
            connection.close()


def _open_socket(path: Path, timeout_s: float | None) -> socket.socket:
    sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    sock.settimeout(timeout_s)
    try:
        sock.connect(str(path))
    except BaseException:
        sock.close()
        raise
    return sock
