"""Everything that a member can do in the terminal, apart from installing and repairing, can be done in the browser."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

import coopnode
from coopnode.node.runtime.rpc_schemas import GetProfile
from coopnode.node.state import keystore
from coopnode.protocol.governance.state import LEFT
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.html_pages import parse_page
from tests.support.web_harness import LocalCoop, running_node

pytestmark = pytest.mark.also_hosted

PACKAGE = Path(coopnode.__file__).parent
PAGE_FILES = r"(shop|modules)/.*/(admin|pages|account_pages|forms|panels|rendering)[/.]"
NOT_CALLED_BY_PAGES = {
    "AcceptFeedChanges": "The feed page wakes the scheduler instead of waiting for the run.",
    "AddListing": "The product editor saves all variants of a product in one operation.",
    "BuyItems": "The cart and checkout pages place orders.",
    "CheckName": "The settings page makes the same check while saving.",
    "ConfirmBallot": "The proposal page shows the ballot's status without waiting for it.",
    "DuplicateProduct": "The product editor opens the copy as an unsaved form.",
    "ExportOrderDocument": "Order pages download the same documents through `shop.invoices.pages`.",
    "ExportVoteCalendar": "The private calendar link on /admin/rooms has the same dates.",
    "FindSkus": "The product chooser calls the same function.",
    "GetCoop": "/members, /policy and /admin/membership show the same data.",
    "GetMinutes": "/minutes reads the same summaries.",
    "GetPolicyParameter": "/policy/NAME reads the same history.",
    "GetProfile": "/admin/profile reads the catalog.",
    "GetRoom": "The goal room page builds the same view.",
    "GetShoppingList": "/admin/shopping-lists gets every list at once.",
    "GetSpendingCover": "The proposal page computes the cover itself.",
    "GetCatalogDelivery": "For scripts. The map on /admin/peers shows who is up to date.",
    "GetSyncReport": "Diagnostics. Nodes sync by themselves, and /admin/health shows the result.",
    "ListPeers": "/admin/peers calls the same function.",
    "ListPolicy": "/policy reads the co-op state.",
    "ListPredecessorFiles": "The successor page lists the files itself.",
    "ListProposals": "/votes reads the same view.",
    "ListRfqQuotes": "/admin/rfqs/quotes and /admin/orders list them.",
    "ListRfqs": "/admin/rfqs reads the catalog.",
    "LookUpBarcode": "The product form calls the same function.",
    "MatchShoppingList": "/list calls the same service.",
    "PlanShoppingTrip": "The route planner calls the same service.",
    "RecoverKeys": "Repair: it works only while the node is stopped.",
    "ReloadSettings": "The settings pages apply their changes themselves.",
    "RemoveListing": "The product editor and the bulk actions delete several listings in one operation.",
    "RenewCertificate": "Repair: certificates renew themselves.",
    "ReportFeedSale": "It is for scripts that connect a till.",
    "RestartNode": "The settings pages restart the node directly.",
    "RunFeed": "The feed page wakes the scheduler instead of waiting for the run.",
    "SearchListings": "The shop's search page calls the same service.",
    "SendTestNotification": "The email settings page calls the same function.",
    "SetProductPreference": "The shopping list page saves the preferences of a whole list at once.",
    "SetSalePrice": "The product editor saves sale prices with the product.",
    "StartSync": "Diagnostics. Nodes sync by themselves, and /admin/health shows the result.",
    "StopNode": "A stopped node could not be started again from the browser.",
    "VerifyMinutes": "An audit that replays the whole chain and can take minutes.",
}


def read_words(pattern: str) -> set[str]:
    paths = [path for path in PACKAGE.rglob("*.py") if re.search(pattern, path.relative_to(PACKAGE).as_posix())]
    return {word for path in paths for word in re.findall(r"\w+", path.read_text())}


def test_every_operation_of_the_cli_is_used_by_a_page() -> None:
    schemas = "".join(path.read_text() for path in PACKAGE.rglob("*rpc_schemas.py"))
    operations = set(re.findall(r'class (\w+)\([^:]*?tag="', schemas))
    assert len(operations) > 200
    assert (operations & read_words(r"\bcli[/.]")) - read_words(PAGE_FILES) - NOT_CALLED_BY_PAGES.keys() == set()
    assert NOT_CALLED_BY_PAGES.keys() <= operations


@pytest.fixture
async def admin(tmp_path: Path) -> AsyncIterator[AdminSession]:
    coop = LocalCoop(tmp_path)
    anna, _bert = coop.create("Anna", "Bert")
    async with running_node(anna) as node:
        yield await log_in_admin(node)
    coop.close()


async def test_pickup_route_is_saved_edited_and_removed(admin: AdminSession) -> None:
    path = "/admin/pickup-routes"
    form = {"name": "Bike", "currency": "EUR", "fee": "2", "per_km": "0.50", "tax": "19"}
    await admin.post_form("/admin/profile", name="Anna", place="47.05, 8.3")
    rejected = await admin.post_form(path, **form, max_kg="lots")
    assert (rejected.status, 'id="max_kg-error"' in rejected.text, 'value="0.50"' in rejected.text) == (400, True, True)
    assert (await admin.post_form(path, **form, max_kg="80", countries="CH", max_days="3")).status == 303
    assert {"Bike", "2.00", "0.50", "19", "80", "3"} <= set(
        parse_page(await admin.get(f"{path}?name=Bike")).attribute_values("input", "value")
    )
    assert "already used by 'Bike'" in parse_page(await admin.post_form(path, **form | {"name": "bike"}), 400).text
    assert 'name="saved_name" value="Bike"' in (await admin.get(f"{path}?name=Bike")).text
    assert (await admin.post_form(path, **form, saved_name="Bike")).status == 303
    await admin.post_form(f"{path}/remove", name="Bike")
    assert "Bike" not in (await admin.get(path)).text


async def test_steward_manages_a_brand(admin: AdminSession) -> None:
    context = admin.node.node.context
    assert "Only a steward" in (await admin.post_form("/admin/brands/save", name="Valley")).text
    context.require_state().offices["steward"] = ((context.member_id, 2**50),)  # type: ignore[index]
    assert "could be mistaken" in (await admin.post_form("/admin/brands/save", name="BERT")).text
    await admin.post_form("/admin/brands/save", name="Valley", description="Baked here")
    await admin.post_form("/admin/brands/grant", brand="valley", member="Bert", skus="rye\r\nspelt", until="2999-01-01")
    assert "rye, spelt" in (await admin.get("/admin/brands?brand=valley")).text
    await admin.post_form("/admin/brands/revoke", brand="valley", member="Bert")
    assert "rye, spelt" not in (await admin.get("/admin/brands")).text
    await admin.post_form("/admin/brands/remove", brand="valley")
    assert "no brands yet" in (await admin.get("/admin/brands")).text


async def test_keys_are_encrypted_and_rotated(admin: AdminSession) -> None:
    context = admin.node.node.context
    old_key = context.keys.identity.current.key
    passphrases = {"new_passphrase": "secret", "repeated": "secret"}
    assert (await admin.post_form("/admin/keys/passphrase", new_passphrase="a", repeated="b")).status == 400
    assert (await admin.post_form("/admin/keys/recovery-sheet", sheet_key="nonsense")).status == 400
    assert (await admin.post_form("/admin/keys/passphrase", **passphrases)).status == 303
    assert keystore.is_encrypted(context.data_dir.keys)
    assert (await admin.post_form("/admin/keys/rotate", passphrase="wrong")).status == 400
    assert context.keys.identity.current.key == old_key
    assert (await admin.post_form("/admin/keys/rotate", passphrase="secret")).status == 303
    assert keystore.load_keys(context.data_dir.keys, "secret").identity.current.key != old_key


async def test_lost_sheet_is_replaced_and_only_two_pages_mention_it(admin: AdminSession) -> None:
    page = (await admin.post_form("/admin/keys/lost-sheet")).text
    recovery_key = page.split('name="sheet_key" value="')[1].split('"')[0]
    assert recovery_key in (await admin.post_form("/admin/keys/recovery-sheet", sheet_key=recovery_key)).text
    paths = ("/admin", "/admin/keys", "/admin/shipping", "/")
    assert [(await admin.get(path)).text.count("Your new recovery sheet") for path in paths] == [1, 1, 0, 0]


async def test_another_members_name_is_refused_in_the_settings(admin: AdminSession) -> None:
    response = await admin.post_form("/admin/settings/general", name="B\u0435rt")
    assert (response.status, 'id="name-error"' in response.text) == (400, True)


async def test_leaving_needs_the_name_of_the_coop(admin: AdminSession) -> None:
    assert (await admin.post_form("/admin/membership/leave", confirmation="yes")).status == 400
    assert (await admin.post_form("/admin/membership/attest", member="Bert", duration="1y")).status == 400
    assert (await admin.post_form("/admin/membership/leave", confirmation="north")).status == 303
    context = admin.node.node.context
    pending = context.database.read(lambda tx: tx.gossip_items.list_by_topic(b"leave"))
    assert pending or context.require_state().members[context.member_id].status == LEFT
    for path in ("/admin/membership", "/admin/peers"):
        assert (await admin.get(path)).status == 200


async def test_form_fields_follow_their_declaration(admin: AdminSession) -> None:
    shipping = (await admin.get("/admin/shipping")).text
    assert '<label for="fee">Shipping rate</label>' in shipping
    assert 'name="fee" inputmode="decimal" required maxlength="20"' in shipping
    assert 'name="minimum" inputmode="decimal" maxlength="20"' in shipping
    assert 'name="expires_days" type="number" min="1" max="3650"' in (await admin.get("/admin/tokens")).text


async def test_opening_hours_are_rows(admin: AdminSession) -> None:
    times = {f"hours{day}_{index}": time for day in (0, 1, 5) for index, time in enumerate(("08:00", "12:00"))}
    form = times | {"hours5_2": "14:00", "opening_hours": "public holidays closed"}
    assert 'id="hours5_0-error"' in (await admin.post_form("/admin/profile", **form)).text
    await admin.post_form("/admin/profile", **form, hours5_3="16:00")
    assert (
        await admin.node.node.execute(GetProfile())
    ).opening_hours == "Mo-Tu 08:00-12:00; Sa 08:00-12:00,14:00-16:00; PH off"
    shown = {field.get("name"): field.get("value") for _, field in parse_page(await admin.get("/admin/profile")).tags}
    assert form.items() <= shown.items()
