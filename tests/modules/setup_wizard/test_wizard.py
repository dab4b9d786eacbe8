"""The setup wizard and invitations, over HTTP, with the inviting node running in the same process."""

from __future__ import annotations

import html
import io
import re
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path

import aiohttp
import pytest
import segno
from aiohttp.test_utils import TestServer

from coopnode.common.config import NodeConfig, load_config, update_settings
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.modules.setup_wizard.builder import NodeBuilder
from coopnode.modules.setup_wizard.server import create_setup_app
from coopnode.node.governance.members.rpc_schemas import CreateCoop, CreateInvitation, ListInvitations
from coopnode.node.runtime.backups import files
from coopnode.node.runtime.backups.models import BackupInfo
from coopnode.node.state import keystore
from coopnode.node.state.context import open_context
from coopnode.node.storage.engines import open_read_only
from coopnode.shop.users import passwords
from coopnode.shop.users.tables.users import UserTable
from tests.shop.site.admin_shop import cheap_key_derivation, coop, member, node
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.backups import write_old_file
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, MemberNode, RunningNode, running_node, wait_until

__all__ = ["cheap_key_derivation", "coop", "member", "node"]
PASSWORD = "oven thistle ladder quartz"
SHOP = {"name": "Mill", "email": "mill@example.org", "address": "Lane 1\r\nBern", "country": "CH", "currency": "CHF"}


@dataclass
class WizardBrowser:
    """A browser that follows redirects and remembers the last page."""

    builder: NodeBuilder
    url: str
    client: aiohttp.ClientSession
    status: int = 0
    path: str = ""
    text: str = ""

    async def get(self, path: str) -> None:
        await self._load(await self.client.get(self.url + path))

    async def open_link(self) -> None:
        await self.get(f"/setup/link/{self.builder.draft.link_token}")

    async def submit(self, step: str, **fields: str | bytes) -> None:
        data = aiohttp.FormData({"form": "".join(re.findall(r'name="form" value="(\w+)"', self.text)[:1])})
        for name, value in fields.items():
            data.add_field(name, value, filename="upload" if isinstance(value, bytes) else None)
        await self._load(await self.client.post(f"{self.url}/setup/{step}", data=data))

    async def fill_in_details(self) -> None:
        await self.open_link()
        await self.submit("account", username="Mia", password=PASSWORD)
        await self.submit("shop", **SHOP)
        assert self.path == "/setup/coop"

    def get_error(self, field: str) -> str:
        return html.unescape("".join(re.findall(f'id="{field}-error">([^<]*)', self.text)))

    async def _load(self, response: aiohttp.ClientResponse) -> None:
        async with response:
            self.status, self.path, self.text = response.status, response.url.path, await response.text()


def create_client(jar: aiohttp.CookieJar | None = None) -> aiohttp.ClientSession:
    return aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True) if jar is None else jar)


@asynccontextmanager
async def run_wizard(data_dir: DataDirectory, jar: aiohttp.CookieJar | None = None) -> AsyncIterator[WizardBrowser]:
    data_dir.create()
    update_settings(data_dir.config, {"discovery": False})
    builder = NodeBuilder(data_dir, Environment())
    async with (
        TestServer(create_setup_app(builder, NodeConfig(), lambda: None)) as server,
        create_client(jar) as client,
    ):
        yield WizardBrowser(builder, str(server.make_url("")), client)


@asynccontextmanager
async def run_installed(data_dir: DataDirectory) -> AsyncIterator[RunningNode]:
    context, lock = open_context(data_dir, Environment(), None)
    with lock:
        async with running_node(MemberNode(context, lock)) as running:
            yield running


@pytest.fixture
def home(tmp_path: Path) -> DataDirectory:
    return DataDirectory(tmp_path / "new")


async def invite(node: RunningNode) -> str:
    return (await node.node.execute(CreateInvitation(endpoints=[node.url]))).invitation


async def test_founder_is_set_up_across_restarts_and_logged_in(home: DataDirectory) -> None:
    jar = aiohttp.CookieJar(unsafe=True)
    async with run_wizard(home, jar) as wizard:
        await wizard.fill_in_details()
    async with run_wizard(home, jar) as wizard:
        await wizard.get("/setup/shop")
        assert 'value="mill@example.org"' in wizard.text
        await wizard.submit("coop", action="create", coop_name="Valley", charter="worker")
    assert not home.exists()
    async with run_wizard(home, jar) as wizard:
        await wizard.get("/")
        (key,) = re.findall(r"(?:[A-Z2-7]{4}-){13}[A-Z2-7]{4}", wizard.text)
        await wizard.submit("coop", action="create", coop_name="From a second tab", charter="worker")
        await wizard.submit("recovery-sheet")
        assert "Save the recovery sheet first" in wizard.get_error("is_saved")
        async with wizard.client.get(f"{wizard.url}/setup/recovery-sheet.html") as sheet:
            assert key in await sheet.text()
        await wizard.submit("recovery-sheet", is_saved="1")
    stored = b"".join(path.read_bytes() for path in home.path.rglob("*") if path.is_file())
    assert key.encode() not in stored
    assert PASSWORD.encode() not in stored
    async with run_installed(home) as running, create_client(jar) as client:
        context = running.node.context
        assert keystore.is_current_recovery_key(context.keys, keystore.parse_recovery_key(key))
        assert (context.require_state().name, context.config.currency) == ("Valley", "CHF")
        assert not context.config.discovery
        (owner,) = await running.node.read(lambda tx: tx.table(UserTable).list_all())
        assert owner.username == "mia"
        assert passwords.verify_password(owner.password_hash, PASSWORD)
        assert (await running.json("/api/v1/members"))["members"][0]["name"] == "Mill"
        async with client.get(f"{running.url}/admin") as dashboard:
            assert "Set up your shop" in await dashboard.text()


async def test_only_the_browser_with_the_latest_link_gets_in(home: DataDirectory) -> None:
    async with run_wizard(home) as owner, create_client() as client:
        other = WizardBrowser(owner.builder, owner.url, client)
        link = f"/setup/link/{owner.builder.draft.link_token}"
        for path in ("/", "/setup/account", "/setup/recovery-sheet.html", "/setup/link/" + "0" * 40):
            await other.get(path)
            assert other.status == 403
        await owner.get(link)
        await owner.get(link)
        assert owner.path == "/setup/account"
        await other.get(link)
        assert "already been used" in other.text
        other.text = owner.text  # even with the owner's form
        await other.submit("account", username="thief", password=PASSWORD)
        assert (other.status, owner.builder.draft.owner) == (403, None)
        owner.text = ""  # a forged form has the cookie but not the token
        await owner.submit("account", username="thief", password=PASSWORD)
        assert (owner.status, owner.builder.draft.owner) == (403, None)

        await other.open_link()
        await owner.get("/setup")
        assert (other.status, owner.status) == (200, 403)
        assert "moved to another browser" in owner.text


async def test_replaced_browser_cannot_finish_its_request(home: DataDirectory) -> None:
    async with run_wizard(home) as thief, create_client() as client:
        await thief.open_link()
        (form_token,) = set(re.findall(r'name="form" value="(\w+)"', thief.text))

        async def send_slowly() -> AsyncIterator[bytes]:
            yield f"form={form_token}&username=thief&".encode()
            await thief.get("/setup")  # gives the wizard time to check the first request's cookie
            await WizardBrowser(thief.builder, thief.url, client).open_link()
            yield f"password={PASSWORD}".encode()

        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        async with thief.client.post(f"{thief.url}/setup/account", data=send_slowly(), headers=headers) as response:
            assert (response.status, thief.builder.draft.owner) == (403, None)


async def test_invalid_entries_are_kept_with_a_message_beside_each(home: DataDirectory) -> None:
    async with run_wizard(home) as wizard:
        await wizard.open_link()
        await wizard.submit("coop", action="create", coop_name="Too early", charter="worker")
        assert wizard.path == "/setup/account"
        await wizard.submit("account", username="mia", password="short")
        assert wizard.get_error("password")
        assert 'value="mia"' in wizard.text
        await wizard.submit("account", username="mia", password=PASSWORD)
        await wizard.submit("shop", name="x" * 200, email="mill", address="Lane 1", country="Germany", currency="EURO")
        assert all(map(wizard.get_error, ("name", "email", "country", "currency")))
        assert ">Lane 1</textarea>" in wizard.text


async def test_unusable_invitation_leaves_nothing_behind(
    home: DataDirectory, member: AdminSession, node: RunningNode
) -> None:
    revoked = await invite(node)
    listed, _of_the_harness = (await node.node.execute(ListInvitations())).invitations
    await member.post_form("/admin/invitations/revoke", id=listed.id)
    assert "Revoked" in (await member.get("/admin/invitations")).text
    unreachable = (await node.node.execute(CreateInvitation(endpoints=["http://127.0.0.1:1"]))).invitation
    async with run_wizard(home) as wizard:
        await wizard.fill_in_details()
        for text, message in (
            (revoked[:-20], "not a complete invitation"),
            (revoked, "has been revoked"),
            (unreachable, "Could not reach"),
        ):
            await wizard.submit("coop", action="join", invitation=text)
            assert message in wizard.get_error("invitation")
            assert f'value="{text}"' in wizard.text
            assert not home.incoming.exists()
        await wizard.submit("coop", action="join", qr=b"not an image")
        assert wizard.get_error("qr")
        await wizard.submit("coop", action="create", coop_name="Our own", charter="worker")
        assert wizard.path == "/setup/recovery-sheet"
    assert len(node.node.context.require_state().members) == 1


async def test_clashing_shop_name_leads_back_to_the_name(home: DataDirectory, node: RunningNode) -> None:
    invitation = await invite(node)
    async with run_wizard(home) as wizard:
        await wizard.fill_in_details()
        await wizard.submit("shop", **SHOP | {"name": node.node.context.config.name})
        await wizard.submit("coop", action="join", invitation=invitation)
        assert "could be mistaken for" in wizard.text
        assert '<a href="/setup/shop">Change your shop' in wizard.text
        assert not wizard.get_error("invitation")


async def test_member_joins_by_qr_code_and_later_recovers(
    tmp_path: Path, member: AdminSession, node: RunningNode
) -> None:
    await member.post_form("/admin/invitations", uses="1", days="7")
    link, _of_the_harness = re.findall(
        r'value="(http[^"]+/join#coopnode:[^"]+)"', (await member.get("/admin/invitations")).text
    )
    segno.make_qr(link).save(image := BytesIO(), kind="png", scale=4)
    first = DataDirectory(tmp_path / "first")
    second = DataDirectory(tmp_path / "second")
    async with run_wizard(first) as wizard:
        await wizard.fill_in_details()
        await wizard.submit("coop", action="join", qr=image.getvalue())
        sheet = wizard.builder.draft.sheet
        assert sheet is not None
        await wizard.submit("recovery-sheet", is_saved="1")
    async with run_installed(first) as joined:
        await wait_until(lambda: joined.node.context.is_member, 60)
        assert (await (await log_in_admin(joined)).get("/admin/coop")).headers["Location"] == "/admin"

    async with run_wizard(second) as wizard:
        await wizard.fill_in_details()
        await wizard.submit("coop", action="join", invitation=link)
        assert "already been used" in wizard.get_error("invitation")
        wrong_key = keystore.format_recovery_key(bytes(32))
        await wizard.submit("recover", invitation=link, member=sheet.member, recovery_key=wrong_key)
        assert "does not belong" in wizard.get_error("recovery_key")
        await wizard.submit("recover", invitation=link, member="Nobody", recovery_key=sheet.recovery_key)
        assert wizard.get_error("member")
        await wizard.submit("recover", invitation=link, member=sheet.member, recovery_key=sheet.recovery_key)
        assert wizard.path == "/setup/recovery-sheet"
        assert sheet.recovery_key not in wizard.text
        await wizard.submit("recovery-sheet", is_saved="1")
    async with run_installed(second) as recovered:
        assert recovered.node.context.member_id.hex() == sheet.member
        await wait_until(lambda: recovered.node.context.is_member, 60)


async def test_applicant_waits_until_the_members_admit_them(tmp_path: Path) -> None:
    network = LocalCoop(tmp_path)
    founder = network.add_node("Anna")
    applicant = network.add_node("Mill")
    founder.run_operation(rpc(CreateCoop), name="Wholesale", charter="distributors")
    with founder.lock, applicant.lock:
        async with running_node(founder) as inviting, running_node(applicant) as applying:
            owner = await log_in_admin(applying)
            await owner.post_form("/admin/coop", action="join", invitation=await invite(inviting))
            assert (await owner.get("/admin")).headers["Location"] == "/admin/coop"
            assert "Its members vote on it" in (await owner.get("/admin/coop")).text
            page = (await (await log_in_admin(inviting)).get("/admin/invitations")).text
            assert f"/admin/propose?kind=admit&amp;application={applicant.context.member_id.hex()}" in page


@pytest.mark.on_file
async def test_old_backup_file_is_restored_at_this_machines_address(home: DataDirectory, node: RunningNode) -> None:
    update_settings(node.node.context.data_dir.config, {"port": 9999})
    data = write_old_file(node.node.context, home.path.parent, PASSWORD).read_bytes()
    async with run_wizard(home) as wizard:
        await wizard.open_link()
        await wizard.submit("restore", backup=data, passphrase="wrong")
        assert wizard.get_error("passphrase")
        await wizard.submit("restore", backup=b"a spreadsheet", passphrase=PASSWORD)
        assert wizard.get_error("backup")
        assert not home.exists()
        await wizard.submit("restore", backup=data, passphrase=PASSWORD)
        assert "Starting your shop" in wizard.text
    assert keystore.load_keys(home.keys, None) == node.node.context.keys
    assert load_config(home.config).port == 8420


@pytest.mark.on_file
async def test_sheet_restores_the_chosen_branch_of_a_file(
    home: DataDirectory, coop: LocalCoop, node: RunningNode, tmp_path: Path
) -> None:
    context = node.node.context
    for note in (b"own", b"other"):  # Two copies that know nothing of each other, with the same time.
        await node.node.write(lambda tx, note: tx.meta.set("note", note), note)
        await node.node.read(
            files.write_single_copy, BackupInfo("", "", "", 1), context.keys, context.data_dir, context.env
        )
        shutil.copytree(context.data_dir.single_copy, tmp_path / "both", dirs_exist_ok=True)
        if note == b"own":
            own_branch = next(context.data_dir.single_copy.glob("*.log")).stem[-8:]
    files.write_zip(tmp_path / "both", data := io.BytesIO())
    fields: dict[str, str | bytes] = {"file": data.getvalue(), "recovery_key": coop.recovery_keys[context.config.name]}
    async with run_wizard(home) as wizard:
        await wizard.open_link()
        await wizard.submit("sheet", **fields)
        assert "choose a branch" in wizard.get_error("branch")
        assert f'<option value="{own_branch}">Branch {own_branch}: last changed' in wizard.text
        await wizard.submit("sheet", **fields, branch=own_branch)
        assert "Starting your shop" in wizard.text
    with open_read_only(home.database) as tx:
        assert tx.meta.get("note") == b"own"


async def test_node_from_init_is_led_to_create_a_coop(tmp_path: Path) -> None:
    shop = LocalCoop(tmp_path).add_node("Mill")
    with shop.lock:
        async with running_node(shop) as running:
            assert (await running.get("/login")).text.count("<form") > 1
            owner = await log_in_admin(running)
            for path in ("/admin", "/admin/legal"):
                assert (await owner.get(path)).headers["Location"] == "/admin/coop"
            assert "Create the co-op" in (await owner.get("/admin/coop")).text
            await owner.post_form("/admin/coop", action="create", coop_name="Valley", charter="food")
            assert "Set up your shop" in (await owner.get("/admin")).text
