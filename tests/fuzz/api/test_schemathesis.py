from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.web.api.endpoints import ENDPOINTS
from tests.fuzz.api.runner import EXCLUDED_OPERATIONS, run_schemathesis


@pytest.mark.slow
async def test_api_conforms_to_openapi_schema(tmp_path: Path) -> None:
    code, report = await run_schemathesis(tmp_path, "--max-examples", "5")
    assert code == 0, report
    total = len(ENDPOINTS) - 1  # Schemathesis excludes the operation that serves the schema
    assert f"{total - len(EXCLUDED_OPERATIONS)} selected / {total} total" in report
