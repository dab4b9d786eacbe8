"""The `coopnode brand` commands: co-op brands and their licenses."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples


@click.group()
@with_examples("coopnode brand list", "coopnode brand grant 'Valley Bread' 'The Mill' --until 2027-12-31")
def brand() -> None:
    """List co-op brands, or manage them as an elected steward."""


@brand.command("list")
@json_option
@with_examples("coopnode brand list")
@pass_state
def list_brands(state: CliContext, *, as_json: bool) -> None:
    """List brands and their licenses."""
    response = state.call("brand.list")
    if as_json:
        output.print_json(response)
        return
    for entry in response["brands"]:
        output.print_line(entry["name"])
        output.print_table(
            ("licensed to", "for"), [(grant["member_name"], _format_scope(grant)) for grant in entry["licenses"]]
        )
        output.print_line()
    if not response["brands"]:
        output.print_line(
            "The co-op has no brands. Stewards create them; elect one with `coopnode vote propose --elect steward`."
        )


@brand.command("set")
@click.argument("name")
@click.option("--text", help="Description of the brand.")
@click.option("--guide", help="Name of the guide that describes the brand's requirements.")
@click.option("--logo", "mark", help="URL of the logo shown next to products.")
@json_option
@with_examples("coopnode brand set 'Valley Bread' --text 'Baked here, from grain grown here' --guide valley-bread")
@pass_state
def set_brand(state: CliContext, /, name: str, *, as_json: bool, **fields: str | None) -> None:
    """Create or update the brand NAME."""
    _print_result(state.call_and_broadcast("brand.set", name=name, **fields), f"Saved brand '{name}'.", as_json=as_json)


@brand.command("remove")
@click.argument("name")
@json_option
@with_examples("coopnode brand remove 'Valley Bread'")
@pass_state
def remove_brand(state: CliContext, name: str, *, as_json: bool) -> None:
    """Remove the brand NAME."""
    _print_result(state.call_and_broadcast("brand.remove", brand=name), f"Removed '{name}'.", as_json=as_json)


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
def grant_brand_license(state: CliContext, /, name: str, member: str, *, as_json: bool, **fields: Any) -> None:
    """License the brand NAME to MEMBER."""
    response = state.call_and_broadcast("brand.allow", brand=name, member=member, **fields)
    _print_result(response, f"Licensed '{name}' to {member}.", as_json=as_json)


@brand.command("revoke")
@click.argument("name")
@click.argument("member")
@json_option
@with_examples("coopnode brand revoke 'Valley Bread' 'The Mill'")
@pass_state
def revoke_brand_license(state: CliContext, name: str, member: str, *, as_json: bool) -> None:
    """Revoke MEMBER's license for the brand NAME."""
    response = state.call_and_broadcast("brand.forbid", brand=name, member=member)
    _print_result(response, f"Revoked the license of {member} for '{name}'.", as_json=as_json)


def _format_scope(grant: dict[str, Any]) -> str:
    parts = [" > ".join(grant["category"]), grant["tag"], ", ".join(grant["skus"])]
    if grant["until_ms"]:
        day = datetime.fromtimestamp(grant["until_ms"] / 1_000, UTC).strftime("%Y-%m-%d")
        parts.append(f"until {day}{' (expired)' if grant['is_over'] else ''}")
    return ", ".join(filter(None, parts)) or "everything"


def _print_result(response: dict[str, Any], message: str, *, as_json: bool) -> None:
    output.legacy_print_published(response, message, as_json=as_json)
