"""SAP Open Catalog Interface (OCI) 4.0: the form fields that start a session and that carry the cart back."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from decimal import Decimal

from coopnode.modules.punchout.models import CartLine, PunchOutError, PunchOutSession

MAX_DESCRIPTION_CHARS = 40
MAX_PRICE_UNIT = 10_000
MAX_CONTROL_CHARS = 100
_CONTROL_FIELDS = ("~OkCode", "~target", "~caller")


def read_setup(parameters: Mapping[str, str], account_id: int) -> PunchOutSession:
    """Return the session that a call asks for. The names of *parameters* are uppercase. Raises PunchOutError."""
    if parameters.get("FUNCTION"):
        raise PunchOutError(450, "OCI functions such as DETAIL and VALIDATE are not supported.")
    fields = {name: parameters.get(name.upper(), "")[:MAX_CONTROL_CHARS] for name in _CONTROL_FIELDS}
    fields = {name: value for name, value in fields.items() if value}
    return PunchOutSession(account_id, parameters.get("HOOK_URL", ""), oci_fields=fields)


def write_cart(session: PunchOutSession, lines: Sequence[CartLine]) -> dict[str, str]:
    """Return the form fields to post to the HOOK_URL."""
    form = dict(session.oci_fields)
    for index, line in enumerate(lines, 1):
        item = line.item
        price, price_unit = _scale_price(line.item.unit_price or Decimal(0))
        fields = {
            "DESCRIPTION": line.title[:MAX_DESCRIPTION_CHARS],
            "QUANTITY": f"{item.quantity:.3f}",
            "UNIT": item.unit,
            "PRICE": f"{price:.3f}",
            "PRICEUNIT": str(price_unit),
            "CURRENCY": item.currency,
            "VENDORMAT": item.part_id,
            "EXT_PRODUCT_ID": item.seller,
            "MANUFACTMAT": line.manufacturer_part_id,
            "LEADTIME": "" if line.lead_time_days is None else str(line.lead_time_days),
            "EXT_SCHEMA_TYPE": line.unspsc and "UNSPSC",
            "EXT_CATEGORY_ID": line.unspsc,
        }
        form |= {f"NEW_ITEM-{name}[{index}]": value for name, value in fields.items() if value}
        form[f"NEW_ITEM-LONGTEXT_{index}:132[]"] = f"{line.title} ({line.seller_name})"
    return form


def _scale_price(unit_price: Decimal) -> tuple[Decimal, int]:
    """Return a price and the number of units that it is for, since SAP keeps only two decimals of most currencies."""
    units = 1
    while units < MAX_PRICE_UNIT and unit_price * units != round(unit_price * units, 2):
        units *= 10
    return unit_price * units, units
