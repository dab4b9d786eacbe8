"""Tests that the generated systemd units are valid and sandboxed."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from coopnode.modules.systemd.units import UNIT_HEADER, ServiceDefinition

SPECIAL_DIR_NAME = '100 % "fresh" $HOME'
MAX_EXPOSURE = 20
"""In tenths of a systemd-analyze score. Up to 4.0 is rated "OK"; most stock services score 9.6."""


def run_systemd_analyze(*args: str) -> str:
    if shutil.which("systemd-analyze") is None:
        pytest.skip("requires systemd-analyze (Debian package systemd)")
    process = subprocess.run(["systemd-analyze", *args], capture_output=True, text=True, check=False)
    output = process.stdout + process.stderr
    assert process.returncode == 0, output
    return output


def make_services(home: Path) -> dict[str, ServiceDefinition]:
    program = (sys.executable, "-m", "coopnode")
    secret = home.parent / "passphrase"
    return {
        "machine": ServiceDefinition(program, home, "coopnode"),
        "sealed": ServiceDefinition(program, home, "coopnode", passphrase_file=secret),
        "own": ServiceDefinition(program, home),
        "own-sealed": ServiceDefinition(program, home, passphrase_file=secret),
    }


@pytest.mark.parametrize("dir_name", ["mill", SPECIAL_DIR_NAME])
@pytest.mark.parametrize("kind", ["machine", "sealed", "own", "own-sealed"])
def test_units_pass_systemd_verify(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kind: str, dir_name: str) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    path = tmp_path / "coopnode.service"
    path.write_text(make_services(tmp_path / dir_name)[kind].render_unit())
    output = run_systemd_analyze("verify", "--man=no", *(["--user"] if kind.startswith("own") else []), str(path))
    assert "coopnode.service" not in output


@pytest.mark.parametrize("kind", ["machine", "sealed"])
def test_system_units_have_low_exposure_score(tmp_path: Path, kind: str) -> None:
    path = tmp_path / "coopnode.service"
    path.write_text(make_services(tmp_path)[kind].render_unit())
    output = run_systemd_analyze("security", "--offline=true", f"--threshold={MAX_EXPOSURE}", "--no-pager", str(path))
    assert re.search(r"Overall exposure level for coopnode.service: [01]\.\d", output)


def test_only_capability_is_binding_low_ports_in_system_units(tmp_path: Path) -> None:
    services = make_services(tmp_path)
    assert re.findall(r"^\w*Capabilit.*", services["machine"].render_unit(), re.M) == [
        "CapabilityBoundingSet=CAP_NET_BIND_SERVICE",
        "AmbientCapabilities=CAP_NET_BIND_SERVICE",
    ]
    assert "Capabilit" not in services["own"].render_unit()


def test_paths_are_escaped(tmp_path: Path) -> None:
    unit = ServiceDefinition(("/coopnode",), Path("/srv") / SPECIAL_DIR_NAME, "coopnode").render_unit()
    assert unit.startswith(UNIT_HEADER)
    assert 'ExecStart=/coopnode --home "/srv/100 %% \\"fresh\\" $$HOME" run\n' in unit
    assert 'ReadWritePaths="/srv/100 %% \\"fresh\\" $HOME"\n' in unit
