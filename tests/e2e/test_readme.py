"""The README's terminal example, run by Bash with real nodes."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from benchmarks.coop_builder import find_free_ports

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
README = Path(__file__).parents[2] / "README.md"
CONDITIONS = (
    "curl -f http://127.0.0.1:8420/healthz",
    "bakery coop roster | grep Mill && curl -f http://127.0.0.1:8421/readyz",
    "bakery search flour | grep 'Rye flour'",
    "mill vote show $proposal --json | grep '\"open\"' && bakery vote show $proposal --json | grep '\"open\"'",
    "mill policy fee | grep '^fee: 1 %'",
)
"""What each `sleep` in the example waits for. A busy machine may need longer than the example allows."""


def test_two_shops_publish_answer_curl_and_vote(tmp_path: Path) -> None:
    (script,) = re.findall(r"```bash\n(.*?)```", README.read_text("utf-8"), re.S)
    assert len(script.splitlines()) == 10
    waits = (f"until {{ {condition}; }} &>/dev/null; do sleep 1; done" for condition in CONDITIONS)
    script = re.sub(r"sleep \d+", lambda _: next(waits), script)
    ports = find_free_ports(2)
    script = re.sub(r"842([01])", lambda match: str(ports[int(match[1])]), script)
    (tmp_path / ".venv").symlink_to(sys.prefix)
    with subprocess.Popen(
        ["bash", "-ec", script],
        cwd=tmp_path,
        env=os.environ | {"COOPNODE_DISCOVERY": "false", "no_proxy": "*"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as shell:
        try:
            status = shell.wait(240)
        finally:
            with suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
        output = shell.communicate()[0]
    assert status == 0, output
    assert sorted(re.findall(r'"title":"(.*?)"', output)) == ["Rye bread", "Rye flour"]
    assert "\nfee: 1 %\n" in output
