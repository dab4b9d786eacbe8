"""A sample quote with its lines and shipping methods."""

from __future__ import annotations

FLOUR = {"sku": "flour", "title": "Flour", "quantity": 6, "unit_price_minor": 250, "tax_bp": 700}
SOAP = {"sku": "soap", "title": "Soap", "quantity": 2, "unit_price_minor": 400, "tax_bp": 1_900, "tax_included": False}
PARCEL = {"name": "parcel", "kind": "ship", "fee_minor": 590, "tax_bp": 700}
PICKUP = {"name": "pick-up", "kind": "pickup", "fee_minor": 0}
QUOTE = {"currency": "EUR", "lines": [FLOUR, SOAP], "shipping_methods": [PARCEL, PICKUP], "until_ms": 1}
