"""What all web pages share: rendering, static files, and the admin's frame and settings."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    __name__,
    routes={"static_files": ["/"]},
    admin_routes={
        "admin.dashboard": ["/admin$", "/admin/health"],
        "admin.features": ["/admin/features"],
        "admin.jobs": ["/admin/jobs"],
        "admin.profile": ["/admin/profile"],
        "admin.keys": ["/admin/keys"],
        "admin.recovery": ["/admin/recover"],
        "admin.peers": ["/admin/peers"],
        "admin.settings": ["/admin/settings"],
        "admin.onboarding": ["/admin/checklist"],
    },
    # Its prefix "/" matches every path, so it comes last.
    priority=1,
    providers={"admin_auth": {"site": "admin.auth:AdminAuth"}, "error_page": {"site": "rendering:render_error_page"}},
)
