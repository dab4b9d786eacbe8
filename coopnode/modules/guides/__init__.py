"""Write the co-op's guides and manage its shared brands."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Guides and brands"),
    description=Message("Write the co-op's guides and manage its shared brands."),
    operations={"brands.operations": ["brand"], "operations": ["guide"]},
    commands={
        "guide": Command("cli:guide", "Governance", "Read co-op guides, or write them as an elected editor."),
        "brand": Command(
            "brands.cli:brand", "Governance", "List the co-op's shared brands, or manage them if elected to."
        ),
    },
    admin_routes={"admin": ["/admin/guides"], "brands.admin": ["/admin/brands"]},
    menu=[
        MenuEntry("coop", Message("Guides"), "/admin/guides", "governance:vote"),
        MenuEntry("coop", Message("Co-op brands"), "/admin/brands", "governance:read"),
    ],
    routes={"pages": ["/guides"], "brands.pages": ["/brands/"]},
    hooks={"brands.hooks": ["list_tasks"]},
    collections=["brand"],
    panels=["offer_badges", "footer_links"],
    entry_panels=["coop_tabs"],
)
