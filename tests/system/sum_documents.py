"""Print the net, tax and total of the documents in a ZIP file, without using coopnode.

Reads the UBL where there is one, and otherwise the text of the English PDF.
"""

from __future__ import annotations

import io
import re
import sys
from decimal import Decimal
from xml.etree import ElementTree
from zipfile import ZipFile

from pypdf import PdfReader


def read_ubl(content: bytes) -> list[Decimal]:
    root = ElementTree.fromstring(content)
    names = ("TaxExclusiveAmount", "TaxAmount", "PayableAmount", "PrepaidAmount")
    net, tax, payable, prepaid = (Decimal(root.findtext(f"*/{{*}}{name}") or 0) for name in names)
    return [-amount if root.tag.endswith("CreditNote") else amount for amount in (net, tax, payable + prepaid)]


def read_pdf(content: bytes) -> list[Decimal]:
    text = " ".join(word for page in PdfReader(io.BytesIO(content)).pages for word in page.extract_text().split())
    total = Decimal(re.findall(r"Total €([\d.]+)", text)[0])
    parts = re.findall(r"€([\d.]+) tax \(\d+ % on €([\d.]+)\)", text) or [(0, total)]
    tax, net = (sum(map(Decimal, column), Decimal()) for column in zip(*parts, strict=True))
    return [-amount if "Credit note" in text else amount for amount in (net, tax, total)]


if __name__ == "__main__":
    with ZipFile(sys.argv[1]) as archive:
        files = {name: archive.read(name) for name in archive.namelist()}
    stems = [name.removesuffix(".pdf") for name in files if name.endswith(".pdf")]
    rows = [read_ubl(xml) if (xml := files.get(f"{stem}.xml")) else read_pdf(files[f"{stem}.pdf"]) for stem in stems]
    print(*map(sum, zip(*rows, strict=True)))
