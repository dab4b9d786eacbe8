"""Month end: reports on a period's sales, tax and payments, exports for a bookkeeper, and closing."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Month end"),
    description=Message("Report sales, tax and payments, export them for accounting, and close periods."),
    requires=["bills"],
    operations={"operations": ["books"]},
    commands={"books": Command("cli:books", "Selling", "Report, export and close accounting periods.")},
    admin_routes={"admin": ["/admin/books"]},
    menu=[MenuEntry("finance", Message("Month end"), "/admin/books", "invoices:read")],
    hooks={"closings": ["explain_late_booking"]},
    entry_panels=["order_exports"],
)
