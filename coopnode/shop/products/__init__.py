"""Product pages and search for buyers, and the seller's product editor."""

from coopnode.common.features import Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    routes={
        "pages.catalog": ["/$", "/category", "/listing", "/market", "/product"],
        "pages.members": ["/members"],
        "pages.sitemap": ["/opensearch.xml", "/robots.txt", "/sitemap"],
        "image_proxy": ["/image", "/logo"],
    },
    admin_routes={
        "admin.inventory": ["/admin/stock"],
        "admin.stock": [f"/admin/stock/{page}" for page in ("count", "history", "receipt", "suggestions", "waste")],
        "admin.product_editor": ["/admin/stock"],
        "admin.categories": ["/admin/categories"],
    },
    # Its paths are tried first, because other features add pages below them.
    priority=-1,
    slots={
        "product_form_links": "The product editor, for staff with `products:read`.",
        "home_page": "A site's home page and the co-op's market page, for everyone.",
        "coop_page_end": "The end of the co-op's market, sellers and about pages, for everyone.",
        "member_sections": "A seller's page above their products, for everyone.",
        "member_details": "A seller's page, for everyone.",
        "offer_badges": "An offer on a product page, for everyone.",
        "offer_actions": "An offer on a product page, only for staff with `products:write`.",
        "member_offer_actions": "Another member's offer with a price, only for staff with `products:write`.",
        "search_results": "The search results, for everyone.",
    },
    menu=[
        MenuEntry("products", Message("All products"), "/admin/stock", "products:read", position=10),
        MenuEntry("products", Message("Categories"), "/admin/categories", "products:read", position=20),
    ],
)
