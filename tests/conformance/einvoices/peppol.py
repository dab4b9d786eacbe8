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

from tests.conformance.einvoices import generator, schematron
from tests.conformance.einvoices.generator import ORDER_COUNT


def main(checkout: Path, output: Path | None = None) -> int:
    """Print the fatal findings, and return 1 if there is one."""
    names = ("CEN-EN16931-UBL.sch", "PEPPOL-EN16931-UBL.sch")
    validators = [schematron.load_schematron(checkout / "rules" / "sch" / name) for name in names]
    with tempfile.TemporaryDirectory() as directory:
        generated = generator.generate_documents(Path(directory), ORDER_COUNT)
    refusals = Counter[str]()
    findings = Counter[str]()
    for document in generated.documents:
        if document.peppol_refusal:
            refusals[document.peppol_refusal] += 1
        for validate in validators[:1] if document.peppol_refusal else validators:
            findings.update(validate(document.ubl))
        if output is not None:
            (output / f"{document.name}.xml").write_bytes(document.ubl)
            (output / f"{document.name}.pdf").write_bytes(document.pdf)
    print(f"{generated.invoiced_orders} of {ORDER_COUNT} orders were invoiced. Refusals: {dict(generated.refusals)}")
    print(f"{len(generated.documents) - refusals.total()} documents are available for Peppol.")
    print(f"{refusals.total()} are available only as EN 16931, and were checked as such: {dict(refusals)}")
    print(f"Fatal findings: {dict(findings) or 'none'}")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main(*map(Path, sys.argv[1:])))
