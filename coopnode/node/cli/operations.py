"""Commands that are derived from the declaration of an operation."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from enum import EnumType
from typing import Any

import click
from msgspec import Struct

from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import InputField, Option, iter_input_fields
from coopnode.common.rpc import ResultT, RpcRequest, get_operation_name, parse_request
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command
from coopnode.node.cli.option_types import COUNTRY, CURRENCY, LANGUAGE

_CODE_TYPES = {"country": COUNTRY, "currency": CURRENCY, "language": LANGUAGE}


def add_operation(
    group: click.Group,
    request_type: type[RpcRequest[ResultT]],
    show: str | Callable[[ResultT], None],
    *examples: str,
    name: str = "",
    broadcast: bool = False,
    sku_field: str = "",
) -> None:
    """Add the command that runs an operation. Its help is the request's docstring; see also `common.inputs`.

    Args:
        group: Where to add it.
        request_type: The operation.
        show: Prints the result unless `--json` is given. A text is formatted with the arguments and `result`, and
            followed by the result's publication status, if it has one.
        examples: As for `add_command`.
        name: The command's name, if it is not the last part of the operation's.
        broadcast: Whether other members wait for it; see `CliContext.execute_and_broadcast`.
        sku_field: The field that names the member's own products, which can then be typed in any letter case.
    """

    def run(state: CliContext, /, **values: Any) -> None:
        if sku_field:
            typed = values[sku_field]
            values[sku_field] = state.find_sku(typed) if isinstance(typed, str) else state.find_skus(typed)
        request = parse_request(request_type, {key: value for key, value in values.items() if value not in (None, ())})
        result = state.execute_and_broadcast(request) if broadcast else state.execute(request)
        output.exit_if_json(result)
        if callable(show):
            show(result)
            return
        output.print_line(show.format(**values, result=result))
        if publication := getattr(result, "publication", None):
            output.print_publication_status(publication)

    run.__doc__ = request_type.__doc__
    name = name or get_operation_name(request_type).rpartition(".")[2].replace("_", "-")
    fields = (field for field in iter_input_fields(request_type) if field.is_required or field.parameter)
    add_command(group, name, *examples)(run).params[:0] = map(_create_parameter, fields)


replace_option = click.option("--replace", is_flag=True, help="If it exists, drop the settings that are not given.")


def refuse_dropped_settings(new: Struct, saved: Iterable[Struct], key: str = "name") -> None:
    """Raise InvalidInputError if *new* would reset a setting of the saved entry with the same *key* to its default."""
    name = " ".join(getattr(new, key).casefold().split())
    for entry in (entry for entry in saved if getattr(entry, key).casefold() == name):
        dropped = []
        for field in iter_input_fields(type(new)):
            value = getattr(entry, field.name, field.default)
            is_set = value != field.default and (value or field.default)
            if is_set and not field.is_required and getattr(new, field.name) == field.default:
                dropped.append(field.input.label.lower() if field.input else field.name.replace("_", " "))
        if dropped:
            raise InvalidInputError(
                "'{name}' exists and would lose: {fields}. Give these again, or add --replace.",
                name=getattr(entry, key),
                fields=", ".join(dropped),
            )


def _create_parameter(field: InputField) -> click.Parameter:
    note = field.parameter
    settings: dict[str, Any] = {"required": True} if field.is_required else {"default": field.default}
    if not isinstance(note, Option):
        metavar = (note and note.name) or None
        nargs = -1 if field.is_repeated else 1
        return click.Argument([field.name], type=field.value_type, metavar=metavar, nargs=nargs, **settings)
    if note.choices and field.default not in note.choices:
        settings.pop("default", None)
    settings |= {"is_flag": True} if field.value_type is bool else {"type": _get_option_type(field, note)}
    settings |= {"help": note.help, "metavar": note.metavar, "show_default": note.show_default}
    flag = note.flag or f"--{field.name.replace('_', '-')}"
    return click.Option([flag, field.name], multiple=field.is_repeated, **settings)


def _get_option_type(field: InputField, option: Option) -> object:
    if option.kind:
        return _CODE_TYPES[option.kind]
    if option.choices or isinstance(field.value_type, EnumType):
        return click.Choice([str(choice) for choice in option.choices or field.value_type])
    return click.IntRange(*option.limits) if option.limits else field.value_type
