"""A running shop whose owner logs in with a password."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from tests.support.admin_session import AdminSession, log_in_admin, session_token, submit_login
from tests.support.web_harness import HttpResponse, LocalCoop, RunningNode, running_node

PASSWORD = "seven brown loaves"


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("Anna's Tools")
    yield local_coop
    local_coop.close()


@pytest.fixture
async def node(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[0]) as server:
        yield server


@pytest.fixture
async def owner(node: RunningNode) -> AdminSession:
    """The owner, who has opened a login link and set a password."""
    session = await log_in_admin(node)
    assert (await submit(session, "/admin/account/password", new_password=PASSWORD)).status == 303
    return session


async def submit(session: AdminSession, path: str, /, **fields: str) -> HttpResponse:
    """Post a form as a browser does: keep a new cookie and follow a 307."""
    response = await session.post_form(path, **fields)
    session.token = session_token(response, session.node) or session.token
    return await submit(session, response.headers["Location"], **fields) if response.status == 307 else response


async def log_in(node: RunningNode, headers: dict[str, str] | None = None, **fields: str) -> HttpResponse:
    return await submit_login(node, headers, **{"username": "owner", "password": PASSWORD} | fields)
