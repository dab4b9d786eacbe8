"""The countries that an address form offers."""

from __future__ import annotations

from coopnode.common import i18n, regions
from coopnode.shop.orders.addresses import list_country_codes


def test_country_list_agrees_with_the_time_zone_database_and_is_sorted_in_the_locale() -> None:
    with i18n.use_locale("de"):
        countries = regions.list_countries()
    assert {code for code, _ in countries} - {"XK"} == list_country_codes()
    assert [name for _, name in countries[:2]] == ["Afghanistan", "Ägypten"]
