"""Geographic data that the operator adds: towns and postal codes, and map tiles."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    priority=-1,
    operations={"gazetteer": ["place"]},
    commands={
        "place": Command("cli:place", "Administration", "Manage the towns and postal codes that buyers can enter.")
    },
    routes={"tile_proxy": ["/map/"]},
    admin_routes={"admin": ["/admin/places"]},
    menu=[MenuEntry("delivery", Message("Towns and postal codes"), "/admin/places", "settings:read")],
    providers={"gazetteer": {"places": "gazetteer:find_place"}},
)
