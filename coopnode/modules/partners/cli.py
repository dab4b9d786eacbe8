"""The `coopnode partner` commands."""

from __future__ import annotations

import click

from coopnode.common.i18n import format_datetime
from coopnode.modules.partners import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import with_examples
from coopnode.node.cli.operations import add_operation

_STATES = {"waiting": "waiting for their vote", "unreachable": "not reached yet", "disabled": "disabled on this site"}
_PROPOSED = "Proposed: {result.title}. Vote with `coopnode vote cast {result.id:.8} yes`."


@click.group("partner")
@with_examples("coopnode partner list", "coopnode partner add COOP_ID https://shop.example")
def partner() -> None:
    """Propose, list and end partnerships with other co-ops.

    Once both co-ops have voted for one, buyers can extend a search to the other.
    """


def _print_partners(result: schemas.PartnerList) -> None:
    rows = (
        (
            view.id[:12],
            view.name,
            _STATES.get(view.status, view.status),
            format_datetime(view.checked_at_ms) if view.checked_at_ms else "never",
            ", ".join((*view.urls, *(f"{url} (disabled)" for url in view.disabled_urls))),
        )
        for view in result.partners
    )
    output.print_table(("ID", "name", "state", "last answer", "sites"), rows, empty="No vote for a partner has passed.")
    output.print_line(f"Your co-op's ID: {result.own_coop_id}")


add_operation(partner, schemas.ListPartners, _print_partners)
add_operation(partner, schemas.CheckPartners, _print_partners)
add_operation(partner, schemas.AddPartner, _PROPOSED, "COOP_ID https://shop.example", broadcast=True)
add_operation(partner, schemas.RemovePartner, _PROPOSED, "3f2a9c1e", broadcast=True)
add_operation(partner, schemas.DisablePartner, _print_partners, "3f2a9c1e", "https://shop.example")
add_operation(partner, schemas.EnablePartner, _print_partners, "3f2a9c1e")
