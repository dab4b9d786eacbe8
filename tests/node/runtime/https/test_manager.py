"""Obtaining and renewing certificates from Pebble, and each way in which that can fail."""

from __future__ import annotations

import asyncio
import errno
import stat
import time
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from email.utils import formatdate
from pathlib import Path
from typing import Any

import pytest
from acme import messages
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.runtime.https import manager as manager_module
from coopnode.node.runtime.https.acme_client import select_profile
from coopnode.node.runtime.https.manager import CertificateManager
from coopnode.node.runtime.https.models import CertificateState
from coopnode.node.runtime.https.store import CertificateStore
from tests.support.pebble import TERMS_URL, PebbleAuthority, create_self_signed_pem, running_pebble
from tests.support.web_harness import wait_until

MINUTE_MS = 60_000
HOUR_MS = 3_600_000


class ManagerHarness:
    """Starts certificate managers on one data directory, with a clock that the test sets."""

    def __init__(self, path: Path, **settings: Any) -> None:
        self.data_dir = DataDirectory(path)
        self.config = NodeConfig(https="auto", public_url="https://shop.test", acme_accepted_terms=TERMS_URL)
        self.now_ms = time.time_ns() // 1_000_000_000 * 1_000
        self.clock_reads = 0
        self.restart(**settings)

    def restart(self, **settings: Any) -> CertificateManager:
        self.config = replace(self.config, **settings)
        self.store = CertificateStore(self.data_dir, self.config.acme_directory_url)
        self.manager = CertificateManager(self.data_dir, self.config, Environment(now_ms=self._read_clock))
        self.manager.load()
        return self.manager

    async def get_problem(self, *, force: bool = False) -> str:
        return str((await self.manager.renew(force=force)).problem or "")

    async def run_schedule(self) -> None:
        """Run the background task until it has checked the time and finished what was due."""
        task = asyncio.create_task(self.manager.run())
        reads = self.clock_reads
        await wait_until(lambda: self.clock_reads > reads)
        async with self.manager._lock:
            task.cancel()
        await asyncio.gather(task, return_exceptions=True)

    def _read_clock(self) -> int:
        self.clock_reads += 1
        return self.now_ms


@pytest.fixture
def pebble(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[PebbleAuthority]:
    with running_pebble(tmp_path / "pebble") as authority:
        monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(authority.server_pem))
        yield authority


@pytest.fixture
async def node(tmp_path: Path, pebble: PebbleAuthority) -> AsyncIterator[ManagerHarness]:
    harness = ManagerHarness(tmp_path, **pebble.node_settings)

    async def answer_challenge(request: web.BaseRequest) -> web.Response:
        return web.Response(text=harness.manager.key_authorizations[request.url.name])

    async with RawTestServer(answer_challenge, port=pebble.http_port):
        yield harness


async def test_first_certificate_needs_trust_terms_and_a_reachable_name(
    node: ManagerHarness, pebble: PebbleAuthority, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.setenv("REQUESTS_CA_BUNDLE", str(pebble.root_pem))
        assert "is not trusted" in await node.get_problem()
    node.restart(acme_accepted_terms="https://other.example/terms")
    assert f"not accepted the certificate authority's terms of service ({TERMS_URL})" in await node.get_problem()
    node.restart(acme_accepted_terms=TERMS_URL, public_url="https://blocked.test")
    assert "does not issue certificates for blocked.test" in await node.get_problem()

    pebble.set_address("shop.test", "127.0.0.2")
    node.restart(public_url="https://shop.test", acme_accepted_terms="older terms, which the account accepted")
    problem = await node.get_problem()
    assert "could not reach this node at shop.test" in problem
    assert "DNS records" in problem
    assert (node.manager.status.state, node.manager.ssl_context) == (CertificateState.MISSING, None)

    # With a full disk, the issued certificate is kept until it can be written.
    def fail_to_write(_store: CertificateStore, _pem: bytes) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    pebble.set_address("shop.test", "127.0.0.1")
    with monkeypatch.context() as patch:
        patch.setattr(CertificateStore, "save_certificate", fail_to_write)
        assert "No space left on device. Free some disk space" in await node.get_problem()
    pebble.stop()
    assert await node.get_problem() == ""
    assert node.restart().status.state is CertificateState.VALID
    assert node.manager.key_authorizations == {}
    modes = {path.name: stat.S_IMODE(path.stat().st_mode) for path in node.data_dir.tls.rglob("*")}
    assert modes == {node.store.path.name: 0o700, "account-key.pem": 0o600, "certificate.pem": 0o600}


async def test_renewal_is_due_with_a_third_of_the_lifetime_left(node: ManagerHarness) -> None:
    first_pem = create_self_signed_pem()
    first = node.store.save_certificate(first_pem)
    (node.store.path / "account-key.pem").write_text("corrupt")
    node.restart(public_url="https://127.0.0.1")
    due_ms = first.expires_at_ms - 31 * 24 * HOUR_MS // 3
    node.now_ms = due_ms - 1
    await node.run_schedule()
    assert await node.get_problem() == ""
    assert node.store.certificate_path.read_bytes() == first_pem

    node.now_ms = due_ms
    await node.run_schedule()
    status = node.manager.status
    assert status.problem is None
    assert (status.expires_at_ms or 0) > first.expires_at_ms

    node.now_ms += 20 * 365 * 24 * HOUR_MS
    await node.run_schedule()
    assert "Correct this machine's clock" in str(node.manager.status.problem)
    assert node.manager.status.next_attempt_at_ms == node.now_ms + 5 * MINUTE_MS


async def test_unusable_certificates_are_explained_and_retries_back_off(tmp_path: Path) -> None:
    node = ManagerHarness(tmp_path, public_url="https://127.0.0.1", acme_directory_url="https://127.0.0.1:1/dir")
    pem = create_self_signed_pem()
    node.now_ms = node.store.save_certificate(pem).expires_at_ms + 1
    waits_min = []
    for _ in range(9):
        node.restart()
        await node.run_schedule()
        next_ms = node.manager.status.next_attempt_at_ms or 0
        waits_min.append((next_ms - node.now_ms) // MINUTE_MS)
        node.now_ms = next_ms - 1
        await node.run_schedule()
        assert node.restart().status.next_attempt_at_ms == next_ms
        node.now_ms = next_ms
    assert waits_min == [5, 10, 20, 40, 80, 160, 320, 360, 360]
    status = node.manager.status
    assert status.state is CertificateState.EXPIRED
    assert str(status.problem).startswith("The certificate has expired")
    assert "does not respond. Check this machine's internet connection" in str(status.problem)
    assert node.manager.ssl_context is not None

    assert node.restart(public_url="https://new.test").ssl_context is None
    assert node.manager.status.next_attempt_at_ms == node.now_ms, "the back-off was for another name"
    assert "is for 127.0.0.1, but 'public_url' is now at new.test" in await node.get_problem()

    start = pem.index(b"-----BEGIN CERTIFICATE")
    wrong_key = create_self_signed_pem()[:start] + pem[start:]
    for corrupt in (b"", pem[:-100], pem[start:], wrong_key):
        node.store.certificate_path.write_bytes(corrupt)
        (node.store.path / "retry.json").write_bytes(corrupt)
        assert node.restart(public_url="https://127.0.0.1").ssl_context is None
        assert "certificate.pem is corrupt" in await node.get_problem()


def test_unusable_certificate_never_replaces_the_stored_one(tmp_path: Path) -> None:
    store = ManagerHarness(tmp_path).store
    pem = create_self_signed_pem()
    store.save_certificate(pem)
    with pytest.raises(ValueError, match="PEM"):
        store.save_certificate(b"<html>")
    assert [path.read_bytes() for path in store.path.iterdir()] == [pem]


@pytest.mark.parametrize(
    ("status", "retry_after", "wait_ms", "advice"),
    [
        (429, "86400", 24 * HOUR_MS, "rate limit was reached: Too many certificates."),
        (429, "date", 2 * HOUR_MS, "rate limit"),
        (429, "soon", HOUR_MS, "rate limit"),
        (429, "9" * 30, 7 * 24 * HOUR_MS, "rate limit"),
        (503, "1800", HOUR_MS // 2, "HTTP 503"),
    ],
)
async def test_retry_after_holds_across_restarts(
    tmp_path: Path, status: int, retry_after: str, wait_ms: int, advice: str
) -> None:
    """Pebble has no rate limits, so this server gives the response of RFC 8555, 6.6."""
    node = ManagerHarness(tmp_path)
    requests = []

    async def refuse(request: web.BaseRequest) -> web.Response:
        requests.append(request.path)
        date = formatdate((node.now_ms + wait_ms) / 1_000, usegmt=True)
        headers = {"Retry-After": date if retry_after == "date" else retry_after}
        if status == 503:
            return web.Response(status=status, text="<html>Maintenance</html>", headers=headers)
        problem = {"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many\x1b\ncertificates"}
        return web.json_response(problem, status=status, headers=headers, content_type="application/problem+json")

    async with RawTestServer(refuse) as server:
        node.restart(acme_directory_url=str(server.make_url("/dir")))
        assert advice in await node.get_problem()
        node.now_ms += wait_ms - 1
        node.restart()
        await node.run_schedule()
        assert advice in await node.get_problem(force=True)
        assert len(requests) == 1
        node.now_ms += 1
        await node.run_schedule()
        assert len(requests) == 2


async def test_missing_extra_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(manager_module, "find_spec", lambda _: None)
    assert "pip install -r requirements/https.lock" in await ManagerHarness(tmp_path).get_problem()


def test_ip_address_uses_the_short_lived_profile_where_offered() -> None:
    """The profile names are Let's Encrypt's. Debian's Pebble offers none."""
    profiles = dict.fromkeys(("classic", "shortlived", "tlsserver"), "https://letsencrypt.org/docs/profiles")
    directory = messages.Directory.from_json({"meta": {"profiles": profiles}})
    hosts = ("shop.example", "203.0.113.7", "2001:db8::7")
    assert [select_profile(directory, host) for host in hosts] == [None, "shortlived", "shortlived"]
    assert select_profile(messages.Directory.from_json({}), "203.0.113.7") is None
