"""The pages for proposals, votes, minutes and membership."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    __name__,
    routes={"pages": ["/about", "/minutes", "/policy", "/votes"], "invitation_page": ["/join$"]},
    admin_routes={
        "admin.governance": ["/admin/propose", "/admin/proxy", "/admin/votes"],
        "admin.continuation": ["/admin/continue"],
        "admin.branding": ["/admin/branding"],
        "admin.membership": ["/admin/invitations", "/admin/membership"],
        "admin.joining": ["/admin/coop"],
    },
)
