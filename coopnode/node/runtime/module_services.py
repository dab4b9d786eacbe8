"""The long-lived parts of modules: their background tasks, processes and middleware."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import ClassVar, Generic, TypeVar

from aiohttp import web
from aiohttp.typedefs import Handler

from coopnode.common.data_dir import DataDirectory
from coopnode.common.features import Module, Providers, get_modules
from coopnode.node.catalog.listing_views import ExternalListing, ListingView
from coopnode.node.state.host import NodeHost
from coopnode.node.storage import StorageError, Transaction

NodeT_co = TypeVar("NodeT_co", bound=NodeHost, covariant=True)
"""What a service needs of its node: `NodeHost`, or the whole `NodeRuntime`."""


class ModuleService(Generic[NodeT_co]):
    """Created once per node, on first use or when its module is active. All methods run on the event loop."""

    position: ClassVar[int] = 0
    """Services see a request by ascending position. Those with a positive one come after the response cache."""

    def __init__(self, node: NodeT_co) -> None:
        self.node = node

    def start(self) -> None:
        """Start the background work, once the node is running."""

    async def stop(self) -> None:
        """Stop it, while the database is still open."""

    async def handle(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Act as middleware of the public site."""
        return await handler(request)

    async def list_domains(self) -> Mapping[str, DataDirectory]:
        """Return the further domains that it serves, each with the data directory of the member that it belongs to."""
        return {}

    async def find_external_listing(self, member_id: bytes, sku: str) -> ListingView | None:
        """Return a listing from outside the co-op that it shows to buyers, who can therefore report it."""
        return None

    async def search_external_listings(self, text: str) -> list[ExternalListing]:
        """Return a few listings from outside the co-op for a search text, or none if that would take long."""
        return []

    def list_hosted_members(self) -> Mapping[bytes, DataDirectory]:
        """Return the other members whose data is on this machine. Unlike the rest, it runs on a worker thread."""
        return {}


ServiceT = TypeVar("ServiceT", bound=ModuleService[NodeHost])
SERVICES = Providers[type[ModuleService[NodeHost]]]("service")
"""A module's background tasks, processes and middleware. By the name of the module."""


class ModuleServices:
    """The services of one node. Iterating yields those that exist, by position."""

    def __init__(self, node: NodeHost) -> None:
        self._node = node
        self._services: list[ModuleService[NodeHost]] = []
        self._unused = [get_modules()[name] for name in SERVICES.list_names()]
        self._checked_version: int | None = None
        self._is_running = False

    def __iter__(self) -> Iterator[ModuleService[NodeHost]]:
        return iter(self._services)

    def get(self, service_type: type[ServiceT]) -> ServiceT:
        """Return the node's service of this type, creating it if necessary."""
        service = next((service for service in self._services if isinstance(service, service_type)), None)
        if service is None:
            service = service_type(self._node)
            self._services = sorted([*self._services, service], key=lambda service: service.position)
            if self._is_running:
                service.start()
        return service

    async def update(self) -> None:
        """Create the services of the modules that have become active. Free unless the database has changed."""
        version = self._node.context.database.version
        if version == self._checked_version:
            return
        with suppress(StorageError):  # reported by whatever needs the database
            for module in await self._node.read(self._list_due):
                if module.parameter_prefix:
                    await self._enable(module)
                if service_type := SERVICES.find(module.name):
                    self.get(service_type)
                self._unused = [other for other in self._unused if other is not module]
            self._checked_version = version

    def _list_due(self, tx: Transaction) -> list[Module]:
        context = self._node.context
        is_first = self._checked_version is None
        return [
            module
            for module in self._unused
            if tx.modules.is_active(module)
            or (is_first and module.is_configured(context.config, context.data_dir))
            or (module.parameter_prefix and self._is_voted(module) and not tx.modules.was_enabled(module))
        ]

    async def _enable(self, module: Module) -> None:
        with suppress(StorageError):  # a node with a full disk still starts
            await self._node.write(lambda tx: tx.modules.enable(module))

    def _is_voted(self, module: Module) -> bool:
        coop = self._node.context.coop
        policy = {} if coop is None else coop.state.policy
        return any(value for name, value in policy.items() if name.startswith(module.parameter_prefix))

    async def start(self) -> None:
        """Enable the modules that the settings call for, and start all services."""
        context = self._node.context
        for module in get_modules().values():
            if module.is_configured(context.config, context.data_dir):
                await self._enable(module)
        await self.update()
        self._is_running = True
        for service in self:
            service.start()

    async def stop(self) -> None:
        """Stop all services."""
        self._is_running = False
        for service in self:
            await service.stop()
