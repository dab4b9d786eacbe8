"""Tests for co-op brands, which every node shows on a product only while its license is valid."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.modules.guides.brands import operations as brands
from coopnode.modules.guides.brands.rpc_schemas import (
    GrantBrandLicense,
    ListBrands,
    RemoveBrand,
    RevokeBrandLicense,
    SetBrand,
)
from coopnode.modules.guides.rpc_schemas import ConfirmGuide, GetGuide, SetGuide
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import AddListing
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import hidden_fields
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

pytestmark = pytest.mark.batch

LOAF = {"title": "Loaf", "brand": "valley bread", "category": ["Food", "Bread"]}


@pytest.fixture
@set_up_once
def coop(net: InMemoryCoop) -> InMemoryCoop:
    """Return a co-op in which anna is the steward, bert sells bread and cara is an observer."""
    net.create_coop("anna", "bert", "cara")
    for shop in net.members.values():
        offices: Any = shop.context.require_state().offices
        offices.update(dict.fromkeys(("steward", "editor"), ((net["anna"].member_id, 2**50),)))
    net.run_operation("bert", rpc(AddListing), sku="loaf", listing=LOAF)
    net.run_operation("anna", rpc(SetBrand), name="Valley Bread", description="Baked here.")
    return net


def get_logo_visibility(net: InMemoryCoop) -> list[bool]:
    """Return whether each node shows the brand logo on bert's loaf."""

    def is_logo_shown(name: str) -> bool:
        context = net[name].context

        def read(tx: Any) -> Any:
            catalog = CatalogReader(tx, context)
            return brands.get_listing_brand(
                tx, context, catalog, catalog.get_listing(net["bert"].member_id, "loaf") or {}
            )

        return bool(context.database.read(read).is_licensed)

    return [is_logo_shown(name) for name in net.get_online_names()]


def grant_license(net: InMemoryCoop, **arguments: Any) -> None:
    net.clock.tick()
    net.run_operation(
        "anna", rpc(GrantBrandLicense), brand="Valley Bread", member=net["bert"].member_id.hex(), **arguments
    )


def test_logo_is_shown_while_license_is_valid(coop: InMemoryCoop) -> None:
    assert get_logo_visibility(coop) == [False] * 3
    grant_license(coop)
    assert get_logo_visibility(coop) == [True] * 3
    coop.run_operation("anna", rpc(RevokeBrandLicense), brand="valley bread", member=coop["bert"].member_id.hex())
    assert get_logo_visibility(coop) == [False] * 3
    with pytest.raises(NotFoundError, match="no license"):
        coop.run_operation("anna", rpc(RevokeBrandLicense), brand="valley bread", member=coop["bert"].member_id.hex())


def test_license_expires_and_is_limited_to_its_category(coop: InMemoryCoop) -> None:
    grant_license(coop, category="Tools")
    assert get_logo_visibility(coop) == [False] * 3
    grant_license(coop, category="Food > Bread", until="2027-01-16")  # The test clock starts one day earlier.
    assert get_logo_visibility(coop) == [True] * 3
    coop.clock.tick(2 * 24 * 60)
    assert get_logo_visibility(coop) == [False] * 3


def test_removing_brand_removes_its_licenses(coop: InMemoryCoop) -> None:
    grant_license(coop)
    coop.run_operation("anna", rpc(SetBrand), name="Valley Bread", logo_url="https://valley.example/mark.png")
    (brand,) = coop.run_operation("cara", rpc(ListBrands))["brands"]
    assert (brand["description"], brand["logo_url"]) == ("Baked here.", "https://valley.example/mark.png")
    assert [grant["member"] for grant in brand["licenses"]] == [coop["bert"].member_id.hex()]
    coop.run_operation("anna", rpc(RemoveBrand), brand="Valley Bread")
    assert coop.run_operation("cara", rpc(ListBrands))["brands"] == []


def test_only_stewards_can_manage_brands(coop: InMemoryCoop) -> None:
    for run, arguments in (
        (rpc(SetBrand), {"name": "Mine"}),
        (rpc(RemoveBrand), {"brand": "Valley Bread"}),
        (rpc(GrantBrandLicense), {"brand": "Valley Bread", "member": "bert"}),
        (rpc(RevokeBrandLicense), {"brand": "Valley Bread", "member": "bert"}),
    ):
        action: Any = run
        with pytest.raises(NodeError, match="Only a steward"):
            coop.run_operation("bert", action, **arguments)


@pytest.mark.parametrize("arguments", [{"name": "!"}, {"name": "x" * 41}, {"name": "Mine", "logo_url": "javascript:x"}])
def test_invalid_brand_is_rejected(coop: InMemoryCoop, arguments: dict[str, str]) -> None:
    with pytest.raises(InvalidInputError):
        coop.run_operation("anna", rpc(SetBrand), **arguments)


def test_license_waits_for_its_holder_to_read_the_guide(coop: InMemoryCoop) -> None:
    with pytest.raises(InvalidInputError, match="does not exist"):
        grant_license(coop, required_guide="baking")
    coop.run_operation("anna", rpc(SetGuide), title="Baking", text="Local grain.", members_only=True)
    grant_license(coop, required_guide="baking")
    coop.run_operation("cara", rpc(ConfirmGuide), name="baking")
    assert get_logo_visibility(coop) == [False] * 3
    coop.run_operation("bert", rpc(ConfirmGuide), name="baking")
    assert get_logo_visibility(coop) == [True] * 3

    coop.run_operation("anna", rpc(SetGuide), title="Baking", text="Local grain only.")
    coop.run_operation("cara", rpc(ConfirmGuide), name="baking")
    assert get_logo_visibility(coop) == [True] * 3
    confirmations = coop.run_operation("anna", rpc(GetGuide), name="baking")["confirmations"]
    assert {entry["member_name"]: entry["is_current"] for entry in confirmations} == {"bert": False, "cara": True}


async def test_brand_page_shows_the_standard_and_only_licensed_products(coop: InMemoryCoop) -> None:
    coop.run_operation("anna", rpc(SetGuide), title="Baking", text="Local grain.")
    coop.run_operation("anna", rpc(SetGuide), title="Baking", text="Secret recipe.", members_only=True)
    coop.run_operation("anna", rpc(SetBrand), name="Valley Bread", guide="baking")
    coop.run_operation("bert", rpc(AddListing), sku="knife", listing=LOAF | {"title": "Knife", "category": ["Tools"]})
    coop.run_operation("cara", rpc(AddListing), sku="loaf", listing=LOAF | {"title": "Imitation"})
    grant_license(coop, category="Food", required_guide="baking")
    async with serve_member(coop, "bert") as node:
        admin = await log_in_admin(node)
        assert "No member may use" in parse_page(await node.get("/brands/valley-bread")).text
        assert "Guide not read yet" in parse_page(await admin.get("/admin/brands")).text
        assert 'href="/guides/baking"' in (await admin.get("/admin")).text
        await admin.post_form("/admin/guides/confirm", **hidden_fields(parse_page(await admin.get("/guides/baking"))))
        assert "Read by: bert" in parse_page(await admin.get("/guides/baking")).text
        assert "Read by" not in (await node.get("/guides/baking")).text
        text = parse_page(await node.get("/brands/valley-bread")).text
        words = ("Local grain", "Loaf", "Secret", "Knife", "Imitation")
        assert [word for word in words if word in text] == ["Local grain", "Loaf"]
        assert (await node.get("/brands/none")).status == 404


def test_recreated_brand_has_no_licenses(coop: InMemoryCoop) -> None:
    grant_license(coop)
    coop.run_operation("anna", rpc(RemoveBrand), brand="Valley Bread")
    coop.run_operation("anna", rpc(SetBrand), name="Valley Bread")
    assert get_logo_visibility(coop) == [False] * 3


@pytest.mark.parametrize("name", ["The V\N{CYRILLIC SMALL LETTER A}lley-Bread", "Valley Bread™"])
def test_lookalike_name_counts_as_unlicensed_use(coop: InMemoryCoop, name: str) -> None:
    imitation = LOAF | {"brand": name}
    coop.run_operation("bert", rpc(AddListing), sku="loaf", listing=imitation)
    assert get_logo_visibility(coop) == [False] * 3
