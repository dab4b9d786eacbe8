"""Requests and results of the operator's operations on company accounts."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class HostedCompany(Struct):
    """A company account on this node. `id` is its public key in hex."""

    id: str
    name: str
    administrators: list[str]
    purchase_count: int


class HostedCompanies(Struct):
    """The company accounts on this node."""

    companies: list[HostedCompany]


class ListCompanies(RpcRequest[HostedCompanies], tag="guest.companies"):
    """List the company accounts on this node."""

    permission = Permission.SETTINGS_READ


class CloseCompany(RpcRequest[HostedCompanies], tag="guest.close_company"):
    """Delete a company account from this node, by its full ID. Its orders are not canceled."""

    permission = Permission.SETTINGS_WRITE
    company: str
