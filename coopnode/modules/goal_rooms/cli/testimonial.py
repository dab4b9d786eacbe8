"""The `coopnode testimonial` and `coopnode room testimonial` commands: buyer testimonials."""

from __future__ import annotations

import click

from coopnode.catalog.schemas import TestimonialSchema
from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.modules.goal_rooms.rpc_schemas import (
    HideTestimonial,
    ListTestimonials,
    PublishTestimonial,
    WriteTestimonial,
)


@click.group("testimonial")
@with_examples("coopnode testimonial list", "coopnode testimonial publish 7be2")
def testimonial_group() -> None:
    """Publish or hide testimonials from your buyers."""


@testimonial_group.command("list")
@click.argument("member", default="")
@json_option
@with_examples("coopnode testimonial list", "coopnode testimonial list 'Valley Solar'")
@pass_state
def list_testimonials(state: CliContext, member: str, *, as_json: bool) -> None:
    """List your testimonials, or those published by MEMBER."""
    response = state.execute(ListTestimonials(member))
    if as_json:
        output.print_json(response)
        return
    rows = [
        (
            testimonial.key,
            testimonial.goal,
            testimonial.result.replace("_", " "),
            f"a guest of {testimonial.buyer_name}" if testimonial.is_guest else testimonial.buyer_name,
            output.format_age(testimonial.age_s),
            *(() if member else ("everybody" if testimonial.is_published else "only you",)),
        )
        for testimonial in response.testimonials
    ]
    if rows:
        columns = ("key", "goal", "result", "buyer", "age", *(() if member else ("visible to",)))
        output.print_table(columns, rows)
    output.print_line(f"{output.pluralize(len(rows), 'testimonial')} for {response.name}.")


@testimonial_group.command("publish")
@click.argument("key")
@json_option
@with_examples("coopnode testimonial publish 7be2")
@pass_state
def publish_testimonial(state: CliContext, key: str, *, as_json: bool) -> None:
    """Publish a testimonial. KEY is a key or prefix from `list`."""
    response = state.execute(PublishTestimonial(key))
    output.print_published(
        response,
        f"Published the testimonial from {response.testimonial.buyer_name}: {_format_summary(response.testimonial)}",
        as_json=as_json,
    )


@testimonial_group.command("hide")
@click.argument("key")
@json_option
@with_examples("coopnode testimonial hide 7be2")
@pass_state
def hide_testimonial(state: CliContext, key: str, *, as_json: bool) -> None:
    """Hide a testimonial. KEY is a key from `list`.

    You can publish it again as long as you have its room.
    """
    response = state.execute(HideTestimonial(key))
    output.print_published(response, f"Testimonial {response.key} is now hidden.", as_json=as_json)


@click.command("testimonial")
@click.argument("room")
@click.argument("participant", metavar="PARTICIPANT")
@click.option("--text", default="", help="Public text of the testimonial.")
@json_option
@with_examples("coopnode room testimonial Energy 'Valley Solar' --text 'Quick, clean, and it works'")
@pass_state
def give_testimonial(state: CliContext, room: str, participant: str, text: str, *, as_json: bool) -> None:
    """Give PARTICIPANT a public testimonial for the closed ROOM."""
    response = state.execute(WriteTestimonial(room, participant, text))
    if as_json:
        output.print_json(response)
    else:
        output.print_line(f"{response.participant} can now publish: {_format_summary(response.testimonial)}")


def _format_summary(testimonial: TestimonialSchema) -> str:
    return f"'{testimonial.goal}' {testimonial.result.replace('_', ' ')}"
