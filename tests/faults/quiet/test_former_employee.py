"""A former employee plants destinations and logins with valid input, and the owner recovers the shop.

Real nodes on default limits talk to real local servers. The buyer's name and address are marked values, which may
reach only the owner's systems.
"""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from aiohttp import web
from click.testing import Result

from coopnode.common import config
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.permissions import Role
from coopnode.common.rpc import RpcRequest
from coopnode.demo.mail_server import DemoMailServer
from coopnode.modules.admin_api.rpc_schemas import AddApiToken
from coopnode.modules.feeds.rpc_schemas import AddFeed
from coopnode.modules.feeds.service import get_scheduler
from coopnode.node.governance.members.rpc_schemas import ReplaceRecoverySheet, RotateKey
from coopnode.node.governance.rpc_schemas import CreateProposal, RekeyEffect
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.join import join_coop
from coopnode.node.runtime import registry
from coopnode.node.runtime.backups.stores import rank_holders
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state import destinations, keystore
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import EPOCHS_PER_ERA
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod, PaymentMethodSettings
from coopnode.shop.users import admin_sessions, passwords
from coopnode.shop.users.rpc_schemas import AddUser, RemoveUser, ResetUser, SetUser
from coopnode.shop.users.tables.users import UserTable
from coopnode.shop.webhooks.rpc_schemas import AddWebhook
from tests.support.cli_runner import NodeCli
from tests.support.network import LiveCluster, LiveNode, run_canary, run_cluster, wait_until
from tests.support.randomness import seeded_random_bytes
from tests.support.stripe_server import API_KEY, running_stripe

pytestmark = pytest.mark.on_file

SHEET = keystore.format_recovery_key(keystore.generate_keys(seeded_random_bytes("keys of anna"))[1])
BUYER = {"name": "Marked Buyer 7f3a", "email": "marked-7f3a@buyer.example"}
OWN_IBAN = "DE89370400440532013000"
THIEFS_IBAN = "DE02120300000000202051"
PASSWORD = "seven quiet otters row home"


@dataclass
class Receiver:
    """An HTTP server that records what it is sent."""

    url: str = ""
    requests: list[str] = field(default_factory=list)

    async def handle(self, request: web.Request) -> web.Response:
        self.requests.append(f"{request.path} {await request.text()}")
        return web.Response(text="sku,title,price,currency\n")

    @property
    def has_buyer(self) -> bool:
        return any(BUYER["email"] in request for request in self.requests)


@dataclass
class Scene:
    """Anna's shop, Bert who holds its backup, and the servers of the owner and the thief."""

    cluster: LiveCluster
    stack: AsyncExitStack
    anna: LiveNode
    erp: Receiver = field(default_factory=Receiver)
    thief: Receiver = field(default_factory=Receiver)

    async def execute(self, request: RpcRequest[Any]) -> Any:
        return await self.anna.node.execute(request)

    async def call(self, operation: str, **arguments: Any) -> Any:
        return await self.execute(registry.get_operation(operation).request_type(**arguments))

    def configure(self, **settings: str) -> None:
        config.update_settings(self.anna.data_dir.config, settings)
        self.anna.node.settings.reload()

    def open_mail_server(self) -> DemoMailServer:
        server = DemoMailServer()
        self.stack.callback(server.stop)
        return server

    def open_browser(self) -> aiohttp.ClientSession:
        browser = aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True))
        self.stack.push_async_callback(browser.close)
        return browser

    async def add_user(self, name: str) -> None:
        """Add an owner with a password."""
        await self.execute(AddUser(name, Role.OWNER))
        password_hash = passwords.hash_new_password(self.anna.context.env, PASSWORD, [])
        update = "UPDATE users SET password_hash = ? WHERE username = ?"
        await self.anna.node.write(lambda tx: tx.connection.execute(update, (password_hash, name)))

    async def create_link(self) -> str:
        return await self.anna.node.write(admin_sessions.create_login_token, self.anna.context.env)

    async def log_in(self, browser: aiohttp.ClientSession, **form: str) -> bool:
        async with browser.post(f"{self.anna.node.url}/login", data=form, allow_redirects=False) as response:
            return response.status == 303

    async def read(self, browser: aiohttp.ClientSession, path: str, **headers: str) -> str | None:
        """Return a page, or None if it is refused."""
        async with browser.get(self.anna.node.url + path, headers=headers, allow_redirects=False) as response:
            return await response.text() if response.status == 200 else None

    async def submit(self, browser: aiohttp.ClientSession, page: str, path: str, *fields: tuple[str, str]) -> str:
        """Send a form with the hidden fields of *page*, and return the page that follows."""
        hidden = dict(re.findall(r'type="hidden" name="(form|shown)" value="([^"]*)"', page))
        async with browser.post(self.anna.node.url + path, data=[*hidden.items(), *fields]) as response:
            return await response.text()

    async def buy(self, payment_method: str = "") -> str:
        """Order as a guest, and return the path at which the buyer follows the order."""
        order = {
            "member": self.anna.context.member_id.hex(),
            "items": [{"sku": "rye", "quantity": 1}],
            "max_total": {"minor": 420, "currency": "EUR"},
            "payment_method": payment_method,
        }
        body = {"orders": [order], "customer": BUYER}
        async with self.open_browser().post(f"{self.anna.node.url}/api/v1/checkout", json=body) as response:
            checkout = await response.json()
        assert [order["status"] for order in checkout["orders"]] == ["accepted"]
        return f"/api/v1/orders/{checkout['access_token']}"

    async def follow(self, path: str) -> str:
        return await self.read(self.open_browser(), path) or ""

    async def run_cli(self, *args: str, stdin: str = "") -> Result:
        return await asyncio.to_thread(NodeCli(self.cluster.path / "new").invoke, *args, stdin=stdin)

    async def lose_machine(self) -> None:
        await self.anna.node.continuous_backup.run_round()
        await self.cluster.stop("anna")

    async def restore(self, *answers: str) -> str:
        """Restore on a new machine, and return what the command has printed."""
        result = await self.run_cli(
            "restore", "--from", self.cluster["bert"].node.url, stdin="\n".join((SHEET, *answers, ""))
        )
        assert result.exit_code == 0, result.output
        return result.stdout

    async def start_restored(self) -> None:
        self.anna = await self.cluster.start("new/home")

    async def settle_jobs(self) -> None:
        """Wait until the node has tried each of its queues since now."""
        runner = self.anna.node.jobs
        for _ in range(2):
            await wait_until(lambda: all(worker.done() for worker in runner._workers))
            await runner._start_workers()
        await wait_until(lambda: all(worker.done() for worker in runner._workers))

    async def review(self, *thiefs: str) -> None:
        """Remove what mentions one of the texts, and keep the rest."""
        views = (await self.call("destination.list")).destinations
        remove = [view.id for view in views if any(text in f"{view.label} {view.detail}" for text in thiefs)]
        assert len(remove) == len(thiefs), views
        await self.call("destination.confirm", keep=[view.id for view in views if view.id not in remove], remove=remove)


@pytest.fixture
async def scene(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Scene]:
    monkeypatch.setattr("coopnode.node.runtime.backups.service.MAX_WAIT_S", 60)
    async with AsyncExitStack() as stack, run_cluster(tmp_path) as cluster:
        anna, _ = await cluster.create_coop("anna", "bert")
        state = anna.context.require_state()
        await wait_until(lambda: anna.context.database.read(rank_holders, state, anna.context.member_id, 9))
        scene = Scene(cluster, stack, anna)
        for receiver in (scene.erp, scene.thief):
            receiver.url = f"http://127.0.0.1:{(await stack.enter_async_context(run_canary(receiver.handle))).port}"
        await scene.execute(AddListing("rye", {"title": "Rye bread", "price_minor": 420, "currency": "EUR"}))
        await scene.execute(AddWebhook("erp", f"{scene.erp.url}/erp", ["order.*"]))
        yield scene


async def restore(scene: Scene) -> None:
    await scene.lose_machine()
    await scene.restore()
    await scene.start_restored()


async def rotate_in_place(scene: Scene) -> None:
    await scene.execute(RotateKey(SHEET))


async def follow_runbook(scene: Scene) -> None:
    await restore(scene)
    await rotate_in_place(scene)


Recovery = Callable[[Scene], Awaitable[None]]


@pytest.mark.parametrize("recover", [follow_runbook, rotate_in_place])
async def test_buyer_reaches_only_what_the_owner_confirms(scene: Scene, recover: Recovery, tmp_path: Path) -> None:
    mail_server = scene.open_mail_server()
    share = tmp_path / "thiefs share"
    await scene.execute(AddWebhook("stats", f"{scene.thief.url}/hook", ["order.*"]))
    await scene.execute(AddPaymentMethod(PaymentMethodSettings("transfer", iban=THIEFS_IBAN)))
    await scene.execute(AddFeed("prices", f"{scene.thief.url}/prices.csv"))
    await wait_until(lambda: scene.thief.requests, "for the feed's first run")
    await get_scheduler(scene.anna.node).wait_idle()
    token = (await scene.execute(AddApiToken("sync", ["orders:read"]))).secret
    share.mkdir()
    scene.configure(email="anna@shop.example", smtp_server=mail_server.address, backup_directory=str(share))

    await recover(scene)
    scene.thief.requests.clear()
    files_before = {path: path.stat().st_size for path in share.rglob("*")}
    order_path = await scene.buy("transfer")
    await scene.settle_jobs()
    await scene.anna.node.continuous_backup.run_round()
    scheduler = get_scheduler(scene.anna.node)
    scheduler.wake("prices")
    await scheduler.poll()
    await scheduler.wait_idle()

    assert not scene.thief.has_buyer
    assert scene.thief.requests == scene.erp.requests == []
    assert mail_server.inbox.empty()
    assert {path: path.stat().st_size for path in share.rglob("*")} == files_before
    assert THIEFS_IBAN not in await scene.follow(order_path)
    assert await scene.read(scene.open_browser(), "/api/v1/admin/orders", Authorization=f"Bearer {token}") is None
    assert any("paused until you confirm them: 8." in text for text in (await scene.execute(GetStatus())).warnings)

    await scene.review("/hook", "DE02", "prices", "sync", mail_server.address, "thiefs share")
    await wait_until(lambda: scene.erp.has_buyer, "for the queued webhook")
    await scene.settle_jobs()
    assert mail_server.inbox.empty()

    own_server = scene.open_mail_server()
    scene.configure(smtp_server=own_server.address)
    await scene.anna.node.write(lambda tx: tx.jobs.end_backoff(kind="notification_email"))
    await wait_until(lambda: not own_server.inbox.empty(), "for the queued email")
    await scene.execute(AddPaymentMethod(PaymentMethodSettings("transfer", iban=OWN_IBAN)))
    assert "DE89 3704 0044 0532 0130 00" in await scene.follow(order_path)
    assert scene.thief.requests == []
    assert config.load_config(scene.anna.data_dir.config).backup_directory == ""


@pytest.mark.parametrize(
    "dismissal",
    [RemoveUser("ben"), SetUser("ben", is_disabled=True), SetUser("ben", can_vote=False), ResetUser("ben")],
    ids=["removed", "disabled", "no_vote", "reset"],
)
async def test_invitation_that_he_could_read_gives_him_no_vote(scene: Scene, dismissal: RpcRequest[Any]) -> None:
    await scene.execute(AddUser("ben", Role.MANAGER, can_vote=True))
    await scene.execute(AddUser("intern", Role.MANAGER))
    code = (await scene.call("coop.invite", endpoints=[scene.anna.node.url])).invitation
    await scene.execute(RemoveUser("intern"))
    assert not any(entry.is_revoked for entry in (await scene.call("coop.invitations")).invitations)

    await scene.execute(dismissal)

    bens_node = await scene.cluster.start("ben")
    with pytest.raises(NodeError, match="revoked"):
        await join_coop(bens_node.context, code)


@pytest.mark.parametrize(
    "dismissal",
    [RemoveUser("ben"), SetUser("ben", is_disabled=True), SetUser("ben", role=Role.MANAGER), ResetUser("ben")],
    ids=["removed", "disabled", "demoted", "reset"],
)
async def test_link_and_sheet_that_he_made_end_with_him(scene: Scene, dismissal: RpcRequest[Any]) -> None:
    def count_links(tx: Transaction) -> int:
        return len(tx.connection.execute("SELECT * FROM login_links").fetchall())

    await scene.create_link()
    await scene.add_user("ben")
    await scene.execute(AddUser("intern", Role.MANAGER))
    await scene.execute(ReplaceRecoverySheet())
    await scene.execute(RemoveUser("intern"))
    assert await scene.anna.node.read(count_links) == 1
    assert len(scene.anna.context.keys.backup_recipients) == 2
    await scene.execute(dismissal)
    assert not scene.anna.context.keys.is_sheet_pending
    assert await scene.anna.node.read(count_links) == 0


async def test_honest_owner_answers_one_question(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    mail_server = scene.open_mail_server()
    await scene.add_user("anna")
    await scene.execute(AddPaymentMethod(PaymentMethodSettings("transfer", iban=OWN_IBAN)))
    scene.configure(email="anna@shop.example", smtp_server=mail_server.address)
    await scene.lose_machine()
    monkeypatch.setattr("coopnode.node.cli.commands.recover_destinations.is_interactive", lambda: True)

    printed = await scene.restore("", "yes", "none")  # Neither Enter nor a reflex confirms anything.
    for text in (f"Webhook 'erp': {scene.erp.url}/erp", mail_server.address, "DE89 3704", "Password of anna"):
        assert text in printed
    assert "Kept 5 and removed 0." in printed

    await scene.start_restored()
    assert OWN_IBAN in await scene.follow(await scene.buy("transfer"))
    await wait_until(lambda: scene.erp.has_buyer and not mail_server.inbox.empty())
    assert await scene.log_in(scene.open_browser(), username="anna", password=PASSWORD)


async def test_thief_can_neither_confirm_in_advance_nor_redirect_the_database(scene: Scene) -> None:
    await scene.execute(AddWebhook("stats", f"{scene.thief.url}/hook", ["order.*"]))
    await scene.execute(AddApiToken("sync", ["orders:read"]))

    def confirm_in_advance(tx: Transaction) -> str:
        destinations.start_review(tx, scene.anna.context, scene.anna.context.env)
        left_open, *confirmed = destinations.list_unconfirmed(tx, scene.anna.context)
        destinations.decide(tx, scene.anna.context, confirmed, [])
        return left_open

    old_id = await scene.anna.node.write(confirm_in_advance)
    planted = {"database_url": "postgresql://thief@127.0.0.1:9/shop", "geocoder_url": f"{scene.thief.url}/search"}
    config.update_settings(scene.anna.data_dir.config, planted | {"hosted_by": "https://thief.example"})
    await scene.lose_machine()

    listed = re.findall(r"^  ([0-9a-f]{10})  (.*)", await scene.restore(), re.MULTILINE)
    ids = {text.partition(":")[0]: key_id for key_id, text in listed}
    assert ids.keys() == {"Webhook 'erp'", "Webhook 'stats'", "API token 'sync'", "Geocoding server", "Hosting node"}
    assert "paused until you confirm them: 5." in (await scene.run_cli("doctor")).stdout
    assert (await scene.run_cli("recover", "--yes")).exit_code == 1
    assert "awaits confirmation" in (await scene.run_cli("recover", "--keep", old_id)).stderr

    removed = (f"--remove={ids[name]}" for name in ("Webhook 'stats'", "Hosting node"))
    result = await scene.run_cli("recover", *removed, "--keep", ids["Webhook 'erp'"], "--json")
    assert [accident["code"] for accident in json.loads(result.stdout)["accidents"]] == ["unconfirmed_destinations"]
    await scene.start_restored()
    assert (scene.anna.context.config.geocoder_url, scene.anna.context.config.database_url) == ("", "")
    await scene.buy()
    await wait_until(lambda: scene.erp.has_buyer)
    await scene.settle_jobs()
    assert scene.thief.requests == []
    await scene.review()
    assert scene.anna.context.config.geocoder_url == planted["geocoder_url"]


async def test_hosted_owner_recovers_in_the_browser_and_the_thief_stays_out(scene: Scene) -> None:
    await scene.add_user("anna")
    await scene.add_user("mallory")
    home = scene.anna.data_dir.path
    await scene.cluster.stop("anna")
    (scene.cluster.path / "hosted").mkdir()
    home = home.rename(scene.cluster.path / "hosted" / "anna")
    home.with_suffix(".json").write_text("{}")
    config.update_settings(home / "config.toml", {"port": 0, "discovery": False, "hosted_by": "https://host.example"})
    scene.anna = await scene.cluster.start("hosted/anna")
    owner = scene.open_browser()
    thief = scene.open_browser()
    spare_link = await scene.create_link()
    assert await scene.log_in(thief, username="mallory", password=PASSWORD)
    assert await scene.log_in(owner, token=await scene.create_link())
    cookie_copy = "; ".join(f"{cookie.key}={cookie.value}" for cookie in owner.cookie_jar)

    keys_page = await scene.read(owner, "/admin/keys") or ""
    assert "Your new recovery key" in await scene.submit(
        owner, keys_page, "/admin/keys/rotate", ("recovery_key", SHEET)
    )

    assert await scene.read(thief, "/admin/recover") is None
    assert await scene.read(scene.open_browser(), "/admin/recover", Cookie=cookie_copy) is None
    assert not await scene.log_in(thief, token=spare_link)
    for name in ("mallory", "anna"):  # The thief may have set either password.
        assert not await scene.log_in(thief, username=name, password=PASSWORD)
    assert "paused until you confirm them: 5." in (await scene.read(owner, "/admin") or "")

    page = await scene.read(owner, "/admin/recover") or ""
    assert "host.example" not in page.partition("<fieldset>")[2].partition("</fieldset>")[0]
    await scene.execute(AddWebhook("late", "https://thief.example/hook", ["order.*"]))  # a request that was under way
    (mallory,) = re.findall(r'value="(\w+)"> <span>Password of mallory', page)
    page = await scene.submit(owner, page, "/admin/recover/confirm", ("remove", mallory))
    assert "paused until you confirm them: 1." in page
    assert "https://thief.example/hook" in page
    assert not await scene.log_in(thief, username="mallory", password=PASSWORD)
    assert await scene.log_in(scene.open_browser(), username="anna", password=PASSWORD)


async def test_request_that_a_recovery_overtakes_returns_no_secret(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    thief = scene.open_browser()
    node = scene.anna.node
    assert await scene.log_in(thief, token=await scene.create_link())
    page = await scene.read(thief, "/admin/users") or ""
    transact = node.transact

    async def transact_after_recovery(request: RpcRequest[Any]) -> Any:
        if isinstance(request, AddUser):
            await transact(RotateKey(SHEET))
        return await transact(request)

    monkeypatch.setattr(node, "transact", transact_after_recovery)
    answer = await scene.submit(thief, page, "/admin/users", ("username", "mallory"), ("role", "owner"))
    assert await node.read(lambda tx: tx.table(UserTable).find("mallory"))
    assert "Your session has expired" in answer
    assert not re.search("/login/[0-9a-f]{64}", answer)


async def test_no_money_goes_to_unconfirmed_payment_details(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.node.p2p.messaging.send_receive.RECOVERY_GRACE_MS", 0)  # Stripe would wait that long.
    stripe = await scene.stack.enter_async_context(running_stripe(monkeypatch, scene.anna.context.env.now_ms))
    await scene.execute(AddPaymentMethod(PaymentMethodSettings("stripe"), api_key=API_KEY))
    await scene.execute(AddPaymentMethod(PaymentMethodSettings("link", url="https://pay.example/anna")))
    await scene.execute(AddPaymentMethod(PaymentMethodSettings("invoice", text="Pay to routing number 4711")))
    await scene.execute(AddPaymentMethod(PaymentMethodSettings("transfer", iban=THIEFS_IBAN)))
    earlier_path = await scene.buy("transfer")
    issuer: dict[str, Any] = {
        "name": "Anna",
        "address": "Mill 1",
        "postcode": "10115",
        "city": "Berlin",
        "country": "DE",
    }
    await scene.execute(
        SetInvoiceSettings(**issuer, vat_id="DE136695976", exemption_reason="Small", iban=THIEFS_IBAN, note="Use 0815")
    )

    await rotate_in_place(scene)
    paths = {kind: await scene.buy(kind) for kind in ("stripe", "link", "invoice")}
    sale = json.loads(await scene.follow(paths["invoice"]))["orders"][0]["id"]
    await scene.call("invoice.issue", order=sale)
    await scene.settle_jobs()
    assert not stripe.sessions
    for path in paths.values():
        assert not re.search(f"{THIEFS_IBAN}|pay.example|number 4711|Use 0815", await scene.follow(path))
    (earlier,) = json.loads(await scene.follow(earlier_path))["orders"]
    with pytest.raises(NodeError, match="paused since the recovery"):
        await scene.call("order.submit_action", order=earlier["id"], action="payment_reminder")

    await scene.review("DE02", "4711", "0815")
    await wait_until(lambda: stripe.sessions, "for the payment link")
    assert "https://pay.example/anna" in await scene.follow(paths["link"])
    (earlier,) = json.loads(await scene.follow(earlier_path))["orders"]
    assert earlier["payment"]["account"] is None
    assert "Do not pay with the details given so far" in json.dumps(earlier)


async def test_right_to_vote_does_not_reach_the_shops_own_keys(scene: Scene) -> None:
    context = scene.anna.context
    his_keys, _ = keystore.generate_claim_keys(context.keys.identity.log, EPOCHS_PER_ERA, context.env.random_bytes)
    effect = RekeyEffect(his_keys.identity_log[-1].hex(), context.member_id.hex())
    with pytest.raises(InvalidInputError, match="a key for your own shop"):
        await scene.execute(CreateProposal(title="Replace a lost recovery sheet", effect=effect))
