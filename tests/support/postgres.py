"""A temporary PostgreSQL server for tests, reachable through a Unix socket.

Each node database gets its own schema, named after the path that its SQLite file would have.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import tempfile
from functools import cache
from importlib.util import find_spec
from pathlib import Path

import pytest

from coopnode.common.features import get_modules
from coopnode.node.storage import Database

BIN_DIR_GLOB = "/usr/lib/postgresql/*/bin"
"""Where Debian installs the binaries of each version."""
CITUS_BIN_DIR = os.environ.get("COOPNODE_TEST_CITUS", "")
"""The binaries of a PostgreSQL that has Citus. If set, the tests' server is a coordinator with two workers."""
SETTINGS = {
    "listen_addresses": "''",
    "max_connections": "600",
    "fsync": "off",  # tests do not simulate power loss
    "full_page_writes": "off",
    "max_locks_per_transaction": "1024",
    "shared_buffers": "64MB",
    "autovacuum": "off",
}

MAX_SCHEMAS = 40
"""Older schemas are dropped, because each takes several hundred files."""
MISSING_DRIVER_MESSAGE = "psycopg is not installed: pip install '.[postgresql]'"


def find_bin_dir() -> Path | None:
    """Return the directory of the PostgreSQL binaries, or None if they are not installed."""
    if CITUS_BIN_DIR:
        return Path(CITUS_BIN_DIR)
    path = os.pathsep.join(
        [*map(str, sorted(Path("/").glob(BIN_DIR_GLOB[1:]), reverse=True)), os.environ.get("PATH", "")]
    )
    program = shutil.which("initdb", path=path)
    return None if program is None else Path(program).resolve().parent


class PostgresServer:
    """A running PostgreSQL server."""

    settings = "postgresql.conf"
    """The configuration file that takes precedence."""

    def __init__(self, *, is_durable: bool = False) -> None:
        from coopnode.modules.hub.postgres.database import PostgresDatabase  # import before tests patch `Database`

        self._database_class = PostgresDatabase
        self._schemas: list[str] = []
        self._open_databases: list[Database] = []
        bin_dir = find_bin_dir()
        assert bin_dir is not None, "PostgreSQL is not installed: apt install postgresql"
        self._bin_dir = bin_dir
        self.folder = Path(tempfile.mkdtemp(prefix="coopnode-pg-"))
        self._base_url = f"postgresql://coopnode@/postgres?host={self.folder}"
        pid = os.getpid()
        self.loopback = f"127.{pid >> 16 & 255 | 128}.{pid >> 8 & 255}.{pid & 255}"
        """A loopback address that no other test process uses."""
        self._user: str | None = None
        self._group: str | None = None
        if os.getuid() == 0:  # PostgreSQL refuses to run as root
            self._user = "nobody"
            self._group = "nogroup"
            shutil.chown(self.folder, "nobody", "nogroup")
        self._init_data_dir()
        settings = SETTINGS if not is_durable else {name: SETTINGS[name] for name in ("listen_addresses",)}
        self.configure(**settings, unix_socket_directories=f"'{self.folder}'")
        self.start()

    def _init_data_dir(self) -> None:
        """Create the data directory."""
        self._run("initdb", "--auth=trust", "--username=coopnode", "--encoding=UTF8", "--locale=C", "--no-sync")

    def configure(self, **settings: str) -> None:
        """Append settings. They take effect on the next start or `reload`."""
        with (self.folder / "data" / self.settings).open("a") as file:
            file.writelines(f"{name} = {value}\n" for name, value in settings.items())

    def reload(self) -> None:
        """Apply the settings that do not need a restart."""
        self._run("pg_ctl", "--silent", "reload")

    def start(self) -> None:
        """Start the server."""
        self._run("pg_ctl", "--wait", "--silent", f"--log={self.folder}/log", "start")

    def stop(self, mode: str = "immediate") -> None:
        """Stop the server. Mode `immediate` simulates a crash."""
        self._run("pg_ctl", "--wait", "--silent", f"--mode={mode}", "stop")

    def listen(self, certificate: Path, key: Path) -> None:
        """Also listen on `loopback`, with password authentication and optional TLS."""
        for name, path in (("server.crt", certificate), ("server.key", key)):
            target = Path(shutil.copy(path, self.folder / "data" / name))
            target.chmod(0o600)
            if self._user is not None:
                shutil.chown(target, self._user, self._group)
        with (self.folder / "data" / "postgresql.conf").open("a") as file:
            file.write(f"listen_addresses = '{self.loopback}'\nssl = on\n")
        hba_file = self.folder / "data" / "pg_hba.conf"
        # The first matching line wins. "md5" accepts MD5 or SCRAM, depending on how the password is stored.
        hba_file.write_text("host all all 127.0.0.0/8 md5\n" + hba_file.read_text())
        self.stop("fast")
        self.start()

    def remove(self) -> None:
        """Stop the server and delete its files."""
        self.stop()
        shutil.rmtree(self.folder, ignore_errors=True)

    @property
    def pid(self) -> int:
        """The process ID of the postmaster."""
        return int((self.folder / "data" / "postmaster.pid").read_text("ascii").split()[0])

    def url(self, path: Path) -> str:
        """Return the URL of the schema that stands in for the file at `path`, creating it if needed."""
        schema = "s" + hashlib.sha256(str(path).encode()).hexdigest()[:24]
        if schema not in self._schemas:
            self._schemas.append(schema)
        if len(self._schemas) > MAX_SCHEMAS:
            self.execute(f"DROP SCHEMA {self._schemas.pop(0)} CASCADE")
        return self.ensure_schema(schema)

    def ensure_schema(self, name: str) -> str:
        """Create a schema if needed and return its URL."""
        self.execute(f"CREATE SCHEMA IF NOT EXISTS {name}")
        return f"{self._base_url}&options=-csearch_path%3D{name}"

    def execute(self, statement: str) -> None:
        """Execute a statement as the superuser."""
        from coopnode.modules.hub.postgres.driver import PostgresDriver

        connection = PostgresDriver(self._base_url)
        connection.execute_script(f"SET client_min_messages = error; {statement}")
        connection.close()

    def open_database(self, path: Path) -> Database:
        """Open the database that stands in for the file at `path`."""
        database = self._database_class(path, self.url(path))
        self._open_databases.append(database)
        return database

    def close_databases(self) -> None:
        """Close the databases that a test left open."""
        while self._open_databases:
            self._open_databases.pop().close()

    def _run(self, program: str, *options: str) -> None:
        subprocess.run(
            [self._bin_dir / program, "-D", self.folder / "data", *options],
            user=self._user,
            group=self._group,
            check=True,
            cwd=self.folder,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )


class PostgresStandby(PostgresServer):
    """A streaming replica that can be promoted."""

    settings = "postgresql.auto.conf"

    def __init__(self, primary: PostgresServer) -> None:
        self._primary = primary
        super().__init__(is_durable=True)

    def _init_data_dir(self) -> None:
        self._run(
            "pg_basebackup",
            f"--host={self._primary.folder}",
            "--username=coopnode",
            "--checkpoint=fast",
            "--write-recovery-conf",
            "--no-sync",
        )

    def promote(self) -> None:
        """Promote the standby so that it accepts writes."""
        self._run("pg_ctl", "--wait", "--silent", "promote")


class CitusServer(PostgresServer):
    """A member of a Citus cluster. With *workers*, it is their coordinator and removes them with itself."""

    def __init__(self, workers: int = 0, *, is_durable: bool = False) -> None:
        self._workers = [CitusServer(is_durable=is_durable) for _ in range(workers)]
        super().__init__(is_durable=is_durable)
        self.execute("CREATE EXTENSION citus")
        if self._workers:
            self.execute(f"SELECT citus_set_coordinator_host('{self.folder}')")
        for worker in self._workers:
            self.execute(f"SELECT citus_add_node('{worker.folder}', 5432)")

    def _init_data_dir(self) -> None:
        super()._init_data_dir()
        self.configure(shared_preload_libraries="citus", **{"citus.shard_count": "4"})

    def remove(self) -> None:
        """Stop the server and its workers, and delete their files."""
        super().remove()
        for worker in self._workers:
            worker.remove()


def start_server(*, is_durable: bool = False) -> PostgresServer:
    """Start a single server, or a Citus cluster if `CITUS_BIN_DIR` is set."""
    return CitusServer(2, is_durable=is_durable) if CITUS_BIN_DIR else PostgresServer(is_durable=is_durable)


@cache
def get_server() -> PostgresServer:
    """Return this process's server, starting it on first use. tests/conftest.py removes it.

    Skips the test if PostgreSQL, its driver or the hub module is not installed.
    """
    if "hub" not in get_modules():
        pytest.skip("the hub module is not installed")
    if find_bin_dir() is None:
        pytest.skip("PostgreSQL is not installed: apt install postgresql")
    if find_spec("psycopg") is None:
        pytest.skip(MISSING_DRIVER_MESSAGE)
    return start_server()
