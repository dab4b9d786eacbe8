"""All routes of a node's features, in groups that are loaded by the first request for one of their paths."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import cache, partial

from aiohttp import web

from coopnode.common.features import Manifest, Module, Providers, find_owner, get_modules, list_manifests
from coopnode.node.p2p.peer_client import BACKUPS_PATH
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server import tunnel_server
from coopnode.node.server.lazy_routes import LazyRoutes
from coopnode.node.server.services.container import WebServices

ADMIN_AUTH = Providers[Callable[[NodeRuntime], object]]("admin_auth")
"""Creates what the files in `admin_routes` use to authenticate a request."""


def add_route_groups(app: web.Application, tunnel_app: web.Application, services: WebServices) -> None:
    """Register the routes of the public application, and of the one behind the HTTP tunnel."""
    node = services.node
    enabled_at_version: dict[Module, int] = {}

    @cache  # both applications share the handlers, and so their limits
    def create_routes(manifest: Manifest, file: str) -> list[web.RouteDef]:
        return list(manifest.import_file(file).create_routes(services))

    def create_admin_routes(manifest: Manifest, file: str) -> Iterable[web.RouteDef]:
        admin = ADMIN_AUTH.require("site")(node)
        return list(manifest.import_file(file).create_routes(admin))

    async def is_enabled(module: Module) -> bool:
        version = node.context.database.version
        if enabled_at_version.get(module) != version:
            is_running = any(find_owner(type(service)) is module for service in node.services)
            if not is_running and not await node.read(lambda tx: tx.modules.is_enabled(module)):
                return False
            enabled_at_version[module] = version
        return True

    def create_plaintext_peer_routes() -> list[web.RouteDef]:
        public, tunnel_only = services.get(_create_peer_routes)
        return [*public, *tunnel_server.create_plaintext_rejections(tunnel_only)]

    def create_tunnel_routes() -> list[web.RouteDef]:
        public, tunnel_only = services.get(_create_peer_routes)
        shared = (
            route
            for manifest in list_manifests()
            for file in manifest.tunnel_routes
            for route in create_routes(manifest, file)
        )
        return [*tunnel_only, *tunnel_server.select_shared_routes([*public, *shared])]

    def create_backup_routes() -> list[web.RouteDef]:  # apart, because an idle node serves these
        from coopnode.node.server.api import peer_backups

        return peer_backups.create_routes(node)

    add_group = app.router.register_resource
    add_group(LazyRoutes(("/coop/", "/circuit/"), create_plaintext_peer_routes))
    built_in = [manifest for manifest in list_manifests() if not isinstance(manifest, Module)]
    # Modules come first, as their paths may lie below the others'.
    for manifest in (*reversed([*get_modules().values()]), *built_in):
        for file, prefixes in manifest.routes.items():
            condition = None
            if isinstance(manifest, Module) and manifest.is_opt_in and file not in manifest.entry_routes:
                condition = partial(is_enabled, manifest)
            add_group(LazyRoutes(prefixes, partial(create_routes, manifest, file), condition))
        for file, prefixes in manifest.admin_routes.items():
            add_group(LazyRoutes(prefixes, partial(create_admin_routes, manifest, file)))
    tunnel_app.router.register_resource(LazyRoutes((BACKUPS_PATH,), create_backup_routes))
    tunnel_app.router.register_resource(LazyRoutes(("/",), create_tunnel_routes))


def _create_peer_routes(services: WebServices) -> tuple[list[web.RouteDef], list[web.RouteDef]]:
    """Return the routes for other nodes: those that are public, and those that need the encrypted tunnel."""
    from coopnode.node.server.api import chain_and_joining, circuits, forwarded_queries, peer_messages

    node = services.node
    return [*chain_and_joining.create_routes(node), *circuits.create_routes(node)], [
        chain_and_joining.create_application_route(node),
        *chain_and_joining.create_member_routes(node),
        *forwarded_queries.create_routes(node),
        *peer_messages.create_routes(node),
    ]
