"""A PostgreSQL server for tests: in a temporary folder, on a socket alone, until the process ends.

Each store gets a schema of its own in one database, named by where its file would lie.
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

from coopnode.store import Store

PLACES = "/usr/lib/postgresql/*/bin"
"""Where Debian has the programs of each version."""
SETTINGS = {
    "listen_addresses": "''",
    "max_connections": "600",
    "fsync": "off",  # the tests end no machine
    "full_page_writes": "off",
    "max_locks_per_transaction": "1024",
    "shared_buffers": "64MB",
    "autovacuum": "off",
}

MOST_STORES = 40
"""The oldest go: each consists of some hundred files."""
NO_DRIVER = "pg8000 is not installed: pip install 'coopnode[postgresql]'"


def found() -> Path | None:
    """Return the folder of PostgreSQL's programs; None where there are none."""
    path = os.pathsep.join([*map(str, sorted(Path("/").glob(PLACES[1:]), reverse=True)), os.environ.get("PATH", "")])
    program = shutil.which("initdb", path=path)
    return None if program is None else Path(program).resolve().parent


class Server:
    """One running server."""

    settings = "postgresql.conf"
    """The file of its settings that counts last."""

    def __init__(self, *, is_durable: bool = False) -> None:
        from coopnode.store.hub import HubStore  # before anybody puts this in the place of `Store`

        self._store = HubStore
        self._schemas: list[str] = []
        self._opened: list[Store] = []
        programs = found()
        assert programs is not None, "PostgreSQL is not installed: apt install postgresql"
        self._programs = programs
        self.folder = Path(tempfile.mkdtemp(prefix="coopnode-pg-"))
        self._plain = f"postgresql://coopnode@/postgres?host={self.folder}"
        process = os.getpid()
        self.loopback = f"127.{process >> 16 & 255 | 128}.{process >> 8 & 255}.{process & 255}"
        """An address of this machine that no other test uses."""
        self._user: str | None = None
        self._group: str | None = None
        if os.getuid() == 0:  # it refuses to run as root
            self._user, self._group = "nobody", "nogroup"
            shutil.chown(self.folder, "nobody", "nogroup")
        self._fill()
        settings = SETTINGS if not is_durable else {name: SETTINGS[name] for name in ("listen_addresses",)}
        self.sets(**settings, unix_socket_directories=f"'{self.folder}'")
        self.start()

    def _fill(self) -> None:
        """Make its data folder."""
        self._run("initdb", "--auth=trust", "--username=coopnode", "--encoding=UTF8", "--locale=C", "--no-sync")

    def sets(self, **settings: str) -> None:
        """Write settings; they hold from the next start on, or from `reload`."""
        with (self.folder / "data" / self.settings).open("a") as file:
            file.writelines(f"{name} = {value}\n" for name, value in settings.items())

    def reload(self) -> None:
        """Let those settings hold that need no start."""
        self._run("pg_ctl", "--silent", "reload")

    def start(self) -> None:
        """Start it, or start it again."""
        self._run("pg_ctl", "--wait", "--silent", f"--log={self.folder}/log", "start")

    def stop(self, mode: str = "immediate") -> None:
        """Stop it; `immediate` is as if it had crashed."""
        self._run("pg_ctl", "--wait", "--silent", f"--mode={mode}", "stop")

    def listen(self, certificate: Path, key: Path) -> None:
        """Let it listen on `loopback` as well, with passwords, and encrypt there for who wants it."""
        for name, path in (("server.crt", certificate), ("server.key", key)):
            there = Path(shutil.copy(path, self.folder / "data" / name))
            there.chmod(0o600)
            if self._user is not None:
                shutil.chown(there, self._user, self._group)
        with (self.folder / "data" / "postgresql.conf").open("a") as file:
            file.write(f"listen_addresses = '{self.loopback}'\nssl = on\n")
        who = self.folder / "data" / "pg_hba.conf"
        # The first line that fits counts. "md5" is either kind of password, as it was kept.
        who.write_text("host all all 127.0.0.0/8 md5\n" + who.read_text())
        self.stop("fast")
        self.start()

    def remove(self) -> None:
        """Stop it for good."""
        self.stop()
        shutil.rmtree(self.folder, ignore_errors=True)

    @property
    def pid(self) -> int:
        """The first of its processes."""
        return int((self.folder / "data" / "postmaster.pid").read_text("ascii").split()[0])

    def url(self, place: Path) -> str:
        """Return where the store lies whose file would be at *place*, and see to it that its schema exists."""
        schema = "s" + hashlib.sha256(str(place).encode()).hexdigest()[:24]
        if schema not in self._schemas:
            self._schemas.append(schema)
        if len(self._schemas) > MOST_STORES:
            self.execute(f"DROP SCHEMA {self._schemas.pop(0)} CASCADE")
        return self.schema(schema)

    def schema(self, name: str) -> str:
        """Return the address of a schema, and see to it that it exists."""
        self.execute(f"CREATE SCHEMA IF NOT EXISTS {name}")
        return f"{self._plain}&options=-csearch_path%3D{name}"

    def execute(self, statement: str) -> None:
        """Do something as its owner."""
        from coopnode.store import address, reaching

        line = reaching.reach(address.read(self._plain))
        line.run(f"SET client_min_messages = error; {statement}")
        line.close()

    def store(self, place: Path) -> Store:
        """Open the store whose file would be at *place*."""
        opened = self._store(place, self.url(place))
        self._opened.append(opened)
        return opened

    def close_stores(self) -> None:
        """Close what a test has left open."""
        while self._opened:
            self._opened.pop().close()

    def _run(self, program: str, *options: str) -> None:
        subprocess.run(
            [self._programs / program, "-D", self.folder / "data", *options],
            user=self._user,
            group=self._group,
            check=True,
            cwd=self.folder,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )


class Standby(Server):
    """A second server that follows a first one, and can take over from it."""

    settings = "postgresql.auto.conf"

    def __init__(self, first: Server) -> None:
        self._first = first
        super().__init__(is_durable=True)

    def _fill(self) -> None:
        self._run(
            "pg_basebackup",
            f"--host={self._first.folder}",
            "--username=coopnode",
            "--checkpoint=fast",
            "--write-recovery-conf",
            "--no-sync",
        )

    def promote(self) -> None:
        """Let it take data from now on."""
        self._run("pg_ctl", "--wait", "--silent", "promote")


@cache
def server() -> Server:
    """Return the server of this process; whoever asks first starts it, and tests/conftest.py ends it.

    Skips the test where there can be none.
    """
    if found() is None:
        pytest.skip("PostgreSQL is not installed: apt install postgresql")
    if find_spec("pg8000") is None:
        pytest.skip(NO_DRIVER)
    return Server()
