"""The `coopnode discount campaign` and `coopnode treasury advertisement` commands."""

from __future__ import annotations

from typing import IO, Any

import click

from coopnode.modules.marketing.advertisements import rpc_schemas as advertisements
from coopnode.modules.marketing.campaigns import rpc_schemas as campaigns
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation

_PROPOSED = "Proposed. Members vote with `coopnode vote cast {result.id:.8} yes`."
_first_day_option = click.option("--from", "first_day", default="", help="First day. Default: today.")
_last_day_option = click.option("--until", "last_day", required=True, help="Last day, such as 2027-10-31.")


@click.group()
@with_examples(
    "coopnode discount campaign list", "coopnode discount campaign join 'Harvest week' --percent 10 --sku flour"
)
def campaign() -> None:
    """Run campaigns with one discount code for several shops."""


@click.group()
@with_examples("coopnode treasury advertisement list")
def advertisement() -> None:
    """Give contributors a place to advertise, by vote."""


def _store_image(state: CliContext, file: IO[bytes]) -> str:
    from coopnode.common.image_processing import read_photo
    from coopnode.node.storage.image_store import MB, ImageStore

    store = ImageStore(state.data_dir.images, max_own_bytes=state.load_config().max_own_images_mb * MB)
    return store.add_own_image(read_photo(file)).hex()


@add_command(campaign, "add", "coopnode discount campaign add 'Harvest week' --until 2027-10-31 --image harvest.jpg")
@click.argument("title")
@_first_day_option
@_last_day_option
@click.option("--text", default="", help="Description, in Markdown.")
@click.option("--image", type=click.File("rb"), help="An image.")
@click.option("--code-prefix", default="", help="How the discount code begins. Default: the title's first word.")
def add_campaign(state: CliContext, /, image: IO[bytes] | None, **fields: Any) -> None:
    """Start a campaign that all members can join. It cannot be edited, because they join it as it is."""
    request = campaigns.AddCampaign(image=_store_image(state, image) if image else "", **fields)
    result = state.execute_and_broadcast(request)
    output.exit_if_json(result)
    output.print_line(f"Started at {result.path}. Add your offer with `coopnode discount campaign join {result.code}`.")


@add_command(
    advertisement,
    "add",
    "coopnode treasury advertisement add 3fa85f64 Loans --url https://bank.example --image bank.png --until 2027-10-31",
)
@click.argument("contribution")
@click.argument("title")
@_first_day_option
@_last_day_option
@click.option("--url", required=True, help="Where it links to.")
@click.option("--image", type=click.File("rb"), required=True, help="An image.")
@click.option("--closes", default="", help="When voting closes, or how long it lasts.")
def add_advertisement(state: CliContext, /, image: IO[bytes], **fields: Any) -> None:
    """Propose an advertisement in return for CONTRIBUTION, whose ID `list` shows."""
    result = state.execute_and_broadcast(advertisements.AddAdvertisement(image=_store_image(state, image), **fields))
    output.exit_if_json(result)
    output.print_line(_PROPOSED.format(result=result))


def _print_campaigns(result: campaigns.CampaignList) -> None:
    output.print_table(
        ("id", "code", "title", "from", "until", ">shops"),
        [
            (view.id[:8], view.code, view.title, view.first_day, view.last_day, len(view.offers))
            for view in result.campaigns
        ],
        empty="No campaigns yet. Start one with `coopnode discount campaign add`.",
    )


def _print_report(result: campaigns.CampaignReport) -> None:
    view = result.campaign
    _print_campaigns(campaigns.CampaignList([view]))
    output.print_line(view.text, multiline=True)
    output.print_line(f"Link: {view.path}{' (on every home page)' if view.is_featured else ''}")
    output.print_line(f"Poster: {view.path}/poster")
    output.print_line()
    offers = [
        (
            offer.member_name,
            offer.amount.text if offer.amount else f"{offer.discount_bp / 100:g} %",
            ", ".join(offer.skus),
        )
        for offer in view.offers
    ]
    output.print_table(("shop", ">off", "on"), offers, empty="No offers.")
    output.print_line()
    output.print_table(
        (">your orders", ">order value", ">discounts"),
        [(row.order_count, row.total.text, row.discount.text) for row in result.results],
        empty="You have no orders with this code.",
    )


def _print_advertisements(result: advertisements.AdvertisementList) -> None:
    output.print_table(
        ("id", "sponsor", "title", "link", "from", "until", "status"),
        [
            (view.id[:8], view.sponsor, view.title, view.url, view.first_day, view.last_day, view.status)
            for view in result.advertisements
        ],
        empty="No advertisements yet.",
    )
    output.print_line()
    output.print_table(
        ("contribution", "from", ">amount", "received"),
        [(view.id, view.sponsor, view.amount.text, output.format_time(view.at_ms)) for view in result.contributions],
        empty="No contributions yet. The treasurer records them with `coopnode treasury record`.",
    )


add_operation(campaign, campaigns.ListCampaigns, _print_campaigns, "coopnode discount campaign list")
add_operation(campaign, campaigns.GetCampaign, _print_report, "coopnode discount campaign show 'Harvest week'")
add_operation(
    campaign,
    campaigns.JoinCampaign,
    "Your shop honors the code {result.code}.",
    "coopnode discount campaign join 'Harvest week' --percent 10 --sku flour",
    broadcast=True,
)
add_operation(
    campaign,
    campaigns.LeaveCampaign,
    "Left '{campaign}'.",
    "coopnode discount campaign leave 'Harvest week'",
    broadcast=True,
)
add_operation(
    campaign,
    campaigns.ProposeCampaign,
    _PROPOSED,
    "coopnode discount campaign propose 'Harvest week' --budget 150 --to 'Print shop'",
    broadcast=True,
)
add_operation(
    advertisement, advertisements.ListAdvertisements, _print_advertisements, "coopnode treasury advertisement list"
)
add_operation(
    advertisement,
    advertisements.StopAdvertisement,
    _PROPOSED,
    "coopnode treasury advertisement stop 9c1185a5",
    broadcast=True,
)
add_operation(
    advertisement,
    advertisements.RemoveAdvertisement,
    "Removed.",
    "coopnode treasury advertisement remove 9c1185a5",
    broadcast=True,
)
