"""Users, credentials, fresh authentication and the audit log, through the admin pages."""

from __future__ import annotations

import base64
import hmac
import re
from collections.abc import AsyncIterator
from dataclasses import replace
from unittest.mock import patch

import pytest

from coopnode.common.errors import NotFoundError
from coopnode.common.permissions import Role
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime import audit
from coopnode.node.runtime.audit_schemas import ListAuditEntries
from coopnode.node.runtime.rpc_schemas import LoginLink
from coopnode.node.server.control_operations import ControlOperations
from coopnode.node.server.shutdown import ShutdownController
from coopnode.shop.invoices.bank_accounts import ACCOUNT_FIELDS
from coopnode.shop.invoices.rpc_schemas import GetInvoiceSettings, SetInvoiceSettings
from coopnode.shop.notifications import security
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.payments.rpc_schemas import ListPaymentMethods
from coopnode.shop.users import admin_sessions
from coopnode.shop.users.rpc_schemas import AddUser, ListUsers, RemoveUser, SetUser
from coopnode.shop.users.tables.users import PasskeyRow, UserTable
from tests.shop.users.owner_shop import PASSWORD, coop, log_in, node, owner, submit
from tests.support.admin_session import (
    AdminSession,
    is_confirmation,
    is_denied,
    log_in_admin,
    new_login_token,
    session_token,
    start_session,
    submit_login,
)
from tests.support.html_pages import parse_page
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.web_harness import HttpResponse, LocalCoop, RunningNode

__all__ = ["coop", "node", "owner"]


pytestmark = pytest.mark.also_hosted

NEW_PASSWORD = "nine purple kettles"
IBAN = "DE89370400440532013000"
MINUTE_MS = 60_000
DAY_MS = 86_400_000


async def confirm(session: AdminSession, prompt: HttpResponse, **credentials: str) -> HttpResponse:
    hidden = dict(re.findall(r'type="hidden" name="(next|saved_form)" value="([^"]*)"', prompt.text))
    return await submit(session, "/admin/confirm", **hidden, **credentials)


def to_session(node: RunningNode, response: HttpResponse) -> AdminSession:
    token = session_token(response, node)
    assert token, response.status
    return AdminSession(node, token, admin_sessions.get_csrf_token(token))


async def is_logged_in(session: AdminSession) -> bool:
    return (await session.get("/admin/account")).status == 200


def compute_totp(secret: bytes, time_ms: int) -> str:
    """RFC 6238, independent of the library that the node uses."""
    digest = hmac.digest(secret, (time_ms // 30_000).to_bytes(8), "sha1")
    return f"{(int.from_bytes(digest[digest[-1] & 15 :][:4]) & 0x7FFFFFFF) % 10**6:06}"


async def enable_totp(owner: AdminSession) -> tuple[bytes, str, list[str]]:
    """Return the secret, the code that was used to enable it, and the recovery codes."""
    (key,) = re.findall(r'name="secret" value="(\w+)"', (await owner.get("/admin/account/totp")).text)
    assert "not correct" in parse_page(await submit(owner, "/admin/account/totp", secret=key, totp_code="x"), 400).text
    code = compute_totp(base64.b32decode(key), owner.node.node.context.env.now_ms())
    page = await submit(owner, "/admin/account/totp", secret=key, totp_code=code)
    return base64.b32decode(key), code, re.findall(r"<code>([a-z2-7-]{29})</code>", page.text)


# Passwords and codes


async def test_weak_passwords_are_rejected(owner: AdminSession) -> None:
    for password, message in (
        ("short", "12 to 200"),
        ("password1234", "easy to guess"),
        ("Anna's Tools 1", "easy to guess"),
    ):
        assert message in parse_page(await submit(owner, "/admin/account/password", new_password=password), 400).text
    assert (await log_in(owner.node, username=" Owner ")).status == 303


async def test_required_second_factor_limits_a_user_to_adding_one(owner: AdminSession) -> None:
    await submit(owner, "/admin/users/second-factor", is_required="1")
    for response in (
        await owner.get("/admin"),
        await owner.get("/admin/orders"),
        await submit(owner, "/admin/users/second-factor"),
    ):
        assert response.headers["Location"] == "/admin/account"
    assert "requires a second factor" in (await owner.get("/admin/account")).text
    await enable_totp(owner)
    assert (await submit(owner, "/admin/account/totp/remove")).status == 409
    assert (await owner.get("/admin/orders")).status == 200
    await submit(owner, "/admin/users/second-factor")
    assert (await submit(owner, "/admin/account/totp/remove")).status == 303


async def test_password_does_not_bypass_a_required_passkey(owner: AdminSession) -> None:
    passkey = PasskeyRow(b"id", 1, "localhost", "Phone", b"key", 0, 0)
    await owner.node.node.write(lambda tx: tx.table(UserTable).save_passkey(passkey))
    earlier = to_session(owner.node, await log_in(owner.node))
    await submit(owner, "/admin/users/second-factor", is_required="1")
    assert not await is_logged_in(earlier)
    assert "Use your passkey" in parse_page(await log_in(owner.node), 403).text


async def test_failed_login_does_not_reveal_users(owner: AdminSession) -> None:
    await owner.node.node.execute(AddUser("ben", Role.CATALOG))
    attempts = (("owner", PASSWORD.upper()), ("nobody", PASSWORD), ("ben", ""), ("a\0b", ""))
    pages = [await log_in(owner.node, username=name, password=password) for name, password in attempts]
    assert len({parse_page(page, 403).text for page in pages}) == 1
    assert 'value="nobody"' in pages[1].text


async def test_only_the_guesser_is_slowed_down(owner: AdminSession, coop: LocalCoop) -> None:
    node = owner.node
    known_browser = {"Cookie": (await log_in(node)).headers.getall("Set-Cookie")[1].partition(";")[0]}
    assert [(await log_in(node, password="guess")).status for _ in range(4)] == [403] * 4
    assert (await log_in(node)).status == 303, "a login in between does not clear the failures"
    assert [(await log_in(node, password=password)).status for password in ("guess", PASSWORD)] == [403, 429]
    assert (await log_in(node, {"Cookie": known_browser["Cookie"] + "0"})).status == 429
    assert (await log_in(node, known_browser)).status == 303
    assert (await log_in(node, {"X-Forwarded-For": "192.0.2.7"})).status == 303
    assert (await submit_login(node, token=await new_login_token(node))).status == 303
    coop.clock.ahead_ms += 2 * MINUTE_MS
    assert (await log_in(node)).status == 303


async def test_codes_work_only_once(owner: AdminSession, coop: LocalCoop) -> None:
    assert compute_totp(b"12345678901234567890", 59_000) == "287082", "RFC 6238, appendix B"
    node = owner.node
    (secret, first_code, recovery_codes) = await enable_totp(owner)
    assert [(await log_in(node, code=code)).status for code in ("", first_code)] == [403, 403]
    coop.clock.ahead_ms += 5 * MINUTE_MS
    code = compute_totp(secret, node.node.context.env.now_ms())
    assert [(await log_in(node, code=code)).status for _ in range(2)] == [303, 403]
    assert len(set(recovery_codes)) == 10
    elsewhere = {"X-Forwarded-For": "192.0.2.7"}
    assert (await log_in(node, elsewhere, password="wrong", code=recovery_codes[0])).status == 403
    assert [(await log_in(node, elsewhere, code=recovery_codes[0].upper())).status for _ in range(2)] == [303, 403]
    assert "Unused recovery codes: 9" in parse_page(await owner.get("/admin/account")).text
    stored = b"".join(path.read_bytes() for path in node.node.context.data_dir.path.glob("node.db*"))
    for value in (PASSWORD.encode(), secret, base64.b32encode(secret), recovery_codes[1].replace("-", "").encode()):
        assert value not in stored


async def test_codes_cannot_be_guessed_from_many_addresses(owner: AdminSession) -> None:
    known_browser = {"Cookie": (await log_in(owner.node)).headers.getall("Set-Cookie")[1].partition(";")[0]}
    *_, recovery_codes = await enable_totp(owner)
    responses = [await log_in(owner.node, {"X-Forwarded-For": f"192.0.2.{host}"}, code="x") for host in range(6)]
    assert [response.status for response in responses] == [403] * 5 + [429]
    assert (await log_in(owner.node, known_browser, code=recovery_codes[0])).status == 303


async def test_login_link_resets_lost_credentials(owner: AdminSession) -> None:
    await enable_totp(owner)
    session = await log_in_admin(owner.node)
    await submit(session, "/admin/account/totp/remove")
    await submit(session, "/admin/account/password", new_password=NEW_PASSWORD)
    assert [(await log_in(owner.node, password=password)).status for password in (PASSWORD, NEW_PASSWORD)] == [403, 303]
    assert (await submit(session, "/admin/account/password/remove")).status == 409, "there is no other credential"


@pytest.mark.parametrize("response", ["{}", "[", '{"id":"AA","rawId":"AA","type":"public-key","response":{}}'])
async def test_malformed_passkeys_are_rejected(node: RunningNode, response: str) -> None:
    assert "not accepted" in parse_page(await submit_login(node, passkey=response), 403).text
    page = await submit(await log_in_admin(node), "/admin/account/passkeys", passkey=response)
    assert "could not be added" in parse_page(page, 400).text


# Stolen sessions


async def test_changed_password_ends_other_sessions(owner: AdminSession) -> None:
    node = owner.node
    copied_cookie = replace(owner)
    other_browser = to_session(node, await log_in(node))
    link = await new_login_token(node)
    await submit(owner, "/admin/account/password", new_password=NEW_PASSWORD)
    assert [await is_logged_in(session) for session in (owner, copied_cookie, other_browser)] == [True, False, False]
    assert (await submit_login(node, token=link)).status == 403


async def test_stolen_session_cannot_change_credentials_or_bank_details(owner: AdminSession) -> None:
    node = owner.node
    victim = to_session(node, await log_in(node))
    thief = replace(victim)
    for path, fields in {
        "/admin/account/password": {"new_password": NEW_PASSWORD},
        "/admin/payments": {"kind": "transfer", "iban": IBAN},
        "/admin/invoice-settings": {"iban": IBAN},
        "/admin/treasury/direct-debit/setup": {"creditor_iban": IBAN},
        "/admin/propose": {
            "kind": "spend",
            "payee": "Mallory",
            "amount": "9",
            "currency": "EUR",
            "recipient": "Mallory",
        },
        "/admin/users": {"username": "mallory", "role": "owner"},
    }.items():
        prompt = await submit(thief, path, **fields)
        assert is_confirmation(prompt), path
    assert (await confirm(thief, prompt, password="guess")).status == 403
    (saved_form,) = set(re.findall(r'name="saved_form" value="([^"]+)"', prompt.text))
    assert is_confirmation(await submit(thief, "/admin/users", saved_form=saved_form))
    assert (await node.node.execute(GetInvoiceSettings())).iban == ""
    assert len((await node.node.execute(ListUsers())).users) == 1

    assert (await submit(victim, "/admin/confirm", password=PASSWORD)).status == 303
    assert [await is_logged_in(session) for session in (victim, thief)] == [True, False]


async def test_form_is_kept_across_the_confirmation_and_the_owner_is_notified(
    owner: AdminSession, coop: LocalCoop
) -> None:
    runtime = owner.node.node
    channel = DeliveryChannel.EMAIL
    (notice,) = await runtime.read(security.get_due_notices, runtime.context, "", channel)
    await runtime.write(security.mark_notice_sent, runtime.context, notice.notification_id, channel)
    coop.clock.ahead_ms += 11 * MINUTE_MS
    assert (await submit(owner, "/admin/invoice-settings", note="Thanks")).status == 303, "not a bank detail"
    prompt = await submit(owner, "/admin/payments", kind="transfer", name="Bank", iban=IBAN, account_holder="Anna")
    assert IBAN not in prompt.text
    prompt = await confirm(owner, prompt, password="typo")
    assert await runtime.read(security.get_due_notices, runtime.context, "", channel) == []
    assert (await confirm(owner, prompt, password=PASSWORD)).headers["Location"] == "/admin/payments?done=saved"
    assert [method.iban for method in (await runtime.execute(ListPaymentMethods())).payment_methods] == [IBAN]
    (notice,) = await runtime.read(security.get_due_notices, runtime.context, "", channel)
    description = "Changed a payment method or its bank details"
    assert re.findall(r"owner: (.+)", notice.body["text"]) == [f"{description} (/admin/payments)"]
    assert description in (await owner.get("/admin")).text
    audit_page = (await owner.get("/admin/audit-log")).text
    assert description in audit_page
    assert "Changed the invoice settings" in audit_page
    assert "Changed the bank details on invoices" not in audit_page
    assert (await submit(owner, "/admin/invoice-settings", iban=IBAN)).status == 303
    assert "Changed the bank details on invoices" in (await owner.get("/admin")).text


async def test_confirmation_accepts_only_the_users_own_link(node: RunningNode) -> None:
    await node.node.execute(AddUser("ben", Role.OWNER))
    await node.node.execute(AddUser("ida", Role.OWNER))
    ida = await start_session(node, "ida")
    prompt = await submit(ida, "/admin/users", username="tom", role="catalog")
    assert "another user" in parse_page(await confirm(ida, prompt, token=await new_login_token(node)), 403).text
    env = node.node.context.env
    token = await node.node.write(
        lambda tx: admin_sessions.create_login_token(tx, env, tx.table(UserTable).find("ida"))
    )
    assert "Link for tom" in parse_page(await confirm(ida, prompt, token=f"{node.url}/login/{token}")).text


async def test_users_end_only_their_own_sessions(owner: AdminSession) -> None:
    other = await log_in_admin(owner.node)
    (session_id,) = re.findall(r'name="id" value="(\w+)"', (await owner.get("/admin/account")).text)
    await owner.node.node.execute(AddUser("ben", Role.MANAGER))
    ben = await start_session(owner.node, "ben")
    assert (await submit(ben, "/admin/account/sessions/end", id=session_id)).status == 409
    assert (await submit(owner, "/admin/account/sessions/end", id=session_id)).status == 303
    assert (await submit(ben, "/admin/logout")).headers["Location"] == "/"
    assert [await is_logged_in(session) for session in (owner, other, ben)] == [True, False, False]


# Users


async def test_changes_to_a_user_apply_at_once(owner: AdminSession, coop: LocalCoop) -> None:
    node = owner.node

    async def accept(invitation: HttpResponse) -> AdminSession:
        (token,) = re.findall(r'value="http[^"]+/login/(\w+)"', invitation.text)
        response = await submit_login(node, token=token)
        assert response.headers["Location"] == "/admin/account"
        return to_session(node, response)

    ben = await accept(await submit(owner, "/admin/users", username="Ben", role="fulfillment"))
    await submit(ben, "/admin/account/password", new_password=NEW_PASSWORD)
    assert (await ben.get("/admin/orders")).status == 200
    await submit(owner, "/admin/users/change", username="ben", role="catalog", can_vote="1")
    assert (is_denied(await ben.get("/admin/orders")), (await ben.get("/admin/propose")).status) == (True, 200)
    await submit(owner, "/admin/users/change", username="ben", action="disable")
    assert (await log_in(node, username="ben", password=NEW_PASSWORD)).status == 403
    await submit(owner, "/admin/users/change", username="ben", action="enable")
    assert not await is_logged_in(ben), "enabling a user does not revive their sessions"
    ben = await accept(await submit(owner, "/admin/users/change", username="ben", action="reset"))
    assert (await log_in(node, username="ben", password=NEW_PASSWORD)).status == 403
    response = await submit(owner, "/admin/users/change", username="ben", action="remove")
    assert "Check what they set up" in parse_page(await owner.get(response.headers["Location"])).text
    assert "standing orders, logins to hosted shops" in parse_page(await owner.get(response.headers["Location"])).text
    await node.node.execute(AddUser("ben", Role.MANAGER))
    assert not await is_logged_in(ben)


async def test_user_removed_during_a_request_cannot_finish_it(owner: AdminSession) -> None:
    node = owner.node
    await node.node.execute(AddUser("ben", Role.MANAGER))
    ben = await start_session(node, "ben")

    async def send_slowly() -> AsyncIterator[bytes]:
        yield b"name=Late&text=Hello&"
        assert await is_logged_in(ben)  # gives the node time to check the first request's session
        await node.node.execute(RemoveUser("ben"))
        yield f"form={ben.form}".encode()

    headers = {"Cookie": ben.cookie, "Content-Type": "application/x-www-form-urlencoded"}
    assert (await node.request("POST", "/admin/orders/replies", data=send_slowly(), headers=headers)).status == 401


async def test_last_owner_stays(owner: AdminSession) -> None:
    await owner.node.node.execute(AddUser("ida", Role.OWNER))
    await owner.node.node.execute(SetUser("ida", is_disabled=True))
    for fields in ({"action": "remove"}, {"action": "disable"}, {"role": "manager"}):
        response = await submit(owner, "/admin/users/change", username="owner", **fields)
        assert "is the last owner" in parse_page(response, 400).text
    await owner.node.node.execute(SetUser("ida", is_disabled=False))
    assert (await submit(owner, "/admin/users/change", username="owner", role="manager")).status == 303


async def test_invalid_invitation_keeps_the_form(owner: AdminSession) -> None:
    for username, message in (("OWNER", "already a user"), ("a b", "without spaces")):
        response = await submit(owner, "/admin/users", username=username, role="accountant")
        assert message in parse_page(response, 400).text
        assert f'value="{username}"' in response.text
        assert 'value="accountant" selected' in response.text


async def test_only_an_owner_changes_the_iban_on_invoices(node: RunningNode) -> None:
    await node.node.execute(AddUser("ida", Role.ACCOUNTANT))
    ida = await start_session(node, "ida", is_fresh=True)
    page = (await ida.get("/admin/invoice-settings")).text
    assert set(re.findall(r'name="(\w+)"[^>]* readonly', page)) == {*ACCOUNT_FIELDS, "account_holder"}
    assert is_denied(await submit(ida, "/admin/invoice-settings", iban=IBAN))
    assert (await submit(ida, "/admin/invoice-settings", note="Thanks")).status == 303


@pytest.mark.parametrize(
    ("side", "action", "permission"),
    [
        ("seller", "accept", "orders:write"),
        ("seller", "shipment", "shipments:write"),
        ("seller", "confirm_payment", "payments:confirm"),
        ("seller", "refund", "payments:write"),
        ("seller", "credit_note", "invoices:write"),
        ("seller", "payment_link", "bank_details:write"),
        ("buyer", "place_order", "purchasing:write"),
    ],
)
def test_order_actions_need_their_own_permission(side: str, action: str, permission: str) -> None:
    assert SubmitOrderAction("", action, side=side).list_permissions()[0] == permission


async def test_cashier_takes_money_but_cannot_take_it_back(node: RunningNode) -> None:
    await node.node.execute(AddUser("cem", Role.CASHIER))
    await node.node.execute(SetInvoiceSettings(**INVOICE_SETTINGS, exemption_reason="Small business"))
    await node.node.execute(AddListing("oil", {"title": "Oil", "price_minor": 1_000, "currency": "EUR"}))
    cem = await start_session(node, "cem")
    sale = {"sku0": "oil", "quantity0": "1", "is_paid": "1", "is_handed_over": "1"}
    assert is_denied(await cem.post_form("/admin/orders/new", **sale, discount="5"))
    assert (await cem.post_form("/admin/orders/new", **sale)).status == 303
    (order,) = (await node.node.execute(ListOrders())).orders
    path = f"/admin/orders/{order.id}"
    receipts = re.findall(f'href="({path}/invoice/[^"&]+)"', (await cem.get(path)).text)
    assert "Oil" in (await cem.get(receipts[0])).text
    assert is_denied(await cem.post_form(path, action="refund", side="seller", amount="5"))
    assert is_denied(await cem.post_form(path, action="confirm_payment", side="seller", amount="-5"))
    assert is_denied(await cem.get("/admin/invoice-settings"))
    unpaid = await cem.post_form("/admin/orders/new", sku0="oil", quantity0="1", is_handed_over="1")
    path = unpaid.headers["Location"].partition("?")[0]
    refused = await cem.post_form(path, action="receive_return", side="seller", quantity0="1", restock="no")
    assert "Ask an owner or a manager" in refused.text


async def test_cashier_pays_out_for_empties_and_a_packer_only_takes_them_back(node: RunningNode) -> None:
    await node.node.execute(AddUser("cem", Role.CASHIER))
    listing = {"title": "Beer", "price_minor": 1_000, "currency": "EUR", "deposit_minor": 310}
    await node.node.execute(AddListing("beer", listing))
    cem = await start_session(node, "cem")
    await cem.post_form("/admin/orders/new", sku0="beer", quantity0="4", name="Gil", is_paid="1", is_handed_over="1")
    path = "/admin/orders/empties"
    await node.node.execute(AddUser("pat", Role.FULFILLMENT))
    pat = await start_session(node, "pat")
    assert is_denied(await pat.post_form(path, sku="beer", quantity="2", refund_by="cash"))
    for quantity in ("0", "-1", "1.5", "5"):
        assert (await cem.post_form(path, sku="beer", quantity=quantity, customer="Gil")).status == 400
    assert "To be refunded" in (await pat.post_form(path, sku="beer", quantity="2", customer="Gil")).text
    assert 'name="refund_by"' in (await cem.get(path)).text
    # The refund for the first two stays due.
    for customer in ("Gil", ""):
        receipt = await cem.post_form(path, sku="beer", quantity="2", customer=customer, refund_by="cash")
        assert re.search(r"Pay out (<[^>]+>)*€6\.20", receipt.text)
    assert (await cem.post_form(path, sku="beer", quantity="1", customer="Gil", refund_by="cash")).status == 400


async def test_only_an_owner_moves_to_a_successor(node: RunningNode) -> None:
    await node.node.execute(AddUser("ben", Role.MANAGER, can_vote=True))
    ben = await start_session(node, "ben", is_fresh=True)
    owner = await start_session(node, "owner")
    assert is_denied(await ben.post_form("/admin/successor", confirm="1"))
    assert is_confirmation(await owner.post_form("/admin/successor", confirm="1"))


async def test_stolen_session_cannot_propose_to_replace_a_key(node: RunningNode) -> None:
    thief = await start_session(node, "")
    assert is_confirmation(await thief.post_form("/admin/propose", kind="rekey", title="New key", claim="abc"))


async def test_read_access_does_not_reveal_a_guests_private_link(node: RunningNode) -> None:
    await node.node.execute(AddUser("ida", Role.ACCOUNTANT))
    ida = await start_session(node, "ida")
    assert (await ida.get("/admin/rooms")).status == 200
    assert is_denied(await ida.get("/admin/rooms?link=abcd-1"))
    assert is_denied(await ida.get("/admin/rooms/abcd?link=1"))


@pytest.mark.parametrize(
    ("host", "status"),
    [("shop-pc.local:8420", 200), ("till.home.arpa", 200), ("shop-pc", 421), ("shop-pc.local.evil.example", 421)],
)
async def test_local_names_reach_the_admin_pages(node: RunningNode, host: str, status: int) -> None:
    headers = {"Host": host, "Origin": f"http://{host}"}
    response = await node.get("/admin", headers=headers | {"Cookie": (await log_in_admin(node)).cookie})
    assert (response.status, "IP address, or by its name" in response.text) == (status, status == 421)
    assert (await submit_login(node, headers, token=await new_login_token(node))).status == (
        303 if status == 200 else 421
    )


async def test_account_pages_work_without_a_coop(owner: AdminSession) -> None:
    context = owner.node.node.context
    with patch.object(type(context), "coop", None):
        session = to_session(owner.node, await log_in(owner.node))
        assert await is_logged_in(session)
        assert is_confirmation(await submit(session, "/admin/account/password", new_password=NEW_PASSWORD))


# Audit log


async def test_commands_are_audited(node: RunningNode) -> None:
    dispatch = ControlOperations(node.node, ShutdownController()).dispatch
    await dispatch("user.add", {"username": "ben", "role": "catalog"})
    await dispatch("user.list", {})
    link = await dispatch("login", {"username": "ben"})
    assert isinstance(link, LoginLink)
    assert "logs you in as ben" in parse_page(await node.get(link.urls[0].removeprefix(node.url))).text
    with pytest.raises(NotFoundError):
        await dispatch("user.remove", {"username": "tom"})
    entries = (await node.node.execute(ListAuditEntries(channel="cli"))).entries
    assert [(entry.action, entry.outcome, entry.is_sensitive) for entry in entries] == [
        ("user.remove", "failed", False),
        ("login", "ok", False),
        ("user.add", "ok", True),
    ]


async def test_audit_log_says_who_did_what_and_nothing_else(owner: AdminSession) -> None:
    node = owner.node
    await node.node.execute(AddUser("ben", Role.CATALOG))
    ben = await start_session(node, "ben")
    await submit(ben, "/admin/stock/quantity", sku="h", quantity="3")
    await submit(ben, "/admin/guests/erase", email="rosa@example.org")
    await submit(owner, "/admin/guests/erase", email="rosa@example.org")
    await log_in(node, password="my other password")
    await log_in(node, username="typed-by-a-stranger")
    entries = (await node.node.execute(ListAuditEntries())).entries
    assert [(entry.actor, entry.action, entry.target, entry.outcome) for entry in reversed(entries)] == [
        ("owner", "login.link", "/login", "ok"),
        ("owner", "account.set_password", "/admin/account/password", "ok"),
        ("ben", "stock.set", "/admin/stock/quantity sku=h", "failed"),
        ("ben", "guest.erase", "/admin/guests/erase", "denied"),
        ("owner", "guest.erase", "/admin/guests/erase", "failed"),
        ("owner", "login.password", "/login", "failed"),
    ]
    for query, count in {
        "actor=ben": 2,
        "q=ERASE": 2,
        "sensitive=1": 1,
        "channel=cli": 0,
        "since=2999-01-01": 0,
    }.items():
        assert (await owner.get(f"/admin/audit-log?{query}")).text.count("<li><strong>") == count, query
    assert "2026-12-31" in parse_page(await owner.get("/admin/audit-log?since=soon"), 400).text
    now_ms = node.node.context.env.now_ms()
    assert await node.node.write(audit.delete_expired_entries, now_ms + 364 * DAY_MS) == 0
    assert await node.node.write(audit.delete_expired_entries, now_ms + 366 * DAY_MS) == 6
