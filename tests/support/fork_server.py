"""Run `coopnode` commands in processes forked from a server that has already imported the package.

Importing takes seconds of CPU time, and the suite starts hundreds of nodes. A forked node is a real process in every
other respect. `make demo` and tests/node/cli cover starting from a new interpreter.
"""

from __future__ import annotations

import io
import multiprocessing.connection
import os
import runpy
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from multiprocessing import forkserver
from pathlib import Path
from unittest.mock import patch

_CONTEXT = multiprocessing.get_context("forkserver")
_PRELOADED = [__name__, "tests.support.preloaded_features"]
_CONTEXT.set_forkserver_preload(_PRELOADED)
_OTHER_SERVERS: dict[Path, forkserver.ForkServer] = {}
# multiprocessing polls all children whenever it starts one, and two threads must not read the same exit status.
_LOCK = threading.Lock()
_INITIAL_ENVIRONMENT = dict(os.environ)


class ForkedCommand:
    """A running command, with the subset of the `subprocess.Popen` interface that tests use."""

    def __init__(
        self, args: Sequence[str], *, stdout: Path, stderr: Path, setup: Callable[[], None] | None = None
    ) -> None:
        """Start `coopnode ARGS` with the current environment, appending its output to the given files.

        `setup` is pickled, and runs in the new process first.
        """
        self.args = list(args)
        self._process = _CONTEXT.Process(
            target=_run, args=(self.args, dict(os.environ), stdout, stderr, setup), daemon=True
        )
        with _LOCK:
            self._process.start()
        assert self._process.pid is not None
        self.pid = self._process.pid

    def poll(self) -> int | None:
        """Return the exit status, or None while the command runs."""
        with _LOCK:
            return self._process.exitcode

    def wait(self, timeout: float) -> int:
        """Return the exit status. Raises subprocess.TimeoutExpired after `timeout` seconds."""
        if self.poll() is None:
            multiprocessing.connection.wait([self._process.sentinel], timeout)
        if (status := self.poll()) is None:
            raise subprocess.TimeoutExpired(self.args, timeout)
        return status

    def send_signal(self, number: int) -> None:
        """Send a signal unless the command has exited."""
        if self.poll() is None:
            os.kill(self.pid, number)


def run_forked(
    args: Sequence[str], *, timeout_s: float, setup: Callable[[], None] | None = None, stdin: str = ""
) -> subprocess.CompletedProcess[str]:
    """Run `coopnode ARGS` to the end and return its output. Raises subprocess.TimeoutExpired after killing it."""
    if stdin:
        setup = partial(_provide_input, stdin, setup)
    with tempfile.TemporaryDirectory() as directory:
        stdout = Path(directory, "stdout")
        stderr = Path(directory, "stderr")
        command = ForkedCommand(args, stdout=stdout, stderr=stderr, setup=setup)
        try:
            status = command.wait(timeout_s)
        finally:
            command.send_signal(signal.SIGKILL)
        return subprocess.CompletedProcess(command.args, status, stdout.read_text(), stderr.read_text())


@contextmanager
def use_source(directory: Path | None) -> Iterator[None]:
    """Fork commands from the copy of the package in `directory`, if one is given. Not thread-safe."""
    if directory is None:
        yield
        return
    server = _OTHER_SERVERS.setdefault(directory, forkserver.ForkServer())
    paths = [str(directory), *sys.path]
    server.set_forkserver_preload(_PRELOADED)
    with (
        patch.dict(os.environ, PYTHONPATH=os.pathsep.join(paths), PYTHONSAFEPATH="1"),
        patch.object(sys, "path", paths),
        patch.object(forkserver, "connect_to_new_process", server.connect_to_new_process),
    ):
        yield


def list_changed_variables() -> set[str]:
    """Return the environment variables that tests have set. The server may have imported the package without them."""
    return {name for name, _ in os.environ.items() - _INITIAL_ENVIRONMENT.items()}


def _provide_input(text: str, setup: Callable[[], None] | None) -> None:
    os.setsid()  # Without a terminal, hidden prompts read standard input too.
    sys.stdin = io.StringIO(text)
    if setup is not None:
        setup()


def _run(
    args: list[str], environment: dict[str, str], stdout: Path, stderr: Path, setup: Callable[[], None] | None
) -> None:
    os.environ.clear()
    os.environ.update(environment)
    for descriptor, path, mode in ((0, Path(os.devnull), "rb"), (1, stdout, "ab"), (2, stderr, "ab")):
        with path.open(mode) as file:
            os.dup2(file.fileno(), descriptor)
    sys.argv = ["coopnode", *args]
    sys.orig_argv = [sys.executable, "-m", *sys.argv]  # what `coopnode restart` executes
    if setup is not None:
        setup()
    runpy.run_module("coopnode", run_name="__main__")  # the one entry point that all releases have
