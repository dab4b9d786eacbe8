"""Ask sellers for quotes, and respond to other members' requests."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Requests for quotation"),
    description=Message("Ask sellers for quotes, and respond to other members' requests."),
    requires=["companies", "goal_rooms", "shopping"],
    operations={"responses": ["rfq"], "posting": ["rfq"], "operations": ["rfq"]},
    commands={"rfq": Command("cli:rfq", "Buying", "Post and respond to requests for quotation.")},
    messages={"responses": ["rfq_response"]},
    admin_routes={"admin": ["/admin/orders", "/admin/rfqs"]},
    menu=[
        MenuEntry("purchasing", Message("Quotes"), "/admin/rfqs/quotes", "purchasing:read"),
        MenuEntry("purchasing", Message("Requests"), "/admin/rfqs", "purchasing:read"),
    ],
    providers={"notification": {"rfq": "emails:build_notification"}},
    hooks={"hooks": ["erase_personal_data", "list_retained_records"]},
    routes={"account_pages": ["/account/company/rfqs", "/cart/rfq"]},
    entry_panels=["cart_actions", "company_tabs"],
)
