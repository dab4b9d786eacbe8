"""Joint campaigns, and advertising in return for contributions. Neither has any effect on search."""

from coopnode.common.features import MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Joint marketing"),
    description=Message("Run campaigns with other members, and give contributors a place to advertise."),
    operations={"campaigns.operations": ["campaign"], "advertisements.operations": ["advertisement"]},
    subcommands={"discount campaign": "cli:campaign", "treasury advertisement": "cli:advertisement"},
    admin_routes={"campaigns.admin": ["/admin/campaigns"], "advertisements.admin": ["/admin/advertisements"]},
    menu=[
        MenuEntry(
            "products", Message("Campaigns"), "/admin/campaigns", "customer_prices:read", is_for_others_records=True
        ),
    ],
    routes={"campaigns.pages": ["/campaigns"], "campaigns.api": ["/api/v1/campaigns"], "images": ["/promotions/"]},
    public_api=["campaigns.endpoints"],
    collections=["promotion"],
    hooks={"campaigns.hooks": ["find_campaign_keys"]},
    panels=["home_page", "coop_page_end", "footer_links", "proposal"],
    entry_panels=["discount_code_links", "treasury", "proposal"],
)
