"""Settings, backups, legal pages and the setup checklist in the admin pages."""

from __future__ import annotations

import asyncio
import socket
import tomllib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.common import config
from coopnode.node.runtime.backups import files, status
from coopnode.node.runtime.connectivity import report as connectivity
from coopnode.node.runtime.rpc_schemas import GetProfile
from coopnode.node.runtime.settings import SettingsService, revert_trial
from coopnode.node.server.control_operations import ControlOperations
from coopnode.node.server.shutdown import ShutdownController
from coopnode.node.state.keystore import format_recovery_key
from coopnode.shop.notifications.channels import send_test_notification
from coopnode.shop.notifications.scheduler import run_notification_scheduler
from tests.shop.site.admin_shop import cheap_key_derivation, coop, member, node
from tests.support.admin_session import AdminSession
from tests.support.smtp import FakeSmtpServer, mail_settings, smtp
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, wait_until

pytestmark = pytest.mark.also_hosted

__all__ = ["cheap_key_derivation", "coop", "member", "node", "smtp"]
PASSPHRASE = "seven sacks of rye"
HOUR_MS = 3_600_000


def read_file(node: RunningNode) -> dict[str, Any]:
    return tomllib.loads(node.node.context.data_dir.config.read_text())


@pytest.fixture
def used_port() -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0)) as sock:
        yield sock.getsockname()[1]


async def test_live_setting_applies_at_once_and_comments_stay(member: AdminSession, node: RunningNode) -> None:
    path = node.node.context.data_dir.config
    path.write_text(path.read_text().replace('currency = "EUR"', 'currency = "EUR"  # agreed in May'))
    response = await member.post_form("/admin/settings/general", currency="CHF", auto_accept_orders="false")
    assert response.status == 303
    assert (node.node.context.config.currency, node.node.context.config.auto_accept_orders) == ("CHF", False)
    assert 'currency = "CHF"  # agreed in May' in path.read_text()
    assert "Restart now" not in (await member.get("/admin/settings/general")).text

    await member.post_form("/admin/settings/general", images="false")
    assert node.node.context.config.images
    assert "Restart now" in (await member.get("/admin/settings/general")).text


@pytest.mark.parametrize(
    ("page", "field", "value"),
    [
        ("general", "guest_retention_days", "0"),
        ("general", "guest_retention_days", "soon"),
        ("email", "email", "two words"),
        ("address", "public_url", "shop.example"),
        ("address", "public_url", "https://other.example/at/shop"),
        ("address", "host", "192.0.2.1"),
        ("address", "port", "USED"),
        ("backups", "backup_directory", "/etc"),
        ("advanced", "database_url", "postgresql://attacker.example/db"),
        ("advanced", "requests_per_minute", "1"),
    ],
)
async def test_invalid_or_dangerous_value_is_refused_beside_its_field(
    member: AdminSession, node: RunningNode, used_port: int, page: str, field: str, value: str
) -> None:
    before = read_file(node)
    value = value.replace("USED", str(used_port))
    others = {"currency": "CHF", "smtp_user": "anna", "port_mapping": "off", "backup_keep": "3", "workers": "1"}
    response = await member.post_form(f"/admin/settings/{page}", **others | {field: value})
    assert response.status == 400
    assert f'id="{field}-error"' in response.text
    assert (f'value="{value}"' in response.text) is (field != "database_url")
    assert read_file(node) == before


async def test_hosted_seller_cannot_use_the_hosts_machine(member: AdminSession, node: RunningNode) -> None:
    context = node.node.context
    config.update_setting(context.data_dir.config, "hosted_by", "https://host.example")
    context.config = replace(context.config, hosted_by="https://host.example")
    for page, fields in (
        ("advanced", {"max_images_mb": "99999"}),
        ("advanced", {"routing_server_url": "http://127.0.0.1:5432"}),
        ("email", {"email": "anna@mill.example", "smtp_server": "localhost:25"}),
    ):
        assert (await member.post_form(f"/admin/settings/{page}", **fields)).status == 400
    assert (await member.post_form("/admin/settings/general", currency="CHF")).status == 303


async def test_hosted_sellers_mail_server_must_resolve_to_a_public_address(
    node: RunningNode, smtp: FakeSmtpServer
) -> None:
    context = node.node.context
    server = f"127.1:{smtp.port}"
    context.config = replace(context.config, hosted_by="https://host.example", email="a@b.example", smtp_server=server)
    (result,) = await send_test_notification(node.node)
    assert "must use a mail server on the internet" in repr(result)


async def test_backups_stay_within_the_disk_quota(coop: LocalCoop, node: RunningNode) -> None:
    context = node.node.context
    (context.data_dir.path / "filler").write_bytes(bytes(1_000_000))
    for quota_mb, count in ((100, 1), (100, 2), (1, 1)):
        context.config = replace(context.config, max_disk_mb=quota_mb)
        coop.clock.ahead_ms += 2_000
        await node.node.backups.back_up()
        assert len(node.node.backups.list_backups()) == count


@pytest.mark.self_hosted  # a hosted member may not use a mail server on the host's machine
async def test_email_password_is_used_but_never_shown_or_sent_elsewhere(
    member: AdminSession, node: RunningNode, smtp: FakeSmtpServer
) -> None:
    fields = {"email": "anna@mill.example", "smtp_server": f"127.0.0.1:{smtp.port}", "smtp_user": "anna"}
    await member.post_form("/admin/settings/email", **fields, smtp_password=PASSPHRASE)
    await member.post_form("/admin/settings/email", **fields, smtp_password="")
    response = await member.post_form("/admin/settings/email/test")
    assert "accepted a test message" in response.text
    assert PASSPHRASE not in response.text
    assert (smtp.received[0]["To"], smtp.logins) == ("anna@mill.example", [PASSPHRASE.encode()])

    smtp.replies.append("550 No such user")
    assert "could not be sent" in (await member.post_form("/admin/settings/email/test")).text
    response = await member.post_form("/admin/settings/email", smtp_server="attacker.example")
    assert 'id="smtp_password-error"' in response.text


@pytest.mark.self_hosted
async def test_https_needs_the_authoritys_terms_accepted(
    member: AdminSession, node: RunningNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    terms = "https://ca.example/terms"
    monkeypatch.setattr("coopnode.node.runtime.https.acme_client.fetch_terms_url", lambda *_: terms)
    fields = {"public_url": "https://shop.example", "https": "auto"}
    assert f'href="{terms}"' in (await member.post_form("/admin/settings/address", **fields)).text
    assert read_file(node)["https"] == "off"
    await member.post_form("/admin/settings/address", **fields, accepted_terms=terms)
    assert (read_file(node)["https"], read_file(node)["acme_accepted_terms"]) == ("auto", terms)


async def test_background_work_restarts_with_new_settings(node: RunningNode) -> None:
    settings = node.node.settings
    seen = list[str]()

    async def work() -> None:
        seen.append(node.node.context.config.language)

    task = asyncio.create_task(settings.rerun_on_change(work))
    await wait_until(lambda: seen == ["en"])
    settings.save({"language": "de"})
    await wait_until(lambda: seen == ["en", "de"])
    task.cancel()
    await asyncio.wait([task])


@pytest.mark.parametrize("is_confirmed", [False, True])
async def test_network_change_reverts_unless_confirmed_after_the_restart(coop: LocalCoop, is_confirmed: bool) -> None:
    context = coop.shops[0].context
    restarts = list[None]()
    before_restart = SettingsService(context)
    before_restart.save({"public_url": "https://shop.example", "currency": "CHF"})
    before_restart.confirm()  # proves nothing yet
    context.config = config.load_config(context.data_dir.config)
    settings = SettingsService(context)

    async def let_time_pass(_seconds: float) -> None:
        if is_confirmed:
            settings.confirm()

    await settings.run_trial(lambda: restarts.append(None), let_time_pass)
    saved = config.load_config(context.data_dir.config)
    assert (saved.public_url, len(restarts)) == (("https://shop.example", 0) if is_confirmed else ("", 1))
    assert saved.currency == "CHF"
    assert not revert_trial(context.data_dir)


def test_change_in_the_terminal_ends_the_trial(coop: LocalCoop) -> None:
    context = coop.shops[0].context
    SettingsService(context).save({"public_url": "https://shop.example"})
    config.update_setting(context.data_dir.config, "https", "auto")
    assert not revert_trial(context.data_dir)


async def test_backups_follow_the_schedule_and_the_newest_are_kept(
    coop: LocalCoop, member: AdminSession, node: RunningNode, tmp_path: Path
) -> None:
    scheduler = node.node.backups
    assert scheduler.get_next_due_ms() is None
    await member.post_form("/admin/settings/backups", backup_files="1", backup_keep="2")
    hours = iter((0, 23, 2, 25))
    newest = list[str]()

    async def advance(_seconds: float) -> None:
        newest.extend(stored.path.name for stored in scheduler.list_backups()[:1])
        if (step := next(hours, None)) is None:
            raise TimeoutError
        coop.clock.ahead_ms += step * HOUR_MS

    with pytest.raises(TimeoutError):
        await scheduler.run(advance)
    coop.clock.ahead_ms = 0
    assert newest[0] == newest[1] < newest[2] < newest[3]
    assert [stored.path.name for stored in scheduler.list_backups()] == [newest[3], newest[2]]

    url = f"{node.url}/admin/settings/backups/download"
    headers = {"Cookie": member.cookie}
    async with node.client.post(url, data={"form": member.form, "name": newest[3]}, headers=headers) as response:
        (tmp_path / "copy").write_bytes(await response.read())
    assert files.verify_file(tmp_path / "copy", None).name == "Anna's Tools"
    assert (await member.post_form("/admin/settings/backups/download", name="../keys.json")).status == 404
    coop.clock.ahead_ms = HOUR_MS // 3
    stale = await member.post_form("/admin/settings/backups/download", name=newest[3])
    assert "Content-Disposition" not in stale.headers
    assert stale.status != 404


async def test_failed_backup_is_shown_until_one_succeeds(
    member: AdminSession, node: RunningNode, tmp_path: Path
) -> None:
    values = {"backup_directory": str(tmp_path / "usb")}
    config.update_settings(node.node.context.data_dir.config, values)
    node.node.settings.reload()
    await member.post_form("/admin/settings/backups/create")
    assert "usb does not exist" in (await member.get("/admin")).text
    report: Any = await ControlOperations(node.node, ShutdownController()).dispatch("status", {})
    assert "usb does not exist" in report.runtime.stalled_tasks[0], "these make `doctor` fail"
    (tmp_path / "usb").mkdir()
    await member.post_form("/admin/settings/backups/create")
    assert "usb does not exist" not in (await member.get("/admin")).text


@pytest.mark.on_file
async def test_sheet_is_tested_on_the_backups_page(coop: LocalCoop, member: AdminSession, node: RunningNode) -> None:
    await node.node.write(status.record_sheet_test, 1)
    assert "yearly test of your recovery sheet" in (await member.get("/admin")).text
    wrong = await member.post_form("/admin/settings/backups/test", recovery_key=format_recovery_key(bytes(32)))
    assert (wrong.status, "not your current recovery key" in wrong.text) == (400, True)
    await member.post_form("/admin/settings/backups/test", recovery_key=coop.recovery_keys["Anna's Tools"])
    assert "yearly test" not in (await member.get("/admin")).text


async def test_failed_backup_is_emailed(node: RunningNode, smtp: FakeSmtpServer, tmp_path: Path) -> None:
    values = {"backup_directory": str(tmp_path / "usb"), **mail_settings(smtp)}
    node.node.context.config = replace(node.node.context.config, **values)
    await node.node.backups.back_up()
    task = asyncio.create_task(run_notification_scheduler(node.node))
    await wait_until(lambda: bool(smtp.received))
    task.cancel()
    await asyncio.wait([task])
    assert smtp.received[0]["Subject"] == "Anna's Tools: the backup needs your attention"


async def test_checklist_follows_the_state(member: AdminSession, node: RunningNode) -> None:
    assert "0 of 10 done" in (await member.get("/admin")).text
    await node.publish(listing_record("rye", "Rye flour"))
    for kind in ("imprint", "terms", "privacy", "withdrawal"):
        await member.post_form("/admin/legal", kind=kind, language="de", text="Text")
    assert "2 of 10 done" in (await member.get("/admin")).text
    await member.post_form("/admin/legal", kind="privacy", language="de", text="")
    assert "1 of 10 done" in (await member.get("/admin")).text
    await member.post_form("/admin/checklist/hide")
    assert "of 10 done" not in (await member.get("/admin")).text


@pytest.mark.self_hosted
async def test_node_on_loopback_says_who_cannot_reach_it_and_since_when(
    member: AdminSession, node: RunningNode
) -> None:
    await connectivity.record_access(node.node)
    assert (await member.get("/admin/health")).text.count("This has been the case since") == 2
    assert "works only on this computer" in (await member.get("/admin")).text
    assert "leads to this shop when" in (await member.post_form("/admin/settings/address/test")).text
    assert "0 of 10 done" in (await member.get("/admin")).text

    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}"
        node.node.settings.save({"public_url": url})
        assert "Restart the node, then test" in (await member.post_form("/admin/settings/address/test")).text
        node.node.context.config = replace(node.node.context.config, public_url=url)
        assert "Nothing answers there" in (await member.post_form("/admin/settings/address/test")).text


async def test_name_is_changed_only_in_the_general_settings(member: AdminSession, node: RunningNode) -> None:
    await member.post_form("/admin/profile", text="Since 1950.", opening_hours="Mo-Fr 8-12", place="47.0512345, 8.3")
    assert 'name="name"' not in (await member.get("/admin/profile")).text
    before = await node.node.execute(GetProfile())
    assert (await member.post_form("/admin/settings/general", name="Bern Tools")).status == 303
    assert await node.node.execute(GetProfile()) == msgspec.structs.replace(before, name="Bern Tools")
