"""The demo's company account. It is set up through the shop's pages, as a real one is."""

from __future__ import annotations

import html
import queue
import re
from collections.abc import Iterable
from urllib.error import URLError
from urllib.parse import urlencode
from urllib.request import HTTPCookieProcessor, ProxyHandler, build_opener

from coopnode.demo.mail_server import DemoMailServer
from coopnode.demo.processes import DemoFailedError, DemoNode
from coopnode.modules.trade_accounts.price_lists.rpc_schemas import ImportPriceList
from coopnode.modules.trade_accounts.rpc_schemas import SetCustomerTerms
from coopnode.protocol.orders.price_lines import PriceLine

COMPANY_NAME = "Valley School Canteen"
COMPANY_PATH = "/account/company"
REQUESTER = "requester@canteen.example"
APPROVER = "approver@canteen.example"
HOME_SHOP = "garden"
SUPPLIER_SHOP = "mill"
CONTRACT_SKU = "M-W405-5"
CONTRACT_PRICE_MINOR = 490
ORDER_QUANTITY = 12
ORDER_LIMIT = "50"
PRICE_LIST = "Canteens"
COST_CENTER = "Kitchen"
_REQUESTER_ROLE = "1"
_TIMEOUT_S = 60
_HIDDEN_INPUT = re.compile(r'<input type="hidden" name="([^"]+)" value="([^"]*)"')


class DemoBuyer:
    """A browser on one shop's site."""

    def __init__(self, node: DemoNode, email: str) -> None:
        self.email = email
        self._url = node.url
        self._opener = build_opener(ProxyHandler({}), HTTPCookieProcessor())

    def open(self, path: str, fields: dict[str, str] | None = None) -> str:
        """Get a page, or post *fields* to it, and return the HTML after any redirect. Raises DemoFailedError."""
        data = None if fields is None else urlencode(fields).encode()
        try:
            with self._opener.open(self._url + path, data, _TIMEOUT_S) as response:
                return str(response.read().decode())
        except (URLError, OSError) as error:
            raise DemoFailedError(f"{self._url}{path} failed for {self.email}: {error}.") from error

    def submit(self, page: str, action: str = "", /, **fields: str) -> str:
        """Post a form of *page* with its hidden fields, to *action* or to the page itself."""
        hidden = {name: html.unescape(value) for name, value in _HIDDEN_INPUT.findall(self.open(page))}
        return self.open(action or page, hidden | fields)


def sign_in(buyers: Iterable[DemoBuyer], mail_server: DemoMailServer) -> None:
    """Sign buyers in with the links that are emailed to them."""
    waiting = {buyer.email: buyer for buyer in buyers}
    for buyer in waiting.values():
        buyer.open("/account/sign-in", {"email": buyer.email})
    other_emails = []
    while waiting:
        try:
            email = mail_server.inbox.get(timeout=_TIMEOUT_S)
        except queue.Empty:
            raise DemoFailedError(f"No sign-in link was sent to {min(waiting)}.") from None
        if email["To"] not in waiting:  # A visitor may already be shopping.
            other_emails.append(email)
            continue
        body = email.get_body(("plain",))
        if body is not None and (link := re.search(r"/account/sign-in/\S+", body.get_content())):
            waiting.pop(email["To"]).open(link[0], {})
    for email in other_emails:
        mail_server.inbox.put(email)


def register_company(approver: DemoBuyer, requester: DemoBuyer, supplier: DemoNode) -> None:
    """Register the company with its two users, and apply to the supplier."""
    address = supplier.country.build_address("School Road", 2) | {"name": COMPANY_NAME}
    billing = {f"billing_{name}": value for name, value in address.items()}
    approver.submit(COMPANY_PATH, f"{COMPANY_PATH}/register", currency=supplier.country.currency, **billing)
    approver.submit(f"{COMPANY_PATH}/cost-centers", name=COST_CENTER, budget="2000")
    approver.submit(f"{COMPANY_PATH}/users", email=requester.email, roles=_REQUESTER_ROLE, order_limit=ORDER_LIMIT)
    requester.submit(COMPANY_PATH, f"{COMPANY_PATH}/register")
    approver.submit(f"{COMPANY_PATH}/suppliers", sellers=supplier.member, text="Flour for 200 lunches a day.")


def grant_terms(supplier: DemoNode) -> None:
    """Approve the company's application, with credit and a contract price."""
    currency = supplier.country.currency
    supplier.execute(ImportPriceList(PRICE_LIST, [PriceLine(CONTRACT_SKU, 1, CONTRACT_PRICE_MINOR)], currency))
    supplier.execute(
        SetCustomerTerms(COMPANY_NAME, "approved", "1000", currency, monthly_invoice=True, price_list=PRICE_LIST)
    )
