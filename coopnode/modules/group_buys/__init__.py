"""Split a bulk purchase with other members."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Group buys"),
    description=Message("Split a bulk purchase with other members."),
    operations={"operations": ["group_buy"]},
    commands={"group-buy": Command("cli:group_buy", "Buying", "Split a bulk purchase with other members (group buy).")},
    admin_routes={"admin": ["/admin/group-buys"]},
    menu=[MenuEntry("purchasing", Message("Group buys"), "/admin/group-buys", "purchasing:read")],
)
