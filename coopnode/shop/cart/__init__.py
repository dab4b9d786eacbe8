"""The cart over many sellers, and the checkout."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    __name__,
    routes={
        "api": ["/api/v1/cart", "/api/v1/checkout", "/api/v1/orders"],
        "pages.quick_order": ["/quick-order"],
        "pages.checkout": ["/cart/checkout"],
        "pages.cart": ["/cart"],
    },
    # Its paths are tried first, because other features add pages below them.
    priority=-1,
    public_api=["endpoints"],
)
