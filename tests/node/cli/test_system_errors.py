"""System failures must produce one actionable error line and exit code 1, and lose no data."""

from __future__ import annotations

import fcntl
import os
import pty
import select
import socket
import sqlite3
import sys
import time
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.node.cli import rpc_client
from tests.support.cli_runner import NodeCli, wait_for_exit


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    member = NodeCli(tmp_path).init_node()
    member.add_products()
    return member


def test_data_directory_locked_by_another_process(member: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rpc_client, "LOCK_TIMEOUT_S", 0.1)
    with (member.home / "lock").open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        assert "Another process is using" in member.run_failing("stock", "set", "A1", "1")
        assert "Another process is using" in member.run_failing("run")
    assert member.invoke("stock", "set", "A1", "1").exit_code == 0


def test_command_waits_for_a_briefly_held_lock(member: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    other = os.open(member.home / "lock", os.O_RDWR)
    fcntl.flock(other, fcntl.LOCK_EX)
    monkeypatch.setattr(time, "sleep", lambda _: os.close(other))
    assert member.list_skus() == ["A1", "B2"]


def test_database_from_newer_version_is_rejected(member: NodeCli) -> None:
    with sqlite3.connect(member.home / "node.db") as database:
        database.execute(
            "INSERT INTO _sqlite_migrations (migration_set, name, applied_at) VALUES ('coopnode', 'm999', '2099')"
        )
    database.close()
    before = (member.home / "node.db").read_bytes()
    assert "newer version of coopnode" in member.run_failing("stock", "list")
    assert "newer version of coopnode" in member.run_failing("run")
    assert (member.home / "node.db").read_bytes() == before


def test_corrupt_database_is_reported(member: NodeCli) -> None:
    (member.home / "node.db").write_bytes(b"no database at all" * 1_000)
    for filename in ("node.db-wal", "node.db-shm"):
        (member.home / filename).unlink(missing_ok=True)
    assert "is corrupt" in member.run_failing("stock", "list")


@pytest.mark.parametrize(
    "content", [b"", b"{", b"[]", b'{"version": 1}', b"\xff\xfe", b'{"version":1,"sealed":false,"keys":"!"}']
)
def test_corrupt_key_file_is_reported(member: NodeCli, content: bytes) -> None:
    (member.home / "keys.json").write_bytes(content)
    assert "keys.json is damaged" in member.run_failing("status").replace("\n", " ")


def test_key_file_from_newer_version_is_rejected(member: NodeCli) -> None:
    (member.home / "keys.json").write_text('{"version": 2}')
    assert "newer version" in member.run_failing("status")


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        ("nmae = 'x'\n", "'nmae'"),
        ("port = 'x'\n", "an integer"),
        ("port = 70000\n", "65535"),
        ("port =\n", "cannot be read"),
    ],
)
def test_invalid_settings_are_reported(member: NodeCli, content: str, cause: str) -> None:
    (member.home / "config.toml").write_text(content)
    assert cause in member.run_failing("status")
    assert cause in member.run_failing("run")


def test_invalid_environment_variable_is_reported(member: NodeCli) -> None:
    assert "COOPNODE_PORT" in member.run_failing("status", COOPNODE_PORT="eighty")


def test_port_in_use_is_reported(member: NodeCli) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        code, _, err = wait_for_exit(member.spawn("run", "--port", str(port)))
    assert code == 1
    assert f"Port {port} on 127.0.0.1 is already in use" in err
    assert "Traceback" not in err
    assert member.list_skus() == ["A1", "B2"]


def test_non_local_bind_address_is_reported(member: NodeCli) -> None:
    code, _, err = wait_for_exit(member.spawn("run", "--host", "192.0.2.1", "--port", "0"))
    assert code == 1
    assert "192.0.2.1 is not an address of this machine. Set 'host' to 127.0.0.1 behind a proxy" in err
    assert "Traceback" not in err


def test_stale_control_file_means_node_is_not_running(member: NodeCli) -> None:
    path = member.home / "control.sock"
    dead = socket.socket(socket.AF_UNIX)
    dead.bind(str(path))
    dead.close()
    control_json = f'{{"socket": "{path}", "url": "http://127.0.0.1:1", "pid": 1}}'
    for content in (control_json, control_json.replace("control.sock", "none.sock"), "{", "[]", '{"socket": 3}'):
        (member.home / "control.json").write_text(content)
        assert member.run_json("status")["runtime"] is None
        assert "No node is running" in member.run_failing("stop")


def test_unwritable_data_directory_is_reported(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    member = NodeCli(tmp_path)
    member.home = tmp_path / "file" / "home"
    assert "Cannot create the directory" in member.run_failing("init")
    if os.geteuid() == 0:
        return  # Root can write to any directory.
    locked = NodeCli(tmp_path / "locked")
    locked.work_dir.chmod(0o500)
    assert "Cannot create the directory" in locked.run_failing("init")


def test_broken_pipe_prints_no_traceback(member: NodeCli) -> None:
    process = member.spawn("stock", "list", "--json")
    assert process.stdout is not None
    process.stdout.close()
    assert process.stderr is not None
    err = process.stderr.read()
    process.stderr.close()
    assert process.stdin is not None
    process.stdin.close()
    process.wait(60)
    assert "Traceback" not in err


def test_unencodable_characters_become_question_marks(member: NodeCli) -> None:
    member.invoke("stock", "add", "Z9", "Brot 面包")
    environment = {**os.environ, "PYTHONIOENCODING": "latin-1", "PYTHONPATH": os.pathsep.join(sys.path)}
    code, out, err = wait_for_exit(member.spawn("stock", "list", env=environment))
    assert code == 0, err
    assert "Brot ??" in out


def test_passphrase_prompt_does_not_echo(tmp_path: Path) -> None:
    member = NodeCli(tmp_path)
    member.invoke("init", "--port", "0", "--passphrase", COOPNODE_PASSPHRASE="horse")
    for entered, code in ((b"horse\n", 0), (b"cow\n", 1)):
        ours, theirs = pty.openpty()
        process = member.spawn("status", stdin=theirs, start_new_session=True)
        assert process.stderr is not None
        assert process.stderr.read(len("Passphrase: ")) == "Passphrase: "
        os.write(ours, entered)
        out, err = process.communicate(timeout=60)
        assert process.returncode == code
        assert ("not running" in out) is (code == 0)
        assert ("Wrong passphrase" in err) is (code == 1)
        echoed = os.read(ours, 1_000) if select.select([ours], [], [], 0)[0] else b""
        assert entered.strip() not in echoed
        os.close(theirs)
        os.close(ours)


def test_command_with_several_operations_prompts_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    member = NodeCli(tmp_path)
    member.invoke("init", "--port", "0", "--passphrase", COOPNODE_PASSPHRASE="horse")
    monkeypatch.setattr("coopnode.node.cli.context.is_interactive", lambda: True)
    result = member.invoke("stock", "set", "A1", "3", stdin="horse\nhorse\n")
    assert "not in your inventory" in result.stderr
    assert result.stderr.count("Passphrase") == 1


@pytest.mark.on_file
@pytest.mark.parametrize("baseline", ["v001_baseline", "v001_baseline_0123abcd", "other.v001_baseline_0123abcd"])
def test_database_with_another_baseline_is_refused_and_not_repaired(tmp_path: Path, baseline: str) -> None:
    node = NodeCli(tmp_path).init_node()
    (path,) = tmp_path.rglob("node.db")
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("UPDATE _sqlite_migrations SET name = ? WHERE name LIKE 'v001%'", (baseline,))
        connection.execute("DROP TABLE jobs")
    before = path.read_bytes()
    for command in (["status"], ["run"], ["recover", "--yes"]):
        result = node.invoke(*command)
        assert (result.exit_code, "schema" in result.output, "corrupt" in result.output) == (1, True, False)
    assert path.read_bytes() == before


def test_command_waits_if_another_takes_the_lock_at_the_last_moment(
    member: NodeCli, monkeypatch: pytest.MonkeyPatch
) -> None:
    data_dir = DataDirectory(member.home)
    rivals = list[DirectoryLock]()
    monkeypatch.setattr(time, "sleep", lambda _: rivals[0].release())
    rpc_client.connect(data_dir, lambda: rivals.append(data_dir.lock())).close()
    assert len(rivals) == 1, "the passphrase is asked for once"
