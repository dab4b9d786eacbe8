"""The `coopnode shop` commands: curated storefronts, licenses and commissions."""

from __future__ import annotations

import time
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples

HIDDEN_REASONS = {
    "unlicensed": "its owner does not allow it",
    "gone": "it is not offered any more",
    "elsewhere": "not kept here",
}


@click.group("shop")
@with_examples("coopnode shop open 'Corner'", "coopnode shop ask 'Bolts and More'", "coopnode shop earned")
def storefront() -> None:
    """Curate storefronts and earn commission on others' products."""


# Storefronts


@storefront.command("open")
@click.argument("name")
@click.option("--text", help="What stands at its top.")
@click.option("--colour", help="Its own colour, such as '#12654a'; '' for none.")
@click.option("--front", "key", default="", help="The end of the address of one that you have, to change it.")
@json_option
@with_examples("coopnode shop open 'Corner' --text 'Everything for bakers' --colour '#8a5a10'")
@pass_state
def open_storefront(
    state: CliContext, name: str, text: str | None, colour: str | None, key: str, *, as_json: bool
) -> None:
    """Create or update the storefront NAME."""
    response = state.call("storefront.set", name=name, text=text, colour=colour, key=key)
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"'{name}' is open, on your node at /shop/{response['key']}.")
        output.print_publishing_status(response)


@storefront.command("list")
@json_option
@with_examples("coopnode shop list")
@pass_state
def list_storefronts(state: CliContext, *, as_json: bool) -> None:
    """List your storefronts."""
    response = state.call("storefront.list")
    if as_json:
        output.print_json(response)
    elif response["storefronts"]:
        output.print_table(("storefront", "name"), [(entry["key"], entry["name"]) for entry in response["storefronts"]])
    else:
        output.print_line("You have no storefront yet: `coopnode shop open NAME` opens one.")


@storefront.command("show")
@click.argument("front")
@json_option
@with_examples("coopnode shop show corner")
@pass_state
def show_storefront(state: CliContext, front: str, *, as_json: bool) -> None:
    """Show the items of storefront FRONT, including hidden ones."""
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
            output.print_table(("article", "sold by", ">price", "you get"), rows + hidden)
        output.print_line()
    if not response["sections"]:
        output.print_line(f"Nothing is arranged in it: `coopnode shop section {front} NAME` begins.")


@storefront.command("close")
@click.argument("front")
@json_option
@with_examples("coopnode shop close corner")
@pass_state
def close_storefront(state: CliContext, front: str, *, as_json: bool) -> None:
    """Close the storefront FRONT. Your products are unaffected."""
    _print_result(state.call("storefront.remove", key=front), f"'{front}' is closed.", as_json=as_json)


# Sections and items


@storefront.command("section")
@click.argument("front")
@click.argument("name")
@click.option("--text", help="Your own words: how to choose, what to do with it.")
@click.option("--position", type=click.IntRange(0, 1_000_000), help="Its place in the row; without one it comes last.")
@click.option("--together/--apart", default=None, help="Whether the goods belong together and are bought at once.")
@click.option("--with", "goes_with", nargs=2, metavar="MEMBER SKU", help="It stands beside this article: goes with it.")
@click.option("--instead-of", nargs=2, metavar="MEMBER SKU", help="The same, for goods that can replace the article.")
@json_option
@with_examples("coopnode shop section corner 'For your first loaf' --text 'All that one needs' --together")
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
    **said: Any,
) -> None:
    """Create or update the section NAME in storefront FRONT."""
    relation = (
        {"of": list(instead_of), "goes": "instead"} if instead_of else {"of": list(goes_with)} if goes_with else {}
    )
    _print_result(
        state.call("section.set", front=front, name=name, **said, **relation), f"'{name}' is there.", as_json=as_json
    )


@storefront.command("drop")
@click.argument("front")
@click.argument("section")
@json_option
@with_examples("coopnode shop drop corner 'For your first loaf'")
@pass_state
def remove_section(state: CliContext, front: str, section: str, *, as_json: bool) -> None:
    """Remove SECTION from the storefront FRONT."""
    _print_result(state.call("section.remove", front=front, section=section), f"'{section}' is gone.", as_json=as_json)


@storefront.command("put")
@click.argument("front")
@click.argument("section")
@click.argument("member")
@click.argument("sku")
@click.option("--text", default="", help="Your own words about it.")
@click.option("--packs", type=click.IntRange(1, 100_000), default=1, show_default=True, help="So many at once.")
@json_option
@with_examples("coopnode shop put corner 'For your first loaf' 'The Mill' w1 --text 'Stone ground'")
@pass_state
def add_item(state: CliContext, /, front: str, section: str, *, as_json: bool, **article: Any) -> None:
    """Add the product SKU of MEMBER to a section.

    Other members' products require a license.
    """
    response = state.call("section.put", front=front, section=section, **article)
    _print_result(response, f"'{article['sku']}' stands in '{section}'.", as_json=as_json)


@storefront.command("take")
@click.argument("front")
@click.argument("section")
@click.argument("member")
@click.argument("sku")
@json_option
@with_examples("coopnode shop take corner 'For your first loaf' 'The Mill' w1")
@pass_state
def remove_item(state: CliContext, front: str, section: str, member: str, sku: str, *, as_json: bool) -> None:
    """Remove the product SKU of MEMBER from a section."""
    response = state.call("section.take", front=front, section=section, member=member, sku=sku)
    _print_result(response, f"'{sku}' is out of '{section}'.", as_json=as_json)


# Licenses


@storefront.command("ask")
@click.argument("member")
@click.option("--front", default="", help="In which storefront its goods will stand; without it the first.")
@click.option("--text", default="", help="A word to it.")
@json_option
@with_examples("coopnode shop ask 'Bolts and More' --text 'Your lamps, for my readers'")
@pass_state
def request_license(state: CliContext, member: str, front: str, text: str, *, as_json: bool) -> None:
    """Request a license to show MEMBER's products."""
    response = state.call("licence.ask", member=member, front=front, text=text)
    message = f"{response['member_name']} is asked. `coopnode shop licences` shows what it says."
    _print_result(response, message, as_json=as_json)


@storefront.command("allow")
@click.argument("members", nargs=-1)
@click.option("--commission", default="0", show_default=True, help="What a storefront gets of the price, in percent.")
@click.option("--category", help="Only for articles in this category, such as 'Food > Bread'.")
@click.option("--tag", help="Only for articles with this tag.")
@click.option("--sku", "skus", multiple=True, help="Only for this article; can be given several times.")
@click.option("--country", "countries", multiple=True, help="Only for members in this country, such as CH.")
@click.option("--for", "duration", metavar="TIME", help="How long it holds, such as 1y; without it, until you end it.")
@click.option("--name", default="", help="What you call it; the same name again replaces it.")
@json_option
@with_examples("coopnode shop allow --commission 8 --category 'Food > Bread'", "coopnode shop allow 'Corner Shop'")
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
    response = state.call("licence.grant", name=name, members=list(members), said=fields)
    _print_result(response, f"The licence '{response['name']}' holds. All nodes know it at once.", as_json=as_json)


@storefront.command("forbid")
@click.argument("name")
@json_option
@with_examples("coopnode shop forbid 'Corner Shop'")
@pass_state
def revoke_license(state: CliContext, name: str, *, as_json: bool) -> None:
    """Revoke the license NAME.

    Commission is still due on existing quotes.
    """
    _print_result(state.call("licence.revoke", name=name), f"The licence '{name}' has ended.", as_json=as_json)


@storefront.command("refuse")
@click.argument("member")
@click.argument("why")
@json_option
@with_examples("coopnode shop refuse 'Corner Shop' 'We can hardly make enough for our own buyers'")
@pass_state
def decline_license_request(state: CliContext, member: str, why: str, *, as_json: bool) -> None:
    """Decline MEMBER's license request with the reason WHY."""
    _print_result(state.call("licence.refuse", member=member, why=why), "Your answer is on its way.", as_json=as_json)


@storefront.command("licences")
@json_option
@with_examples("coopnode shop licences")
@pass_state
def list_licenses(state: CliContext, *, as_json: bool) -> None:
    """List granted licenses and pending requests."""
    response = state.call("licence.list")
    if as_json:
        output.print_json(response)
        return
    if response["licences"]:
        output.print_table(("licence", "for", ">it gets", "only"), map(_format_license_row, response["licences"]))
    else:
        output.print_line("Nobody may show your goods but you: `coopnode shop allow` lets others.")
    for entry in response["wishes"]:
        output.print_line(f"{entry['member_name']} asks for a licence. {entry['text']}")
    for entry in response["own_wishes"]:
        status = {"refused": f"has said no: {entry['answer']}", "open": "has not answered yet"}.get(entry["state"], "")
        output.print_line(f"{entry['member_name']} {'lets you show its goods' if entry['licences'] else status}")


# Commissions


@storefront.command("earned")
@json_option
@with_examples("coopnode shop earned")
@pass_state
def show_commissions(state: CliContext, *, as_json: bool) -> None:
    """Show commissions earned and owed, by month and member."""
    response = state.call("storefront.earned")
    if as_json:
        output.print_json(response)
        return
    columns = ("month", "member", ">orders", ">on its way", ">due", ">on the bill", ">paid", ">open")
    for name, title in (("earned", "Your storefronts get:"), ("owed", "You owe to others' storefronts:")):
        if response[name]:
            output.print_line(title)
            output.print_table(columns, map(_format_commission_row, response[name]))
    if not response["earned"] and not response["owed"]:
        output.print_line("No storefront has brought anything yet.")


@storefront.command("paid")
@click.argument("member")
@click.option("--owed", is_flag=True, help="You have paid it to MEMBER's storefront, and not the other way.")
@json_option
@with_examples("coopnode shop paid 'The Mill'")
@pass_state
def mark_commission_paid(state: CliContext, member: str, *, owed: bool, as_json: bool) -> None:
    """Record that MEMBER has paid all commission due."""
    _print_result(
        state.call("storefront.paid", member=member, owed=owed), "Noted. Nothing is open now.", as_json=as_json
    )


# Output


def _print_result(response: dict[str, Any], message: str, *, as_json: bool) -> None:
    if as_json:
        output.print_json(response)
        return
    output.print_line(message)
    if "publishing" in response:
        output.print_publishing_status(response)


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
