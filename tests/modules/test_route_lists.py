"""Lists of paths that select a behavior must name real routes, because a stale entry silently matches nothing."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from coopnode.modules.hosting import service as tenant_proxy
from coopnode.modules.hub.workers.read_worker import WORKER_ROUTES
from coopnode.node.server.app import create_app
from coopnode.node.server.middleware.fair_queue import SEARCH_ROUTES
from coopnode.node.server.monitoring.request_metrics import KIND_BY_PATH_PREFIX


@pytest.fixture(scope="module")
def routes() -> set[str]:
    return {route.resource.canonical for route in create_app(Mock()).router.routes() if route.resource}


def test_worker_and_search_routes_exist(routes: set[str]) -> None:
    assert (WORKER_ROUTES | SEARCH_ROUTES) - routes == set()


def test_metric_path_prefixes_exist(routes: set[str]) -> None:
    assert set(KIND_BY_PATH_PREFIX) - {route.split("/")[1] for route in routes} == set()


@pytest.mark.parametrize("prefix", [*tenant_proxy._PEER_PATHS, *tenant_proxy._UPLOAD_PATHS])
def test_tenant_proxy_path_prefixes_exist(routes: set[str], prefix: str) -> None:
    assert any(route.startswith(prefix) for route in routes)
