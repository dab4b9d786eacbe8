"""Company accounts: buyer accounts with several users, roles, spending limits and approval.

While a buyer belongs to a company, their `account_id` is the company's, so its addresses (delivery sites) and lists are
shared. Every order leaves through `purchases.submit_purchase`. The company signs it with its own key, so that sellers
recognize the company on any node.
"""

from coopnode.common.features import Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Company accounts"),
    description=Message("Companies buy on your site with several users, budgets and approvals."),
    requires=["trade_accounts"],
    operations={"operations": ["guest"]},
)
