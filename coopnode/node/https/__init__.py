"""The node's own TLS certificate, which the `https` module obtains. `web.listener` serves it."""
