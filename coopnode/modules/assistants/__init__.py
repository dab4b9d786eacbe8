"""Shopping assistants read the catalog: the Universal Commerce Protocol (UCP) over the Model Context Protocol (MCP)."""

from coopnode.common.features import Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Shopping assistants"),
    description=Message("Let buyers' AI assistants search the catalog at /mcp and suggest a cart."),
    is_opt_in=True,
    is_on_by_default=True,
    optional_imports=["shopping"],  # for `plan_shopping_list`
    routes={"api": ["/mcp$", "/.well-known/ucp$"], "pages": ["/buy$", "/buy/", "/cart/review$"]},
    api_paths=["/mcp", "/.well-known/ucp"],
)
