"""Keeps the node's certificate current: loads it, renews it in the background and backs off after failures."""

from __future__ import annotations

import asyncio
import logging
import ssl
import threading
from collections.abc import Callable, Collection
from concurrent.futures import Future
from importlib.util import find_spec

from coopnode.common.config import NodeConfig, get_certificate_host
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.i18n import Message
from coopnode.node.runtime.https.certificates import NodeCertificates
from coopnode.node.runtime.https.models import CertificateError, CertificateState, CertificateStatus
from coopnode.node.runtime.https.store import CertificateStore, RetryState, ServerCertificate
from coopnode.node.state.supervision import TaskSupervisor, contain_errors, idle

log = logging.getLogger(__name__)
CHECK_INTERVAL_S = 60.0
"""How often the wall clock is checked. One long timer would not notice a suspended machine or a corrected clock."""

# Doubling from five minutes stays below Let's Encrypt's limit of five failed validations an hour.
FIRST_RETRY_MS = 5 * 60_000
MAX_RETRY_MS = 6 * 3_600_000

MAX_RETRY_AFTER_MS = 7 * 86_400_000
"""The longest Retry-After that is honored. Let's Encrypt's limits reset within a week."""


def check_acme_installed() -> None:
    """Raise CertificateError if the `https` extra is missing."""
    if find_spec("acme") is None:
        raise CertificateError(
            "Automatic HTTPS needs an optional package. Install it with `pip install -r requirements/https.lock`, then "
            "restart the node."
        )


class CertificateManager(NodeCertificates):
    """The certificate for `public_url`, if the `https` setting is "auto". Call `load`, then `start`."""

    def __init__(
        self,
        data_dir: DataDirectory,
        config: NodeConfig,
        env: Environment,
        domain: str = "",
        tasks: TaskSupervisor | None = None,
    ) -> None:
        super().__init__(data_dir, config, env, tasks=tasks or TaskSupervisor())
        self._host = domain or get_certificate_host(config)
        self._store = CertificateStore(data_dir, config.acme_directory_url, domain)
        self._domain_tasks: dict[str, asyncio.Task[None]] = {}
        self._certificate: ServerCertificate | None = None
        self._unusable_reason: Message | None = None
        """Why the stored certificate is not served."""
        self._unsaved_pem: bytes | None = None
        """An issued certificate that could not be written. Requesting another would use up the rate limit."""
        self._retry: RetryState | None = None
        self._lock = asyncio.Lock()
        self._domain_lock = asyncio.Lock()
        """Storefront domains take turns, because they share an account."""

    @staticmethod
    def fetch_terms_url(config: NodeConfig, env: Environment) -> str:
        """Ask the authority for the URL of its terms of service. Blocks. Raises CertificateError."""
        check_acme_installed()
        from coopnode.node.runtime.https import acme_client  # an optional dependency

        return acme_client.fetch_terms_url(config.acme_directory_url, env)

    @property
    def ssl_context(self) -> ssl.SSLContext | None:
        """The context for the next TLS handshake, or None without a certificate. An expired one is still served."""
        if self._certificate is None:
            return None
        if self.domains:
            self._certificate.ssl_context.sni_callback = self._select_certificate
        return self._certificate.ssl_context

    def _select_certificate(self, connection: ssl.SSLSocket | ssl.SSLObject, name: str | None, _: object) -> None:
        manager = self.domains.get((name or "").lower())
        if manager is not None and (context := manager.ssl_context) is not None:
            connection.context = context

    def set_domains(self, domains: Collection[str]) -> None:
        """Keep certificates for exactly these further domains, if this node serves HTTPS."""
        for domain in self.domains.keys() - domains:
            del self.domains[domain]
            self._domain_tasks.pop(domain).cancel()
        for domain in set(domains) - self.domains.keys() if self._host else ():
            manager = self.domains[domain] = CertificateManager(
                self._data_dir, self._config, self._env, domain, self._tasks
            )
            manager.port_problem = self.port_problem
            manager._lock = self._domain_lock
            manager.load()
            self._domain_tasks[domain] = manager.start()

    @property
    def status(self) -> CertificateStatus:
        """The current status."""
        if not self._host:
            return CertificateStatus(CertificateState.OFF)
        state = CertificateState.MISSING
        expires_at_ms = None
        consequence = self._unusable_reason
        if self._certificate is not None:
            state = CertificateState.VALID
            expires_at_ms = self._certificate.expires_at_ms
            if self._env.now_ms() > expires_at_ms:
                state = CertificateState.EXPIRED
                consequence = Message("The certificate has expired, so browsers and peers refuse to connect.")
        problem = self.port_problem or (None if self._retry is None else self._retry.problem)
        if problem is not None and consequence is not None:
            problem = _join(consequence, problem)
        next_attempt_at_ms = None if self.port_problem else max(self._get_due_ms(), self._env.now_ms())
        return CertificateStatus(state, self._host, expires_at_ms, next_attempt_at_ms, problem)

    def load(self) -> None:
        """Read the stored certificate and back-off state. An unusable certificate is logged and later replaced."""
        if not self._host:
            return
        retry = self._store.load_retry_state()
        latest_ms = self._env.now_ms() + MAX_RETRY_AFTER_MS  # a later time was written while the clock was wrong
        if retry is not None and retry.host == self._host and retry.retry_at_ms <= latest_ms:
            self._retry = retry
        try:
            certificate = self._store.load_certificate()
        except (OSError, ValueError):
            path = self._store.certificate_path
            self._unusable_reason = Message("The certificate in {path} is corrupt or unreadable.", path=path)
        else:
            if certificate is None or self._host in certificate.hosts:
                self._certificate = certificate
                return
            self._unusable_reason = Message(
                "The stored certificate is for {old}, but 'public_url' is now at {new}.",
                old=", ".join(certificate.hosts),
                new=self._host,
            )
        log.warning("%s The node will request a new one.", self._unusable_reason)

    async def run(self) -> None:
        """Request a certificate whenever one is due, until canceled. Returns at once if HTTPS is off."""
        while self._host:
            async with self._lock:
                if self._env.now_ms() >= self._get_due_ms():
                    with contain_errors():
                        await self._attempt()
            await idle(CHECK_INTERVAL_S)

    async def renew(self, *, force: bool) -> CertificateStatus:
        """Skip the back-off and request a certificate now if one is needed, or with `force` in any case.

        A wait that the authority asked for is never skipped. Failures are reported in the returned status.
        """
        joins_attempt = self._lock.locked()
        async with self._lock:
            now_ms = self._env.now_ms()
            is_needed = self._certificate is None or now_ms >= self._certificate.renew_at_ms
            is_allowed = self._retry is None or now_ms >= self._retry.not_before_ms
            if self._host and not joins_attempt and is_allowed and (force or is_needed):
                await self._attempt()
        return self.status

    def _get_due_ms(self) -> int:
        if self._retry is not None:
            return self._retry.retry_at_ms
        return 0 if self._certificate is None else self._certificate.renew_at_ms

    async def _attempt(self) -> None:
        if self.port_problem is not None:
            return
        # The request is made in any case, since the operator may have forwarded the ports by hand.
        router_problem = None if self.get_router_problem is None else await self.get_router_problem()
        try:
            self._certificate = await _run_in_daemon_thread(self._obtain)
            self._unusable_reason = None
            if self._env.now_ms() >= self._certificate.renew_at_ms:  # without a back-off this would loop
                raise CertificateError("The new certificate is already due for renewal. Correct this machine's clock.")
        except CertificateError as error:
            self._retry = self._get_next_retry(error, router_problem)
            log.warning("Could not obtain a certificate for %s: %s", self._host, self.status.problem)
        else:
            self._retry = None
            log.info("Obtained a certificate for %s", self._host)
        try:
            await asyncio.to_thread(self._store.save_retry_state, self._retry)
        except OSError as error:
            log.warning("Could not write to %s: %s", self._store.path, error.strerror)

    def _obtain(self) -> ServerCertificate:
        """Request and store a certificate. Blocks. Raises CertificateError."""
        check_acme_installed()
        from coopnode.node.runtime.https.acme_client import request_certificate

        try:
            pem = self._unsaved_pem = self._unsaved_pem or request_certificate(
                self._config, self._host, self._store.load_or_create_account_key(), self.key_authorizations, self._env
            )
            certificate = self._store.save_certificate(pem)
        except OSError as error:
            raise CertificateError(
                "Cannot write to {path}: {reason}. Free some disk space or correct the permissions, then run "
                "`coopnode https renew`.",
                path=self._store.path,
                reason=error.strerror,
            ) from error
        except CertificateError:
            raise
        except Exception as error:  # the X.509 parser raises more than ValueError
            self._unsaved_pem = None
            raise CertificateError(
                "The certificate authority sent an unusable certificate. Check 'acme_directory_url' in the settings."
            ) from error
        self._unsaved_pem = None
        return certificate

    def _get_next_retry(self, error: CertificateError, router_problem: Message | None) -> RetryState:
        previous_count = 0 if self._retry is None else self._retry.failure_count
        now_ms = self._env.now_ms()
        not_before_ms = now_ms + min(error.retry_after_ms, MAX_RETRY_AFTER_MS) if error.retry_after_ms else 0
        retry_at_ms = max(now_ms + min(FIRST_RETRY_MS << previous_count, MAX_RETRY_MS), not_before_ms)
        problem = error.message if router_problem is None else _join(error.message, router_problem)
        return RetryState(self._host, previous_count + 1, problem, retry_at_ms, not_before_ms)


def _join(first: Message, second: Message) -> Message:
    return Message("{first} {second}", first=first, second=second)


async def _run_in_daemon_thread(function: Callable[[], ServerCertificate]) -> ServerCertificate:
    """Like `asyncio.to_thread`, but a restart does not wait for the thread, which a slow authority can hold up."""
    future: Future[ServerCertificate] = Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(function())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, name="acme", daemon=True).start()
    return await asyncio.wrap_future(future)
