"""The seller node in examples/ passes the vectors and the conformance command, which finds faults planted in it."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from tests.conformance.live.__main__ import main
from tests.conformance.live.runner import CHECKS
from tests.conformance.spec import SPEC_DIR

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.timeout(600),
    pytest.mark.skipif(not shutil.which("node"), reason="the seller node needs Node.js (Debian: apt install nodejs)"),
]

PROGRAM = SPEC_DIR.parents[1] / "examples" / "seller-node"
FAULTS = {
    "2.1.2": ("protocol/encoding.mjs", "encode(value).equals(data)", "true"),
    "3.6.1": ("node/roster.mjs", "checkSupersedes(contact, this.contact(contact.member))", ""),
    "5.4.2": ("protocol/proofs.mjs", "this.#signers(ids, finals).length", "finals.length"),
    "5.6.6": ("protocol/proofs.mjs", "checkpoint ?? genesis", "genesis"),
    "6.1.1": ("protocol/channel.mjs", "this.#ephemeral = ephemeral", "this.#ephemeral = globalThis.key ??= ephemeral"),
    "7.2.4": ("node/membership.mjs", "[...account.log, ...proofs]", "account.log"),
    "8.2.1": ("node/catalog.mjs", "snapshot, this.head, nowMs)", "snapshot, this.head, Math.floor(nowMs / 1000))"),
    "9.2.3": ("protocol/session.mjs", "verify(this.remote.key, signature, this.#signingInput(remoteRole))", ""),
    "10.5.1": ("node/inbox.mjs", "verifyAuthor(message, ", "void (message, "),
    "11.4.3": ("protocol/orders.mjs", "=== BigInt(event.total_minor)", "<= BigInt(event.total_minor)"),
    "12.2.2": ("protocol/polls.mjs", "poll.version += 1", ""),
}
"""For each requirement, the file, code and replacement that break it."""


def run_command(program: Path, home: Path, *options: str) -> int:
    """Check a seller node, which votes by starting again with the choice. Return the exit status."""
    pid_file = shlex.quote(str(home / "pid"))
    with socket.socket() as reservation:  # keeps other tests off the port, but lets the node listen on it
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind(("127.0.0.1", 0))
        port = reservation.getsockname()[1]
        start = shlex.join(["node", str(program / "main.mjs"), "--home", str(home), "--port", str(port)])
        join = f"{start} --join $INVITATION & echo $! >{pid_file}"
        vote = f"kill -9 $(cat {pid_file}); {start} --vote $CHOICE & echo $! >{pid_file}"
        try:
            return main(["--join", join, "--vote", vote, *options])
        finally:
            with suppress(FileNotFoundError, ProcessLookupError):
                os.kill(int((home / "pid").read_text()), signal.SIGKILL)


def list_numbers(report: str, outcome: str) -> set[str]:
    return set(re.findall(rf"^§(\S+) +{outcome} ", report, re.MULTILINE))


def test_seller_node_passes_the_vectors() -> None:
    result = subprocess.run(["node", PROGRAM / "check-vectors.mjs", "--list"], stdout=subprocess.PIPE, check=False)
    assert result.returncode == 0, re.findall(rb"FAIL .*", result.stdout)
    assert set((SPEC_DIR.parent / "vectors" / "core.tsv").read_bytes().splitlines()) <= set(result.stdout.splitlines())


def test_seller_node_conforms(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    status = run_command(PROGRAM, tmp_path)
    report, log = capfd.readouterr()
    assert status == 0, log + report
    checked = {number for check in CHECKS for number in check.requirements}
    assert list_numbers(report, "passed") == checked - {"4.1.2", "9.5.5", "10.4.4"}, (
        report
    )  # for more listings or relays


@pytest.mark.parametrize("requirement", FAULTS)
def test_planted_fault_is_named(requirement: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    name, code, replacement = FAULTS[requirement]
    program = shutil.copytree(PROGRAM, tmp_path / "program")
    source = (program / name).read_text("utf-8")
    assert source.count(code) == 1
    (program / name).write_text(source.replace(code, replacement), "utf-8")

    status = run_command(program, tmp_path, "--only", requirement)
    report, log = capfd.readouterr()
    assert list_numbers(report, "FAILED") == {requirement}, log + report
    assert list_numbers(report, "passed") == set()
    assert status == 1
