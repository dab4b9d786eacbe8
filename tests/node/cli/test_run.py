"""Tests for commands that reach a running node process over its control socket."""

from __future__ import annotations

import asyncio
import json
import signal
import socket
from pathlib import Path
from urllib.request import urlopen

import aiohttp
import pytest

from coopnode.common.data_dir import DataDirectory, read_runtime_info
from coopnode.common.errors import NodeError
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.protocol.limits import EPOCHS_PER_KEY
from tests.support.cli_runner import NodeCli, wait_for_exit, wait_until

pytestmark = pytest.mark.e2e


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_run_serves_until_stopped(member: NodeCli) -> None:
    with member.run_node() as process:
        status = member.run_json("status")
        assert status["runtime"] is not None
        with urlopen(f"{status['runtime']['url']}/api/v1/members") as response:
            assert [entry["name"] for entry in json.load(response)["members"]] == ["Mill"]
        assert f"running at {status['runtime']['url']}" in member.invoke("status").stdout
        assert "is already running" in member.run_failing("run")
        assert member.run_json("stop") == {"stopped": True}
        assert process.wait(60) == 0
        assert "No node is running" in member.run_failing("stop")
    assert not (member.home / "control.json").exists()
    assert not (member.home / "control.sock").exists()


@pytest.mark.parametrize("signal_number", [signal.SIGINT, signal.SIGTERM])
def test_signal_stops_the_node(member: NodeCli, signal_number: signal.Signals) -> None:
    with member.run_node() as process:
        process.send_signal(signal_number)
        code, _, err = wait_for_exit(process)
    assert code == 0
    assert err.strip().endswith("The node has stopped.")
    assert "Traceback" not in err
    assert " ERROR " not in err


def test_node_stops_when_stdin_closes(member: NodeCli) -> None:
    with member.run_node() as process:
        assert wait_for_exit(process)[0] == 0


def test_other_commands_use_the_running_node(member: NodeCli) -> None:
    with member.run_node():
        assert member.run_json("peers")["peers"] == []
        assert "0 peers" in member.invoke("peers").stdout
        poll = member.run_json("vote", "propose", "Open on Mondays?", "--closes", "10d")["id"][:8]
        wait_until(lambda: bool(member.run_json("vote", "show", poll)["state"] == "notice"))
        assert member.run_json("vote", "cast", poll, "abstain")["state"] == "notice"
        assert "not open yet" in member.run_failing("vote", "wait", poll, "--until", "open", "--timeout", "0")
        assert "Waiting up to 0.5 s" in member.invoke("vote", "wait", "f" * 16, "--timeout", "0.5").stderr
        for malformed in ("xyz", ""):
            assert member.invoke("vote", "wait", malformed).stderr.startswith("Error: No proposal ID")
        assert len(member.run_json("vote", "show")["proposals"]) == 1
        assert member.run_json("coop", "invite")["endpoints"] == [member.run_json("status")["runtime"]["url"]]
        assert member.run_json("coop", "show")["coop"] == "Valley"
        member.add_products()
        assert member.run_json("key", "rotate")["epoch"] == EPOCHS_PER_KEY
        assert member.run_json("recover")["accidents"] == []
        assert "already" in member.run_failing("coop", "create", "Hill")
    assert member.run_json("status")["published_version"]["epoch"] == EPOCHS_PER_KEY


def test_run_requires_passphrase_for_encrypted_keys(tmp_path: Path) -> None:
    member = NodeCli(tmp_path)
    member.invoke("init", "--port", "0", "--passphrase", COOPNODE_PASSPHRASE="horse")
    code, _, err = wait_for_exit(member.spawn("run"))
    assert code == 1
    assert "keys are encrypted" in err
    wrong = {"COOPNODE_PASSPHRASE": "cow"}
    assert "Wrong passphrase" in member.run_failing("run", **wrong)


def test_data_directory_is_usable_after_a_kill(member: NodeCli) -> None:
    member.add_products()
    with member.run_node() as process:
        process.kill()
        process.wait(60)
        assert (member.home / "control.json").exists()
        assert member.run_json("status")["runtime"] is None
        assert member.list_skus() == ["A1", "B2"]
    with member.run_node():
        assert member.run_json("status")["runtime"] is not None


def test_long_data_directory_path_relocates_the_socket(tmp_path: Path) -> None:
    member = NodeCli(tmp_path / ("long" * 30)).init_node()
    with member.run_node():
        control_file = read_runtime_info(DataDirectory(member.home))
        assert control_file is not None
        assert control_file.socket.parent != member.home
        assert member.run_json("status")["runtime"] is not None
    assert not control_file.socket.parent.exists()


def test_control_socket_is_owner_only(member: NodeCli) -> None:
    with member.run_node():
        assert (member.home / "control.sock").stat().st_mode & 0o177 == 0
        assert member.home.stat().st_mode & 0o077 == 0


def test_invalid_rpc_calls_are_reported(member: NodeCli, monkeypatch: pytest.MonkeyPatch) -> None:
    with member.run_node():
        client = SocketRpcClient.find(DataDirectory(member.home))
        assert client is not None
        with pytest.raises(NodeError, match="Unknown operation"):
            client.send("frobnicate", {})
        with pytest.raises(NodeError, match="Invalid request"):
            client.send("stock.list", {"sideways": True})
    with pytest.raises(NodeError, match="stopped before responding"):
        client.send("status", {})
    monkeypatch.setattr(client, "send", lambda *_: {"field_of_another_version": 1})
    with pytest.raises(NodeError, match="another version of coopnode"):
        client.execute(GetStatus())


def test_invitation_is_enough_to_connect_two_nodes(tmp_path: Path) -> None:
    first = NodeCli(tmp_path / "first").init_node()
    second = NodeCli(tmp_path / "second")
    second.invoke("init", "--name", "Garden \u202e", "--port", "0")
    with first.run_node(), second.run_node():
        invitation = first.invoke("coop", "invite").stdout.strip()
        assert second.invoke("coop", "join", invitation).exit_code == 0
        wait_until(lambda: bool(second.run_json("status")["is_member"]))
        second.add_products()
        wait_until(lambda: first.run_json("search", "bread")["total"] == 1)
        assert first.run_json("search", "bread")["listings"][0]["member_name"].startswith("Garden")
        wait_until(lambda: len(first.run_json("peers")["peers"]) == 1)
        output = first.invoke("peers").stdout + first.invoke("search").stdout + first.invoke("coop", "show").stdout
        assert "Garden" in output
        assert "all catalogs" in output
        assert "\u202e" not in output


def test_node_output_is_plain_text(member: NodeCli) -> None:
    with member.run_node() as process:
        process.send_signal(signal.SIGTERM)
        _, out, err = wait_for_exit(process)
    assert all(char.isprintable() or char == "\n" for char in out + err)


def test_status_watch_streams_updates(member: NodeCli) -> None:
    assert "not running" in member.run_failing("status", "--watch")
    with member.run_node():
        process = member.spawn("status", "--watch", "--json")
        assert process.stdout is not None
        updates = [json.loads(process.stdout.readline()) for _ in range(2)]
        process.send_signal(signal.SIGINT)
        code, rest, err = wait_for_exit(process)
        assert (code, err) == (0, "")
        assert all(json.loads(line)["runtime"] for line in rest.splitlines())
    samples = [update["runtime"]["metrics"] for update in updates]
    assert all(sample["process"]["is_ready"] and sample["database"]["members"] == 1 for sample in samples)


async def send_text_frame(url: str) -> None:
    """Send a text frame, which the gossip protocol does not allow."""
    async with aiohttp.ClientSession() as client, client.ws_connect(f"{url}/gossip/v1") as socket:
        await socket.send_str("hello")
        async for _ in socket:
            pass


def test_log_format_follows_settings(member: NodeCli) -> None:
    with member.run_node(COOPNODE_LOG_FORMAT="json") as process:
        asyncio.run(send_text_frame(member.run_json("status")["runtime"]["url"]))
        process.send_signal(signal.SIGTERM)
        _, _, err = wait_for_exit(process)
    records = [json.loads(line) for line in err.splitlines() if line.startswith("{")]
    assert [(entry["level"], entry["logger"]) for entry in records] == [("info", "coopnode.node.p2p.secure_socket")]
    assert "no valid encryption handshake" in records[0]["text"]
    assert "COOPNODE_LOG_LEVEL must" in member.run_failing("run", COOPNODE_LOG_LEVEL="loud")


def test_detached_node_that_cannot_start_says_why(member: NodeCli) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = str(other.getsockname()[1])
        message = member.run_failing("run", "--detach", "--port", port)
    assert message.startswith("Error: The node did not start.")
    assert port in message
