"""Make a PDF conform to PDF/A-3b (ISO 19005-3) and, with an attached invoice, to Factur-X 1.0."""

from __future__ import annotations

import re
import zlib
from datetime import datetime
from functools import cache
from typing import Any

from PIL import ImageCms
from reportlab.pdfbase.pdfdoc import PDFArray, PDFDictionary, PDFName, PDFStream, PDFString
from reportlab.pdfgen.canvas import Canvas

from coopnode.common.xml import escape_text

ATTACHMENT_NAME = "factur-x.xml"
_STREAM_START = b"\nstream\n"
_FACTUR_X = "urn:factur-x:pdfa:CrossIndustryDocument:invoice:1p0#"
_FACTUR_X_PROPERTIES = {
    "DocumentFileName": (ATTACHMENT_NAME, "The name of the embedded XML document"),
    "DocumentType": ("INVOICE", "The type of the hybrid document in capital letters, e.g. INVOICE or ORDER"),
    "Version": ("1.0", "The actual version of the standard applying to the embedded XML document"),
    "ConformanceLevel": ("EN 16931", "The conformance level of the embedded XML document"),
}
_XMP = """<?xpacket begin="\ufeff" id="W5M0MpCehiHzreSzNTczkc9d"?>
<x:xmpmeta xmlns:x="adobe:ns:meta/"><rdf:RDF xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#">
<rdf:Description rdf:about="" xmlns:pdfaid="http://www.aiim.org/pdfa/ns/id/">
<pdfaid:part>3</pdfaid:part><pdfaid:conformance>B</pdfaid:conformance></rdf:Description>
<rdf:Description rdf:about="" xmlns:dc="http://purl.org/dc/elements/1.1/">
<dc:title><rdf:Alt><rdf:li xml:lang="x-default">{title}</rdf:li></rdf:Alt></dc:title>
<dc:creator><rdf:Seq><rdf:li>{author}</rdf:li></rdf:Seq></dc:creator></rdf:Description>
<rdf:Description rdf:about="" xmlns:xmp="http://ns.adobe.com/xap/1.0/">
<xmp:CreatorTool>coopnode</xmp:CreatorTool><xmp:CreateDate>{created}</xmp:CreateDate></rdf:Description>
{extension}</rdf:RDF></x:xmpmeta>
<?xpacket end="w"?>"""
_XMP_EXTENSION = """<rdf:Description rdf:about="" xmlns:fx="{namespace}">{values}</rdf:Description>
<rdf:Description rdf:about="" xmlns:pdfaExtension="http://www.aiim.org/pdfa/ns/extension/"
 xmlns:pdfaSchema="http://www.aiim.org/pdfa/ns/schema#" xmlns:pdfaProperty="http://www.aiim.org/pdfa/ns/property#">
<pdfaExtension:schemas><rdf:Bag><rdf:li rdf:parseType="Resource">
<pdfaSchema:schema>Factur-X PDFA Extension Schema</pdfaSchema:schema>
<pdfaSchema:namespaceURI>{namespace}</pdfaSchema:namespaceURI><pdfaSchema:prefix>fx</pdfaSchema:prefix>
<pdfaSchema:property><rdf:Seq>{properties}</rdf:Seq></pdfaSchema:property>
</rdf:li></rdf:Bag></pdfaExtension:schemas></rdf:Description>
"""
_XMP_PROPERTY = """<rdf:li rdf:parseType="Resource"><pdfaProperty:name>{name}</pdfaProperty:name>
<pdfaProperty:valueType>Text</pdfaProperty:valueType><pdfaProperty:category>external</pdfaProperty:category>
<pdfaProperty:description>{description}</pdfaProperty:description></rdf:li>"""


def fix_stream_endings(pdf: bytes) -> bytes:
    """Add the line break before each `endstream` that PDF/A requires (6.1.7.1) and ReportLab omits.

    The optional line break before `stream` makes room for it, so that the offsets of all objects stay valid.
    """
    fixed = bytearray(pdf)
    end = 0
    while (start := pdf.find(_STREAM_START, end)) != -1:
        length = int(re.findall(rb"/Length (\d+)", pdf[end:start])[-1])
        end = start + len(_STREAM_START) + length
        if pdf.startswith(b"endstream", end):
            fixed[start:end] = pdf[start + 1 : end] + b"\n"
    return bytes(fixed)


def declare_pdf_a(canvas: Canvas, title: str, author: str, created: datetime, cii: bytes | None) -> None:
    """Add the metadata and color profile that PDF/A requires, and attach the invoice *cii* if there is one.

    The pages must use only embedded fonts, and gray or RGB colors.
    """
    pdf: Any = canvas._doc  # type: ignore[attr-defined]  # ReportLab has no public way to add objects
    date = PDFString(f"D:{created:%Y%m%d%H%M%S}+00'00'")
    pdf.info = PDFDictionary({"Title": PDFString(title), "Author": PDFString(author), "CreationDate": date})
    pdf.updateSignature(f"{title} {author} {created}".encode())  # for a distinct file ID
    xmp = _XMP.format(
        title=escape_text(title),
        author=escape_text(author),
        created=created.isoformat(timespec="seconds"),
        extension="" if cii is None else _render_factur_x_metadata(),
    )
    intent = {
        "Type": PDFName("OutputIntent"),
        "S": PDFName("GTS_PDFA1"),
        "OutputConditionIdentifier": PDFString("sRGB"),
        "DestOutputProfile": _compress(_create_srgb_profile(), N=3),
    }
    entries = {
        "Metadata": PDFStream(
            PDFDictionary({"Type": PDFName("Metadata"), "Subtype": PDFName("XML")}), xmp.encode(), []
        ),
        "OutputIntents": PDFArray([PDFDictionary(intent)]),
    }
    if cii is not None:
        attachment = pdf.Reference(_build_attachment(pdf, cii, date))
        names = PDFDictionary({"Names": PDFArray([PDFString(ATTACHMENT_NAME), attachment])})
        entries |= {"AF": PDFArray([attachment]), "Names": PDFDictionary({"EmbeddedFiles": names})}
    for key, value in entries.items():
        canvas.setCatalogEntry(key, value)
    pdf.Catalog.__NoDefault__ = [*pdf.Catalog.__NoDefault__, "AF", "OutputIntents"]  # the keys that it writes


def _build_attachment(pdf: Any, cii: bytes, date: PDFString) -> PDFDictionary:
    parameters = PDFDictionary({"ModDate": date, "Size": len(cii)})
    stream = pdf.Reference(_compress(cii, Type=PDFName("EmbeddedFile"), Subtype="/text#2Fxml", Params=parameters))
    return PDFDictionary(
        {
            "Type": PDFName("Filespec"),
            "F": PDFString(ATTACHMENT_NAME),
            "UF": PDFString(ATTACHMENT_NAME),
            "Desc": PDFString("Factur-X invoice"),
            "AFRelationship": PDFName("Alternative"),
            "EF": PDFDictionary({"F": stream, "UF": stream}),
        }
    )


def _compress(content: bytes, **entries: Any) -> PDFStream:
    return PDFStream(PDFDictionary({**entries, "Filter": PDFName("FlateDecode")}), zlib.compress(content), [])


def _render_factur_x_metadata() -> str:
    properties = _FACTUR_X_PROPERTIES.items()
    return _XMP_EXTENSION.format(
        namespace=_FACTUR_X,
        values="".join(f"<fx:{name}>{value}</fx:{name}>" for name, (value, _) in properties),
        properties="".join(_XMP_PROPERTY.format(name=name, description=text) for name, (_, text) in properties),
    )


@cache
def _create_srgb_profile() -> bytes:
    return ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
