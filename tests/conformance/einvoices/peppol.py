"""Check the generated documents against Peppol BIS Billing 3, whose rules are not packaged for Python.

Usage: python -m tests.conformance.einvoices.peppol CHECKOUT [OUTPUT_DIR]

CHECKOUT is a clone of https://github.com/OpenPEPPOL/peppol-bis-invoice-3. OUTPUT_DIR receives the files, for example to
run veraPDF on them.
"""

from __future__ import annotations

import sys
import tempfile
from collections import Counter
from pathlib import Path

from coopnode.sales.invoices.ubl_invoice import PEPPOL
from tests.conformance.einvoices import generator, schematron
from tests.conformance.einvoices.test_official_rules import ORDER_COUNT

NOT_ADDRESSABLE = {f"PEPPOL-EN16931-{rule}" for rule in ("R004", "R010", "R020", "CL008")}
"""What a document that claims only EN 16931 fails, because a party has no Peppol participant ID."""


def main(checkout: Path, output: Path | None = None) -> int:
    """Print the fatal findings, and return 1 if there is an unexpected one."""
    names = ("CEN-EN16931-UBL.sch", "PEPPOL-EN16931-UBL.sch")
    validators = [schematron.load_schematron(checkout / "rules" / "sch" / name) for name in names]
    with tempfile.TemporaryDirectory() as directory:
        generated = generator.generate_documents(Path(directory), ORDER_COUNT)
    counts, expected, unexpected = Counter[bool](), Counter[str](), Counter[str]()
    for document in generated.documents:
        is_peppol = PEPPOL.encode() in document.ubl
        counts[is_peppol] += 1
        for finding in (finding for validate in validators for finding in validate(document.ubl)):
            rule = finding.partition(":")[0]
            if is_peppol or rule not in NOT_ADDRESSABLE:
                unexpected[finding] += 1
            else:
                expected[rule] += 1
        if output is not None:
            (output / f"{document.name}.xml").write_bytes(document.ubl)
            (output / f"{document.name}.pdf").write_bytes(document.pdf)
    print(f"{generated.invoiced_orders} of {ORDER_COUNT} orders were invoiced. Refusals: {dict(generated.refusals)}")
    print(f"{counts[True]} documents claim Peppol. {counts[False]} claim only EN 16931, and fail: {dict(expected)}")
    print(f"Other fatal findings: {dict(unexpected) or 'none'}")
    return 1 if unexpected else 0


if __name__ == "__main__":
    sys.exit(main(*map(Path, sys.argv[1:])))
