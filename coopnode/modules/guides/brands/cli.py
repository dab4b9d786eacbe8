"""The `coopnode brand` commands: co-op brands and their licenses."""

from __future__ import annotations

from datetime import UTC, datetime

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.modules.guides.rpc_schemas import (
    BrandLicense,
    GrantBrandLicense,
    ListBrands,
    RemoveBrand,
    RevokeBrandLicense,
    SetBrand,
)


@click.group()
@with_examples("coopnode brand list", "coopnode brand grant 'Valley Bread' 'The Mill' --until 2027-12-31")
def brand() -> None:
    """List the co-op's shared brands, or manage them if elected to.

    A steward is a member elected to create the co-op's brands and decide who may use them.
    """


@brand.command("list")
@json_option
@with_examples("coopnode brand list")
@pass_state
def list_brands(state: CliContext, *, as_json: bool) -> None:
    """List brands and their licenses."""
    result = state.execute(ListBrands())
    if as_json:
        output.print_json(result)
        return
    for entry in result.brands:
        output.print_line(entry.name)
        output.print_table(
            ("licensed to", "for"), [(grant.member_name, _format_scope(grant)) for grant in entry.licenses]
        )
        output.print_line()
    if not result.brands:
        output.print_line(
            "The co-op has no brands. Stewards create them; elect one with `coopnode vote propose --elect steward`."
        )


@brand.command("set")
@click.argument("name")
@click.option("--description", help="Description of the brand.")
@click.option("--guide", help="Name of the guide that describes the brand's requirements.")
@click.option("--logo", "logo_url", help="URL of the logo shown next to products.")
@json_option
@with_examples(
    "coopnode brand set 'Valley Bread' --description 'Baked here, from grain grown here' --guide valley-bread"
)
@pass_state
def set_brand(
    state: CliContext, name: str, *, description: str | None, guide: str | None, logo_url: str | None, as_json: bool
) -> None:
    """Create or update the brand NAME."""
    result = state.execute_and_broadcast(SetBrand(name=name, description=description, guide=guide, logo_url=logo_url))
    output.print_published(result, f"Saved brand '{name}'.", as_json=as_json)


@brand.command("remove")
@click.argument("name")
@json_option
@with_examples("coopnode brand remove 'Valley Bread'")
@pass_state
def remove_brand(state: CliContext, name: str, *, as_json: bool) -> None:
    """Remove the brand NAME."""
    output.print_published(state.execute_and_broadcast(RemoveBrand(name)), f"Removed '{name}'.", as_json=as_json)


@brand.command("grant")
@click.argument("name")
@click.argument("member")
@click.option("--category", default="", help="Limit to this category, such as 'Food > Bread'.")
@click.option("--tag", default="", help="Limit to products with this tag.")
@click.option("--sku", "skus", multiple=True, help="Limit to this product. Repeatable.")
@click.option("--until", default="", help="Last valid day, such as 2027-12-31.")
@json_option
@with_examples("coopnode brand grant 'Valley Bread' 'The Mill' --category 'Food > Bread' --until 2027-12-31")
@pass_state
def grant_brand_license(
    state: CliContext,
    name: str,
    member: str,
    *,
    category: str,
    tag: str,
    skus: tuple[str, ...],
    until: str,
    as_json: bool,
) -> None:
    """License the brand NAME to MEMBER."""
    result = state.execute_and_broadcast(
        GrantBrandLicense(brand=name, member=member, category=category, tag=tag, skus=skus, until=until)
    )
    output.print_published(result, f"Licensed '{name}' to {member}.", as_json=as_json)


@brand.command("revoke")
@click.argument("name")
@click.argument("member")
@json_option
@with_examples("coopnode brand revoke 'Valley Bread' 'The Mill'")
@pass_state
def revoke_brand_license(state: CliContext, name: str, member: str, *, as_json: bool) -> None:
    """Revoke MEMBER's license for the brand NAME."""
    result = state.execute_and_broadcast(RevokeBrandLicense(brand=name, member=member))
    output.print_published(result, f"Revoked the license of {member} for '{name}'.", as_json=as_json)


def _format_scope(grant: BrandLicense) -> str:
    parts = [" > ".join(grant.category), grant.tag, ", ".join(grant.skus)]
    if grant.until_ms:
        day = datetime.fromtimestamp(grant.until_ms / 1_000, UTC).strftime("%Y-%m-%d")
        parts.append(f"until {day}{' (expired)' if grant.is_expired else ''}")
    return ", ".join(filter(None, parts)) or "everything"
