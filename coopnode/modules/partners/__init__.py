"""Buyers extend a search to other co-ops, once both have voted for it. Orders stay on the seller's own co-op."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Partner co-ops"),
    description=Message("Let buyers extend a search to other co-ops, once both have voted for it."),
    is_opt_in=True,
    parameter_prefix="partner_",
    operations={"operations": ["partner"]},
    commands={"partner": Command("cli:partner", "Governance", "Propose, list and end partnerships with other co-ops.")},
    admin_routes={"admin": ["/admin/partners"]},
    routes={"pages": ["/partners$", "/partners/"]},
    menu=[MenuEntry("coop", Message("Partner co-ops"), "/admin/partners", "governance:read")],
    providers={"service": {"partners": "service:PartnerService"}},
    panels=["search_results", "missing_items", "list_options"],
    hooks={"tables": ["list_external_sellers"]},
)
