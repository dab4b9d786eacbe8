"""The `coopnode brand` commands: co-op brands and their licenses."""

from __future__ import annotations

import shlex

import click

from coopnode.modules.guides.brands import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import with_examples
from coopnode.node.cli.operations import add_operation


@click.group()
@with_examples("coopnode brand list", "coopnode brand grant 'Valley Bread' 'The Mill' --until 2027-12-31")
def brand() -> None:
    """List the co-op's shared brands, or manage them if elected to.

    A steward is a member elected to create the co-op's brands and decide who may use them.
    """


def _print_brands(result: schemas.BrandList) -> None:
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


def _format_scope(grant: schemas.BrandLicense) -> str:
    parts = [" > ".join(grant.category), grant.tag, ", ".join(grant.skus)]
    if grant.until_ms:
        parts.append(f"until {grant.until}{' (expired)' if grant.is_expired else ''}")
    scope = ", ".join(filter(None, parts)) or "everything"
    return f"{scope} (after `coopnode guide confirm {shlex.quote(grant.guide)}`)" if grant.is_guide_unread else scope


add_operation(brand, schemas.ListBrands, _print_brands)
add_operation(
    brand,
    schemas.SetBrand,
    "Saved brand '{name}'.",
    "'Valley Bread' --description 'Baked here, from grain grown here' --guide valley-bread",
    broadcast=True,
)
add_operation(brand, schemas.RemoveBrand, "Removed '{brand}'.", "'Valley Bread'", broadcast=True)
add_operation(
    brand,
    schemas.GrantBrandLicense,
    "Licensed '{brand}' to {member}.",
    "'Valley Bread' 'The Mill' --category 'Food > Bread' --until 2027-12-31",
    broadcast=True,
)
add_operation(
    brand,
    schemas.RevokeBrandLicense,
    "Revoked the license of {member} for '{brand}'.",
    "'Valley Bread' 'The Mill'",
    broadcast=True,
)
