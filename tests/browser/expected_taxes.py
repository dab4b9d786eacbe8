"""The taxes of three shops, worked out without any of the node's code."""

from __future__ import annotations

from decimal import ROUND_HALF_UP, Decimal

_PERCENTS = {
    ("Austin", "Austin"): {"Texas Texas sales tax": "6.25", "Texas Austin": "2"},
    ("Vancouver", "Victoria"): {"Canada GST": "5", "British Columbia PST": "7"},
    ("Vancouver", "Toronto"): {"Ontario HST": "13"},
    ("Leeds", "London"): {"United Kingdom": "20"},
    ("Leeds", "Edinburgh"): {"United Kingdom": "20"},
}
"""All of them also apply to shipping. The shops are registered nowhere else."""


def compute_sale(
    origin: str, destination: str, goods: Decimal, shipping: Decimal
) -> tuple[Decimal, dict[str, Decimal]]:
    """Return the total and each jurisdiction's tax, given the advertised prices."""
    percents = {name: Decimal(text) for name, text in _PERCENTS.get((origin, destination), {}).items()}
    amount = goods + shipping
    if origin == "Leeds":  # British prices include VAT, which an export does not bear.
        if percents:
            return amount, {"United Kingdom": _round(amount / 6)}
        return _round(goods / Decimal("1.2")) + _round(shipping / Decimal("1.2")), {}
    taxes = {name: _round(amount * percent / 100) for name, percent in percents.items()}
    if origin == "Austin":  # Texas Tax Code, section 322.103(b): the combined rate is rounded.
        odd_cent = _round(amount * sum(percents.values()) / 100) - sum(taxes.values())
        if odd_cent:  # That section does not say whose it is: it goes where it causes the smallest error.
            name = min(taxes, key=lambda name: abs(taxes[name] + odd_cent - amount * percents[name] / 100))
            taxes[name] += odd_cent
    return amount + sum(taxes.values()), taxes


def _round(amount: Decimal) -> Decimal:
    return amount.quantize(Decimal("0.01"), ROUND_HALF_UP)
