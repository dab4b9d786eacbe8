"""Import and export product files."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["import"], "exporters.operations": ["stock"]},
    admin_routes={"admin": ["/admin/stock"]},
    hooks={"journal": ["advance_import"]},
    providers={
        "stock_command": {
            "export": "cli:export_inventory",
            "import": "cli:import_inventory",
            "undo": "cli:undo_import",
        },
        "table_readers": {"spreadsheet": "formats.readers.spreadsheets:open_sheet"},
        "markup_readers": {"html": "formats.readers.html_tables:open_html_table"},
        "document_readers": {
            "xml": "formats.readers.xml_reader:open_xml",
            "json": "formats.readers.json_reader:open_json",
        },
        "record_readers": {"wholesale": "formats.readers.record_files:open_records"},
        "import_formats": {"vendors": "formats.importers.registry:FORMATS"},
        "layout_advisers": {"rules": "formats.layouts.adviser:ADVISER"},
        "export_formats": {"vendors": "formats.exporters.registry:FORMATS"},
    },
)
