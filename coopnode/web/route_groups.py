"""All routes of a node's features, in groups that are loaded by the first request for one of their paths."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cache, partial

from aiohttp import web

from coopnode.common.features import Manifest, Module, find_owner, list_manifests
from coopnode.common.lazy_imports import lazy_imports
from coopnode.node.runtime import NodeRuntime
from coopnode.web import tunnel_server
from coopnode.web.lazy_routes import LazyRoutes
from coopnode.web.services.container import WebServices

with lazy_imports():
    from coopnode.web import verifier
    from coopnode.web.admin import routes as admin_pages
    from coopnode.web.api import (
        cart,
        catalog,
        chain_and_joining,
        circuits,
        forwarded_queries,
        governance,
        peer_messages,
        products,
        reference,
        streams,
    )
    from coopnode.web.api.admin import server as admin_api
    from coopnode.web.services import image_proxy, tile_proxy
    from coopnode.web.shop import routes as shop_pages
    from coopnode.web.shop import sitemap


def add_route_groups(
    app: web.Application, tunnel_app: web.Application, node: NodeRuntime, services: WebServices
) -> None:
    """Register the routes of the public application, and of the one behind the HTTP tunnel."""
    catalog_cache = services.cache

    @cache
    def get_catalog_routes() -> list[web.RouteDef]:
        return [*catalog.create_routes(node, catalog_cache), *products.create_routes(node, catalog_cache)]

    @cache
    def get_image_routes() -> list[web.RouteDef]:
        return list(image_proxy.create_routes(services))

    @cache
    def get_peer_routes() -> list[web.RouteDef]:
        return [*chain_and_joining.create_routes(node), *circuits.create_routes(node)]

    @cache
    def get_tunnel_only_routes() -> list[web.RouteDef]:
        return [
            chain_and_joining.create_application_route(node),
            *chain_and_joining.create_member_routes(node),
            *forwarded_queries.create_routes(node),
            *peer_messages.create_routes(node),
        ]

    def create_tunnel_routes() -> Iterator[web.RouteDef]:
        yield from get_tunnel_only_routes()
        yield from tunnel_server.select_shared_routes([*get_peer_routes(), *get_catalog_routes(), *get_image_routes()])

    def create_other_routes() -> Iterator[web.RouteDef]:
        yield from shop_pages.create_routes(node, catalog_cache, services.checkout)
        yield from cart.create_routes(node, catalog_cache, services.checkout)
        for module in (streams, governance, reference, sitemap):
            yield from module.create_routes(node, catalog_cache)
        yield from get_image_routes()
        yield from tile_proxy.create_routes(node)
        yield from verifier.create_routes()

    for group in (
        *_list_declared_groups(services),
        LazyRoutes(
            ("/coop/", "/circuit/"),
            lambda: [*get_peer_routes(), *tunnel_server.create_plaintext_rejections(get_tunnel_only_routes())],
        ),
        LazyRoutes(("/api/v1/admin/",), lambda: admin_api.create_routes(node)),
        LazyRoutes(("/api/v1/",), get_catalog_routes),
        LazyRoutes(("/admin", "/login"), lambda: admin_pages.create_routes(node, catalog_cache)),
        LazyRoutes(("/",), create_other_routes),
    ):
        app.router.register_resource(group)
    tunnel_app.router.register_resource(LazyRoutes(("/",), create_tunnel_routes))


def _list_declared_groups(services: WebServices) -> Iterator[LazyRoutes]:
    """Yield a group for each file in the manifests. Modules come first, as their paths may lie below the base's."""

    def create_routes(manifest: Manifest, file: str) -> Iterable[web.RouteDef]:
        return list(manifest.import_file(file).create_routes(services))

    def create_admin_routes(manifest: Manifest, file: str) -> Iterable[web.RouteDef]:
        from coopnode.web.admin.auth import AdminAuth

        return list(manifest.import_file(file).create_routes(AdminAuth(services.node, services.cache)))

    async def is_enabled(module: Module) -> bool:
        is_running = any(find_owner(type(service)) is module for service in services.node.services)
        return is_running or await services.node.read(lambda tx: tx.modules.is_enabled(module))

    for manifest in reversed(list_manifests()):
        condition = partial(is_enabled, manifest) if isinstance(manifest, Module) and manifest.is_opt_in else None
        for file, prefixes in manifest.routes.items():
            yield LazyRoutes(tuple(prefixes), partial(create_routes, manifest, file), condition)
        for file, prefixes in manifest.admin_routes.items():
            yield LazyRoutes(tuple(prefixes), partial(create_admin_routes, manifest, file))
