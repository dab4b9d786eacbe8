"""What this package offers, and in which files."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.node.server",
    routes={
        "api.catalog": ["/api/v1/listings", "/api/v1/members", "/api/v1/proved", "/api/v1/rfqs", "/api/v1/status"],
        "api.images": ["/images"],
        "api.products": ["/api/v1/categories", "/api/v1/products", "/api/v1/suggestions"],
        "api.streams": ["/api/v1/changes", "/api/v1/export"],
        "api.governance": [
            "/api/v1/charter",
            "/api/v1/minutes",
            "/api/v1/policy",
            "/api/v1/proof",
            "/api/v1/proposals",
            "/api/v1/roster",
            "/api/v1/tellers",
            "/api/v1/votes.ics",
        ],
    },
    tunnel_routes=["api.catalog", "api.images", "api.products"],
)
