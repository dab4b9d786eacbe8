"""Order documents: orders, confirmations, packing slips, invoices and credit notes.

`builder` turns an order into one of the typed `models`, from which UBL, CII, PDF and HTML are written. Invoices and
credit notes are checked (`requirements`), written once (`issuing`) and from then on only read back (`archive`). The
other documents are built on demand.
"""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["invoice", "order"]},
    commands={"invoice": Command("cli:invoice", "Selling", "Manage your invoice settings and payment details.")},
    admin_routes={"admin": ["/admin/invoice-settings", "/admin/orders"]},
    hooks={"recovery": ["adopt_private_state"]},
    menu=[MenuEntry("payments", Message("Invoice settings"), "/admin/invoice-settings", "invoices:read", position=30)],
)
