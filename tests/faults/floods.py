"""Measure the effect on buyers of a flood at 100 times the rate limit from another host.

Hosts are network namespaces, because a node trusts local clients. The attacker is a low-priority C program (flood.c),
because Python cannot reach this rate. It first floods the node directly, with buyers arriving through a proxy as in
`attacks`, and then nginx as configured in examples/proxy, with one address per buyer. A second member runs on a third
host.

Requires gcc, permission to create namespaces and, for the second part, nginx. Otherwise nothing is measured.
"""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict
from pathlib import Path

from tests.e2e import namespaces, nginx
from tests.e2e.shop_process import ShopProcess, wait_until
from tests.faults import attacks
from tests.faults.attacks import AttackResult, LatencySamples
from tests.faults.replication_delay import measure_replication_delay

SOURCE = Path(__file__).with_name("flood.c")
EXAMPLES = Path(__file__).resolve().parents[2] / "examples" / "proxy"
FLOOD_RATE = 5_000
PORT = 8420
PROXY_PORT = 80
FLOOD_MODES = {
    "rude": f"{FLOOD_RATE:,} connections/s from one host, without reading responses",
    "polite": f"{FLOOD_RATE:,} requests/s on 100 connections from one host",
}


def run_floods(directory: Path, seconds: float, seed: int) -> list[AttackResult]:
    """Run both floods against the node and against nginx. Return [] if namespaces are unavailable."""
    if namespaces.get_skip_reason() is not None:
        return []
    program = directory / "flood"
    subprocess.run(["gcc", "-O2", "-o", program, SOURCE], check=True)
    bridge = namespaces.VirtualBridge()
    shops: list[ShopProcess] = []
    try:
        target_host, peer_host, attacker_host = (bridge.add_host() for _ in range(3))
        target_host.run("ip", "address", "add", "203.0.113.0/24", "dev", "lo")
        # Otherwise the attacker runs out of source ports within seconds.
        attacker_host.run("sh", "-c", "echo 1 > /proc/sys/net/ipv4/tcp_tw_reuse || true")
        for name, host in (("Berta", target_host), ("Clara", peer_host)):
            url = f"http://{host.address}:{PORT}"
            shops.append(ShopProcess.create(directory, name, host="0.0.0.0", port=PORT, public_url=url))
            shops[-1].command_prefix = host.command_prefix
        pair = attacks.set_up_shops(directory, shops[0], shops[1])
        results = []
        for port in (PORT, PROXY_PORT):
            with _run_nginx(directory, target_host, port) as is_available:
                if not is_available:
                    continue
                for mode, name in FLOOD_MODES.items():
                    attacker = [
                        *attacker_host.command_prefix,
                        str(program),
                        target_host.address,
                        str(port),
                        str(FLOOD_RATE),
                        mode,
                    ]
                    prefix = "" if port == PORT else "through nginx, "
                    results.append(_measure_flood(pair, target_host, port, prefix + name, attacker, seconds, seed))
        return results
    finally:
        for shop in shops:
            shop.kill()
        bridge.close()


def _measure_flood(
    shops: tuple[ShopProcess, ShopProcess],
    target_host: namespaces.VirtualHost,
    port: int,
    name: str,
    attacker: list[str],
    seconds: float,
    seed: int,
) -> AttackResult:
    assert shops[0].process is not None
    pid = shops[0].process.pid
    baseline_edit_ms = measure_replication_delay(shops, seconds / 3)
    _run_buyers(shops[0], target_host, port, attacks.WARMUP_SECONDS, seed)
    baseline = _run_buyers(shops[0], target_host, port, seconds, seed)
    with _run_attacker(attacker) as counter_file:
        before_mb = attacks.get_memory_mb(pid)
        before = _read_count(counter_file)
        started = time.perf_counter()
        latencies = _run_buyers(shops[0], target_host, port, seconds, seed + 1)
        extra_mb = attacks.get_memory_mb(pid) - before_mb
        attack_rate = (_read_count(counter_file) - before) / (time.perf_counter() - started)
        files = attacks.count_open_files(pid)
        edit_ms = measure_replication_delay(shops, seconds / 3)
    return AttackResult(
        name,
        baseline.p99(),
        latencies.p99(),
        extra_mb,
        0.0,
        files,
        attack_rate,
        latencies.failed,
        baseline_edit_ms,
        edit_ms,
        baseline.work_p99(),
        latencies.work_p99(),
    )


@contextmanager
def _run_nginx(folder: Path, target_host: namespaces.VirtualHost, port: int) -> Iterator[bool]:
    """If `port` is the proxy port, run nginx with the example minus TLS. Yield whether the port is served."""
    command = nginx.prepare_command(folder)
    if port != PROXY_PORT or command is None:
        yield port != PROXY_PORT
        return
    config = (EXAMPLES / "coopnode.conf").read_text("utf-8").replace("snippets/", f"{EXAMPLES}/")
    config = re.sub(r"server \{\s+listen 80;.*?\n\}\n", "", config, flags=re.DOTALL)  # Remove the redirect to HTTPS.
    config = re.sub(r"\n *(listen \[::\]|ssl_)[^;]*;", "", config).replace("listen 443 ssl", f"listen {PROXY_PORT}")
    (folder / "coopnode.conf").write_text(config)
    with subprocess.Popen([*target_host.command_prefix, *command]) as proxy:
        try:
            wait_until((folder / "nginx.pid").exists, "nginx to start")
            yield True
        finally:
            proxy.terminate()


@contextmanager
def _run_attacker(command: list[str]) -> Iterator[Path]:
    """Run the attacker and yield the file to which it writes its request count."""
    counter_file = Path(command[-5]).with_suffix(f".{command[-3]}.{command[-1]}")
    with counter_file.open("wb") as out, subprocess.Popen(["nice", *command], stdout=out) as attacker:
        try:
            wait_until(lambda: _read_count(counter_file), "the flood to start")
            yield counter_file
        finally:
            attacker.kill()


def _read_count(counter_file: Path) -> int:
    return int((counter_file.read_text("ascii").splitlines() or ["0"])[-1] or 0)


def _run_buyers(
    shop: ShopProcess, target_host: namespaces.VirtualHost, port: int, seconds: float, seed: int
) -> LatencySamples:
    """Run the buyer load inside the node's namespace."""
    assert shop.process is not None
    args = map(str, (port, shop.process.pid, seconds, seed))
    command = [*target_host.command_prefix, sys.executable, "-m", "tests.faults.floods", *args]
    return LatencySamples(**json.loads(subprocess.run(command, capture_output=True, check=True).stdout))


def main() -> None:
    """Run the buyer load and print the samples as JSON. Runs inside the namespace."""
    port, pid, seconds, seed = sys.argv[1:]
    url = f"http://127.0.0.1:{port}"
    own_addresses = int(port) == PROXY_PORT
    latencies = asyncio.run(attacks.run_buyers(url, int(pid), float(seconds), int(seed), own_addresses=own_addresses))
    sys.stdout.write(json.dumps(asdict(latencies)))


if __name__ == "__main__":
    main()
