"""Import and export the product files of other shop and wholesale systems."""

from coopnode.common.features import Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("File formats"),
    description=Message("Import and export the product files of other shop and wholesale systems."),
    providers={
        "table_readers": {"spreadsheet": "readers.spreadsheets:open_sheet"},
        "markup_readers": {"html": "readers.html_tables:open_html_table"},
        "document_readers": {"xml": "readers.xml_reader:open_xml", "json": "readers.json_reader:open_json"},
        "record_readers": {"wholesale": "readers.record_files:open_records"},
        "import_formats": {"vendors": "importers.registry:FORMATS"},
        "layout_advisers": {"rules": "layouts.adviser:ADVISER"},
        "export_formats": {"vendors": "exporters.registry:FORMATS"},
    },
)
