"""Import and export product files."""

from coopnode.common.features import Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["import"], "exporters.operations": ["stock"]},
    admin_routes={"admin": ["/admin/stock"]},
    hooks={"journal": ["advance_import"]},
    subcommands={
        "stock export": "cli:export_inventory",
        "stock import": "cli:import_inventory",
        "stock undo": "cli:undo_import",
    },
    menu=[MenuEntry("products", Message("Import"), "/admin/stock/import", "products:write", position=30)],
)
