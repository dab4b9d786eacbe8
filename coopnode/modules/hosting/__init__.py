"""Host sellers who have no machine of their own. Each tenant is a complete node.

A tenant has its own process, keys and data directory; the host never signs for it. Hosting settings are stored outside
that directory, so it can be moved elsewhere.
"""

from coopnode.common.data_dir import TENANTS_DIR
from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Hosted shops"),
    description=Message("Host sellers who do not run their own node."),
    is_opt_in=True,
    requires=["setup_wizard"],
    commands={"host": Command("cli:host", "Administration", "Host sellers who do not run their own node.")},
    admin_routes={"admin": ["/admin/hosting"], "tenant_export": ["/admin/move"]},
    menu=[MenuEntry("coop", Message("Hosted shops"), "/admin/hosting", "security:write")],
    is_configured=lambda _config, data_dir: any((data_dir.path / TENANTS_DIR).glob("*.json")),
    routes={"service": ["/at/"], "pages": ["/join/"]},
    entry_routes=["pages"],
    entry_panels=["invitation"],
    providers={"service": {"hosting": "service:HostingService"}},
    operations={"operations": ["host"]},
    hooks={"hooks": ["list_destinations", "list_obligations", "list_tasks", "run_maintenance"]},
)
