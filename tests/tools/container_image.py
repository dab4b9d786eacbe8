"""Build the container image on a minimal Debian base and smoke-test it (`make test-image`).

Takes a few minutes. Needs root, debootstrap and buildah, but no image registry: the base is bootstrapped from Debian
packages unless `--base IMAGE` is given. All files go into a temporary directory. There is no container engine, so the
node runs in a chroot with host networking, as the user that the image specifies.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from contextlib import ExitStack, suppress
from pathlib import Path

from tests.e2e.shop_process import wait_until
from tests.support.ports import find_free_port

ROOT = Path(__file__).resolve().parents[2]
CERTIFICATES = Path("etc/ssl/certs/ca-certificates.crt")
SUITE = "bookworm"
PACKAGES = "python3,python3-venv,ca-certificates"
BASE_IMAGE = "localhost/debian-python"
IMAGE = "localhost/coopnode"
CONTAINER = "coopnode-tried"


class ImageBuilder:
    """Wrapper around buildah with isolated storage."""

    def __init__(self, directory: Path) -> None:
        storage_options = ("--root", str(directory / "store"), "--runroot", str(directory / "run"))
        self.command = ["buildah", *storage_options, "--storage-driver", "vfs"]
        self.environment = {**os.environ, "BUILDAH_ISOLATION": "chroot"}
        self._directory = directory

    def run(self, *args: str) -> str:
        """Run a buildah command and return its output. Raises CalledProcessError on failure."""
        result = subprocess.run([*self.command, *args], env=self.environment, check=True, stdout=subprocess.PIPE)
        return result.stdout.decode()

    def build_base_image(self) -> str:
        """Bootstrap a Debian base image and return its name."""
        rootfs = self._directory / "debian"
        args = ["debootstrap", "--variant=minbase", f"--include={PACKAGES}", SUITE, str(rootfs)]
        subprocess.run(args, check=True, stdout=subprocess.DEVNULL)
        shutil.copyfile(Path("/") / CERTIFICATES, rootfs / CERTIFICATES)  # the host may trust the CA of a package proxy
        container = self.run("from", "scratch").strip()
        self.run("add", "--quiet", container, str(rootfs), "/")
        self.run("commit", "--quiet", "--rm", container, BASE_IMAGE)
        shutil.rmtree(rootfs)
        return BASE_IMAGE

    def make_run_command(self, data: Path, port: int, *args: str) -> list[str]:
        """Return the command that runs `args` in the container with the given data directory and port."""
        options = ("--volume", f"{data}:/data", "--env", f"COOPNODE_PORT={port}")
        return [*self.command, "run", *options, CONTAINER, "--", *args]


def run_smoke_test(builder: ImageBuilder, data: Path) -> dict[str, object]:
    """Start a node in the built image and return the observations."""
    builder.run("from", "--name", CONTAINER, IMAGE)
    config = json.loads(builder.run("inspect", "--type", "image", IMAGE))["Docker"]["config"]
    uid = int(config["User"])
    port = find_free_port()
    data.mkdir(mode=0o700)
    os.chown(data, uid, uid)

    def run_in_container(*args: str) -> str:
        command = builder.make_run_command(data, port, *args)
        return subprocess.run(command, env=builder.environment, check=True, stdout=subprocess.PIPE).stdout.decode()

    assert run_in_container("id", "--user").strip() == config["User"] != "0"
    assert "Recovery key" in run_in_container("coopnode", "init", "--name", "Mill")
    started_s = time.monotonic()
    start = builder.make_run_command(data, port, *config["Entrypoint"], *config["Cmd"])
    process = subprocess.Popen(start, env=builder.environment, stdout=subprocess.DEVNULL)
    try:
        ready = wait_until(lambda: _fetch_text(f"http://127.0.0.1:{port}/readyz"), "the node to be ready")
        elapsed_s = time.monotonic() - started_s
        run_in_container(*config["Healthcheck"]["Test"][1:])
        run_in_container("coopnode", "stop")
        assert process.wait(60) == 0
    finally:
        process.kill()
    return {"readyz": ready, "ready_s": round(elapsed_s, 1), "account": uid, "healthcheck": "passed"}


def _fetch_text(url: str) -> str:
    with suppress(urllib.error.URLError, ConnectionError), urllib.request.urlopen(url, timeout=5) as response:
        return str(response.read().decode().strip())
    return ""


def main() -> int:
    """Build and run the image, print the results and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.container_image", description=__doc__)
    parser.add_argument("--base", default="", help="base image with Python 3.11 or later (default: bootstrap Debian)")
    options = parser.parse_args()
    missing = [
        program for program in ("buildah", *(() if options.base else ("debootstrap",))) if shutil.which(program) is None
    ]
    if missing or os.geteuid() != 0:
        sys.stderr.write(
            f"This requires root and {' and '.join(missing) or 'buildah'}: apt install buildah debootstrap\n"
        )
        return 1
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="coopnode-image-")))
        directory.chmod(0o755)  # the image's user must be able to reach its data directory
        builder = ImageBuilder(directory)
        base = options.base or builder.build_base_image()
        args = ("--format", "docker", "--build-arg", f"BASE={base}", "--tag", IMAGE)
        builder.run("build", "--quiet", *args, str(ROOT))
        size = json.loads(builder.run("images", "--json", IMAGE))[0]["size"]
        results = run_smoke_test(builder, directory / "data")
        builder.run("rm", "--all")
    sys.stdout.write(json.dumps({**results, "size": size}) + "\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
