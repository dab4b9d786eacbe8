"""ReportLab's output is corrected for PDF/A."""

from __future__ import annotations

import io

import pypdf
from reportlab.pdfbase.pdfdoc import PDFDictionary, PDFStream
from reportlab.pdfgen.canvas import Canvas

from coopnode.shop.invoices.pdf_archive_format import fix_stream_endings


def test_streams_end_on_a_new_line_and_keep_their_content() -> None:
    content = b"looks like PDF: /Length 1\n>>\nstream\nxendstream"
    output = io.BytesIO()
    canvas = Canvas(output)
    canvas.drawString(0, 0, "Invoice")
    canvas.setCatalogEntry("Metadata", PDFStream(PDFDictionary(), content, []))
    canvas.save()
    pdf = fix_stream_endings(output.getvalue())

    assert pdf.count(b"\nendstream\nendobj") == pdf.count(b"endstream\nendobj") == 2
    assert b"stream\n" + content + b"\nendstream" in pdf
    assert pypdf.PdfReader(io.BytesIO(pdf), strict=True).pages[0].extract_text().strip() == "Invoice"
