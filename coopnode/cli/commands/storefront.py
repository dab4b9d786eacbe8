"""The `coopnode storefront` commands: curated storefronts, licenses and commissions."""

from __future__ import annotations

import time
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples

HIDDEN_REASONS = {
    "unlicensed": "not licensed by the seller",
    "gone": "no longer offered",
    "elsewhere": "not replicated on this node",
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
@click.option("--storefront", "key", default="", help="URL slug of an existing storefront to update.")
@json_option
@with_examples("coopnode storefront set 'Corner' --text 'Everything for bakers' --color '#8a5a10'")
@pass_state
def open_storefront(
    state: CliContext, name: str, text: str | None, color: str | None, key: str, *, as_json: bool
) -> None:
    """Create or update the storefront NAME."""
    response = state.call("storefront.set", name=name, text=text, color=color, key=key)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"'{name}' is available on your node at /shop/{response['key']}.")
        output.legacy_print_publishing_status(response)


@storefront.command("list")
@json_option
@with_examples("coopnode storefront list")
@pass_state
def list_storefronts(state: CliContext, *, as_json: bool) -> None:
    """List your storefronts."""
    response = state.call("storefront.list")
    if as_json:
        output.print_json(response)
    elif response["storefronts"]:
        output.print_table(("storefront", "name"), [(entry["key"], entry["name"]) for entry in response["storefronts"]])
    else:
        output.print_line("No storefronts yet. Create one with `coopnode storefront set NAME`.")


@storefront.command("show")
@click.argument("front", metavar="STOREFRONT")
@json_option
@with_examples("coopnode storefront show corner")
@pass_state
def show_storefront(state: CliContext, front: str, *, as_json: bool) -> None:
    """Show the items of STOREFRONT, including hidden ones."""
    response = state.call("section.list", front=front)
    if as_json:
        output.print_json(response)
        return
    for section in response["sections"]:
        output.print_line(section["name"])
        rows = [
            (entry["title"], entry["member_name"], _format_price(entry), _format_commission(entry))
            for entry in section["articles"]
        ]
        hidden = [
            (entry["title"], entry["member_name"], "", HIDDEN_REASONS[entry["why"]]) for entry in section["missing"]
        ]
        if rows or hidden:
            output.print_table(("product", "sold by", ">price", "commission"), rows + hidden)
        output.print_line()
    if not response["sections"]:
        output.print_line(f"No sections yet. Add one with `coopnode storefront section set {front} NAME`.")


@storefront.command("remove")
@click.argument("front", metavar="STOREFRONT")
@json_option
@with_examples("coopnode storefront remove corner")
@pass_state
def close_storefront(state: CliContext, front: str, *, as_json: bool) -> None:
    """Close STOREFRONT. Your products are unaffected."""
    _print_result(state.call("storefront.remove", key=front), f"'{front}' is closed.", as_json=as_json)


# Sections and items


@section_group.command("set")
@click.argument("front", metavar="STOREFRONT")
@click.argument("name")
@click.option("--text", help="Description of the section.")
@click.option("--position", type=click.IntRange(0, 1_000_000), help="Sort position. Default: last.")
@click.option("--together/--separate", default=None, help="Whether the items form a bundle that is bought together.")
@click.option(
    "--with", "goes_with", nargs=2, metavar="MEMBER SKU", help="Show the section as accessories for this product."
)
@click.option("--instead-of", nargs=2, metavar="MEMBER SKU", help="Show the section as alternatives to this product.")
@json_option
@with_examples("coopnode storefront section set corner 'For your first loaf' --text 'All that one needs' --together")
@pass_state
def set_section(
    state: CliContext,
    /,
    front: str,
    name: str,
    *,
    goes_with: tuple[str, str] | None,
    instead_of: tuple[str, str] | None,
    as_json: bool,
    **options: Any,
) -> None:
    """Create or update the section NAME in STOREFRONT."""
    relation = (
        {"of": list(instead_of), "goes": "alternative"} if instead_of else {"of": list(goes_with)} if goes_with else {}
    )
    _print_result(
        state.call("section.set", front=front, name=name, **options, **relation),
        f"Saved section '{name}'.",
        as_json=as_json,
    )


@section_group.command("remove")
@click.argument("front", metavar="STOREFRONT")
@click.argument("section")
@json_option
@with_examples("coopnode storefront section remove corner 'For your first loaf'")
@pass_state
def remove_section(state: CliContext, front: str, section: str, *, as_json: bool) -> None:
    """Remove SECTION from STOREFRONT."""
    _print_result(state.call("section.remove", front=front, section=section), f"Removed '{section}'.", as_json=as_json)


@item_group.command("add")
@click.argument("front", metavar="STOREFRONT")
@click.argument("section")
@click.argument("member")
@click.argument("sku")
@click.option("--text", default="", help="Your own description of the product.")
@click.option(
    "--quantity", "packs", type=click.IntRange(1, 100_000), default=1, show_default=True, help="Suggested quantity."
)
@json_option
@with_examples("coopnode storefront item add corner 'For your first loaf' 'The Mill' w1 --text 'Stone ground'")
@pass_state
def add_item(state: CliContext, /, front: str, section: str, *, as_json: bool, **article: Any) -> None:
    """Add the product SKU of MEMBER to a section.

    Other members' products require a license.
    """
    response = state.call("section.put", front=front, section=section, **article)
    _print_result(response, f"Added '{article['sku']}' to '{section}'.", as_json=as_json)


@item_group.command("remove")
@click.argument("front", metavar="STOREFRONT")
@click.argument("section")
@click.argument("member")
@click.argument("sku")
@json_option
@with_examples("coopnode storefront item remove corner 'For your first loaf' 'The Mill' w1")
@pass_state
def remove_item(state: CliContext, front: str, section: str, member: str, sku: str, *, as_json: bool) -> None:
    """Remove the product SKU of MEMBER from a section."""
    response = state.call("section.take", front=front, section=section, member=member, sku=sku)
    _print_result(response, f"Removed '{sku}' from '{section}'.", as_json=as_json)


# Licenses


@license_group.command("request")
@click.argument("member")
@click.option(
    "--storefront", "front", default="", help="The storefront that will show the products. Default: the first."
)
@click.option("--text", default="", help="Message to the seller.")
@json_option
@with_examples("coopnode storefront license request 'Bolts and More' --text 'Your lamps, for my readers'")
@pass_state
def request_license(state: CliContext, member: str, front: str, text: str, *, as_json: bool) -> None:
    """Request a license to show MEMBER's products."""
    response = state.call("license.ask", member=member, front=front, text=text)
    message = f"Request sent to {response['member_name']}. Check its status with `coopnode storefront license list`."
    _print_result(response, message, as_json=as_json)


@license_group.command("grant")
@click.argument("members", nargs=-1)
@click.option("--commission", default="0", show_default=True, help="Commission as a percentage of the price.")
@click.option("--category", help="Limit to this category, such as 'Food > Bread'.")
@click.option("--tag", help="Limit to products with this tag.")
@click.option("--sku", "skus", multiple=True, help="Limit to this product. Repeatable.")
@click.option("--country", "countries", multiple=True, help="Limit to members in this country, such as CH.")
@click.option("--for", "duration", metavar="TIME", help="Duration, such as 1y. Default: until revoked.")
@click.option("--name", default="", help="Name of the license. Reusing a name replaces that license.")
@json_option
@with_examples(
    "coopnode storefront license grant --commission 8 --category 'Food > Bread'",
    "coopnode storefront license grant 'Corner Shop'",
)
@pass_state
def grant_license(
    state: CliContext,
    /,
    members: tuple[str, ...],
    *,
    commission: str,
    category: str | None,
    duration: str | None,
    name: str,
    as_json: bool,
    **only: Any,
) -> None:
    """License your products to the storefronts of MEMBERS.

    Without MEMBERS, the license applies to all members.
    """
    from coopnode.governance import parsing as governance_parsing

    fields: dict[str, Any] = {"commission_bp": governance_parsing.parse_percentage(commission)}
    if category:
        fields["category"] = [part.strip() for part in category.split(">")]
    fields |= {field: list(value) if isinstance(value, tuple) else value for field, value in only.items() if value}
    if duration:
        fields["until_ms"] = int(time.time() * 1_000) + governance_parsing.parse_duration(duration)
    response = state.call("license.grant", name=name, members=list(members), data=fields)
    _print_result(response, f"Granted the license '{response['name']}'.", as_json=as_json)


@license_group.command("revoke")
@click.argument("name")
@json_option
@with_examples("coopnode storefront license revoke 'Corner Shop'")
@pass_state
def revoke_license(state: CliContext, name: str, *, as_json: bool) -> None:
    """Revoke the license NAME.

    Commission is still due on existing quotes.
    """
    _print_result(state.call("license.revoke", name=name), f"Revoked the license '{name}'.", as_json=as_json)


@license_group.command("reject")
@click.argument("member")
@click.argument("why", metavar="REASON")
@json_option
@with_examples("coopnode storefront license reject 'Corner Shop' 'We can hardly make enough for our own buyers'")
@pass_state
def decline_license_request(state: CliContext, member: str, why: str, *, as_json: bool) -> None:
    """Decline MEMBER's license request with a REASON."""
    _print_result(state.call("license.refuse", member=member, why=why), "Your response was sent.", as_json=as_json)


@license_group.command("list")
@json_option
@with_examples("coopnode storefront license list")
@pass_state
def list_licenses(state: CliContext, *, as_json: bool) -> None:
    """List granted licenses and pending requests."""
    response = state.call("license.list")
    if as_json:
        output.print_json(response)
        return
    if response["licenses"]:
        output.print_table(("license", "for", ">commission", "only"), map(_format_license_row, response["licenses"]))
    else:
        output.print_line("No licenses granted. Grant one with `coopnode storefront license grant`.")
    for entry in response["wishes"]:
        output.print_line(f"{entry['member_name']} requests a license. {entry['text']}")
    for entry in response["own_wishes"]:
        status = {"refused": f"declined: {entry['answer']}", "open": "has not responded yet"}.get(entry["state"], "")
        output.print_line(f"{entry['member_name']} {'lets you show its goods' if entry['licenses'] else status}")


# Commissions


@storefront.command("earnings")
@json_option
@with_examples("coopnode storefront earnings")
@pass_state
def show_commissions(state: CliContext, *, as_json: bool) -> None:
    """Show commissions earned and owed, by month and member."""
    response = state.call("storefront.earned")
    if as_json:
        output.print_json(response)
        return
    columns = ("month", "member", ">orders", ">pending", ">due", ">on statement", ">paid", ">open")
    for name, title in (("earned", "Commission earned:"), ("owed", "Commission owed:")):
        if response[name]:
            output.print_line(title)
            output.print_table(columns, map(_format_commission_row, response[name]))
    if not response["earned"] and not response["owed"]:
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
        state.call("storefront.paid", member=member, owed=owed), "Recorded. Nothing is outstanding.", as_json=as_json
    )


# Output


def _print_result(response: dict[str, Any], message: str, *, as_json: bool) -> None:
    if as_json:
        output.print_json(response)
        return
    output.print_line(message)
    if "publishing" in response:
        output.legacy_print_publishing_status(response)


def _format_price(entry: dict[str, Any]) -> str:
    return "on request" if entry["price"] is None else str(entry["price"]["text"])


def _format_commission(entry: dict[str, Any]) -> str:
    return f"{entry['commission_bp'] / 100:g} %" if entry["commission_bp"] else ""


def _format_license_row(entry: dict[str, Any]) -> tuple[str, ...]:
    members = ", ".join(member["member_name"] for member in entry["members"]) or "all members"
    scope = [" > ".join(entry["category"]), entry["tag"], *entry["skus"], *entry["countries"]]
    if entry["until_ms"] is not None:
        scope.append(f"until {output.format_time(entry['until_ms'])}")
    return entry["name"], members, f"{entry['commission_bp'] / 100:g} %", ", ".join(filter(None, scope))


def _format_commission_row(row: dict[str, Any]) -> tuple[str, ...]:
    month = f"{row['month'] // 100}-{row['month'] % 100:02}"
    return (
        month,
        row["member_name"],
        row["orders"],
        *(row[name]["text"] for name in ("coming", "due", "on_bill", "paid", "open")),
    )
