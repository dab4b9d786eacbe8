"""Run CLI commands for one node, in process or as a subprocess."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from click.testing import CliRunner, Result

from coopnode.node.cli import main

CSV_HEADER = "sku,title,price,currency,quantity\n"
VALID_CSV = CSV_HEADER + "A1,Bread,4.20,EUR,12\nB2,Flour,1.10,EUR,2.5\n"
INVALID_CSV = CSV_HEADER + "A1,Bread,4.20,EUR,12\nB2,,1.10,EUR,3\nC3,Salt,minus one,EUR,3\nD4,Oil,9.90,EUR,4\n"


class NodeCli:
    """Runs commands against the node in one data directory."""

    def __init__(self, work_dir: Path) -> None:
        work_dir.mkdir(parents=True, exist_ok=True)
        self.home = work_dir / "home"
        self.work_dir = work_dir
        self.recovery_key = ""

    def invoke(self, *args: str, stdin: str | None = None, **environment: str) -> Result:
        """Run a command in this process."""
        cleared = {name: None for name in os.environ if name.startswith("COOPNODE_")}
        runner = CliRunner(env={**cleared, **environment})
        result = runner.invoke(main, ["--home", str(self.home), *args], input=stdin)
        if result.exception is not None and not isinstance(result.exception, SystemExit):
            raise result.exception
        return result

    def run_json(self, *args: str, **environment: str) -> Any:
        """Run a command with --json and return the parsed output."""
        result = self.invoke(*args, "--json", **environment)
        assert result.exit_code == 0, result.stderr
        return json.loads(result.stdout)

    def run_failing(self, *args: str, stdin: str | None = None, **environment: str) -> str:
        """Run a command that must fail with a one-line error, and return that line."""
        result = self.invoke(*args, stdin=stdin, **environment)
        assert result.exit_code == 1, result.output
        assert "Traceback" not in result.output
        message = result.stderr.strip().splitlines()[-1]
        assert message.startswith("Error: ")
        assert len(message) < 500
        return message

    def run_misused(self, *args: str) -> str:
        """Run a command whose options must be rejected before it starts, and return the error output."""
        result = self.invoke(*args)
        assert result.exit_code == 2, result.output
        return result.stderr

    def write_file(self, content: str, name: str = "stock.csv") -> str:
        """Write a file, by default an inventory CSV, and return its path."""
        path = self.work_dir / name
        path.write_text(content, "utf-8")
        return str(path)

    def init_node(self, *, coop: bool = True, name: str = "Mill") -> NodeCli:
        """Initialize the node and, unless `coop` is false, create a co-op."""
        self.recovery_key = self.run_json("init", "--name", name, "--port", "0")["recovery_key"]
        if coop:
            assert self.invoke("coop", "create", "Valley").exit_code == 0
        return self

    def add_products(self) -> None:
        """Add the products of `VALID_CSV` without the shop's importer."""
        self.run_json("stock", "add", "A1", "Bread", "--price", "4.20", "--quantity", "12")
        self.run_json("stock", "add", "B2", "Flour", "--price", "1.10", "--quantity", "2.5")

    def list_skus(self) -> list[str]:
        """Return the SKUs in the inventory."""
        return [product["sku"] for product in self.run_json("stock", "list")["listings"]]

    def spawn(self, *args: str, **options: Any) -> subprocess.Popen[str]:
        """Start a command as a subprocess."""
        command = [sys.executable, "-m", "coopnode", "--home", str(self.home), *args]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("COOPNODE_")}
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        popen_options: dict[str, Any] = {"env": environment, **streams, **options}
        return subprocess.Popen(command, text=True, **popen_options)

    @contextmanager
    def run_node(self, **environment: str) -> Iterator[subprocess.Popen[str]]:
        """Run the node as a subprocess for the duration of the block, which starts once the node is ready."""
        base_env = {name: value for name, value in os.environ.items() if not name.startswith("COOPNODE_")}
        process = self.spawn("run", "--with-stdin", env=base_env | environment)
        assert process.stdout is not None
        try:
            assert "is running: http://" in process.stdout.readline(), wait_for_exit(process)
            yield process
        finally:
            wait_for_exit(process)


def wait_for_exit(process: subprocess.Popen[str]) -> tuple[int, str, str]:
    """Close a process's stdin, wait for it to exit and return (exit code, stdout, stderr)."""
    out, err = process.communicate(timeout=110)
    return process.returncode, out, err


def wait_until(condition: Callable[[], bool], timeout_s: float = 30) -> None:
    """Poll until the condition is true; fail after the timeout."""
    deadline = time.monotonic() + timeout_s
    while not condition():
        assert time.monotonic() < deadline, "timed out waiting for the condition"
        time.sleep(0.02)
