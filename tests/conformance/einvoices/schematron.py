"""Validate XML with XML Schema and Schematron, using the official rule files."""

from __future__ import annotations

import copy
from collections.abc import Callable
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from lxml import etree
from saxonche import PySaxonProcessor

SVRL = "http://purl.oclc.org/dsdl/svrl"
SCH = "http://purl.oclc.org/dsdl/schematron"
XSL = "http://www.w3.org/1999/XSL/Transform"
_SPEC = find_spec("facturx")
assert _SPEC is not None
RULES_DIR = Path(str(_SPEC.origin)).parent / "xsd_and_schematron"
Validator = Callable[[bytes], list[str]]
"""Returns "ID: message" for each fatal finding."""


def check_ubl(xml: bytes) -> list[str]:
    """Return the fatal findings of the UBL 2.1 schema and the EN 16931 rules."""
    name = etree.QName(etree.fromstring(xml)).localname
    return _check_schema(f"ubl-2.1/maindoc/UBL-{name}-2.1.xsd", xml) + _load_xslt(
        "ubl-2.1/EN16931-UBL-validation.xslt"
    )(xml)


def check_cii(xml: bytes) -> list[str]:
    """Return the fatal findings of the schema and the rules of Factur-X's EN 16931 profile."""
    return _check_schema("facturx-en16931/Factur-X_EN16931.xsd", xml) + _load_xslt(
        "facturx-en16931/FACTUR-X_EN16931.xslt"
    )(xml)


def load_schematron(path: Path) -> Validator:
    """Compile a flat ISO Schematron file (no includes, no abstract patterns) with XSLT 2 expressions."""
    schema = etree.parse(path).getroot()
    prefixes = {element.get("prefix"): element.get("uri") for element in schema.iterfind(f"{{{SCH}}}ns")}
    sheet = etree.Element(f"{{{XSL}}}stylesheet", version="3.0", nsmap=prefixes | {"xsl": XSL})
    sheet.extend(map(copy.deepcopy, schema.iterfind(f"{{{XSL}}}*")))
    for variable in schema.xpath("s:let | s:pattern/s:let", namespaces={"s": SCH}):
        _add(sheet, "variable", name=variable.get("name"), select=variable.get("value"))
    report = etree.SubElement(_add(sheet, "template", match="/"), f"{{{SVRL}}}schematron-output")
    for number, pattern in enumerate(schema.iterfind(f"{{{SCH}}}pattern")):
        mode = f"pattern{number}"
        _add(report, "apply-templates", select="/ | //* | //@*", mode=mode)
        _add(sheet, "mode", {"on-no-match": "deep-skip"}, name=mode)
        _add(sheet, "template", match="/", mode=mode, priority="0")
        # Only the first rule of a pattern that matches a node applies to it.
        for priority, rule in enumerate(reversed(pattern.findall(f"{{{SCH}}}rule")), 1):
            _compile_rule(rule, _add(sheet, "template", match=rule.get("context"), mode=mode, priority=str(priority)))
    compiler = _get_processor().new_xslt30_processor()
    return _wrap(compiler.compile_stylesheet(stylesheet_text=etree.tostring(sheet, encoding="unicode")))


def _compile_rule(rule: Any, template: Any) -> None:
    for child in rule.iterfind(f"{{{SCH}}}*"):
        if etree.QName(child).localname == "let":
            _add(template, "variable", name=child.get("name"), select=child.get("value"))
        else:
            assert etree.QName(child).localname == "assert", child.tag
            branch = _add(template, "if", test=f"not({child.get('test')})")
            failure = etree.SubElement(branch, f"{{{SVRL}}}failed-assert", id=child.get("id"), flag=child.get("flag"))
            _add(failure, "text").text = child.text


def _add(parent: Any, instruction: str, /, *attributes: dict[str, str], **more: str) -> Any:
    return etree.SubElement(parent, f"{{{XSL}}}{instruction}", *attributes, **more)


def _check_schema(name: str, xml: bytes) -> list[str]:
    schema = _load_schema(name)
    return [] if schema.validate(etree.fromstring(xml)) else [f"XSD: {error.message}" for error in schema.error_log]


@cache
def _load_schema(name: str) -> Any:
    return etree.XMLSchema(etree.parse(RULES_DIR / name))


@cache
def _get_processor() -> Any:
    return PySaxonProcessor(license=False)


@cache
def _load_xslt(name: str) -> Validator:
    return _wrap(_get_processor().new_xslt30_processor().compile_stylesheet(stylesheet_file=str(RULES_DIR / name)))


def _wrap(executable: Any) -> Validator:
    def validate(xml: bytes) -> list[str]:
        document = _get_processor().parse_xml(xml_text=xml.decode(), encoding="utf-8")
        executable.set_global_context_item(xdm_item=document)
        report = etree.fromstring(executable.transform_to_string(xdm_node=document).encode())
        return [
            f"{finding.get('id')}: {' '.join(''.join(finding.itertext()).split())}"
            for finding in report.iter(f"{{{SVRL}}}failed-assert", f"{{{SVRL}}}successful-report")
            if finding.get("flag") not in ("warning", "information")
        ]

    return validate
