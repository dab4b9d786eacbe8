"""The steps of the demo. Each step polls until its result is verified or it times out."""

from __future__ import annotations

import shlex
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import quote

import msgspec

from coopnode.common.money import format_amount
from coopnode.demo import company, cooperation
from coopnode.demo.business import set_up_business
from coopnode.demo.countries import DemoCountry
from coopnode.demo.illustrations import render_common_illustrations
from coopnode.demo.images import finish_products
from coopnode.demo.mail_server import DemoMailServer
from coopnode.demo.orders import (
    PAST_ORDERS,
    build_order,
    fill_pickup_day,
    fulfill_past_orders,
    has_accepted_all,
    order_for_pickup,
    place_past_orders,
)
from coopnode.demo.processes import DemoFailedError, DemoNode
from coopnode.demo.shops import SHOPS, get_stock_files
from coopnode.modules.marketing.campaigns.rpc_schemas import ListCampaigns, ProposeCampaign
from coopnode.modules.shopping.cli import print_plan
from coopnode.modules.shopping.endpoints import SHOPPING_LIST_MATCH
from coopnode.modules.shopping.rpc_schemas import PlanShoppingTrip
from coopnode.modules.shopping.schemas import ListMatchRequest
from coopnode.modules.storefronts.rpc_schemas import AddSectionItem, GrantLicense, SetSection, SetStorefront
from coopnode.modules.trade_accounts.rpc_schemas import ListCustomers
from coopnode.node.catalog.rpc_schemas import SearchListings
from coopnode.node.cli import output
from coopnode.node.cli.commands.search import print_listings
from coopnode.node.governance.labels import format_percent
from coopnode.node.governance.members.rpc_schemas import AttestMember, CreateCoop, CreateInvitation, JoinCoop
from coopnode.node.governance.rpc_schemas import (
    CastBallot,
    CreateProposal,
    ElectEffect,
    GetPolicyParameter,
    MedianEffect,
    SetPolicyEffect,
)
from coopnode.node.inventory.rpc_schemas import ListInventory
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.runtime.setup.new_node import create_node
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.cart.endpoints import CART_ESTIMATE, CHECKOUT
from coopnode.shop.cart.schemas import CartEstimateRequest, CartItemInput, CheckoutRequest, CheckoutResponse
from coopnode.shop.imports.runner import ImportOptions, run_import
from coopnode.shop.orders.schemas import CustomerInput, PostalAddress

COOP_NAME = "Valley Traders"
STEP_TIMEOUT_S = 60.0
POLL_INTERVAL_S = 0.05
VOTING_PERIOD_MS = DAY_MS
"""Never waited for: a poll closes as soon as all ballots are final."""
PROPOSAL_TITLE = "What fee on our sales should fund the network?"
CRITERION_TITLE = "A badge for local producers"
CRITERION_QUESTION = "Are most of the products made or grown within 50 km?"
FEE_BALLOTS_BP = (50, 80, 100, 30, 60)
"""The fee that each of the five shops votes for, in basis points."""
SEARCH_QUERY = "tyre"
SHOPPING_LIST = ("2 Fahrradschläuche", "M8x40 bolts x 60", "3 LED lamps E27", "carrot seeds")
CURATOR_SHOP = "bicycles"
"""The shop that curates a storefront."""
STOREFRONT_NAME = "Night Ride"
STOREFRONT_QUERIES = ("city tyre", "LED lamp", "oat flakes")
"""Searches for the storefront's products."""
COMMISSION_BP = 800
ENTRY_SHOP = "mill"
"""The shop whose node is queried for other shops' products, and which the visitor runs."""
STOPPED_SHOP = "household"
OPEN_PROPOSAL_TITLE = "Shall we share a stall at the Saturday market?"
OPEN_PROPOSAL_TEXT = "Each shop would staff it every fifth week, and sell the products of all five."


@dataclass(slots=True)
class DemoScenario:
    """Runs the demo on five nodes and prints the duration of each step."""

    path: Path
    country: DemoCountry
    mail_server: DemoMailServer = field(default_factory=DemoMailServer)
    nodes: list[DemoNode] = field(default_factory=list)
    sights: dict[str, str] = field(default_factory=dict)
    """The addresses of pages worth a visit, by what they show."""
    open_proposal: str = ""

    def run(self) -> None:
        """Run all steps. Raises DemoFailedError if a check fails."""
        started = time.monotonic()
        # Drawing overlaps with the steps that mostly wait for the nodes.
        threading.Thread(target=render_common_illustrations, daemon=True).start()
        self._start_nodes()
        self._create_coop()
        self._import_inventory()
        self._set_up_shops()
        self._wait_for_convergence()
        output.print_line(f"Shop now, while the rest fills in: {self._get_node(ENTRY_SHOP).url}")
        self._search_catalog()
        self._create_storefront()
        self._plan_trip()
        self._add_past_orders()
        self._order_as_guest()
        self._set_up_company()
        self._run_campaign()
        self._hold_votes()
        self._add_cooperation()
        self._stop_one_shop()
        output.print_line(f"{time.monotonic() - started:6.2f} s  in total")

    def stop(self) -> None:
        """Stop all node processes."""
        for node in self.nodes:
            node.request_stop()
        for node in self.nodes:
            node.wait_until_stopped()
        self.mail_server.stop()

    def print_links(self) -> None:
        """Print what there is to see and do, ending with a link for each role."""
        node = self._get_node(ENTRY_SHOP)
        output.print_line()
        output.print_lines(f"See {name}: {url}" for name, url in self.sights.items())
        stop = [sys.executable, "-m", "coopnode", "--home", str(self.path / STOPPED_SHOP), "stop"]
        output.print_line(f"Stop one shop, and the others go on: {shlex.join(stop)}")
        output.print_line()
        output.print_line(f"Shop as a buyer: {node.url}")
        output.print_line(f"Run a shop:      {node.create_login_url('/admin')}")
        output.print_line(f"Vote:            {node.create_login_url(f'/votes/{self.open_proposal}')}")

    def print_stopped_shops(self) -> None:
        """Name the shops that have stopped since the last call."""
        for node in self.nodes:
            if node.has_exited:
                node.wait_until_stopped()
                output.print_line(
                    f"{node.shop.name} has stopped; its log is in {node.data_dir.path}. The others go on."
                )
                output.print_line(f"Start it again in another terminal: {shlex.join(node.build_run_command())}")

    def print_new_emails(self) -> None:
        """Print the emails that the shops have sent to buyers since the last call."""
        while not self.mail_server.inbox.empty():
            email = self.mail_server.inbox.get()
            body = email.get_body(("plain",))
            lines = [] if body is None else body.get_content().splitlines()
            attachments = [f"Attached: {part.get_filename()}" for part in email.iter_attachments()]
            output.print_line(f"Email to {email['To']}: {email['Subject']}")
            for line in (*lines, *attachments):
                output.print_line(f"  | {line}")

    def check_alive(self) -> None:
        """Raise DemoFailedError if a node has exited."""
        for node in self.nodes:
            node.check_alive()

    # Steps

    def _start_nodes(self) -> None:
        with self._timed_step("five nodes started"):
            for shop in SHOPS:
                node = DemoNode(shop, self.country, self.path / shop.dir_name)
                settings = {
                    "name": shop.name,
                    "email": shop.email,
                    "smtp_server": self.mail_server.address,
                    "time_zone": self.country.time_zone,
                    "currency": self.country.currency,
                }
                node.member = create_node(node.data_dir, None, port=0, **settings).member
                self.nodes.append(node)
                node.start()
            self._wait_for_all_nodes("nodes started", lambda node: node.get_client() is not None)

    def _create_coop(self) -> None:
        with self._timed_step("co-op created, four joined with one invitation"):
            first, *others = self.nodes
            first.execute(CreateCoop(COOP_NAME, charter="fast"))
            invitation = first.execute(CreateInvitation(uses=len(others))).invitation
            for node in others:
                node.execute(JoinCoop(invitation))
            member_ids = {node.member for node in self.nodes}
            self._wait_for_all_nodes(
                "rosters with all members", lambda node: set(self._get_state_roots(node)) == member_ids
            )

    def _import_inventory(self) -> None:
        with self._timed_step("inventories imported"):
            for node in self.nodes:
                for file in get_stock_files(node.shop, self.country):
                    options = ImportOptions(self.country.currency, keep_going=True)
                    report = run_import(node.execute, node.data_dir, file, options, lambda _: True).report
                    if not report.imported:
                        raise DemoFailedError(f"{file.name} contains no products.")
                    skipped = f", {output.pluralize(report.invalid, 'invalid row')} skipped" if report.invalid else ""
                    output.print_line(
                        f"  {node.shop.name}: {output.pluralize(report.imported, 'product')} from {file.name}{skipped}"
                    )

    def _set_up_shops(self) -> None:
        with self._timed_step("profiles, legal pages and product images added"), ThreadPoolExecutor() as executor:
            list(executor.map(set_up_business, self.nodes))
            list(executor.map(finish_products, self.nodes))

    def _wait_for_convergence(self) -> None:
        with self._timed_step("the same catalog on all five nodes"):
            self._wait_for_replication()
            self._wait_for_all_nodes("nodes searchable", lambda node: node.get_required("/api/v1/status")["searchable"])
        rows = [(node.shop.name, node.url) for node in self.nodes]
        output.print_table(("shop", "url"), rows)
        output.print_line("  Every node holds the same copy of each shop's catalog.")

    def _search_catalog(self) -> None:
        entry_node = self._get_node(ENTRY_SHOP)
        query = self.country.reword(SEARCH_QUERY)
        with self._timed_step("searched on a node that sells none of the results"):
            results = entry_node.execute(SearchListings(query, limit=5))
            require_condition(results.total > 0, f"a search for '{query}' at {entry_node.shop.name} finds nothing")
            for listing in results.listings:
                own_listing = entry_node.get(f"/api/v1/listings/{entry_node.member}/{quote(listing.sku, safe='')}")
                require_condition(
                    listing.member != entry_node.member and own_listing is None,
                    f"{entry_node.shop.name} sells '{listing.title}' itself",
                )
        output.print_line(
            f"  '{query}' searched at {entry_node.shop.name} ({entry_node.url}): "
            f"{output.pluralize(results.total, 'listing')}"
        )
        print_listings(results.listings)

    def _create_storefront(self) -> None:
        """Let one shop show other shops' products for a commission."""
        curator = self._get_node(CURATOR_SHOP)
        entry_node = self._get_node(ENTRY_SHOP)
        with self._timed_step("a storefront with products of three sellers"):
            for node in self.nodes:
                node.execute(GrantLicense(commission_bp=COMMISSION_BP))
            storefront = curator.execute(
                SetStorefront(STOREFRONT_NAME, text="All you need to come home after dark.")
            ).key
            section = curator.execute(SetSection(storefront, "On the road")).key
            listings = [
                curator.get_required(f"/api/v1/listings?q={quote(item)}&limit=1")["listings"][0]
                for item in map(self.country.reword, STOREFRONT_QUERIES)
            ]
            self._wait_for_replication()
            for item in listings:
                curator.execute(AddSectionItem(storefront, section, item["member"], item["sku"]))
            path = f"/api/v1/storefronts/{curator.member}/{storefront}"
            self._wait_until(
                "storefront products on another node",
                [lambda: _count_storefront_items(entry_node.get(path)) == len(listings)],
            )
        sellers = ", ".join(item["member_name"] for item in listings)
        output.print_line(
            f"  {STOREFRONT_NAME}, curated by {curator.shop.name}, with products of {sellers}: "
            f"{curator.url}/shop/{storefront}"
        )

    def _plan_trip(self) -> None:
        entry_node = self._get_node(ENTRY_SHOP)
        with self._timed_step("a shopping list planned as a trip"):
            plan = entry_node.execute(
                PlanShoppingTrip(text="\n".join(self._shopping_list), near=self.country.center)
            ).plans[0]
            require_condition(not plan.missing, "something on the shopping list is missing")
        output.print_line(
            f"  {', '.join(self._shopping_list)}: leave at {datetime.fromisoformat(plan.departure):%Y-%m-%d %H:%M}, "
            f"{plan.distance_m // 1_000} km"
        )
        print_plan(plan)

    def _add_past_orders(self) -> None:
        with self._timed_step(f"{len(PAST_ORDERS)} orders in each shop"), ThreadPoolExecutor() as executor:
            list(executor.map(place_past_orders, self.nodes))
            self._wait_for_all_nodes("shops with all orders accepted", has_accepted_all)
            list(executor.map(fulfill_past_orders, self.nodes))

    def _order_as_guest(self) -> None:
        """Order the demo's shopping list from several sellers in one guest checkout on a single shop's site."""
        entry_node = self._get_node(ENTRY_SHOP)
        with self._timed_step("everything on the list ordered as a guest, in one checkout"):
            shopping_list = ListMatchRequest(text="\n".join(self._shopping_list), near=self.country.center)
            lines = entry_node.post(SHOPPING_LIST_MATCH, shopping_list).lines
            best = [line.products[0].offers[0] for line in lines]
            items = tuple(CartItemInput(member=item.member, sku=item.sku, quantity=item.quantity) for item in best)
            parts = entry_node.post(
                CART_ESTIMATE, CartEstimateRequest(items=items, near=self.country.center)
            ).seller_carts
            checkout = entry_node.post(
                CHECKOUT,
                CheckoutRequest(
                    orders=tuple(map(build_order, parts)),
                    customer=CustomerInput(name="A guest", phone=self.country.phone),
                    shipping_address=PostalAddress(**self.country.build_address("Mill Lane", 9)),
                    near=self.country.center,
                ),
            )
            accepted = [partial(_is_accepted, entry_node, checkout.access_token, item.id) for item in checkout.orders]
            self._wait_until("orders accepted", accepted)
            orders = _fetch_checkout(entry_node, checkout.access_token).orders
        totals = ["" if item.total is None else item.total.text for item in orders]
        rows = [(item.member_name, item.number, total) for item, total in zip(orders, totals, strict=True)]
        output.print_table(("shop", "order", ">total"), rows)
        output.print_line(f"  The guest can track them at {checkout.status_url}")

    def _set_up_company(self) -> None:
        """Give a company a trade account with a contract price, and leave a request for its approver."""
        home = self._get_node(company.HOME_SHOP)
        supplier = self._get_node(company.SUPPLIER_SHOP)
        approver, requester = (company.DemoBuyer(home, email) for email in (company.APPROVER, company.REQUESTER))
        currency = self.country.currency
        price = format_amount(company.CONTRACT_PRICE_MINOR, currency)
        total = format_amount(company.CONTRACT_PRICE_MINOR * company.ORDER_QUANTITY, currency)
        with self._timed_step("a company with a trade account and a contract price"):
            company.sign_in((approver, requester), self.mail_server)
            company.register_company(approver, requester, supplier)
            self._wait_until("application received", [lambda: bool(supplier.execute(ListCustomers()).accounts)])
            company.grant_terms(supplier)
            requester.open("/cart", {"add": f"{supplier.member}:{company.ORDER_QUANTITY}:{company.CONTRACT_SKU}"})
            self._wait_until(
                "contract price and terms at checkout",
                [lambda: all(text in requester.open("/cart/checkout") for text in (total, "On account"))],
            )
            requester.submit("/cart/checkout", cost_center=company.COST_CENTER, purchase_order_number="PO-1001")
            require_condition("PO-1001" in approver.open(company.COMPANY_PATH), "the approver sees no request")
        output.print_line(
            f"  {company.COMPANY_NAME} buys {company.CONTRACT_SKU} from {supplier.shop.name} on account for "
            f"{price} {currency}. To sign in, enter one of these addresses at {home.url}/account/sign-in "
            "and open the link that is then printed here:"
        )
        users = [
            (company.REQUESTER, f"requester; needs approval above {company.ORDER_LIMIT} {currency}"),
            (company.APPROVER, f"approver and administrator; a request for {total} {currency} is waiting"),
        ]
        output.print_table(("email", "role"), users)

    def _run_campaign(self) -> None:
        with self._timed_step("a campaign that all shops have joined"):
            self.sights["a joint campaign"] = cooperation.start_campaign(self._get_node(ENTRY_SHOP))
            self._wait_for_all_nodes(
                "nodes with the campaign", lambda node: bool(node.execute(ListCampaigns()).campaigns)
            )
            for node in self.nodes:
                cooperation.join_campaign(node)

    def _hold_votes(self) -> None:
        """Decide the fee, adopt a badge, elect a steward for the brand and put the campaign on every home page."""
        with self._timed_step(
            f"the fee decided by {len(FEE_BALLOTS_BP)} ballots, final and in effect on all five nodes"
        ):
            proposal = self.nodes[-1].execute(
                CreateProposal(PROPOSAL_TITLE, effect=MedianEffect("fee_bp"), window_ms=VOTING_PERIOD_MS)
            )
            effect = SetPolicyEffect("criterion_local", self.country.reword(CRITERION_QUESTION))
            criterion = self.nodes[0].execute(
                CreateProposal(CRITERION_TITLE, effect=effect, window_ms=VOTING_PERIOD_MS)
            )
            steward = self._get_node(ENTRY_SHOP)
            candidacy = ElectEffect("steward", [steward.member], 365 * DAY_MS)
            election = steward.execute(
                CreateProposal("A steward for our brand", effect=candidacy, window_ms=VOTING_PERIOD_MS)
            )
            period = f"{VOTING_PERIOD_MS // 1_000}s"
            campaign = steward.execute(ProposeCampaign(cooperation.CAMPAIGN_TITLE, closes=period))
            paths = [f"/api/v1/proposals/{entry.id}" for entry in (proposal, criterion, election, campaign)]
            self._wait_for_all_nodes("nodes where the votes are open", partial(self._has_state, paths, "open"))
            for node, fee_bp in zip(self.nodes, FEE_BALLOTS_BP, strict=True):
                node.execute(CastBallot(proposal.id, fee_bp, is_final=True))
                node.execute(CastBallot(criterion.id, "yes", is_final=True))
                node.execute(CastBallot(election.id, "1", is_final=True))
                node.execute(CastBallot(campaign.id, "yes", is_final=True))
            self._wait_for_all_nodes("nodes where the results are final", partial(self._has_state, paths, "enacted"))
        self._attest_local_producers()
        fees = [node.execute(GetPolicyParameter("fee_bp")) for node in self.nodes]
        require_condition(len({(fee.text, fee.block) for fee in fees}) == 1, "the nodes disagree about the fee")
        output.print_line(
            f"  {PROPOSAL_TITLE} {', '.join(map(format_percent, FEE_BALLOTS_BP))}: the median is {fees[0].text}"
        )
        output.print_table(
            ("node", ">fee", ">entry in the minutes"),
            [(node.shop.name, fee.text, str(fee.block)) for node, fee in zip(self.nodes, fees, strict=True)],
        )

    def _attest_local_producers(self) -> None:
        """Give the mill and the garden shop the badge that the members have just adopted."""
        mill, hardware, garden, *_ = self.nodes
        until_ms = int(time.time() * 1_000) + 365 * DAY_MS
        for attester, subject in ((garden, mill), (hardware, mill), (mill, garden)):
            attester.execute(AttestMember(subject.member, "local", until_ms))

    def _add_cooperation(self) -> None:
        mill, hardware, garden, *_ = self.nodes
        with self._timed_step("a brand, a goal room, a group buy and a day's orders"):
            self.sights |= {
                "the co-op's brand": cooperation.create_brand(mill, mill, garden),
                "a buyer's goal room": cooperation.open_goal_room(mill, garden, hardware),
                "a group buy (after login)": cooperation.start_group_buy(mill, hardware),
                "a day's orders (after login)": fill_pickup_day(mill),
            }

    def _stop_one_shop(self) -> None:
        """Show that searching, ordering and voting go on without one of the shops, which then catches up."""
        stopped = self._get_node(STOPPED_SHOP)
        mill, hardware, garden, *_ = self.nodes
        with self._timed_step(f"{stopped.shop.name} stopped: the others show its products, sell and open a vote"):
            stopped.request_stop()
            stopped.wait_until_stopped()
            page = mill.get_required(f"/api/v1/listings?seller={stopped.member}")
            require_condition(bool(page["listings"]), "the stopped shop's products are gone")
            product = hardware.execute(ListInventory(limit=1, sort="-stock")).listings[0]
            checkout = order_for_pickup(mill, hardware, [product.sku], "Jon Steiner")
            self._wait_until(
                "order accepted", [partial(_is_accepted, mill, checkout.access_token, checkout.orders[0].id)]
            )
            proposal = CreateProposal(OPEN_PROPOSAL_TITLE, OPEN_PROPOSAL_TEXT, window_ms=7 * DAY_MS)
            self.open_proposal = garden.execute(proposal).id
            is_open = partial(self._has_state, [f"/api/v1/proposals/{self.open_proposal}"], "open")
            self._wait_until("nodes where the vote is open", [partial(is_open, node) for node in (garden, hardware)])
            garden.execute(CastBallot(self.open_proposal, "yes"))
            hardware.execute(CastBallot(self.open_proposal, "no", "Saturday is our busiest day."))
        with self._timed_step(f"{stopped.shop.name} started again and caught up"):
            stopped.start()
            self._wait_for_all_nodes("nodes up to date", lambda node: node.get_client() is not None and is_open(node))

    # Helpers

    def _get_node(self, dir_name: str) -> DemoNode:
        return next(node for node in self.nodes if node.shop.dir_name == dir_name)

    @property
    def _shopping_list(self) -> list[str]:
        return [self.country.reword(line) for line in SHOPPING_LIST]

    @staticmethod
    def _has_state(proposal_paths: list[str], state: str, node: DemoNode) -> bool:
        return all((node.get(path) or {}).get("state") == state for path in proposal_paths)

    def _wait_for_replication(self) -> None:
        """Wait until every node has every member's published catalog."""
        self._wait_for_all_nodes("catalogs published", self._has_published)
        pairs = [(node, seller) for node in self.nodes for seller in self.nodes if seller is not node]
        self._wait_until("catalogs on all nodes", [partial(self._is_replicated, *pair) for pair in pairs])

    def _get_state_roots(self, node: DemoNode) -> dict[str, str]:
        """Return the root hash of each member's catalog on `node`, or "" if the catalog is incomplete there."""
        response = node.get("/api/v1/members") or {"members": []}
        return {member["member"]: member["state_root"] if member["complete"] else "" for member in response["members"]}

    def _is_replicated(self, node: DemoNode, seller: DemoNode) -> bool:
        # The seller is asked each time, since a visitor's order changes their catalog.
        return self._get_state_roots(node)[seller.member] == self._get_state_roots(seller)[seller.member]

    def _has_published(self, node: DemoNode) -> bool:
        is_pending = node.execute(GetStatus()).publication.pending_records > 0
        return not is_pending and bool(self._get_state_roots(node)[node.member])

    @contextmanager
    def _timed_step(self, name: str) -> Iterator[None]:
        started = time.monotonic()
        yield
        elapsed_s = time.monotonic() - started
        output.print_line(f"{elapsed_s:6.2f} s  {name}")

    def _wait_for_all_nodes(self, label: str, condition: Callable[[DemoNode], bool]) -> None:
        self._wait_until(label, [partial(condition, node) for node in self.nodes])

    def _wait_until(self, label: str, checks: Sequence[Callable[[], bool]]) -> None:
        """Wait until each of `checks` has returned True once."""
        deadline = time.monotonic() + STEP_TIMEOUT_S
        pending = list(checks)
        with output.show_progress(label, len(checks)) as advance:
            while True:
                remaining = [condition for condition in pending if not condition()]
                advance(len(pending) - len(remaining))
                pending = remaining
                if not pending:
                    return
                self.check_alive()
                progress = f"{len(checks) - len(pending)} of {len(checks)}"
                require_condition(
                    time.monotonic() < deadline, f"{label}: {progress} after {STEP_TIMEOUT_S:.0f} seconds"
                )
                time.sleep(POLL_INTERVAL_S)


def require_condition(condition: bool, message: str) -> None:
    """Raise DemoFailedError with `message` unless the condition holds."""
    if not condition:
        raise DemoFailedError(f"Demo check failed: {message}.")


def _count_storefront_items(storefront: dict[str, Any] | None) -> int:
    """Count a storefront's products; 0 if the node does not have it yet."""
    return sum(len(section["items"]) for section in (storefront or {"sections": []})["sections"])


def _fetch_checkout(node: DemoNode, access_token: str) -> CheckoutResponse:
    return msgspec.convert(node.get_required(f"/api/v1/orders/{access_token}"), CheckoutResponse)


def _is_accepted(node: DemoNode, access_token: str, thread_id: str) -> bool:
    orders = _fetch_checkout(node, access_token).orders
    return next(order for order in orders if order.id == thread_id).status == "accepted"
