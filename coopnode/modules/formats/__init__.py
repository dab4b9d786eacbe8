"""Import and export the product files of other shop and wholesale systems."""

from coopnode.common.features import Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("File formats"),
    description=Message("Import and export the product files of other shop and wholesale systems."),
    providers={
        "import_formats": {"vendors": "importers.registry:FORMATS"},
        "layout_advisers": {"rules": "layouts.adviser:ADVISER"},
        "export_formats": {"vendors": "exporters.registry:FORMATS"},
    },
)
