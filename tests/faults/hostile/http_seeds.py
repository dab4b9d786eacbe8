"""Valid requests for every route of a node, found by browsing it as a guest, a buyer and a self-registered company.

A route that no link or form leads to still gets a request, built from its pattern.
"""

from __future__ import annotations

import io
import json
import re
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from dataclasses import replace
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, unquote, urlencode, urljoin, urlsplit

from lxml import html
from PIL import Image

from coopnode.common.features import get_modules
from coopnode.common.schemas import get_query_schemas
from coopnode.common.session_cookies import get_buyer_cookie_name
from coopnode.modules.partners.rpc_schemas import AddPartner
from coopnode.modules.storefronts.rpc_schemas import SetStorefront
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.node.server.api.endpoints import list_endpoints
from coopnode.node.server.app import create_app
from coopnode.node.storage import Transaction
from coopnode.node.storage.image_store import ImageStore
from coopnode.shop.buyers import sign_in
from tests.faults.hostile.honest_node import HonestNode
from tests.faults.hostile.http_mutations import FORM, JSON, MULTIPART, XML, Fields, HttpInput
from tests.modules.partners.partnership import Partnership, get_id
from tests.support import cxml
from tests.support.buyer_browser import BuyerBrowser
from tests.support.companies import create_company, get_user
from tests.support.rpc import rpc
from tests.support.shop_setup import priced
from tests.support.web_harness import LocalCoop, running_node

DESTRUCTIVE_ROUTE = re.compile(
    "sign-out|delete|erase|remove|leave|close|forget|/end|/language|company/(users|settings/)"
)
"""These can end the session or the data that other requests need."""
_FIELD_VALUES = {
    "email": "gil@corp.example",
    "country": "DE",
    "postcode": "10115",
    "currency": "EUR",
    "iban": "DE02120300000000202051",
    "return_url|allowed": cxml.RETURN_URL,
    "secret|pass": cxml.SECRET,
    "near|^start |^end ": "52.5, 13.4",
    "table": "planks = 20\ncost = planks * 9",
    "vat|peppol|url|region|bic|metrics|phone|budget": "",
    " date$": "2031-05-01",
    " number$|limit|^max_|quantity": "2",
    "^text |^q ": "flour 2",
    "": "Gil",
}
"""What to enter in an empty field, by the first pattern that its name and type match."""


@asynccontextmanager
async def run_partner(honest: HonestNode, directory: Path) -> AsyncIterator[None]:
    """Run a second co-op that sells flour, and have both vote for a partnership."""
    with closing(LocalCoop(directory, honest.coop.clock)) as coop:
        async with running_node(coop.create("Farm", coop="South")[0]) as farm:
            Image.new("RGB", (60, 60)).save(photo := io.BytesIO(), "PNG")
            digest = ImageStore(farm.node.context.data_dir.images).add_own_image(photo.getvalue())
            await farm.publish(priced("spelt", "Spelt flour", 300, images=[digest]))
            pair = Partnership(honest.http, farm, honest.coop.clock)
            for voter, other in ((farm, honest.http), (honest.http, farm)):
                await pair.vote(voter, AddPartner(get_id(other), (other.url,), "2m"))
            assert await pair.get_status() == "active"
            yield


class SiteCrawler:
    """Collects valid requests. Each call of `collect` works with new buyers, orders and rooms."""

    def __init__(self, honest: HonestNode) -> None:
        self._honest = honest
        self._member = honest.node.context.member_id.hex()
        self._round = 0
        self.routes = {
            (route.method, route.resource.canonical): route.resource.get_info().get("pattern")
            or re.compile(re.escape(route.resource.canonical))
            for route in create_app(honest.node).router.routes()
            if route.resource is not None and route.method != "HEAD"
        }
        self._seeds: dict[object, HttpInput] = {}
        self._params = {"member": self._member, "sku": "flour", "storefront": "corner", "hash": "0" * 64}

    async def collect(self) -> list[HttpInput]:
        """Return at least one request for each route."""
        honest = self._honest
        self._seeds = {}
        self._round = self._round + 1
        profile = {"name": "The Mill", "country": "DE", "place": {"lat_e7": 525_000_000, "lon_e7": 134_000_000}}
        await honest.http.perform(rpc(SetProfile), profile=profile)
        await honest.http.perform(rpc(SetStorefront), name="Corner")
        await honest.publish_product("flour", "Wheat flour 1 kg", brand="Mill", tax_bp=0)
        await self._browse(
            BuyerBrowser(honest.http),
            "/",
            "/?q=flour",
            "/list",
            "/goal",
            f"/buy/{self._member}.ZmxvdXI:2",
            "/login",
            "/join",
            "/shop/corner",
            "/theme/123456.css",
        )
        for role in ("company", "buyer"):
            browser = BuyerBrowser(honest.http)
            cookie = get_buyer_cookie_name(honest.node.context.member_id)
            browser.jar[cookie, "/"] = await honest.node.write(self._sign_in, role)
            await self._browse(browser, "/account", "/account/company", "/partners?q=flour", role=role)
        await self._add_machine_requests()
        seeds = list(self._seeds.values())
        for method, route in sorted(self.routes.keys() - {(seed.method, seed.route) for seed in seeds}):
            seeds.append(self._build_default(method, route))
        return seeds

    def _sign_in(self, tx: Transaction, role: str) -> str:
        for name in ("punchout", "partners", "food_hubs"):
            tx.modules.enable(get_modules()[name])
        context = self._honest.node.context
        email = f"{role}@round{self._round}.example"
        if role == "company":
            create_company(tx, context, email)
        return sign_in.start_session(tx, context, get_user(tx, context, email))

    async def _browse(self, browser: BuyerBrowser, *paths: str, role: str = "") -> None:
        """Follow one link and submit one form of each shape, with a product in the cart."""
        await browser.add_to_cart((self._member, "flour", 1))
        jar = dict(browser.jar)
        cookies = tuple((name, text) for (name, _), text in jar.items())
        queue = deque((path, HttpInput("GET", "")) for path in (*paths, "/cart", "/cart/checkout", "/quick-order"))
        while queue:
            target, draft = queue.popleft()
            seed = self._resolve(target, replace(draft, cookies=cookies))
            if seed is None:
                continue
            names = frozenset(text if name in ("action", "tab") else name for name, text in (*seed.query, *seed.fields))
            is_personal = seed.route.startswith(("/account", "/cart/checkout", "/quick-order"))
            key = (seed.method, seed.route, names, seed.content_type, role * is_personal)
            if seed.method == "GET":  # otherwise each combination of filters would count
                key = ("GET", seed.route, names - self._list_query_names(seed.route), "", key[-1])
            if (
                self._seeds.setdefault(key, seed) is not seed
                or (seed.method == "POST" and DESTRUCTIVE_ROUTE.search(seed.route))
                or seed.route.startswith(("/api/", "/language"))
                or names & {"close", "cancel", "end", "delete"} - {name for name, _ in seed.fields}
            ):
                continue
            if (role, seed.route) == ("buyer", "/account/company/register"):
                continue
            browser.jar = dict(jar)
            response = await (
                browser.get(target)
                if seed.method == "GET"
                else browser.post(target, seed.encode_body(), **{"Content-Type": seed.content_type})
            )
            if "Location" in response.headers:
                queue.append((response.headers["Location"].partition("#")[0], HttpInput("GET", "")))
            elif "html" in response.headers.get("Content-Type", ""):
                page = html.fromstring(response.text)
                queue += [
                    (urljoin(target, link).partition("#")[0], HttpInput("GET", "")) for link in page.xpath("//@href")
                ]
                queue += [request for form in page.forms for request in self._fill_form(form, target)]

    def _list_query_names(self, route: str) -> set[str]:
        queries = (seed.query for seed in self._seeds.values() if (seed.method, seed.route) == ("GET", route))
        return {text if name == "tab" else name for query in queries for name, text in query}

    def _fill_form(self, form: Any, page_path: str) -> list[tuple[str, HttpInput]]:
        """Return the target and the request for each of a form's buttons, with and without its upload."""
        fields = []
        files = []
        requests = []
        for control in form.xpath(".//input[@name] | .//textarea[@name] | .//select[@name]"):
            name = control.name
            kind = control.get("type")
            text = control.get("value", "") if control.tag == "input" else control.value
            if control.tag == "select" and "required" in control.attrib and "country" not in name:
                text = text or control.value_options[-1]
            if kind == "file":
                files.append((name, b"sku;quantity\nflour;2\n"))
            elif name in ("identity", "secret"):
                fields.append((name, f"{cxml.IDENTITY}{self._round}" if name == "identity" else cxml.SECRET))
            elif kind != "radio" or name not in dict(fields):
                default = next(
                    value for pattern, value in _FIELD_VALUES.items() if re.search(pattern, f"{name} {kind}")
                )
                is_free = kind not in ("hidden", "radio") and (
                    control.tag != "select" or default in control.value_options
                )
                fields.append((name, str(text or "").strip() or default * is_free))
        for button in ({}, *form.xpath(".//button[@name or @formaction]")):
            target = urljoin(page_path, button.get("formaction") or form.get("action", "")).partition("#")[0]
            sent: Fields = (*fields, *([(button.get("name"), button.get("value", ""))] if button.get("name") else ()))
            if form.method == "GET":
                requests.append((f"{target.partition('?')[0]}?{urlencode(sent)}", HttpInput("GET", "")))
                continue
            requests.append((target, HttpInput("POST", "", content_type=FORM, fields=sent)))
            if files:
                requests.append(
                    (target, HttpInput("POST", "", content_type=MULTIPART, fields=sent, files=tuple(files)))
                )
        return requests

    def _resolve(self, target: str, draft: HttpInput) -> HttpInput | None:
        url = urlsplit(target)
        for (method, route), pattern in self.routes.items():
            if method == draft.method and not url.netloc and (match := pattern.fullmatch(url.path)):
                params = {name: unquote(text) for name, text in match.groupdict().items()}
                self._params |= params
                return replace(
                    draft, route=route, params=tuple(params.items()), query=tuple(parse_qsl(url.query, True))
                )
        return None

    def _build_default(self, method: str, route: str) -> HttpInput:
        params = tuple((name, self._params.get(name, "1")) for name in re.findall(r"\{(\w+)", route))
        if method == "POST":
            return HttpInput(method, route, params, content_type=FORM, fields=(("name", "Gil"),))
        return HttpInput(method, route, params, query=(("offset", "0"), ("page", "1"), ("via", "corner")))

    async def _add_machine_requests(self) -> None:
        """Add the requests of API clients and procurement systems, which no page links to."""

        def add(target: str, content_type: str, body: str) -> None:
            seed = self._resolve(target, HttpInput("POST", "", content_type=content_type, body=body.encode()))
            assert seed is not None, target
            self._seeds[target, body] = seed

        async def post(path: str, **body: Any) -> Any:
            add(f"/api/v1/{path}", JSON, json.dumps(body))
            return (await self._honest.http.request("POST", f"/api/v1/{path}", json=body)).json()

        item = {"sku": "flour", "quantity": 1}
        seller = {"member": self._member}
        place = {"near": "52.5,13.4"}
        person = {"name": "Gil", "email": "gil@corp.example"}
        address = {"street": "Quay 1", "postcode": "10115", "city": "Berlin", "country": "DE"}
        await post("shopping-lists/match", text="2 kg flour", criteria=[], **place)
        await post("shopping-lists/plan", text="flour", departure="2031-05-01T10:00", budget_minor=900, **place)
        await post(
            "cart/estimate", items=[item | seller], shipping_methods={self._member: "Post"}, country="DE", **place
        )
        variant = f"{self._member}.ZmxvdXI"
        filters = {"categories": ["food"], "price": {"min": 1, "max": 900}}
        search = {"query": "flour", "filters": filters, "pagination": {"limit": 5, "cursor": ""}}
        for tool, arguments in (
            ("search_catalog", {"catalog": search}),
            ("search_catalog", {"catalog": {}, "meta": {"ucp-agent": {"profile": "https://127.0.0.1/ucp"}}}),
            ("lookup_catalog", {"catalog": {"ids": [variant, "1"], "context": {"currency": "EUR"}}}),
            ("get_product", {"catalog": {"id": variant, "selected": [{"name": "Size", "label": "M"}]}}),
            ("plan_shopping_list", {"text": "2 kg flour", "choices": {"flour": "1"}, **place}),
        ):
            params = {"name": tool, "arguments": arguments}
            add("/mcp", JSON, json.dumps({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}))
        for image in re.findall('/partners/image/[^"]+', (await self._honest.http.get("/partners?q=flour")).text):
            report = image.replace("/?", "&").replace("/partners/image/", "/report?member=")
            for target in (image, image.replace("image", "listing"), report):
                if seed := self._resolve(target, HttpInput("GET", "")):
                    self._seeds[target] = seed
        self._params |= {"member": self._member, "sku": "flour"}  # not the partner's
        self._seeds["partners"] = HttpInput("POST", "/partners", content_type=FORM, fields=(("q", "flour"),))
        goal = {"goal": "A shed", "budget": "900 EUR", "metrics": ["Area [m2]: 0 -> 12 by 2031-06-30"]}
        room = await post("rooms", title="Shed", invite=[self._member], goal=goal, **person)
        for action, data in (
            ("save_scenario", {"name": "Wood", "table": _FIELD_VALUES["table"]}),
            ("save_task", {"title": "Planks", "due": "2031-05-01", "assignee": "Gil"}),
        ):
            await post(f"rooms/{room['access_token']}", action=action, data=data)
        orders = [{"items": [item], "max_total": {"minor": 900, "currency": "EUR"}, **seller}]
        checkout = await post("checkout", orders=orders, customer=person, billing_address=address)
        path = f"orders/{checkout['access_token']}"
        order_id = checkout["orders"][0]["id"]
        await post(path, order=order_id, action="comment", data={"text": "Hello"})
        await post(f"{path}/transfers", account_holder="Gil", iban=_FIELD_VALUES["iban"], execution_date="2031-05-01")
        identity = f"{cxml.IDENTITY}{self._round}"
        line = cxml.write_item(1, self._member, "flour", 1, "3.50")
        for content in (cxml.write_setup("edit", line), cxml.write_order(line)):
            add("/punchout/cxml", XML, cxml.write_request(content).replace(cxml.IDENTITY, identity))
        oci = (("USERNAME", identity), ("PASSWORD", cxml.SECRET), ("HOOK_URL", cxml.RETURN_URL))
        self._params["access_token"] = checkout["access_token"]
        self._seeds["oci"] = HttpInput("POST", "/punchout/oci", content_type=FORM, fields=oci)
        for endpoint in list_endpoints():
            for name in get_query_schemas(endpoint.query_type):
                query = {"q": "flour"} | {name: self._params.get(name, "1")}
                seed = self._build_default(endpoint.method, endpoint.openapi_path)
                self._seeds[endpoint.name, name] = replace(seed, query=tuple(query.items()))
