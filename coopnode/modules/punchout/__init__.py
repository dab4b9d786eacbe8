"""Companies order on your site from their procurement systems, with cXML or OCI."""

from coopnode.common.features import Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("PunchOut"),
    description=Message("Companies order on your site from their procurement systems, with cXML or OCI."),
    is_opt_in=True,
    requires=["companies"],
    hooks={
        "hooks": ["find_business", "erase_personal_data", "run_maintenance", "list_obligations", "order_changed"],
        "service": ["revoke_company_secrets"],
        "destinations": ["list_destinations"],
    },
    routes={"pages": ["/cart/punchout", "/punchout/"], "account_pages": ["/account/company/punchout"]},
    jobs={"jobs": ["punchout"]},
    panels=["company_admin_tabs", "site_notices"],
)
