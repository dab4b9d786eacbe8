"""Node processes on 127.0.0.1, driven through the real CLI. Helpers wait for conditions, never fixed times."""

from __future__ import annotations

import json
import os
import signal
import sqlite3
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any, ClassVar

from coopnode.common import config as config_module
from coopnode.common.data_dir import DataDirectory
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.state import keystore
from coopnode.node.storage.engines import open_read_only
from tests.e2e.namespaces import NetworkNamespace
from tests.support.fork_server import ForkedCommand, list_changed_variables, run_forked, use_source

TIMEOUT_SECONDS = 60.0


def wait_until(condition: Callable[[], Any], description: str, seconds: float = TIMEOUT_SECONDS) -> Any:
    """Poll until `condition` returns a truthy value, and return that value."""
    started = time.monotonic()
    while True:
        result = condition()
        if result:
            return result
        waited_s = time.monotonic() - started
        if waited_s > seconds:
            raise AssertionError(f"timed out after {seconds} s waiting for {description}")
        time.sleep(min(0.05 + waited_s / 20, 0.5))  # Polling takes CPU time from the nodes that we wait for.


class ShopProcess:
    """One member's data directory and, while it runs, its node process."""

    get_database_url: ClassVar[Callable[[Path], str]] = staticmethod(lambda _: "")
    """Maps a new data directory to its `database_url` setting. Replaced by `pytest --postgresql`."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.process: subprocess.Popen[bytes] | ForkedCommand | None = None
        self.source_dir: Path | None = None
        """The copy of the package from which the next node and commands are forked, or None for this checkout."""
        self.namespace: NetworkNamespace | None = None
        """The network namespace in which they run."""
        self.command_prefix: list[str] = []
        """Prefix for the command that starts the node. It takes a new interpreter, which is slower than a fork."""
        self.module = "coopnode"
        """The Python module to run as the node."""

    @classmethod
    def init_with_cli(cls, base: Path, name: str) -> ShopProcess:
        """Initialize a node with `coopnode init`, without starting it."""
        shop = cls(base / name)
        shop.cli("init", "--name", name, "--port", "0")
        config = shop.home / "config.toml"
        config.write_text(config.read_text().replace("discovery = true", "discovery = false"))
        config_module.update_setting(config, "database_url", cls.get_database_url(shop.home))
        return shop

    @classmethod
    def create(cls, base: Path, name: str, **settings: Any) -> ShopProcess:
        """Initialize a node in-process with the given settings, without starting it. Faster than `init_with_cli`."""
        directory = DataDirectory(base / name)
        directory.create()
        keys, _ = keystore.generate_keys(os.urandom)
        keystore.save_keys(directory.keys, keys, None, os.urandom)
        defaults: dict[str, Any] = {
            "name": name,
            "port": 0,
            "discovery": False,
            "database_url": cls.get_database_url(base / name),
        }
        config_module.save_config(directory.config, config_module.NodeConfig(**defaults | settings))
        return cls(base / name)

    # Commands

    def try_cli(self, *args: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run a CLI command and return the completed process."""
        with use_source(self.source_dir):
            return run_forked(["--home", str(self.home), *args], timeout_s=150, setup=self._get_setup(), stdin=stdin)

    def _get_setup(self) -> Callable[[], None] | None:
        return None if self.namespace is None else self.namespace.enter

    def cli(self, *args: str) -> str:
        """Run a CLI command, assert that it succeeds, and return its output."""
        result = self.try_cli(*args)
        assert result.returncode == 0, f"{args}: {result.stdout}{result.stderr}"
        return result.stdout

    def cli_json(self, *args: str) -> Any:
        """Run a CLI command with --json and return the parsed output."""
        return json.loads(self.cli(*args, "--json"))

    def move_data_to_file(self) -> None:
        """Make the data directory of a stopped node self-contained, which it is not under `pytest --postgresql`."""
        if config_module.load_config(self.home / "config.toml").database_url:
            self.cli("db", "migrate", "sqlite")

    def write_settings(self, **settings: str) -> None:
        """Write settings, given as TOML literals. They apply from the next start."""
        config = self.home / "config.toml"
        lines = [line for line in config.read_text().splitlines() if line.split(" = ")[0] not in settings]
        config.write_text("\n".join([*lines, *(f"{name} = {value}" for name, value in settings.items()), ""]))

    def rpc(self, operation: str, **arguments: Any) -> Any:
        """Call an operation on the running node directly, avoiding the cost of a CLI process."""
        node = SocketRpcClient.find(DataDirectory(self.home))
        assert node is not None, f"{self.home.name} is not running"
        return node.send(operation, arguments, timeout_s=None)

    # Process control

    def start(self) -> ShopProcess:
        """Start the node and wait until it is up."""
        self.launch()
        wait_until(self._is_up, f"{self.home.name} to start")
        return self

    def launch(self) -> None:
        """Start the node without waiting."""
        args = ["--home", str(self.home), "run", "--verbose"]
        log_path = self.home / "log.txt"
        with log_path.open("ab") as log:
            # aiohttp reads the trusted certificates when it is imported.
            if self.command_prefix or self.module != "coopnode" or "SSL_CERT_FILE" in list_changed_variables():
                command = [*self.command_prefix, sys.executable, "-m", self.module, *args]
                self.process = subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
            else:
                with use_source(self.source_dir):
                    self.process = ForkedCommand(args, stdout=log_path, stderr=log_path, setup=self._get_setup())

    def _is_up(self) -> bool:
        assert self.process is not None
        assert self.process.poll() is None, (self.home / "log.txt").read_text()[-3000:]
        try:
            control_info = json.loads((self.home / "control.json").read_text())
        except (OSError, ValueError):
            return False
        return bool(control_info["pid"] == self.process.pid)

    def stop(self) -> None:
        """Stop the node with SIGTERM and assert a clean exit."""
        if self.process is not None:
            self.process.send_signal(signal.SIGTERM)
            assert self.process.wait(30) == 0, (self.home / "log.txt").read_text()[-3000:]
            self.process = None

    def kill(self) -> None:
        """Kill the node with SIGKILL."""
        if self.process is not None:
            if self.process.poll() is None:
                os.kill(self.process.pid, signal.SIGKILL)
            self.process.wait(30)
            self.process = None

    # Inspection

    @property
    def url(self) -> str:
        """The node's current base URL."""
        return str(json.loads((self.home / "control.json").read_text())["url"])

    def get(self, path: str) -> Any:
        """GET a path of the public HTTP API and return the parsed JSON."""
        with urllib.request.urlopen(self.url + path, timeout=20) as response:
            return json.load(response)

    def get_state_roots(self) -> dict[str, str]:
        """Return the state root of each fully replicated catalog, by member ID."""
        members = self.get("/api/v1/members")["members"]
        return {member["member"]: member["state_root"] for member in members if member["complete"]}

    def get_status(self) -> Any:
        """Return the output of `coopnode status`. Tests poll this, so it starts a CLI process only if it must."""
        node = SocketRpcClient.find(DataDirectory(self.home))
        return self.cli_json("status") if node is None else node.send("status", {}, timeout_s=None)

    def query_rows(self, sql: str) -> list[Any]:
        """Run a read-only SQL query on the node's database."""
        if url := config_module.load_config(self.home / "config.toml").database_url:
            with open_read_only(self.home / "node.db", url) as tables:
                return tables.connection.execute(sql).fetchall()
        with closing(sqlite3.connect(f"file:{self.home / 'node.db'}?mode=ro", uri=True, timeout=5)) as connection:
            return connection.execute(sql).fetchall()

    def query_count(self, sql: str) -> int:
        """Return the result of a counting query, or 0 on a SQLite operational error."""
        try:
            return int(self.query_rows(sql)[0][0])
        except sqlite3.OperationalError:
            return 0


def create_coop_with_cli(shops: list[ShopProcess]) -> None:
    """Create a co-op on the first node and have the others join by invitation."""
    first, *others = shops
    first.cli("coop", "create", "Test co-op", "--charter", "fast")
    invitation = first.cli_json("coop", "invite", "--uses", str(max(1, len(others))))["invitation"]
    for shop in others:
        shop.cli("coop", "join", invitation)
    for shop in shops:
        wait_until(lambda shop=shop: shop.get_status()["is_member"], f"{shop.home.name} to be admitted")  # type: ignore[misc]
    for shop in shops:
        wait_until(
            lambda shop=shop: shop.get_status()["publication"]["state"] == "ready",  # type: ignore[misc]
            f"{shop.home.name} to be ready",
        )
    _wait_for_readiness(shops)


def _wait_for_readiness(shops: list[ShopProcess]) -> None:
    """Wait until every node knows that all can be tellers, after which no further block is due."""

    def is_settled(shop: ShopProcess) -> bool:
        is_complete = len(shop.rpc("coop.roster")["members"]) >= len(shops)
        return is_complete and not shop.rpc("status")["liveness"]["tellers"]["unready"]

    if all(shop.process is not None for shop in shops):
        wait_until(lambda: all(map(is_settled, shops)), "all members to be teller candidates")


def start_all(shops: list[ShopProcess]) -> None:
    """Start several nodes concurrently and wait until all are up."""
    for shop in shops:
        shop.launch()
    for shop in shops:
        wait_until(shop._is_up, f"{shop.home.name} to start")


def create_coop(shops: list[ShopProcess]) -> None:
    """Create a co-op like `create_coop_with_cli`, but over the control sockets and with concurrent joins."""
    first, *others = shops
    first.rpc("coop.create", name="Test co-op", charter="fast")
    invitation = first.rpc("coop.invite", uses=len(others))["invitation"]
    with ThreadPoolExecutor(max(1, len(others))) as pool:
        list(pool.map(lambda shop: shop.rpc("coop.join", invitation=invitation), others))
    for shop in shops:
        wait_until(
            lambda shop=shop: shop.rpc("status")["publication"]["state"] == "ready",  # type: ignore[misc]
            f"{shop.home.name} to be ready",
        )
    _wait_for_readiness(shops)


def wait_for_sync(shops: list[ShopProcess]) -> None:
    """Wait until all nodes have the same heads and statements, and the content of every head."""

    def is_synced() -> bool:
        frontiers = set()
        for shop in shops:  # A status is costly, so stop at the first node that is behind.
            status = shop.rpc("status")
            frontiers.add(status["frontier"])
            if len(frontiers) > 1 or status["coverage"]["complete"] != status["coverage"]["members"]:
                return False
        return True

    wait_until(is_synced, "all nodes to converge")


def wait_for_same_roots(shops: list[ShopProcess], members: int) -> dict[str, str]:
    """Wait until all nodes have the same `members` complete catalogs, and return their state roots."""

    def get_common_roots() -> dict[str, str] | None:
        all_roots = [shop.get_state_roots() for shop in shops]
        return (
            all_roots[0]
            if len(all_roots[0]) == members and all(node_roots == all_roots[0] for node_roots in all_roots)
            else None
        )

    roots: dict[str, str] = wait_until(get_common_roots, "all nodes to converge")
    return roots


def write_stock_csv(path: Path, count: int, price: str = "1.50") -> Path:
    """Write a CSV stock file with `count` listings."""
    lines = ["sku,title,text,price,currency,quantity"]
    lines += [f"S{number:06d},Article {number} of oak,A thing number {number},{price},EUR,5" for number in range(count)]
    path.write_text("\n".join(lines) + "\n")
    return path


def get_proposal_state(shop: ShopProcess, poll: str) -> str:
    """Return a proposal's state on this node, or "" if the node does not know it yet."""
    matches = [proposal for proposal in shop.rpc("vote.list")["proposals"] if proposal["id"] == poll]
    return matches[0]["state"] if matches else ""


def count_yes_no(tally: Any) -> list[int]:
    """Return [yes, no] from a node's tally."""
    return list(tally["rounds"][0][3]) if tally and tally["rounds"] else [0, 0]
