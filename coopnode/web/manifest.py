"""What the web server offers."""

from coopnode.common.features import Manifest

MANIFEST = Manifest("coopnode.web", operations={"middleware.admin_sessions": ["login"]})
