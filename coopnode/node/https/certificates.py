"""What the node needs of its certificates. The `https` module obtains them."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Awaitable, Callable, Collection

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.features import Providers
from coopnode.common.i18n import Message
from coopnode.core.supervision import TaskSupervisor
from coopnode.node.https.models import CertificateState, CertificateStatus

MAX_ATTEMPT_S = 3600.0
"""How long a request may take, including the wait for other domains, before it is reported as stalled."""


class NodeCertificates:
    """The certificates of a node that does not serve HTTPS itself: none. Call `load`, then `start`."""

    def __init__(self, data_dir: DataDirectory, config: NodeConfig, env: Environment, *, tasks: TaskSupervisor) -> None:
        self.domains: dict[str, NodeCertificates] = {}
        """The managers of the certificates for storefront domains."""
        self.key_authorizations: dict[str, str] = {}
        """The response to each pending HTTP-01 challenge, by token."""
        self.port_problem: Message | None = None
        """Why the HTTP or HTTPS port could not be opened. No certificate is requested while this is set."""
        self.get_router_problem: Callable[[], Awaitable[Message | None]] | None = None
        """Waits until the router has been asked to forward the ports, and returns why it does not."""
        self._data_dir, self._config, self._env = data_dir, config, env
        self._tasks = tasks

    @staticmethod
    def fetch_terms_url(config: NodeConfig, env: Environment) -> str:
        """Return the URL of the authority's terms of service, or "". Blocks. Raises CertificateError."""
        return ""

    @property
    def ssl_context(self) -> ssl.SSLContext | None:
        """The context for the next TLS handshake, or None without a certificate."""
        return None

    @property
    def status(self) -> CertificateStatus:
        """The current status."""
        return CertificateStatus(CertificateState.OFF)

    def set_domains(self, domains: Collection[str]) -> None:
        """Keep certificates for exactly these further domains."""

    def find_key_authorization(self, token: str) -> str | None:
        """Return the response to a pending HTTP-01 challenge for any of the node's names."""
        responses = (manager.key_authorizations.get(token) for manager in (self, *self.domains.values()))
        return next(filter(None, responses), None)

    def load(self) -> None:
        """Read the stored certificate."""

    def start(self) -> asyncio.Task[None]:
        """Call `run` in a supervised task, which the caller cancels."""
        return self._tasks.start("certificates", self.run, max_round_s=MAX_ATTEMPT_S)

    async def run(self) -> None:
        """Request a certificate whenever one is due."""

    async def renew(self, *, force: bool) -> CertificateStatus:
        """Request a certificate now if one is needed, or with `force` in any case."""
        return self.status


CERTIFICATES = Providers[type[NodeCertificates]]("certificates")
