"""The `coopnode storefront` commands: curated storefronts, licenses and commissions."""

from __future__ import annotations

import time

import click

from coopnode.catalog.rpc_schemas import NamedMember
from coopnode.catalog.schemas import ListingSchema
from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.cli.option_types import COUNTRY
from coopnode.common.data_dir import read_runtime_info
from coopnode.modules.storefronts.rpc_schemas import (
    AddSectionItem,
    CommissionSummary,
    GetEmbedSnippet,
    GetStorefront,
    GrantLicense,
    HiddenReason,
    LicenseView,
    ListCommissions,
    ListLicenses,
    ListStorefronts,
    MarkCommissionsPaid,
    RejectLicenseRequest,
    RemoveSection,
    RemoveSectionItem,
    RemoveStorefront,
    RequestLicense,
    RevokeLicense,
    SetSection,
    SetStorefront,
    StorefrontItemView,
)
from coopnode.node.https.addresses import parse_origin

HIDDEN_REASONS = {
    HiddenReason.UNLICENSED: "not licensed by the seller",
    HiddenReason.DISCONTINUED: "no longer offered",
    HiddenReason.NOT_REPLICATED: "not replicated on this node",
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


@storefront.command("set")
@click.argument("name")
@click.option("--text", help="Introduction shown at the top.")
@click.option("--color", help="Theme color, such as '#12654a'; '' for none.")
@click.option("--domain", help="Own domain, whose DNS record points to this node; '' for none.")
@click.option("--storefront", "key", default="", help="URL slug of an existing storefront to update.")
@json_option
@with_examples("coopnode storefront set 'Corner' --text 'Everything for bakers' --color '#8a5a10'")
@pass_state
def set_storefront(
    state: CliContext, name: str, text: str | None, color: str | None, domain: str | None, key: str, *, as_json: bool
) -> None:
    """Create or update the storefront NAME."""
    result = state.execute(SetStorefront(name, key, text=text, color=color, domain=domain))
    output.print_published(result, f"'{name}' is available on your node at /shop/{result.key}.", as_json=as_json)


@storefront.command("embed")
@click.argument("key", metavar="STOREFRONT")
@click.option("--allow", multiple=True, metavar="SITE", help="Let this site embed the storefront. Repeatable.")
@click.option("--revoke", multiple=True, metavar="SITE", help="Stop this site from embedding it. Repeatable.")
@click.option("--section", default="", help="Embed only this section.")
@click.option("--product", nargs=2, metavar="MEMBER SKU", help="Embed only this product.")
@json_option
@with_examples(
    "coopnode storefront embed corner --allow https://blog.example",
    "coopnode storefront embed corner --product Mill FLOUR-1",
)
@pass_state
def embed_storefront(
    state: CliContext,
    key: str,
    allow: tuple[str, ...],
    revoke: tuple[str, ...],
    section: str,
    product: tuple[str, str] | None,
    *,
    as_json: bool,
) -> None:
    """Print the HTML that shows STOREFRONT on another site."""
    running = read_runtime_info(state.data_dir)
    request = GetEmbedSnippet(key, running.url if running else "", section, product or ())
    snippet = state.execute(request)
    if allow or revoke:
        origins = {*snippet.origins, *map(parse_origin, allow)} - set(map(parse_origin, revoke))
        state.execute(SetStorefront(storefront=key, embed_origins=tuple(origins)))
        snippet = state.execute(request)
    if as_json:
        output.print_json(snippet)
        return
    click.echo(snippet.html)
    sites = ", ".join(snippet.origins) or "none yet; name yours with `--allow https://blog.example`"
    click.echo(f"Allowed sites: {sites}", err=True)


@storefront.command("list")
@json_option
@with_examples("coopnode storefront list")
@pass_state
def list_storefronts(state: CliContext, *, as_json: bool) -> None:
    """List your storefronts."""
    result = state.execute(ListStorefronts())
    if as_json:
        output.print_json(result)
    elif result.storefronts:
        output.print_table(("storefront", "name"), [(entry.key, entry.name) for entry in result.storefronts])
    else:
        output.print_line("No storefronts yet. Create one with `coopnode storefront set NAME`.")


@storefront.command("show")
@click.argument("key", metavar="STOREFRONT")
@json_option
@with_examples("coopnode storefront show corner")
@pass_state
def show_storefront(state: CliContext, key: str, *, as_json: bool) -> None:
    """Show the statistics and items of STOREFRONT, including hidden ones."""
    result = state.execute(GetStorefront(key))
    if as_json:
        output.print_json(result)
        return
    if status := result.domain_status:
        output.print_line(
            f"Domain {result.storefront.domain}: {status.state.replace('_', ' ')}. {status.problem or ''}"
        )
    if result.months:
        output.print_table(
            ("month", ">visits", ">embed views", ">orders", ">commission"),
            [
                (
                    f"{row.month // 100}-{row.month % 100:02}",
                    str(row.visits),
                    str(row.embed_views),
                    str(row.orders),
                    " + ".join(amount.text for amount in row.earnings),
                )
                for row in result.months
            ],
        )
        output.print_line()
    for section in result.sections:
        output.print_line(section.name)
        rows = list(map(_format_item_row, section.items))
        hidden = [(item.title, item.member_name, "", HIDDEN_REASONS[item.reason]) for item in section.hidden_items]
        if rows or hidden:
            output.print_table(("product", "sold by", ">price", "commission"), [*rows, *hidden])
        output.print_line()
    if not result.sections:
        output.print_line(f"No sections yet. Add one with `coopnode storefront section set {key} NAME`.")


@storefront.command("remove")
@click.argument("key", metavar="STOREFRONT")
@json_option
@with_examples("coopnode storefront remove corner")
@pass_state
def remove_storefront(state: CliContext, key: str, *, as_json: bool) -> None:
    """Remove STOREFRONT. Your products are unaffected."""
    output.print_published(state.execute(RemoveStorefront(key)), f"Removed '{key}'.", as_json=as_json)


# Sections and items


@section_group.command("set")
@click.argument("key", metavar="STOREFRONT")
@click.argument("name")
@click.option("--text", help="Description of the section.")
@click.option("--position", type=click.IntRange(0, 1_000_000), help="Sort position. Default: last.")
@click.option("--bundle/--no-bundle", "is_bundle", default=None, help="Whether the items are bought together.")
@click.option("--accessory-for", nargs=2, metavar="MEMBER SKU", help="Show the items as accessories for this product.")
@click.option("--alternative-to", nargs=2, metavar="MEMBER SKU", help="Show the items as alternatives to this product.")
@json_option
@with_examples("coopnode storefront section set corner 'For your first loaf' --text 'Everything you need' --bundle")
@pass_state
def set_section(
    state: CliContext,
    key: str,
    name: str,
    *,
    text: str | None,
    position: int | None,
    is_bundle: bool | None,
    accessory_for: tuple[str, str] | None,
    alternative_to: tuple[str, str] | None,
    as_json: bool,
) -> None:
    """Create or update the section NAME in STOREFRONT."""
    request = SetSection(
        storefront=key,
        name=name,
        text=text,
        position=position,
        is_bundle=is_bundle,
        related_listing=alternative_to or accessory_for,
        relation="alternative" if alternative_to else "accessory",
    )
    output.print_published(state.execute(request), f"Saved section '{name}'.", as_json=as_json)


@section_group.command("remove")
@click.argument("key", metavar="STOREFRONT")
@click.argument("section")
@json_option
@with_examples("coopnode storefront section remove corner 'For your first loaf'")
@pass_state
def remove_section(state: CliContext, key: str, section: str, *, as_json: bool) -> None:
    """Remove SECTION from STOREFRONT."""
    output.print_published(state.execute(RemoveSection(key, section)), f"Removed '{section}'.", as_json=as_json)


@item_group.command("add")
@click.argument("key", metavar="STOREFRONT")
@click.argument("section")
@click.argument("member")
@click.argument("sku")
@click.option("--note", default="", help="Your own description of the product.")
@click.option("--quantity", type=click.IntRange(1, 100_000), default=1, show_default=True, help="Suggested quantity.")
@json_option
@with_examples("coopnode storefront item add corner 'For your first loaf' 'The Mill' w1 --note 'Stone ground'")
@pass_state
def add_item(
    state: CliContext, key: str, section: str, member: str, sku: str, *, note: str, quantity: int, as_json: bool
) -> None:
    """Add the product SKU of MEMBER to a section.

    Other members' products require a license.
    """
    result = state.execute(AddSectionItem(key, section, member, sku, quantity, note))
    output.print_published(result, f"Added '{sku}' to '{section}'.", as_json=as_json)


@item_group.command("remove")
@click.argument("key", metavar="STOREFRONT")
@click.argument("section")
@click.argument("member")
@click.argument("sku")
@json_option
@with_examples("coopnode storefront item remove corner 'For your first loaf' 'The Mill' w1")
@pass_state
def remove_item(state: CliContext, key: str, section: str, member: str, sku: str, *, as_json: bool) -> None:
    """Remove the product SKU of MEMBER from a section."""
    result = state.execute(RemoveSectionItem(key, section, member, sku))
    output.print_published(result, f"Removed '{sku}' from '{section}'.", as_json=as_json)


# Licenses


@license_group.command("request")
@click.argument("member")
@click.option("--storefront", "key", default="", help="The storefront that will show the products. Default: the first.")
@click.option("--text", default="", help="Message to the seller.")
@json_option
@with_examples("coopnode storefront license request 'Bolts and More' --text 'Your lamps, for my readers'")
@pass_state
def request_license(state: CliContext, member: str, key: str, text: str, *, as_json: bool) -> None:
    """Request a license to show MEMBER's products."""
    seller = state.execute(RequestLicense(member, key, text))
    message = f"Request sent to {seller.member_name}. Check its status with `coopnode storefront license list`."
    _print_result(seller, message, as_json=as_json)


@license_group.command("grant")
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
@json_option
@with_examples(
    "coopnode storefront license grant --commission 8 --category 'Food > Bread'",
    "coopnode storefront license grant 'Corner Shop'",
)
@pass_state
def grant_license(
    state: CliContext,
    members: tuple[str, ...],
    *,
    commission: str,
    category: str,
    tag: str,
    skus: tuple[str, ...],
    countries: tuple[str, ...],
    duration: str | None,
    name: str,
    as_json: bool,
) -> None:
    """License your products to the storefronts of MEMBERS.

    Without MEMBERS, the license applies to all members.
    """
    from coopnode.governance import parsing as governance_parsing

    request = GrantLicense(
        name=name,
        members=members,
        commission_bp=governance_parsing.parse_percentage(commission),
        category=category,
        tag=tag,
        skus=skus,
        countries=countries,
        until_ms=int(time.time() * 1_000) + governance_parsing.parse_duration(duration) if duration else None,
    )
    result = state.execute(request)
    output.print_published(result, f"Granted the license '{result.name}'.", as_json=as_json)


@license_group.command("revoke")
@click.argument("name")
@json_option
@with_examples("coopnode storefront license revoke 'Corner Shop'")
@pass_state
def revoke_license(state: CliContext, name: str, *, as_json: bool) -> None:
    """Revoke the license NAME.

    Commission is still due on existing quotes.
    """
    output.print_published(state.execute(RevokeLicense(name)), f"Revoked the license '{name}'.", as_json=as_json)


@license_group.command("reject")
@click.argument("member")
@click.argument("reason")
@json_option
@with_examples("coopnode storefront license reject 'Corner Shop' 'We can hardly make enough for our own buyers'")
@pass_state
def reject_license_request(state: CliContext, member: str, reason: str, *, as_json: bool) -> None:
    """Reject MEMBER's license request with a REASON."""
    _print_result(state.execute(RejectLicenseRequest(member, reason)), "Your response was sent.", as_json=as_json)


@license_group.command("list")
@json_option
@with_examples("coopnode storefront license list")
@pass_state
def list_licenses(state: CliContext, *, as_json: bool) -> None:
    """List granted licenses and pending requests."""
    result = state.execute(ListLicenses())
    if as_json:
        output.print_json(result)
        return
    if result.licenses:
        output.print_table(("license", "for", ">commission", "scope"), map(_format_license_row, result.licenses))
    else:
        output.print_line("No licenses granted. Grant one with `coopnode storefront license grant`.")
    for request in result.incoming_requests:
        output.print_line(f"{request.member_name} requests a license. {request.text}")
    for request in result.outgoing_requests:
        labels = {"rejected": f"rejected your request: {request.rejection_reason}", "open": "has not responded yet"}
        status = "has granted you a license" if request.licenses else labels.get(request.status, "")
        output.print_line(f"{request.member_name} {status}")


# Commissions


@storefront.command("earnings")
@json_option
@with_examples("coopnode storefront earnings")
@pass_state
def show_commissions(state: CliContext, *, as_json: bool) -> None:
    """Show commissions earned and owed, by month and member."""
    result = state.execute(ListCommissions())
    if as_json:
        output.print_json(result)
        return
    columns = ("month", "member", ">orders", ">pending", ">due", ">on statement", ">paid", ">outstanding")
    for summaries, title in ((result.earned, "Commission earned:"), (result.owed, "Commission owed:")):
        if summaries:
            output.print_line(title)
            output.print_table(columns, map(_format_commission_row, summaries))
    if not result.earned and not result.owed:
        output.print_line("No commissions yet.")


@storefront.command("mark-paid")
@click.argument("member")
@click.option("--owed", is_flag=True, help="Record a payment from you to MEMBER instead.")
@json_option
@with_examples("coopnode storefront mark-paid 'The Mill'")
@pass_state
def mark_commission_paid(state: CliContext, member: str, *, owed: bool, as_json: bool) -> None:
    """Record that MEMBER has paid all commission due."""
    _print_result(
        state.execute(MarkCommissionsPaid(member, owed)), "Recorded. Nothing is outstanding.", as_json=as_json
    )


# Output


def _print_result(result: NamedMember, message: str, *, as_json: bool) -> None:
    if as_json:
        output.print_json(result)
    else:
        output.print_line(message)


def _format_item_row(item: StorefrontItemView[ListingSchema]) -> tuple[str, ...]:
    listing = item.listing
    price = "on request" if listing.price is None else listing.price.text
    return listing.title, listing.member_name, price, f"{item.commission_bp / 100:g} %" if item.commission_bp else ""


def _format_license_row(terms: LicenseView) -> tuple[str, ...]:
    members = ", ".join(member.member_name for member in terms.members) or "all members"
    scope = [" > ".join(terms.category), terms.tag, *terms.skus, *terms.countries]
    if terms.until_ms is not None:
        scope.append(f"until {output.format_time(terms.until_ms)}")
    return terms.name, members, f"{terms.commission_bp / 100:g} %", ", ".join(filter(None, scope))


def _format_commission_row(row: CommissionSummary) -> tuple[str, ...]:
    amounts = (amount.text for amount in (row.pending, row.due, row.on_statement, row.paid, row.outstanding))
    return f"{row.month // 100}-{row.month % 100:02}", row.member_name, str(row.order_count), *amounts
