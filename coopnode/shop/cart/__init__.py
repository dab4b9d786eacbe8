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
    slots={
        "cart_notices": "The cart, the checkout and a storefront's product page, for everyone.",
        "shopping_actions": "The empty cart and the home page, for everyone.",
        "cart_actions": "The filled cart, for everyone.",
        "checkout_options": "The fields of the checkout, for everyone.",
        "checkout_review": "The last step of the checkout, for everyone.",
        "quick_order": "The quick order form, for everyone.",
    },
)
