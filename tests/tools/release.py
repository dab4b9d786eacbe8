"""Build the files of a release and run the demo from its wheel (`make release`). Nothing is published.

Uses only the standard library, so that it runs before any dependency is installed.
"""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import venv
from pathlib import Path

from coopnode import __version__
from tests.tools.dependencies import LOCK_FILE, ROOT, build_sbom

PIP_INSTALL = ("install", "--quiet", "--disable-pip-version-check", "--no-compile")


def run(directory: Path, *command: str | Path) -> None:
    """Run a command without the checkout on its import path. Raises CalledProcessError on failure."""
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    subprocess.run(command, cwd=directory, env=environment, check=True)


def build_distributions(output: Path) -> None:
    """Build the sdist, and the wheel from it. A copy of the source keeps stale build output out of both."""
    names = subprocess.check_output(["git", "ls-files", "-z", "-co", "--exclude-standard"], cwd=ROOT, text=True)
    with tempfile.TemporaryDirectory() as directory:
        work = Path(directory)
        for name in names.split("\0"):
            if (ROOT / name).is_file():
                (work / "source" / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(ROOT / name, work / "source" / name)
        venv.create(work / "venv", symlinks=True, with_pip=True)
        run(work, "venv/bin/pip", *PIP_INSTALL, "build")
        run(work, "venv/bin/python", "-m", "build", "--quiet", "--quiet", "--outdir", output, "source")


def run_demo(wheel: Path) -> None:
    """Install the wheel with exactly the packages in the bill of materials, and run its demo."""
    with tempfile.TemporaryDirectory() as directory:
        work = Path(directory)
        venv.create(work / "venv", symlinks=True, with_pip=True)
        run(work, "venv/bin/pip", *PIP_INSTALL, "--require-hashes", "--requirement", LOCK_FILE)
        run(work, "venv/bin/pip", *PIP_INSTALL, "--no-index", wheel)
        run(work, "venv/bin/coopnode", "demo", "--once")


def build_release(destination: Path) -> None:
    """Write the release to `destination`, which stays unchanged if a step fails."""
    with tempfile.TemporaryDirectory() as directory:
        output = Path(directory)
        build_distributions(output)
        run_demo(output / f"coopnode-{__version__}-py3-none-any.whl")
        (output / f"coopnode-{__version__}.cdx.json").write_text(json.dumps(build_sbom(), indent=1) + "\n", "utf-8")
        sums = [f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in sorted(output.iterdir())]
        (output / "SHA256SUMS").write_text("".join(sums), "utf-8")
        destination.mkdir(parents=True, exist_ok=True)
        for path in sorted(output.iterdir()):
            print(shutil.copy(path, destination))


if __name__ == "__main__":
    build_release(Path(sys.argv[1]))
