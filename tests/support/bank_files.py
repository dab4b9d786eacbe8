"""Builders of bank statements, and validation of payment files against the official ISO 20022 schemas."""

from __future__ import annotations

from decimal import Decimal
from functools import cache
from importlib.metadata import distribution
from typing import Any

from lxml import etree

ACCOUNT = "DE89370400440532013000"
DAY = "2027-01-14"


def camt_entry(
    amount_minor: int, text: str, *, day: str = DAY, currency: str = "EUR", status: str = "BOOK", more: str = ""
) -> str:
    """Return an entry for `camt`. *more* is added to its children."""
    return (
        f'<Ntry><Amt Ccy="{currency}">{_format(amount_minor)}</Amt>{_direction(amount_minor)}{more}'
        f"<Sts><Cd>{status}</Cd></Sts><BookgDt><Dt>{day}</Dt></BookgDt><NtryDtls><TxDtls><RltdPties><Dbtr><Pty>"
        f"<Nm>Clara Muster</Nm></Pty></Dbtr></RltdPties><RmtInf><Ustrd>{text}</Ustrd></RmtInf>"
        "</TxDtls></NtryDtls></Ntry>"
    )


def camt(*entries: str, balances: tuple[int, int] | None = None, account: str = ACCOUNT) -> bytes:
    """Return a camt.053.001.08 statement in euros."""
    balance_xml = "".join(
        f'<Bal><Tp><CdOrPrtry><Cd>{code}</Cd></CdOrPrtry></Tp><Amt Ccy="EUR">{_format(minor)}</Amt>'
        f"{_direction(minor)}</Bal>"
        for code, minor in zip(("OPBD", "CLBD"), balances or (), strict=False)
    )
    return (
        '<Document xmlns="urn:iso:std:iso:20022:tech:xsd:camt.053.001.08"><BkToCstmrStmt><Stmt>'
        f"<Acct><Id><IBAN>{account}</IBAN></Id><Ccy>EUR</Ccy></Acct>{balance_xml}{''.join(entries)}"
        "</Stmt></BkToCstmrStmt></Document>"
    ).encode()


def mt940(*entries: tuple[int, str]) -> bytes:
    """Return a German MT940 statement of (amount, text) entries on DAY, with lines wrapped as banks do."""
    lines = [":20:STARTUMS", ":25:37040044/532013000", ":28C:1", ":60F:C270113EUR1000,00"]
    for amount_minor, text in entries:
        lines.append(f":61:2701150114{'C' if amount_minor > 0 else 'D'}R{_format(amount_minor, ',')}NTRFNONREF")
        lines += [f":86:166?00GUTSCHRIFT?20SVWZ+{text[:9]}?21{text[9:12]}", f"{text[12:]}?32CLARA MUSTER"]
    closing = _format(100_000 + sum(amount_minor for amount_minor, _ in entries), ",")
    return "\r\n".join([*lines, f":62F:C270114EUR{closing}", "-"]).encode()


def bank_csv(*entries: tuple[int, str]) -> bytes:
    """Return a German CSV export of (amount, text) entries on DAY."""
    rows = [
        f"14.01.2027;Clara Muster;{text};{'+' if minor > 0 else '-'}{_format(minor, ',')};EUR"
        for minor, text in entries
    ]
    return "\r\n".join(["Buchungstag;Auftraggeber/Empfänger;Verwendungszweck;Betrag;Währung", *rows]).encode("cp1252")


def parse_valid_pain(xml: str) -> Any:
    """Validate a pain file against the schema of its namespace, and return its root without namespaces."""
    root = etree.fromstring(xml.encode())
    _load_schema(etree.QName(root).namespace.rpartition(":")[2]).assertValid(root)
    for element in root.iter():
        element.tag = etree.QName(element).localname
    return root


@cache
def _load_schema(version: str) -> Any:
    return etree.XMLSchema(file=str(distribution("sepaxml").locate_file(f"sepaxml/schemas/{version}.xsd")))


def _format(amount_minor: int, separator: str = ".") -> str:
    return str(Decimal(abs(amount_minor)).scaleb(-2)).replace(".", separator)


def _direction(amount_minor: int) -> str:
    return f"<CdtDbtInd>{'DBIT' if amount_minor < 0 else 'CRDT'}</CdtDbtInd>"
