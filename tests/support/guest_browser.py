"""A simulated guest browser without JavaScript or an account."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from coopnode.shop.cart import models as cart_models
from coopnode.shop.cart.models import ShoppingCart
from coopnode.shop.site.rendering import get_cart_cookie_name
from tests.support.html_pages import HtmlPage, parse_page
from tests.support.web_harness import HttpResponse, RunningNode

CUSTOMER = {
    "name": "Gil Guest",
    "phone": "041 000 00 00",
    "shipping_street": "Mill Lane 9",
    "shipping_postcode": "6000",
    "shipping_city": "Valley",
    "shipping_country": "CH",
}
CartLine = tuple[str, str, int | str]
"""(member, sku, quantity)"""


class GuestBrowser:
    """Stores the cart cookie and submits forms."""

    def __init__(self, shop: RunningNode) -> None:
        self.shop = shop
        self.cart_cookie = ""
        self.cookies: dict[str, str] = {}
        """Cookies other than the cart."""
        self._cookie_name = get_cart_cookie_name(shop.node.context.member_id)

    @property
    def cart(self) -> ShoppingCart:
        """The decoded cart."""
        return cart_models.decode_cart(self.cart_cookie)

    async def get(self, path: str) -> HttpResponse:
        response = await self.shop.get(path, headers=self._headers())
        self._save_campaign(response)
        return response

    async def page(self, path: str) -> HtmlPage:
        return parse_page(await self.get(path))

    async def post(self, path: str, fields: Any, **headers: str) -> HttpResponse:
        response = await self.shop.request("POST", path, data=fields, headers={**self._headers(), **headers})
        self._save_campaign(response)
        cookies = "\n".join(response.headers.getall("Set-Cookie", ()))
        if match := re.search(rf"{self._cookie_name}=([^;]*); (.*)", cookies):
            self.cart_cookie = match[1].strip('"')
            for part in ("Path=/cart", "HttpOnly", "SameSite=Lax"):
                assert part in match[2]
        return response

    async def add_to_cart(self, *lines: CartLine) -> HttpResponse:
        return await self.post("/cart", [("add", f"{member}:{quantity}:{sku}") for member, sku, quantity in lines])

    async def check_out(self, **customer: str) -> HttpResponse:
        """Submit the checkout form, by default as Gil Guest."""
        return await self.post("/cart/checkout", hidden_fields(await self.page("/cart/checkout")) | CUSTOMER | customer)

    async def buy(self, *lines: CartLine) -> str:
        """Add items, check out and return the path of the order page."""
        await self.add_to_cart(*lines)
        response = await self.check_out()
        assert response.status == 303, response.text
        return str(response.headers["Location"]).partition("?")[0]

    def _save_campaign(self, response: HttpResponse) -> None:
        for cookie in response.headers.getall("Set-Cookie", ()):
            if match := re.match(rf"({self._cookie_name}_campaign)=(\w*)", cookie):
                self.cookies[match[1]] = match[2]

    def _headers(self) -> Mapping[str, str]:
        cookies = {**({self._cookie_name: self.cart_cookie} if self.cart_cookie else {}), **self.cookies}
        return {"Cookie": "; ".join(f"{name}={value}" for name, value in cookies.items())} if cookies else {}


def hidden_fields(page: HtmlPage) -> dict[str, str]:
    """Return the hidden form fields of a page."""
    return {
        str(attributes["name"]): str(attributes["value"])
        for attributes in input_elements(page)
        if attributes.get("type") == "hidden"
    }


def input_elements(page: HtmlPage) -> Iterable[Mapping[str, str | None]]:
    """Return the attributes of each input element."""
    return [attributes for tag, attributes in page.tags if tag == "input"]


async def member_ids(shop: RunningNode) -> dict[str, str]:
    """Return member IDs by name."""
    body = await shop.json("/api/v1/members")
    return {member["name"]: member["member"] for member in body["members"]}
