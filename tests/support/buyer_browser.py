"""A simulated buyer with a cookie jar that honors paths, and the emails that a node would send."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from email.message import EmailMessage
from http.cookies import SimpleCookie
from typing import Any
from urllib.parse import urlsplit

from coopnode.shop.notifications.channels import EmailChannel
from tests.support.email_text import get_text
from tests.support.guest_browser import GuestBrowser, hidden_fields
from tests.support.notifications import take_due_emails
from tests.support.web_harness import HttpResponse, RunningNode

SHOP_EMAIL = "shop@mill.example"


def enable_email(shop: RunningNode) -> None:
    """Configure a mail server. Nothing connects to it; `take_emails` empties the queue."""
    context = shop.node.context
    context.config = replace(context.config, smtp_server="127.0.0.1:1", email=SHOP_EMAIL)


async def take_emails(shop: RunningNode) -> list[EmailMessage]:
    """Return the emails to buyers that are due, and mark them as sent."""
    due = await shop.node.write(take_due_emails, shop.node.context, shop.url)
    return [EmailChannel(shop.node.context).build_email(email) for email in due if email.recipient is not None]


def find_path(email: EmailMessage, prefix: str) -> str:
    """Return the path of the one link in an email that starts with *prefix*."""
    (path,) = re.findall(rf"https?://[^/\s]+({prefix}\S+)", get_text(email))
    return str(path)


class BuyerBrowser(GuestBrowser):
    """Sends each cookie only to its path, as a real browser does."""

    def __init__(self, shop: RunningNode) -> None:
        super().__init__(shop)
        self.jar: dict[tuple[str, str], str] = {}
        """Values by name and path."""

    async def get(self, path: str) -> HttpResponse:
        return await self._request("GET", path, None, {})

    async def post(self, path: str, fields: Any, **headers: str) -> HttpResponse:
        return await self._request("POST", path, fields, headers)

    async def request_link(self, email: str, next_path: str = "") -> str:
        """Ask for a sign-in link and return its path."""
        await self.post("/account/sign-in", {"email": email, "next": next_path})
        (message,) = [message for message in await take_emails(self.shop) if "/sign-in/" in get_text(message)]
        return find_path(message, "/account/sign-in/")

    async def sign_in(self, email: str) -> None:
        assert (await self.post(await self.request_link(email), {})).status == 303

    async def submit(self, path: str, **fields: str) -> HttpResponse:
        """Post an account form with the session's CSRF token."""
        return await self.post(path, {"form": hidden_fields(await self.page("/account/lists"))["form"], **fields})

    async def is_signed_in(self) -> bool:
        return (await self.get("/account/settings")).status == 200

    async def _request(self, method: str, path: str, fields: Any, headers: Mapping[str, str]) -> HttpResponse:
        cookies = [
            f"{name}={value}" for (name, scope), value in self.jar.items() if urlsplit(path).path.startswith(scope)
        ]
        response = await self.shop.request(method, path, data=fields, headers={"Cookie": "; ".join(cookies), **headers})
        for header in response.headers.getall("Set-Cookie", ()):
            for name, cookie in SimpleCookie(header).items():
                self.jar[name, cookie["path"]] = "" if cookie["max-age"] == "0" else cookie.value
        return response
