"""The `coopnode testimonial` commands: publish or hide what buyers wrote in goal rooms."""

from __future__ import annotations

import click

from coopnode.modules.goal_rooms import rpc_schemas as schemas
from coopnode.modules.goal_rooms.cli.room_output import format_testimonial
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation


@click.group("testimonial")
@with_examples("coopnode testimonial list", "coopnode testimonial publish 7be2")
def testimonial_group() -> None:
    """Publish or hide testimonials from your buyers."""


@add_command(testimonial_group, "list", "", "'Valley Solar'")
@click.argument("member", default="")
def list_testimonials(state: CliContext, member: str) -> None:
    """List your testimonials, or those published by MEMBER."""
    response = state.execute(schemas.ListTestimonials(member))
    output.exit_if_json(response)
    audiences = {True: "everybody", False: "only you"}
    rows = [
        (
            testimonial.key,
            testimonial.goal,
            testimonial.result.replace("_", " "),
            f"a guest of {testimonial.buyer_name}" if testimonial.is_guest else testimonial.buyer_name,
            output.format_age(testimonial.age_s),
            *(() if member else (audiences[bool(testimonial.is_published)],)),
        )
        for testimonial in response.testimonials
    ]
    if rows:
        columns = ("key", "goal", "result", "buyer", "age", *(() if member else ("visible to",)))
        output.print_table(columns, rows)
    output.print_line(f"{output.pluralize(len(rows), 'testimonial')} for {response.name}.")


@add_command(testimonial_group, "publish", "7be2")
@click.argument("key")
def publish_testimonial(state: CliContext, key: str) -> None:
    """Publish a testimonial. KEY is a key or prefix from `list`."""
    response = state.execute(schemas.PublishTestimonial(key))
    output.print_published(
        response,
        f"Published the testimonial from {response.testimonial.buyer_name}: {format_testimonial(response.testimonial)}",
    )


add_operation(testimonial_group, schemas.HideTestimonial, "Testimonial {result.key} is now hidden.", "7be2")
