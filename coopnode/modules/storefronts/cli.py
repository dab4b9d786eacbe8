"""The `coopnode storefront` commands: curated storefronts, licenses and commissions."""

from __future__ import annotations

import time
from typing import Any

import click

from coopnode.common.data_dir import read_runtime_info
from coopnode.common.i18n import format_month
from coopnode.common.inputs import parse_percentage
from coopnode.modules.storefronts import rpc_schemas
from coopnode.modules.storefronts.schemas import StorefrontListResponse
from coopnode.node.catalog.schemas import ListingSchema
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import COUNTRY
from coopnode.node.runtime.https.addresses import parse_origin

HIDDEN_REASONS = {
    rpc_schemas.HiddenReason.UNLICENSED: "not licensed by the seller",
    rpc_schemas.HiddenReason.DISCONTINUED: "no longer offered",
    rpc_schemas.HiddenReason.NOT_REPLICATED: "not replicated on this node",
}


@click.group("storefront")
@with_examples(
    "coopnode storefront set 'Corner'",
    "coopnode storefront license request 'Bolts and More'",
    "coopnode storefront earnings",
)
def storefront() -> None:
    """Curate storefronts and earn commission on others' products."""


@storefront.group("section")
@with_examples("coopnode storefront section set corner 'For bakers'")
def section_group() -> None:
    """Manage the sections of a storefront."""


@storefront.group("item")
@with_examples("coopnode storefront item add corner 'For bakers' Mill FLOUR-1")
def item_group() -> None:
    """Manage the products in a storefront section."""


@storefront.group("license")
@with_examples("coopnode storefront license request 'Bolts and More'", "coopnode storefront license list")
def license_group() -> None:
    """Request and grant licenses to show products."""


# Storefronts


@add_command(storefront, "set", "'Corner' --text 'Everything for bakers' --color '#8a5a10'")
@click.argument("name")
@click.option("--text", help="Introduction shown at the top.")
@click.option("--color", help="Theme color, such as '#12654a'; '' for none.")
@click.option("--domain", help="Own domain, whose DNS record points to this node; '' for none.")
@click.option("--storefront", "key", default="", help="URL slug of an existing storefront to update.")
def set_storefront(state: CliContext, name: str, key: str, **fields: Any) -> None:
    """Create or update the storefront NAME."""
    result = state.execute(rpc_schemas.SetStorefront(name, key, **fields))
    output.print_published(result, f"'{name}' is available on your node at /shop/{result.key}.")


@add_command(storefront, "embed", "corner --allow https://blog.example", "corner --product Mill FLOUR-1")
@click.argument("key", metavar="STOREFRONT")
@click.option("--allow", multiple=True, metavar="SITE", help="Let this site embed the storefront. Repeatable.")
@click.option("--revoke", multiple=True, metavar="SITE", help="Stop this site from embedding it. Repeatable.")
@click.option("--section", default="", help="Embed only this section.")
@click.option("--product", nargs=2, metavar="MEMBER SKU", help="Embed only this product.")
def embed_storefront(
    state: CliContext,
    key: str,
    allow: tuple[str, ...],
    revoke: tuple[str, ...],
    section: str,
    product: tuple[str, str] | None,
) -> None:
    """Print the HTML that shows STOREFRONT on another site."""
    running = read_runtime_info(state.data_dir)
    request = rpc_schemas.GetEmbedSnippet(key, running.url if running else "", section, product or ())
    snippet = state.execute(request)
    if allow or revoke:
        origins = {*snippet.origins, *map(parse_origin, allow)} - set(map(parse_origin, revoke))
        state.execute(rpc_schemas.SetStorefront(storefront=key, embed_origins=tuple(origins)))
        snippet = state.execute(request)
    output.exit_if_json(snippet)
    click.echo(snippet.html)
    sites = ", ".join(snippet.origins) or "none yet; name yours with `--allow https://blog.example`"
    click.echo(f"Allowed sites: {sites}", err=True)


def _print_storefront(result: rpc_schemas.StorefrontView) -> None:
    if status := result.domain_status:
        output.print_line(
            f"Domain {result.storefront.domain}: {status.state.replace('_', ' ')}. {status.problem or ''}"
        )
    if result.months:
        columns = ("month", ">visits", ">embed views", ">orders", ">commission")
        output.print_table(columns, map(_format_month_row, result.months))
        output.print_line()
    for section in result.sections:
        output.print_line(section.name)
        rows = list(map(_format_item_row, section.items))
        hidden = [(item.title, item.member_name, "", HIDDEN_REASONS[item.reason]) for item in section.hidden_items]
        if rows or hidden:
            output.print_table(("product", "sold by", ">price", "commission"), [*rows, *hidden])
        output.print_line()
    if not result.sections:
        output.print_line(
            f"No sections yet. Add one with `coopnode storefront section set {result.storefront.key} NAME`."
        )


# Sections and items


@add_command(
    section_group,
    "set",
    "coopnode storefront section set corner 'For your first loaf' --text 'Everything you need' --bundle",
)
@click.argument("key", metavar="STOREFRONT")
@click.argument("name")
@click.option("--text", help="Description of the section.")
@click.option("--position", type=click.IntRange(0, 1_000_000), help="Sort position. Default: last.")
@click.option("--bundle/--no-bundle", "is_bundle", default=None, help="Whether the items are bought together.")
@click.option("--accessory-for", nargs=2, metavar="MEMBER SKU", help="Show the items as accessories for this product.")
@click.option("--alternative-to", nargs=2, metavar="MEMBER SKU", help="Show the items as alternatives to this product.")
def set_section(
    state: CliContext,
    key: str,
    accessory_for: tuple[str, str] | None,
    alternative_to: tuple[str, str] | None,
    **fields: Any,
) -> None:
    """Create or update the section NAME in STOREFRONT."""
    relation = "alternative" if alternative_to else "accessory"
    request = rpc_schemas.SetSection(key, related_listing=alternative_to or accessory_for, relation=relation, **fields)
    output.print_published(state.execute(request), f"Saved section '{request.name}'.")


# Licenses


@add_command(
    license_group,
    "grant",
    "coopnode storefront license grant --commission 8 --category 'Food > Bread'",
    "coopnode storefront license grant 'Corner Shop'",
)
@click.argument("members", nargs=-1)
@click.option("--commission", default="0", show_default=True, help="Commission as a percentage of the price.")
@click.option("--category", default="", help="Limit to this category, such as 'Food > Bread'.")
@click.option("--tag", default="", help="Limit to products with this tag.")
@click.option("--sku", "skus", multiple=True, help="Limit to this product. Repeatable.")
@click.option(
    "--country", "countries", multiple=True, type=COUNTRY, help="Limit to members in this country, such as CH."
)
@click.option("--duration", metavar="TIME", help="Duration, such as 1y. Default: until revoked.")
@click.option("--name", default="", help="Name of the license. Reusing a name replaces that license.")
def grant_license(state: CliContext, *, commission: str, duration: str | None, **fields: Any) -> None:
    """License your products to the storefronts of MEMBERS.

    Without MEMBERS, the license applies to all members.
    """
    from coopnode.node.governance import parsing as governance_parsing

    fields["skus"] = state.find_skus(fields["skus"])
    request = rpc_schemas.GrantLicense(
        commission_bp=parse_percentage(commission),
        until_ms=int(time.time() * 1_000) + governance_parsing.parse_duration(duration) if duration else None,
        **fields,
    )
    result = state.execute(request)
    output.print_published(result, f"Granted the license '{result.name}'.")


def _print_licenses(result: rpc_schemas.LicenseList) -> None:
    output.print_table(
        ("license", "for", ">commission", "scope"),
        map(_format_license_row, result.licenses),
        empty="No licenses granted. Grant one with `coopnode storefront license grant`.",
    )
    for request in result.incoming_requests:
        output.print_line(f"{request.member_name} requests a license. {request.text}")
    for request in result.outgoing_requests:
        labels = {"rejected": f"rejected your request: {request.rejection_reason}", "open": "has not responded yet"}
        status = "has granted you a license" if request.licenses else labels.get(request.status, "")
        output.print_line(f"{request.member_name} {status}")


def _print_storefronts(result: StorefrontListResponse) -> None:
    output.print_table(
        ("storefront", "name"),
        [(entry.key, entry.name) for entry in result.storefronts],
        empty="No storefronts yet. Create one with `coopnode storefront set NAME`.",
    )


# Commissions


def _print_commissions(result: rpc_schemas.CommissionList) -> None:
    columns = ("month", "member", ">orders", ">pending", ">due", ">on statement", ">paid", ">outstanding")
    for summaries, title in ((result.earned, "Commission earned:"), (result.owed, "Commission owed:")):
        if summaries:
            output.print_line(title)
            output.print_table(columns, map(_format_commission_row, summaries))
    if rows := [
        (row.member_name, row.number, output.format_time(row.at_ms)[:10], row.pending.text, row.dispute)
        for row in result.unconfirmed
    ]:
        output.print_line("Not confirmed as paid by the seller (see `coopnode storefront dispute`):")
        output.print_table(("member", "order", "since", ">pending", "disputed"), rows)
    if not result.earned and not result.owed:
        output.print_line("No commissions yet.")


# Output


def _format_month_row(row: rpc_schemas.StorefrontMonth) -> tuple[object, ...]:
    earnings = " + ".join(amount.text for amount in row.earnings)
    return format_month(row.month), row.visits, row.embed_views, row.orders, earnings


def _format_item_row(item: rpc_schemas.StorefrontItemView[ListingSchema]) -> tuple[str, ...]:
    listing = item.listing
    price = "on request" if listing.price is None else listing.price.text
    return listing.title, listing.member_name, price, f"{item.commission_bp / 100:g} %" if item.commission_bp else ""


def _format_license_row(terms: rpc_schemas.LicenseView) -> tuple[str, ...]:
    members = ", ".join(member.member_name for member in terms.members) or "all members"
    scope = [" > ".join(terms.category), terms.tag, *terms.skus, *terms.countries]
    if terms.until_ms is not None:
        scope.append(f"until {output.format_time(terms.until_ms)}")
    return terms.name, members, f"{terms.commission_bp / 100:g} %", ", ".join(filter(None, scope))


def _format_commission_row(row: rpc_schemas.CommissionSummary) -> tuple[str, ...]:
    amounts = (amount.text for amount in (row.pending, row.due, row.on_statement, row.paid, row.outstanding))
    return format_month(row.month), row.member_name, str(row.order_count), *amounts


add_operation(storefront, rpc_schemas.ListStorefronts, _print_storefronts)
add_operation(storefront, rpc_schemas.GetStorefront, _print_storefront, "corner")
add_operation(storefront, rpc_schemas.RemoveStorefront, "Removed '{storefront}'.", "corner")
add_operation(
    section_group,
    rpc_schemas.RemoveSection,
    "Removed '{section}'.",
    "coopnode storefront section remove corner 'For your first loaf'",
)
add_operation(
    item_group,
    rpc_schemas.AddSectionItem,
    "Added '{sku}' to '{section}'.",
    "coopnode storefront item add corner 'For your first loaf' 'The Mill' w1 --note 'Stone ground'",
)
add_operation(
    item_group,
    rpc_schemas.RemoveSectionItem,
    "Removed '{sku}' from '{section}'.",
    "coopnode storefront item remove corner 'For your first loaf' 'The Mill' w1",
)
add_operation(license_group, rpc_schemas.ListLicenses, _print_licenses, "coopnode storefront license list")
add_operation(
    license_group,
    rpc_schemas.RequestLicense,
    "Request sent to {result.member_name}. Check its status with `coopnode storefront license list`.",
    "coopnode storefront license request 'Bolts and More' --text 'Your lamps, for my readers'",
)
add_operation(
    license_group,
    rpc_schemas.RevokeLicense,
    "Revoked the license '{name}'.",
    "coopnode storefront license revoke 'Corner Shop'",
)
add_operation(
    license_group,
    rpc_schemas.RejectLicenseRequest,
    "Your response was sent.",
    "coopnode storefront license reject 'Corner Shop' 'We can hardly make enough for our own buyers'",
)
add_operation(storefront, rpc_schemas.ListCommissions, _print_commissions)
add_operation(
    storefront, rpc_schemas.MarkCommissionsPaid, "Recorded. See `coopnode storefront earnings`.", "'The Mill'"
)
add_operation(storefront, rpc_schemas.DisputeCommission, "Sent to {result.member_name}.", "Mill 2026-00003 'Paid cash'")
