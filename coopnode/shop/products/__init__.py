"""Product pages and search for buyers, and the seller's product editor."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    __name__,
    routes={
        "pages.catalog": ["/$", "/category", "/listing", "/product"],
        "pages.members": ["/members"],
        "pages.sitemap": ["/opensearch.xml", "/robots.txt", "/sitemap"],
        "image_proxy": ["/image", "/logo"],
    },
    tunnel_routes=["image_proxy"],
    admin_routes={
        "admin.inventory": ["/admin/stock"],
        "admin.product_editor": ["/admin/stock"],
        "admin.categories": ["/admin/categories"],
    },
    # Its paths are tried first, because other features add pages below them.
    priority=-1,
)
