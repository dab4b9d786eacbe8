from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.modules.admin_api.endpoints import ADMIN_ENDPOINTS
from coopnode.node.server.api.endpoints import list_endpoints
from tests.fuzz.api.runner import EXCLUDED_OPERATIONS, fuzz_admin_api, run_schemathesis

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


async def test_api_conforms_to_openapi_schema(tmp_path: Path) -> None:
    code, report = await run_schemathesis(tmp_path, "--max-examples", "5")
    assert code == 0, report
    public = len(list_endpoints()) - 1  # Schemathesis excludes the operation that serves the schema
    assert f"{public - len(EXCLUDED_OPERATIONS)} selected / {public + len(ADMIN_ENDPOINTS)} total" in report


async def test_admin_api_conforms_to_openapi_schema(tmp_path: Path) -> None:
    """A sample; `make fuzz-api` also covers the operations on a single order."""
    options = ("--phases", "fuzzing", "--max-examples", "3", "--exclude-path-regex", "/orders/")
    code, report = await fuzz_admin_api(tmp_path, *options)
    assert code == 0, report
    assert f"{sum('/orders/' not in endpoint.path for endpoint in ADMIN_ENDPOINTS)} selected" in report
