"""Company accounts: buyer accounts with several users, roles, spending limits and approval.

A company has a buyer account of its own, whose addresses (delivery sites) and lists its users share. Every order leaves
through `service.submit_purchase`. The company signs it with its own key, so that sellers recognize it on any node.
"""

from coopnode.common.features import Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Company accounts"),
    description=Message("Companies buy on your site with several users, budgets and approvals."),
    requires=["trade_accounts"],
    operations={"operations": ["guest"]},
    hooks={
        "hooks": [
            "find_business",
            "find_business_checkout",
            "find_company_vat_id",
            "export_personal_data",
            "erase_personal_data",
            "list_retained_records",
            "list_obligations",
            "order_changed",
        ],
        "business_orders": ["list_cost_centers", "list_unapproved_orders", "submit_business_order"],
        "suppliers": ["find_company"],
        "operations": ["list_business_names"],
        "privacy": ["build_privacy_fact"],
    },
    routes={"account_pages.routes": ["/account/company"]},
    admin_routes={"admin": ["/admin/guests/close-company"]},
    providers={"checkout": {"company": "checkout:PurchaseForm"}},
    panels=["account_orders", "checkout_status", "guest_settings"],
    entry_panels=["account_tabs", "quick_order"],
    subcommands={"guest companies": "cli:list_companies", "guest close-company": "cli:close_company"},
    slots={
        "company_purchase": "The summary of a company's purchase, for its requester and approvers.",
        "company_tabs": "The tabs of a company's account, for its users.",
        "company_admin_tabs": "The tabs of a company's account, for its administrators.",
    },
)
