"""Requests for quotation (RFQs), which a buyer either posts for all members or sends to chosen sellers.

A posted request (`postings`) is a public catalog record; its private `responses` can lead to a goal room. A sent one
(`service`, `company_requests`) is an order thread with each seller, whose quotes can be compared and ordered.
"""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Requests for quotation"),
    description=Message("Ask sellers for quotes, and respond to other members' requests."),
    requires=["companies", "goal_rooms", "shopping"],
    operations={"operations": ["rfq"]},
    commands={"rfq": Command("cli:rfq", "Buying", "Post and respond to requests for quotation.")},
    messages={"handlers": ["rfq_response"]},
    admin_routes={"admin": ["/admin/orders/*/quote", "/admin/rfqs"]},
    menu=[
        MenuEntry("purchasing", Message("Quotes"), "/admin/rfqs/quotes", "purchasing:read", is_entry_point=True),
        MenuEntry("purchasing", Message("Requests"), "/admin/rfqs", "purchasing:read", is_for_others_records=True),
    ],
    providers={"notification": {"rfq": "emails:build_notification"}},
    hooks={
        "hooks": ["list_obligations", "list_tasks", "order_changed", "revoke_user_secrets"],
        "personal_data": ["erase_personal_data", "list_retained_records"],
        "handlers": ["room_entries_added"],
    },
    routes={"account_pages": ["/account/company/rfqs", "/cart/rfq"], "api": ["/api/v1/rfqs"], "pages": ["/rfqs"]},
    entry_panels=["cart_actions", "company_tabs", "missing_items", "quote_request", "shopping_list"],
    order_fields=["rfq"],
    collections=["rfq"],
    public_api=["endpoints"],
)
