"""What a shop's country decides and neither Babel nor the address library knows. An unknown country is ""."""

from __future__ import annotations

EU_COUNTRIES = frozenset("AT BE BG CY CZ DE DK EE ES FI FR GR HR HU IE IT LT LU LV MT NL PL PT RO SE SI SK".split())  # noqa: SIM905
"""ISO codes of the EU member states."""
LETTER_COUNTRIES = frozenset({"BZ", "CA", "CL", "CO", "CR", "GT", "MX", "NI", "PA", "PH", "PR", "SV", "US", "VE"})
"""Where paper is US Letter rather than A4: CLDR's `paperSize`, which Babel leaves out."""
TAX_INVOICE_COUNTRIES = frozenset({"AE", "AU", "IN", "NZ", "SG", "ZA"})
"""Where a document that states tax is headed "Tax invoice"."""
NATIONAL_TAX_NAMES = {"AE": "VAT", "AU": "GST", "GB": "VAT", "NZ": "GST", "SG": "GST", "ZA": "VAT"}
"""What documents call a tax that the seller has not named."""
_US_MEASURE_COUNTRIES = frozenset({
    "US", "PR", "GU", "VI", "AS", "MP", "LR", "BZ", "CO", "DO", "EC", "GT", "HN", "HT", "NI", "PA", "PE", "SV",
})  # fmt: skip


def has_net_prices(country: str) -> bool:
    """Return whether shops state their prices without tax."""
    return country in ("US", "CA", "PR")


def has_us_gallons(country: str, currency: str) -> bool:
    """Return whether gallons, quarts, pints and fluid ounces are US measures. Without a country, go by the currency."""
    return country in _US_MEASURE_COUNTRIES if country else currency == "USD"


def has_withdrawal_right(country: str) -> bool:
    """Return whether consumers have 14 days to withdraw from a distance contract. Britain has kept the EU's rule."""
    return has_eu_rules(country) or country == "GB"


def has_eu_rules(country: str) -> bool:
    """Return whether EU rules may apply: in the European Economic Area, and as long as the country is unknown."""
    return country in EU_COUNTRIES or country in ("", "IS", "LI", "NO")
