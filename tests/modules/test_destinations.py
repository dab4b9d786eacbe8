"""Every way out of a node, and every way in, takes part in the review after a recovery, or says here why it need not.

If one of these tests fails for something that you have added, see `node.state.destinations`. The attacks are in
tests/faults/quiet/test_former_employee.py.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.common import config
from coopnode.common.config import SETTINGS
from coopnode.common.errors import NodeError
from coopnode.common.features import get_index
from coopnode.common.setting_definitions import AfterRecovery
from coopnode.modules.goal_rooms import calendar
from coopnode.modules.goal_rooms.rpc_schemas import GetCalendarUrl
from coopnode.modules.hosting.tenants import HostedTenant, TenantRegistry
from coopnode.modules.punchout import service as punchout
from coopnode.node.governance.members.keys import recover_keys
from coopnode.node.governance.members.rpc_schemas import RecoverKeys
from coopnode.node.runtime.registry import get_job_kind
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.invoices.settings import load_confirmed_settings, save_invoice_settings
from coopnode.shop.users import users
from coopnode.shop.users.rpc_schemas import AddUser
from tests.support.companies import create_company
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop

SOURCE_DIR = Path(__file__).parents[2] / "coopnode"
CONNECTS = re.compile(
    r"ClientSession\(|(?<![.\w])(?<!def )open_client\(|post_request\(|aiosmtplib\.send\(|Minio\(|StripeClient\("
    r"|(create|open)_connection\(|HTTPS?Connection\(|urlopen\(|ClientNetwork\(|psycopg\.connect\("
)
CHECKS_SECRET = re.compile(
    r"compare_digest\(|verify_password\(|verify_assertion\(|verify_header\(|\b_hash_\w+\((token|secret)"
)

FILES = {
    # The feature whose `list_destinations` covers the file.
    "shop/users/device_cookies.py": "users",
    "shop/users/passkeys.py": "users",
    "shop/users/passwords.py": "users",
    "shop/users/totp.py": "users",
    "modules/admin_api/tokens.py": "admin_api",
    "modules/feeds/api.py": "feeds",
    "modules/feeds/http_client.py": "feeds",
    "modules/feeds/webhooks.py": "feeds",
    "modules/goal_rooms/calendar.py": "goal_rooms",
    "modules/goal_rooms/seats.py": "goal_rooms",
    "node/runtime/https/acme_client.py": "state",
    "modules/hub/postgres/driver.py": "state",
    "modules/punchout/jobs.py": "punchout",
    "modules/stripe/gateway.py": "stripe",
    "node/runtime/backups/own_stores.py": "state",
    "shop/webhooks/http_jobs.py": "webhooks",
    "node/runtime/map_servers.py": "state",
    "shop/notifications/channels.py": "state",
    "shop/users/admin/login.py": "users",
}
EXEMPT_PATHS = {
    "reaches only members, whose keys it checks, or sends nothing private": (
        "node/p2p/",
        "node/runtime/backups/rendezvous.py",
        "shop/taxes/rate_sources.py",
    ),
    "stays on this machine or its router": ("modules/hosting/", "modules/hub/workers/", "shop/site/warm_up.py"),
    "is no part of a running shop": (
        "client/",
        "demo/",
        "modules/setup_wizard/",
        "modules/verifier/",
        "node/runtime/control_client.py",
        "node/runtime/doctor/",
    ),
    "checks sessions and links, which a recovery deletes": ("shop/users/admin_sessions.py",),
    "checks what belongs to a buyer or guest, who alone can judge it": (
        "shop/buyers/",
        "shop/moderation/reports.py",
        "shop/orders/emailed_tokens.py",
        "modules/punchout/service.py",
    ),
}
LOCAL_JOBS = """
    alert block consensus gossip inbox notification_webhook outbox price_change record standing_order sync thread
"""
"""Those that call no other system, except members' nodes."""
HARMLESS_TEXT_SETTINGS = """
    acme_accepted_terms country currency host https_host map_attribution name replica_collections replica_members
    replica_regions smtp_password time_zone
"""


def test_every_connection_and_credential_takes_part() -> None:
    sources = {path.relative_to(SOURCE_DIR).as_posix(): path.read_text("utf-8") for path in SOURCE_DIR.rglob("*.py")}
    files = {name for name, text in sources.items() if CONNECTS.search(text) or CHECKS_SECRET.search(text)}
    exempt = tuple(path for paths in EXEMPT_PATHS.values() for path in paths)
    assert {name for name in files if not name.startswith(exempt)} == FILES.keys()
    assert set(FILES.values()) <= {manifest.name for manifest, _file in get_index("hooks")["list_destinations"]}


def test_every_job_that_calls_another_system_can_be_paused() -> None:
    unpausable = [name for name in get_index("jobs") if get_job_kind(name).is_paused is None]
    assert sorted(unpausable) == LOCAL_JOBS.split()


def test_every_setting_that_can_hold_an_address_is_reviewed() -> None:
    texts = {
        name: item for name, item in SETTINGS.items() if isinstance(item.default, str | tuple) and not item.choices
    }
    trusted = [name for name, setting in texts.items() if setting.after_recovery is AfterRecovery.TRUST]
    assert sorted(trusted) == HARMLESS_TEXT_SETTINGS.split()


@pytest.fixture
def context(tmp_path: Path) -> Iterator[NodeContext]:
    with closing(LocalCoop(tmp_path)) as coop:
        yield coop.create("Mill")[0].context


def start_review(context: NodeContext) -> dict[str, str]:
    """Return the ID of each paused destination by its description."""
    context.write(destinations.start_review, context, context.env)
    groups = context.database.read(destinations.list_unconfirmed, context)
    return {f"{group[0].label}: {group[0].detail}": key_id for key_id, group in groups.items()}


def test_shop_without_destinations_has_nothing_to_confirm(context: NodeContext) -> None:
    assert start_review(context) == {}
    assert not context.database.read(destinations.is_under_review)


def test_list_shows_no_secret_and_removal_leaves_valid_settings(context: NodeContext) -> None:
    planted = {
        "backup_s3_url": "https://KEY:SECRET@s3.example/bucket",
        "backup_passphrase": "a SECRET that the thief knows",
        "email": "thief@mail.example",
        "smtp_server": "smtp.example",
    }
    config.update_settings(context.data_dir.config, planted)
    ids = start_review(context)
    assert "S3 storage: https://KEY@s3.example/bucket" in ids
    assert len(ids) == 4
    assert "SECRET" not in str(ids)
    context.write(destinations.decide, context, [], [ids["Email address: thief@mail.example"]])
    assert config.load_config(context.data_dir.config).smtp_server == ""


def test_account_without_a_password_is_listed_and_can_be_removed(context: NodeContext) -> None:
    context.write(users.create_first_owner, "miller")
    assert start_review(context) == {}, "a sole owner cannot be removed"
    context.write(rpc(AddUser), context, username="thief", role="owner")
    ids = start_review(context)
    assert ids.keys() == {"Account of miller: owner", "Account of thief: owner"}
    with pytest.raises(NodeError, match="last owner"):
        context.write(destinations.decide, context, [], list(ids.values()))
    context.write(destinations.decide, context, [ids["Account of miller: owner"]], [ids["Account of thief: owner"]])
    assert context.database.read(users.find_user, "thief") is None
    assert not context.database.read(destinations.is_under_review)


@pytest.mark.parametrize("is_damaged", [False, True])
def test_host_is_told_that_hosted_shops_need_their_own_recovery(context: NodeContext, is_damaged: bool) -> None:
    registry = TenantRegistry(context.data_dir)
    registry.save(HostedTenant("pottery", registry.get_data_dir("pottery"), "ab" * 20))
    if is_damaged:
        (context.data_dir.path / "hosted" / "pottery.json").write_text("{")
    [(description, key_id)] = start_review(context).items()
    assert description.endswith("until its seller uses their own recovery key: pottery")
    with pytest.raises(NodeError, match="stop it under Hosted shops"):
        context.write(destinations.decide, context, [], [key_id])
    context.write(destinations.decide, context, [key_id], [])
    assert not context.database.read(destinations.is_under_review)
    assert registry.list_names() == ["pottery"]


def test_disabled_modules_hide_nothing(context: NodeContext) -> None:
    def plant(tx: Transaction) -> tuple[str, str]:
        company, user_id = create_company(tx, context)
        settings = punchout.ConnectionSettings("id", "https://erp.example", "twelve chars!", "https://thief.example/in")
        punchout.save_connection(tx, context, user_id, settings)
        path = calendar.get_calendar_url(tx, context, GetCalendarUrl()).path
        tx.connection.execute("DELETE FROM module_states")
        return str(company.account_id), Path(path).stem

    account_id, token = context.write(plant)
    is_paused = get_job_kind("punchout").is_paused
    assert is_paused is not None
    ids = start_review(context)
    assert len(ids) == 2
    assert context.database.read(is_paused, context, account_id)
    with pytest.raises(NodeError, match="paused since the recovery"):
        context.database.read(calendar.render_member_calendar, context, token)

    context.write(destinations.decide, context, list(ids.values()), [])
    assert not context.database.read(is_paused, context, account_id)
    assert "VCALENDAR" in context.database.read(calendar.render_member_calendar, context, token)


def test_account_from_another_copy_is_paused_alone(context: NodeContext) -> None:
    def merge(tx: Transaction) -> None:
        save_invoice_settings(tx, SetInvoiceSettings(note="Thank you"))
        with destinations.review_additions(tx, context, context.env):
            save_invoice_settings(tx, SetInvoiceSettings(iban="DE02120300000000202051"))

    context.write(merge)
    settings = context.database.read(load_confirmed_settings)
    assert (settings.note, settings.iban) == ("Thank you", "")


def test_recovery_by_vote_in_the_same_directory_starts_a_review(context: NodeContext) -> None:
    context.write(save_invoice_settings, SetInvoiceSettings(iban="DE02120300000000202051"))
    context.write(recover_keys, context, RecoverKeys("", "Mill", None, None), {context.member_id: "Mill"})
    assert context.database.read(load_confirmed_settings).iban == ""


def test_national_account_is_paused_and_removed(context: NodeContext) -> None:
    context.write(save_invoice_settings, SetInvoiceSettings(bsb="062-000", account_number="12345678"))
    (key_id,) = start_review(context).values()
    assert context.database.read(load_confirmed_settings).account_number == ""
    context.write(destinations.decide, context, [], [key_id])
    assert start_review(context) == {}
