"""A member's computer: a real node with default settings and a clock of its own, used only from the outside."""

from __future__ import annotations

import getpass
import json
import mmap
import secrets
import signal
import socket
import struct
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from tests.support.fork_server import ForkedCommand, run_forked, use_source


def prepare_process(clock_file: Path, answer: str) -> None:
    """In a new process: shift the wall clock by the milliseconds in a file, and type `answer` at a hidden prompt."""
    with clock_file.open("r+b") as file:
        shift_ms = memoryview(mmap.mmap(file.fileno(), 8)).cast("q")
    real_ns = time.time_ns
    time.time_ns = lambda: real_ns() + shift_ms[0] * 1_000_000
    time.time = lambda: time.time_ns() / 1e9
    getpass.getpass = lambda *_args, **_options: answer


def find_free_port() -> int:
    """Return a port below those of outgoing connections, so that it stays free while its node is off."""
    while True:
        with socket.socket() as probe, suppress(OSError):
            probe.bind(("127.0.0.1", 10_000 + secrets.randbelow(22_000)))
            return int(probe.getsockname()[1])


class Machine:
    """A data directory, its clock and log, and the node while it runs."""

    def __init__(self, base: Path, name: str) -> None:
        self.name, self.home, self.log, self._clock_file = (
            name,
            base / name,
            base / f"{name}.log",
            base / f"{name}.clock",
        )
        self._clock_file.write_bytes(bytes(8))
        self.port, self.recovery_key = find_free_port(), ""
        self.source: Path | None = None
        """Where the installed release is; None for this checkout."""
        self._process: ForkedCommand | None = None

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def set_clock(self, shift_ms: int) -> None:
        with self._clock_file.open("r+b") as file:
            file.write(struct.pack("q", shift_ms))

    def try_cli(self, *args: str) -> subprocess.CompletedProcess[str]:
        setup = partial(prepare_process, self._clock_file, self.recovery_key)
        with use_source(self.source):
            return run_forked(["--home", str(self.home), *args], timeout_s=300, setup=setup)

    def cli(self, *args: str) -> Any:
        """Run a command that must succeed, and return its JSON output."""
        result = self.try_cli(*args, "--json")
        assert result.returncode == 0, f"{self.name} {args}: {result.stdout}{result.stderr}"
        return json.loads(result.stdout)

    def http(self, path: str, body: object = None) -> Any:
        """GET or POST JSON. Return None for 404 and for 503, which asks to try again."""
        data = None if body is None else json.dumps(body).encode()
        try:
            with urlopen(Request(self.url + path, data, {"Content-Type": "application/json"}), timeout=120) as response:
                return json.load(response)
        except HTTPError as error:
            with error:
                if error.code not in (404, 503):
                    raise AssertionError(f"{self.name} {path}: {error.read().decode()}") from error
            return None

    def create(self) -> Machine:
        self.recovery_key = self.cli("init", "--name", self.name, "--port", str(self.port))["recovery_key"]
        return self

    def launch(self) -> None:
        (self.home / "control.json").unlink(missing_ok=True)
        args = ["--home", str(self.home), "run", "--port", str(self.port), "--verbose"]
        with use_source(self.source):
            self._process = ForkedCommand(
                args, stdout=self.log, stderr=self.log, setup=partial(prepare_process, self._clock_file, "")
            )

    def start(self) -> None:
        self.launch()
        wait_for((self.home / "control.json").exists, f"{self.name} to start")

    def kill(self) -> None:
        if self._process is not None:
            self._process.send_signal(signal.SIGKILL)
            self._process.wait(60)
            self._process = None

    def list_alerts(self) -> set[str]:
        return {alert["code"] for alert in self.cli("status")["alerts"]}


def wait_for(condition: Callable[[], Any], description: str) -> Any:
    """Poll until `condition` returns a true value, patiently enough for many runs to share a machine."""
    started_s = time.monotonic()
    while not (result := condition()):
        waited_s = time.monotonic() - started_s
        assert waited_s < 180, f"timed out waiting for {description}"
        time.sleep(min(0.2 + waited_s / 3, 3))
    return result
