"""Log in to the admin pages and submit their forms without a browser."""

from __future__ import annotations

import re
from dataclasses import dataclass

from coopnode.common.permissions import Role
from coopnode.common.session_cookies import get_session_cookie_name
from coopnode.shop.users import admin_sessions
from coopnode.shop.users.rpc_schemas import AddUser
from coopnode.shop.users.tables.users import UserTable
from tests.support.rpc import rpc
from tests.support.web_harness import HttpResponse, RunningNode

USER_AGENT = "Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0"


@dataclass
class AdminSession:
    """A logged-in browser. It has no cookie jar, so each test shows exactly what is sent."""

    node: RunningNode
    token: str
    form: str

    @property
    def cookie(self) -> str:
        return f"{session_cookie_name(self.node)}={self.token}"

    async def get(self, path: str) -> HttpResponse:
        return await self.node.get(path, headers={"Cookie": self.cookie})

    async def post_form(self, path: str, headers: dict[str, str] | None = None, /, **fields: str) -> HttpResponse:
        origin = {"Origin": self.node.url, "Sec-Fetch-Site": "same-origin", "Cookie": self.cookie}
        return await self.node.request(
            "POST", path, data={"form": self.form, **fields}, headers=origin | (headers or {})
        )


def session_cookie_name(node: RunningNode) -> str:
    return get_session_cookie_name(node.node.context.member_id)


async def new_login_token(node: RunningNode) -> str:
    return await node.node.write(admin_sessions.create_login_token, node.node.context.env)


async def submit_login(node: RunningNode, headers: dict[str, str] | None = None, **fields: str) -> HttpResponse:
    request_headers = {"Origin": node.url, "User-Agent": USER_AGENT} | (headers or {})
    return await node.request("POST", "/login", data=fields, headers=request_headers)


def session_token(response: HttpResponse, node: RunningNode) -> str:
    match = re.match(f"{session_cookie_name(node)}=([0-9a-f]+);", response.headers.get("Set-Cookie", ""))
    return "" if match is None else match[1]


async def log_in_admin(node: RunningNode) -> AdminSession:
    token = session_token(await submit_login(node, token=await new_login_token(node)), node)
    return AdminSession(node, token, admin_sessions.get_csrf_token(token))


async def start_session(node: RunningNode, username: str, *, is_fresh: bool = False) -> AdminSession:
    env = node.node.context.env
    token = await node.node.write(
        lambda tx: admin_sessions.create_session(tx, env, "test", tx.table(UserTable).find(username), is_fresh=is_fresh)
    )
    return AdminSession(node, token, admin_sessions.get_csrf_token(token))


def is_denied(response: HttpResponse) -> bool:
    return response.status == 403 and "You do not have permission" in response.text


def is_confirmation(response: HttpResponse) -> bool:
    return response.status == 401 and "Confirm that it is you" in response.text


async def log_in_as(node: RunningNode, role: Role) -> AdminSession:
    await node.perform(rpc(AddUser), username=f"a-{role}", role=role, can_vote=role is Role.OWNER)
    env = node.node.context.env
    token = await node.node.write(
        lambda tx: admin_sessions.create_session(tx, env, "test", tx.table(UserTable).find(f"a-{role}"), is_fresh=True)
    )
    return AdminSession(node, token, admin_sessions.get_csrf_token(token))
