"""Option types that accept a code or a name, such as DE or Germany, and give the code."""

from __future__ import annotations

from collections.abc import Callable

import click

from coopnode.common import regions
from coopnode.common.errors import InvalidInputError


class _CodeType(click.ParamType):  # type: ignore[type-arg]  # generic only in the latest click
    def __init__(self, name: str, parse: Callable[[str], str]) -> None:
        self.name = name
        self._parse = parse

    def convert(self, value: str, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """Return the code. An empty value stays empty."""
        try:
            return value and self._parse(value)
        except InvalidInputError as error:
            self.fail(str(error), param, ctx)


COUNTRY = _CodeType("country", regions.parse_country)
CURRENCY = _CodeType("currency", regions.parse_currency)
LANGUAGE = _CodeType("language", regions.parse_language)
