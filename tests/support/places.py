"""A small GeoNames postal code file."""

from __future__ import annotations


def make_file(*rows: str) -> bytes:
    """Return a postal code file for rows written as country|postcode|name|region|latitude|longitude."""
    lines = ("{}\t{}\t{}\t\t{}\t\t\t\t\t{}\t{}\t4\n".format(*row.split("|")) for row in rows)
    return "".join(lines).encode()


PLACES_FILE = make_file(
    "CH|6003|Luzern|LU|47.05|8.3",
    "CH|6004|Luzern|LU|47.06|8.31",
    "CH|6000|Luzern 7|LU|47.04|8.29",
    "CH|6020|Emmenbrücke|LU|47.08|8.27",
    "CH|2502|Biel/Bienne|BE|47.14|7.25",
    "CH|3989|Biel VS|VS|46.9|8.2",
    "CH|9000|St. Gallen|SG|47.42|9.37",
    "CH|9470|Buchs SG|SG|47.16|9.47",
    "CH|5033|Buchs AG|AG|47.39|8.08",
    "AT|6020|Innsbruck|07|47.26|11.39",
    "DE|60311|Frankfurt am Main|HE|50.11|8.68",
    "GB|SW1A|London|ENG|51.5|-0.14",
    "US|10001|New York|NY|40.75|-74",
    "US|34034|Apo|||",
)
