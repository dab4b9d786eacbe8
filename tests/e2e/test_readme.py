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

from coopnode.common.data_dir import DataDirectory, read_runtime_info
from tests.support.ports import find_free_port

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
README = Path(__file__).parents[2] / "README.md"


def test_two_shops_publish_answer_curl_and_vote(tmp_path: Path) -> None:
    (script,) = re.findall(r"```bash\n(.*?)```", README.read_text("utf-8"), re.S)
    assert len(script.splitlines()) == 10
    assert "sleep" not in script
    ports = [find_free_port() for _ in range(2)]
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
            for home in tmp_path.glob("build/*"):  # A detached node is in no group of the shell.
                if runtime := read_runtime_info(DataDirectory(home)):
                    os.kill(runtime.pid, signal.SIGKILL)
        output = shell.communicate()[0]
    assert status == 0, output
    assert sorted(re.findall(r'"title":"(.*?)"', output)) == ["Rye bread", "Rye flour"]
    assert "\nfee: 1 %\n" in output
