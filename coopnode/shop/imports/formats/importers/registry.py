"""The import formats, in the order in which they are tried."""

from __future__ import annotations

from coopnode.shop.imports.formats.importers import (
    bmecat,
    bnn,
    cii,
    datanorm,
    dfc,
    etsy,
    foodcoopshop,
    foodsoft,
    google_merchant,
    lightspeed,
    loyverse,
    magento,
    odoo,
    open_food_network,
    prestashop,
    pricat,
    shopify,
    square,
    ubl,
    wix,
    woocommerce,
)

_TABLE_FORMATS = (
    *(shopify.PRODUCTS, shopify.INVENTORY, shopify.AVAILABLE_BY_LOCATION, woocommerce.FORMAT, prestashop.FORMAT),
    *(square.FORMAT, etsy.FORMAT, wix.FORMAT, magento.FORMAT, odoo.FORMAT),
    *(lightspeed.X_SERIES, lightspeed.R_SERIES, loyverse.FORMAT),
    *(open_food_network.FORMAT, foodsoft.FORMAT, foodcoopshop.FORMAT),
)
FORMATS = (
    *(table_format.to_import_format() for table_format in _TABLE_FORMATS),
    *(prestashop.VARIANTS_FORMAT, google_merchant.FORMAT, dfc.FORMAT),
    *(bmecat.FORMAT, ubl.FORMAT, cii.FORMAT, datanorm.FORMAT, bnn.FORMAT, pricat.FORMAT),
)
