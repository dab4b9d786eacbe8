"""Run scripts that use the browser verifier under Node.js."""

from __future__ import annotations

import json
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

HERE = Path(__file__).resolve().parent
CRYPTO_BACKENDS = ("webcrypto", "fallback")
""""webcrypto" is used over HTTPS; "fallback" is the page's own Ed25519 code, used over plain HTTP."""


def run_script(script: str, backend: str, *arguments: str, stdin: str = "") -> Any:
    """Run a script under Node.js and return its parsed JSON output."""
    node = shutil.which("node")
    if node is None:
        pytest.skip("the verifier needs Node.js (Debian: apt install nodejs)")
    command = [node, str(HERE / script), backend, *arguments]
    process = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=120, check=False)
    assert process.returncode == 0, process.stderr
    return json.loads(process.stdout)
