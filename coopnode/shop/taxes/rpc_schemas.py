"""Requests and results of the RPC operations on the seller's tax table."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublishResult

_POSTCODE = Option("Only these postal codes: beginnings or ranges, such as '787; 77001...77099'.")
_CLASS = Option("Only products of this tax class, or those without one whose own rate is this, such as 7.", "--class")
_NAME = Option("The tax's name on invoices and in the report, such as GST.")
_PRIORITY = Option("Of each priority, the most local rate applies. Different priorities add up.")
_FIRST_DAY = Option("The first day on which it applies.", "--from")


class TaxRateRow(Struct):
    """One row of the tax table. The fields are those of `SetTaxRate`."""

    destination: str
    percent: str
    postcode: str
    tax_class: str
    name: str = ""
    priority: int = 1
    first_day: str = ""
    last_day: str = ""
    exempts_shipping: bool = False
    by_origin: bool = False
    registration: str = ""


class TaxTableStatus(PublishResult):
    """What the table means for the shop."""

    home_percent: str
    """The tax on ordinary goods at the shop. Empty in the EU, and if it is unknown."""
    warnings: list[Message]


class TaxRateList(TaxTableStatus):
    """The member's tax table, sorted by destination."""

    rates: list[TaxRateRow]
    country: str
    """The shop's."""
    region: str
    is_in_eu: bool


class ListTaxRates(RpcRequest[TaxRateList], tag="tax.list"):
    """List your tax rates by destination."""

    permission = Permission.INVOICES_READ
    query: Annotated[str, Option("Only the rates for this place, postal code or name.", "--search")] = ""


class SetTaxRate(RpcRequest[TaxTableStatus], tag="tax.set"):
    """Add a tax that you collect in DESTINATION, a country (FR) or a state (US-NY)."""

    permission = Permission.INVOICES_WRITE
    destination: str
    percent: Annotated[str, Input("Tax rate (%)", "percentage", max_length=10)]
    postcode: Annotated[str, _POSTCODE, Input("Postal codes", max_length=2_000)] = ""
    tax_class: Annotated[str, _CLASS, Input("Tax class", max_length=40)] = ""
    name: Annotated[str, _NAME, Input("Tax name", max_length=100)] = ""
    priority: Annotated[int | None, _PRIORITY, Input("Priority", limits=(1, 8))] = None
    first_day: Annotated[str, _FIRST_DAY, Input("First day", "date")] = ""
    last_day: Annotated[str, Option("The last day on which it applies.", "--until"), Input("Last day", "date")] = ""
    exempts_shipping: Annotated[bool, Option("Do not charge it on shipping.", "--exempt-shipping")] = False
    by_origin: Annotated[bool, Option("Within your state, use your postal code instead of the buyer's.")] = False
    registration: Annotated[
        str, Option("Your registration number for this tax."), Input("Your registration number", max_length=40)
    ] = ""
    replace: Annotated[bool | None, Option("Replace the existing rate, from the first day on.")] = None
    """By default it does, with a warning, as long as the country's rates have no names, priorities or dates."""


class ConfirmTaxRates(RpcRequest[TaxTableStatus], tag="tax.confirm"):
    """Save suggested rates, all or none. A single national VAT becomes the default tax rate.

    An error names its field with the rate's destination, as in `CA-BC_percent`.
    """

    permission = Permission.INVOICES_WRITE
    rates: list[SetTaxRate]
    replace: bool = False


class ImportTaxRates(RpcRequest[TaxTableStatus], tag="tax.import"):
    """Add the rates in a CSV file, or none if a row is wrong. The other fields are those of `SetTaxRate`."""

    permission = Permission.INVOICES_WRITE
    text: str
    first_day: str = ""
    by_origin: bool = False
    replace: bool = False


class RemoveTaxRate(RpcRequest[TaxTableStatus], tag="tax.remove"):
    """Remove a tax rate."""

    permission = Permission.INVOICES_WRITE
    destination: str
    postcode: Annotated[str, _POSTCODE] = ""
    tax_class: Annotated[str, _CLASS] = ""
    name: Annotated[str | None, _NAME] = None
    priority: Annotated[int | None, _PRIORITY] = None
    first_day: Annotated[str | None, _FIRST_DAY] = None
    is_all: Annotated[bool, Option("Remove every rate of this place.", "--all")] = False
