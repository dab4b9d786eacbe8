"""Replay the Containerfile in an empty directory, without a container runtime.

The steps build the package from the files in git, install it into a new virtual environment, and run a node with the
image's settings. The node sees neither the modules nor the environment variables of this checkout.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.shop_process import wait_until
from tests.support.ports import find_free_port

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(900)]
ROOT = Path(__file__).resolve().parents[2]
IMAGE_DIRECTORIES = ("/source", "/opt/coopnode", "/data")
"""Paths in the image, remapped under the test's temporary directory."""


class ContainerRecipe:
    """The parsed steps of the Containerfile."""

    def __init__(self, root: Path) -> None:
        text = re.sub(r"\\\n\s*", "", (ROOT / "Containerfile").read_text())
        lines = [line for line in text.splitlines() if line and not line.startswith("#")]
        steps = [(instruction, arguments) for instruction, _, arguments in (line.partition(" ") for line in lines)]
        self.steps = [step for step in steps if step[0] != "ARG"]  # The base image is irrelevant here.
        self._root = root

    def remap_paths(self, text: str) -> str:
        """Replace image paths with their local equivalents."""
        return re.sub(
            rf"(?<![\w/])({'|'.join(IMAGE_DIRECTORIES)})(?![\w])", lambda match: f"{self._root}{match[1]}", text
        )

    def get_instruction(self, instruction: str) -> str:
        """Return the arguments of an instruction that occurs exactly once."""
        (value,) = (arguments for name, arguments in self.steps if name == instruction)
        return self.remap_paths(value)

    def get_environment(self) -> dict[str, str]:
        """Return the environment of a process in the image."""
        variables = {"PATH": "/usr/local/bin:/usr/bin:/bin", "LANG": "C.UTF-8"}
        for assignment in shlex.split(self.get_instruction("ENV")):
            name, _, value = assignment.partition("=")
            variables[name] = value.replace("$PATH", variables["PATH"])
        return variables


def copy_source(directory: Path) -> None:
    """Copy the files that git does not ignore."""
    listed = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT,
        capture_output=True,
        check=True,
    )
    for name in filter(None, listed.stdout.decode().split("\0")):
        if (ROOT / name).is_file():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(ROOT / name, directory / name)


@pytest.fixture(scope="module")
def image(tmp_path_factory: pytest.TempPathFactory) -> ContainerRecipe:
    """Run the steps of the build stage."""
    root = tmp_path_factory.mktemp("image")
    recipe = ContainerRecipe(root)
    build_steps = recipe.steps[1 : [instruction for instruction, _ in recipe.steps].index("FROM", 1)]
    python = Path(sys.executable).resolve().parent
    for instruction, arguments in build_steps:
        if instruction == "COPY":
            assert arguments == ". /source"
            copy_source(root / "source")
            continue
        assert instruction == "RUN"
        # Keep pip's settings, which point to this machine's package index.
        variables = {name: value for name, value in os.environ.items() if not name.startswith(("COOPNODE_", "PYTHON"))}
        variables["PIP_COMPILE"] = "0"  # Most modules are never imported here.
        result = subprocess.run(
            ["sh", "-c", recipe.remap_paths(arguments)],
            env=variables | {"PATH": f"{python}:{os.environ['PATH']}"},
            cwd=root,
            capture_output=True,
            text=True,
            check=False,
        )
        assert result.returncode == 0, result.stdout + result.stderr
    return recipe


@pytest.fixture
def node(image: ContainerRecipe, tmp_path: Path) -> Iterator[tuple[str, dict[str, str]]]:
    """Initialize and run a node as the image does. Yield its URL and environment."""
    (start,) = json.loads(image.get_instruction("ENTRYPOINT"))
    port = find_free_port()
    environment = image.get_environment() | {"COOPNODE_PORT": str(port), "HOME": str(tmp_path)}
    program = shutil.which(start, path=environment["PATH"])
    assert program == image.remap_paths("/opt/coopnode/bin/coopnode")
    result = subprocess.run(
        [program, "init", "--name", "Mill"], env=environment, cwd=tmp_path, capture_output=True, text=True, check=True
    )
    assert "Recovery key" in result.stdout
    with (tmp_path / "log.txt").open("wb") as log:
        command = [program, *json.loads(image.get_instruction("CMD"))]
        process = subprocess.Popen(command, env=environment, cwd=tmp_path, stdout=log, stderr=log)
    try:
        wait_until(lambda: b"is running" in (tmp_path / "log.txt").read_bytes(), "the node to start")
        yield f"http://127.0.0.1:{port}", environment
    finally:
        process.terminate()
        assert process.wait(60) == 0, (tmp_path / "log.txt").read_text()


def get(url: str) -> tuple[str, bytes]:
    with urllib.request.urlopen(url, timeout=20) as response:
        return response.headers["Content-Type"], response.read()


def test_fresh_install_serves_api_and_pages(image: ContainerRecipe, node: tuple[str, dict[str, str]]) -> None:
    url, environment = node
    health = json.loads(image.get_instruction("HEALTHCHECK").partition(" CMD ")[2])
    program = shutil.which("coopnode", path=environment["PATH"])
    assert program is not None

    def run_cli(*args: str) -> Any:
        result = subprocess.run([program, *args], env=environment, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stderr
        return json.loads(result.stdout)

    health_command = [shutil.which(health[0], path=environment["PATH"]) or "", *health[1:]]
    assert subprocess.run(health_command, env=environment, check=False).returncode == 0
    wrong_port_environment = environment | {"COOPNODE_PORT": str(find_free_port())}
    assert subprocess.run(health_command, env=wrong_port_environment, capture_output=True, check=False).returncode != 0
    import_command = [health_command[0], "-c", "import coopnode.node.runtime.https.acme_client"]
    assert subprocess.run(import_command, env=environment, cwd="/", check=False).returncode == 0, "the https extra"
    run_cli("coop", "create", "Valley", "--json")
    run_cli("stock", "add", "A1", "Bread", "--price", "4.20", "--quantity", "3", "--json")
    assert json.loads(get(f"{url}/api/v1/status")[1])["coop"] == "Valley"
    content_type, page = get(f"{url}/?q=bread")
    assert content_type.startswith("text/html")
    (style, *_) = re.findall(rb'href="(/static/[^"]+\.css[^"]*)"', page)
    assert get(url + style.decode())[0].startswith("text/css")


def test_image_is_multi_stage_and_not_root(tmp_path: Path) -> None:
    image = ContainerRecipe(tmp_path)
    assert int(image.get_instruction("USER")) > 0
    assert [instruction for instruction, _ in image.steps].count(
        "FROM"
    ) == 2  # Build tools stay out of the final image.
    assert image.get_instruction("VOLUME") == image.get_environment()["COOPNODE_HOME"]
    ignored = (ROOT / ".dockerignore").read_text().splitlines()
    assert {".git", "tests", ".venv"} <= set(ignored)
