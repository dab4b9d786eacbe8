"""Match a list to sellers, plan the trip, and restock what runs low."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Shopping lists"),
    description=Message("Match a list to sellers, plan the trip, and restock what runs low."),
    operations={"reorder.operations": ["reorder"], "operations": ["shopping_list"], "api": ["shopping_list"]},
    commands={
        "shopping-list": Command("cli:shopping_list", "Buying", "Match a shopping list to sellers and plan a route."),
        "reorder": Command("reorder.cli:reorder", "Buying", "Track low stock as a private shopping list."),
    },
    admin_routes={"admin": ["/admin/shopping-lists"], "reorder.admin": ["/admin/reorder"]},
    menu=[
        MenuEntry("purchasing", Message("Saved lists"), "/admin/shopping-lists", "purchasing:read"),
        MenuEntry("purchasing", Message("Restock"), "/admin/reorder", "purchasing:read"),
    ],
    providers={"account_lists": {"shopping": "account_lists:LISTS"}},
    routes={
        "account_pages": ["/account/lists"],
        "pages.lists": ["/list$", "/cart/list$"],
        "pages.trips": ["/list/"],
        "api": ["/api/v1/shopping-lists/"],
    },
    entry_panels=["account_tabs", "site_menu", "shopping_actions", "product_form_links"],
    hooks={"hooks": ["export_personal_data", "erase_personal_data"]},
    public_api=["endpoints"],
    slots={
        "list_options": "Inside the form for a shopping list, for everyone.",
        "missing_items": "A shopping list with unmatched items, for everyone.",
        "shopping_list": "The form for a shopping list, for everyone.",
    },
)
