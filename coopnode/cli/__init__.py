"""The command line interface.

While a node is running, commands use its control socket and never open the database. Heavy modules are imported lazily
to keep `coopnode --help` fast.
"""

from __future__ import annotations

from pathlib import Path

import click

from coopnode import __version__
from coopnode.cli.commands import (
    backup,
    brand,
    coop,
    db,
    demo,
    discount,
    doctor,
    feed,
    group_buy,
    guide,
    host,
    init,
    inventory,
    inventory_export,
    inventory_import,
    invoice,
    key,
    login,
    minutes,
    order,
    order_actions,
    pickup_route,
    policy,
    reorder,
    rfq,
    room,
    run,
    search,
    shipping,
    shopping,
    simulate,
    status,
    storefront,
    sync,
    testimonial,
    treasury,
    verify,
    vote,
    worker,
)
from coopnode.cli.commands import service as service_commands
from coopnode.cli.context import CliContext, RootGroup, with_examples
from coopnode.common.data_dir import HOME_ENV_VAR, DataDirectory, get_default_data_dir

__all__ = ["main"]


@click.group(cls=RootGroup)
@click.version_option(__version__, prog_name="coopnode", message="%(prog)s %(version)s")
@click.option(
    "--home",
    type=click.Path(path_type=Path, file_okay=False, readable=False),
    envvar=HOME_ENV_VAR,
    show_envvar=True,
    help="Data directory of the node. Default: ~/.local/share/coopnode.",
)
@with_examples("coopnode init --name 'Mill Street Bakery'", "coopnode --home /srv/shop status")
@click.pass_context
def main(context: click.Context, home: Path | None) -> None:
    """Run your node of a sales co-operative: sell, search, vote."""
    data_dir = DataDirectory(home if home is not None else get_default_data_dir())
    data_dir.check_accessible()
    context.obj = CliContext(data_dir)


for command in (
    init.init,
    coop.coop,
    run.run,
    run.stop,
    run.restart,
    login.login,
    service_commands.service,
    inventory.inventory,
    feed.feed,
    reorder.reorder,
    host.host,
    search.search,
    vote.vote,
    policy.policy,
    treasury.treasury,
    guide.guide,
    brand.brand,
    minutes.minutes,
    verify.verify,
    status.status,
    doctor.doctor,
    status.peers,
    status.notify,
    sync.sync,
    status.takeover,
    status.publish,
    init.profile,
    shipping.shipping,
    discount.discount,
    order_actions.order,
    order.show_outbox,
    invoice.invoice,
    pickup_route.pickup_route,
    group_buy.group_buy,
    room.room,
    storefront.storefront,
    rfq.rfq,
    testimonial.testimonial_group,
    shopping.shopping_list,
    key.key,
    backup.backup,
    backup.restore,
    db.db,
    worker.worker,
    demo.demo,
    simulate.simulate,
):
    main.add_command(command)
inventory.inventory.add_command(inventory_import.import_inventory)
inventory.inventory.add_command(inventory_export.export)
testimonial.add_room_commands(room.room)
