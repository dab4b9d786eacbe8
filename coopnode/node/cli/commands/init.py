"""The `coopnode init` and `coopnode profile` commands, and printable recovery sheets.

`init` never overwrites a node. The recovery key is shown once and is not stored.
"""

from __future__ import annotations

import os
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, BinaryIO

import click
import msgspec
from click.core import ParameterSource

from coopnode.common import regions
from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError
from coopnode.node.catalog.schemas import CoordinatesSchema, ProfileSchema
from coopnode.node.cli import output
from coopnode.node.cli.context import (
    PASSPHRASE_ENV_VAR,
    CliContext,
    add_command,
    define_command,
    read_passphrase_from_env,
    with_examples,
)
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import COUNTRY, CURRENCY, LANGUAGE
from coopnode.node.governance.members.rpc_schemas import RecoverySheet
from coopnode.node.runtime.rpc_schemas import GetProfile, ProfileInput, RemoveShopPage, SetProfile, SetShopPage

sheet_option = click.option(
    "--sheet", type=click.Path(path_type=Path, dir_okay=False), help="Write the new recovery key to a printable file."
)


@define_command(
    "init",
    "coopnode init --name 'Mill Street Bakery' --currency EUR",
    "coopnode init --passphrase --sheet recovery.html",
    "coopnode init --from mill.coopnode",
)
@click.option("--name", default="A member", show_default=True, help="Public name of your business.")
@click.option("--host", default="127.0.0.1", show_default=True, help="Listen address.")
@click.option(
    "--port", default=8420, show_default=True, type=click.IntRange(0, 65535), help="Listen port; 0 picks a free one."
)
@click.option(
    "--port-mapping",
    type=click.Choice(["on", "off", "ask"]),
    default="ask",
    show_default=True,
    help="Have the router open a port for other members. With 'ask', the first `coopnode run` on a terminal asks.",
)
@click.option("--country", type=COUNTRY, help="Your shop's country, which sets defaults such as language and tax.")
@click.option("--currency", type=CURRENCY, help="Default currency (ISO 4217). Default: the country's, or else EUR.")
@click.option(
    "--passphrase",
    "encrypt",
    is_flag=True,
    help=f"Encrypt the keys. Prompts for a passphrase, or reads {PASSPHRASE_ENV_VAR}.",
)
@click.option(
    "--from", "archive", type=click.Path(path_type=Path, dir_okay=False), help="Import a node that a host has exported."
)
@click.option("--code", help="Code that decrypts the archive. Prompted for if omitted.")
@sheet_option
def init(
    state: CliContext,
    /,
    archive: Path | None,
    code: str | None,
    *,
    encrypt: bool,
    sheet: Path | None,
    name: str,
    **fields: Any,
) -> None:
    """Create a node: data directory, keys and settings.

    With --from, import a node that a host has exported instead.
    """
    if archive is not None:
        if encrypt:
            raise InvalidInputError(
                "--passphrase cannot be combined with --from: the archive's keys keep their current encryption."
            )
        if sheet is not None:
            raise InvalidInputError(
                "--sheet cannot be combined with --from: an archive has no recovery key. Keep your existing "
                "recovery sheet."
            )
        _import_archive(state.data_dir, archive, code)
        return
    key_passphrase = get_new_passphrase() if encrypt else None
    check_sheet_path(sheet)
    from coopnode.node.runtime.setup.new_node import create_node

    settings = {field: value for field, value in fields.items() if value is not None}
    if country := settings.get("country"):
        settings["time_zone"] = regions.suggest_time_zone(country)
        settings["language"] = regions.suggest_language(country)
        if not settings.setdefault("currency", regions.suggest_currency(country)):
            raise click.UsageError("This country has no single currency. Add --currency.")
    node = create_node(state.data_dir, key_passphrase, name=name, **settings)
    if sheet is not None:
        write_recovery_sheet(sheet, RecoverySheet(name, node.member, node.recovery_key))
    output.exit_if_json(node)
    output.print_line(f"Created the node of '{name}' in {node.data_dir}.")
    output.print_line(f"Member: {node.member}")
    print_recovery_key(node.recovery_key, sheet)
    if not encrypt:
        output.print_line("The keys are unencrypted. Run `coopnode key protect` to encrypt them with a passphrase.")
    if country and not settings["time_zone"]:
        output.print_line("Invoices are dated in UTC until you run `coopnode config set time_zone AREA/CITY`.")
    if (language := settings.get("language", "en")) != "en":
        output.print_line(f"Invoices are in '{language}'. For English, run `coopnode config set language en`.")
    output.print_line("Next: `coopnode coop create NAME`, or `coopnode coop join INVITATION`.")


def print_recovery_key(key: str, sheet: Path | None = None) -> None:
    """Print a recovery key with instructions."""
    output.print_line()
    output.print_line("Recovery key (shown only once and not stored):")
    output.print_line()
    output.print_line(f"    {key}")
    output.print_line()
    output.print_line("Write it down and keep it somewhere safe. Nothing else opens your backups.")
    output.print_line("If this node's keys are stolen, `coopnode key rotate --recovery` uses it to replace them.")
    if sheet is None:
        output.print_line("Run `coopnode key recovery-sheet recovery.html` to create a printable recovery sheet.")
    else:
        output.print_line(f"It was also written to {sheet}. Print that file, then delete it.")


def _import_archive(data_dir: DataDirectory, archive: Path, code: str | None) -> None:
    """Import an exported node. Options from the command line override the archived settings."""
    from coopnode.common import config as config_module
    from coopnode.node.runtime.archives import archive as hosting_archive

    hosting_archive.import_node(archive, code or str(click.prompt("Archive code", err=True)), data_dir)
    click_context = click.get_current_context()
    overrides = {
        name: value
        for name, value in click_context.params.items()
        if name in ("name", "host", "port", "port_mapping", "country", "currency")
        and click_context.get_parameter_source(name) is ParameterSource.COMMANDLINE
    }
    config = replace(config_module.load_config(data_dir.config), **overrides)
    if overrides:
        from coopnode.node.runtime.setup.new_node import validate_config

        validate_config(config)
        config_module.save_config(data_dir.config, config)
    output.exit_if_json({"data_dir": str(data_dir.path), "name": config.name})
    output.print_line(f"Imported the node of '{config.name}' into {data_dir.path}.")
    output.print_line("Next: `coopnode run`. The node first syncs with its peers and then resumes.")
    output.print_line("The host had access to your keys. Replace them with `coopnode key rotate --recovery`.")


def get_new_passphrase() -> str:
    """Return a new passphrase from the environment or a prompt."""
    passphrase = read_passphrase_from_env()
    if passphrase is None:
        return prompt_new_passphrase()
    if not passphrase:
        raise InvalidInputError("The passphrase must not be empty.")
    return passphrase


def prompt_new_passphrase() -> str:
    """Prompt for a new passphrase, with confirmation."""
    return str(click.prompt("New passphrase", hide_input=True, confirmation_prompt=True, err=True))


@click.group()
@with_examples("coopnode profile set --address 'Mill Street 4, 12345 Town' --country DE")
def profile() -> None:
    """Manage your public profile."""


@add_command(
    profile,
    "set",
    "--address 'Mill Street 4, 12345 Town' --country DE --location 52.5163,13.3777",
    "--opening-hours 'Mo-Fr 8-18, Sa 8-12' --location 52.5163,13.3777",
)
@click.option("--name", help="Business name. Default: the configured name.")
@click.option("--description", "text", help="Short description of the business.")
@click.option("--address", help="Postal address.")
@click.option("--country", type=COUNTRY, help="Country: its name or two-letter code.")
@click.option("--email", help="Email address.")
@click.option("--phone", help="Phone number.")
@click.option("--url", help="Website, starting with https:// or http://.")
@click.option("--language", "languages", multiple=True, type=LANGUAGE, help="A language you speak. Repeatable.")
@click.option("--opening-hours", help="Opening hours: 'Mo-Fr 8-18, Sa 8-12'.")
@click.option("--location", help="Latitude and longitude in degrees: 52.5163,13.3777.")
@click.option("--logo", type=click.File("rb"), help="Image file with your logo: JPEG, PNG, WebP or GIF.")
@click.option("--cover", type=click.File("rb"), help="Image file with a wide picture for your home page.")
@click.option("--color", help="The color of your site, such as '#8a5a10'.")
@click.option("--replace", is_flag=True, help="Drop the details that are not given.")
def set_profile(
    state: CliContext,
    /,
    *,
    name: str | None,
    location: str | None,
    logo: BinaryIO | None,
    cover: BinaryIO | None,
    replace: bool,
    languages: tuple[str, ...],
    **texts: str | None,
) -> None:
    """Change some details of your public profile. An empty text removes one."""
    from coopnode.node.storage.image_store import ImageStore

    def store(image: BinaryIO | None) -> str | None:
        return None if image is None else ImageStore(state.data_dir.images).add_own_image(image.read()).hex()

    new_profile = ProfileInput(
        name=state.load_config().name if name is None else name,
        languages=list(languages) or None,
        place=None if location is None else _parse_coordinates(location),
        logo=store(logo),
        cover=store(cover),
        **texts,
    )
    fields = {} if replace else msgspec.to_builtins(state.execute(GetProfile()))
    fields |= {field: value for field, value in msgspec.to_builtins(new_profile).items() if value is not None}
    new_profile = msgspec.convert(
        {field: value for field, value in fields.items() if value or field == "name"}, ProfileInput
    )
    output.print_published(state.execute(SetProfile(new_profile)), "Profile saved.")


def _print_profile(current: ProfileSchema) -> None:
    place = current.place
    output.print_fields(
        {
            "Name": current.name,
            "Description": current.text,
            "Address": current.address,
            "Country": current.country,
            "Email": current.email,
            "Phone": current.phone,
            "Website": current.url,
            "Color": current.color and f"#{current.color}",
            "Languages": ", ".join(current.languages),
            "Opening hours": current.opening_hours,
            "Location": "" if place is None else f"{place.lat_e7 / 1e7},{place.lon_e7 / 1e7}",
        }
    )


def _parse_coordinates(text: str) -> CoordinatesSchema:
    from decimal import Decimal, InvalidOperation

    try:
        latitude, longitude = (Decimal(part.strip()) for part in text.split(","))
        return CoordinatesSchema(lat_e7=int(latitude.scaleb(7)), lon_e7=int(longitude.scaleb(7)))
    except (InvalidOperation, ValueError, OverflowError) as error:
        raise InvalidInputError(
            "'{text}' is not a valid location: use latitude,longitude in degrees, such as 52.5163,13.3777.", text=text
        ) from error


def check_sheet_path(file: Path | None) -> None:
    """Raise InvalidInputError if the sheet could not be written. Call before generating the key."""
    if file is not None and (file.exists() or not file.absolute().parent.is_dir()):
        raise InvalidInputError("{file} already exists or its directory is missing. Choose another path.", file=file)


def write_recovery_sheet(file: Path, sheet: RecoverySheet) -> None:
    """Write a printable HTML page with the recovery key to a new file that only its owner can read."""
    from coopnode.common.environment import Environment
    from coopnode.node.governance.members.recovery_sheet import render_recovery_sheet

    now = datetime.fromtimestamp(Environment().now_ms() // 1_000, UTC)
    html = render_recovery_sheet(sheet, f"{now:%Y-%m-%d}")
    with os.fdopen(
        os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600), "w", encoding="utf-8"
    ) as stream:
        stream.write(html)


add_operation(profile, GetProfile, _print_profile)
add_operation(profile, SetShopPage, "Page saved.", "'Our farm' 'Organic since **1987**.'", name="set-page")
add_operation(profile, RemoveShopPage, "Page removed.", "our-farm", name="remove-page")
