"""RPC operations with which a node's operator oversees the company accounts that it hosts."""

from __future__ import annotations

from coopnode.common.errors import NotFoundError, truncate_input
from coopnode.modules.companies import transfer, users
from coopnode.modules.companies.rpc_schemas import CloseCompany, HostedCompanies, HostedCompany, ListCompanies
from coopnode.modules.companies.tables import CompanyRole, CompanyTable
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import hooks as buyer_hooks


def list_companies(tx: Transaction, _context: NodeContext, _request: ListCompanies) -> HostedCompanies:
    """Return the companies whose home this node is, by name."""
    table = tx.table(CompanyTable)
    hosted = []
    for company in table.list_all():
        emails = [user.email for user in users.list_active_users(tx, company.account_id, CompanyRole.ADMINISTRATOR)]
        purchase_count = table.get_last_purchase_number(company.account_id)
        hosted.append(HostedCompany(company.customer_id.hex(), company.name, emails, purchase_count))
    return HostedCompanies(hosted)


@buyer_hooks.list_business_names.implement
def list_business_names(tx: Transaction) -> dict[bytes, str]:
    """Return the companies' names by key, so that the operator can block one."""
    return {row.customer_id: row.name for row in tx.table(CompanyTable).list_all()}


def close_company(tx: Transaction, context: NodeContext, request: CloseCompany) -> HostedCompanies:
    """Delete a company's account as its administrator could. Raises NotFoundError."""
    for company in tx.table(CompanyTable).list_all():
        if company.customer_id.hex() == request.company:
            transfer.delete_company(tx, context, company)
            return list_companies(tx, context, ListCompanies())
    raise NotFoundError("No company on this site has the ID '{id}'.", id=truncate_input(request.company))


OPERATIONS = (query(ListCompanies, list_companies), mutation(CloseCompany, close_company))
