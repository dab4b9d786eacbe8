"""Companies order on your site from their procurement systems, with cXML or OCI."""

from coopnode.common.features import Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("PunchOut"),
    description=Message("Companies order on your site from their procurement systems, with cXML or OCI."),
    is_opt_in=True,
    requires=["companies"],
)
