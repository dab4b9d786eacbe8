"""Has the router forward the HTTP and HTTPS ports, if the operator allows port mapping."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable
from functools import partial
from ipaddress import IPv4Address
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from coopnode.common.config import HTTPS_AUTO
from coopnode.common.i18n import Message
from coopnode.node.p2p.reachability.service import has_public_address
from coopnode.node.state.context import NodeContext
from coopnode.node.state.supervision import cancel_tasks, idle

if TYPE_CHECKING:
    from coopnode.node.p2p.reachability.port_mapper import PortMapper


CHALLENGE_PORT = 80
"""An authority always validates HTTP-01 challenges on port 80 (RFC 8555, 8.3)."""
DEFAULT_HTTPS_PORT = 443


class RouterPorts:
    """The mappings of port 80 and of the port in `public_url`. There are none unless both settings are on.

    *on_address* receives the router's public address each time that the router confirms a mapping.
    """

    def __init__(self, context: NodeContext, on_address: Callable[[IPv4Address], None]) -> None:
        self._on_address = on_address
        self._supervisor = context.tasks
        config = context.config
        self._mappers: list[PortMapper] = []
        self._tasks: list[asyncio.Task[None]] = []
        if config.https == HTTPS_AUTO and config.port_mapping == "on" and not has_public_address(socket.AF_INET):
            from coopnode.node.p2p.reachability.port_mapper import create_mapper

            public_port = urlsplit(config.public_url).port or DEFAULT_HTTPS_PORT
            self._mappers = [
                create_mapper(context, port, external_port)
                for port, external_port in ((config.http_port, CHALLENGE_PORT), (config.https_port, public_port))
            ]
        self._first_requests: list[asyncio.Task[float]] = []

    def start(self) -> None:
        """Request the mappings and keep them current in the background."""
        self._first_requests = [asyncio.create_task(mapper.refresh(), name="router-port") for mapper in self._mappers]
        self._tasks = [
            self._supervisor.start("router ports", partial(self._keep_mapped, mapper, first_request))
            for mapper, first_request in zip(self._mappers, self._first_requests, strict=True)
        ]

    async def get_problem(self) -> Message | None:
        """Wait for the router's first answers, and return why a port is not mapped, if one is not."""
        if self._first_requests:
            await asyncio.wait(self._first_requests)
        return next((mapper.problem for mapper in self._mappers if mapper.problem is not None), None)

    async def stop(self, *, keep_mappings: bool) -> None:
        """Stop renewing. With `keep_mappings`, buyers can still connect while the node restarts."""
        tasks = [*self._first_requests, *self._tasks]
        await cancel_tasks(*tasks)
        if not keep_mappings:
            await asyncio.gather(*(mapper.close() for mapper in self._mappers))

    async def _keep_mapped(self, mapper: PortMapper, first_request: asyncio.Task[float]) -> None:
        has_failed = first_request.done() and first_request.exception() is not None
        delay_s = await (mapper.refresh() if has_failed else first_request)
        while True:
            if mapper.mapping is not None:
                self._on_address(mapper.mapping.external_address)
            await idle(delay_s)
            delay_s = await mapper.refresh()
