"""Requests and results of the RPC operations on the seller's tax table."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Input
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublishResult


class TaxRateRow(Struct):
    """One row of the tax table. The fields are those of `SetTaxRate`."""

    destination: str
    percent: str
    postcode: str
    tax_class: str


class TaxRateList(PublishResult):
    """The member's tax table, sorted by destination."""

    rates: list[TaxRateRow]


class ListTaxRates(RpcRequest[TaxRateList], tag="tax.list"):
    """List your tax rates by destination."""

    permission = Permission.INVOICES_READ


class SetTaxRate(RpcRequest[PublishResult], tag="tax.set"):
    """Add or replace the tax rate for goods that are shipped to a destination."""

    permission = Permission.INVOICES_WRITE
    destination: str
    """A country (ISO 3166-1) such as FR, or a state (ISO 3166-2) such as US-NY."""
    percent: Annotated[str, Input("Tax rate (%)", "percentage", max_length=10)]
    postcode: Annotated[str, Input("Postal codes starting with", max_length=16)] = ""
    """Limits the rate to postal codes that start with this."""
    tax_class: Annotated[str, Input("Tax class", max_length=40)] = ""
    """Limits the rate to products of this tax class, or to those without one whose own rate is this, such as 7."""


class RemoveTaxRate(RpcRequest[PublishResult], tag="tax.remove"):
    """Remove a row from the tax table."""

    permission = Permission.INVOICES_WRITE
    destination: str
    postcode: str = ""
    tax_class: str = ""
