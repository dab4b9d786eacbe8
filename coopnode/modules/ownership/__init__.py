"""What members own together: the share register, divided supplier rebates and the annual report."""

from coopnode.common.features import Command, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Shares and rebates"),
    description=Message("Keep the share register, divide supplier rebates and print the annual report."),
    operations={"operations": ["ownership"]},
    commands={"ownership": Command("cli:ownership", "Governance", "Shares, supplier rebates and the annual report.")},
    admin_routes={"admin": ["/admin/ownership"]},
    entry_panels=["treasury"],
)
