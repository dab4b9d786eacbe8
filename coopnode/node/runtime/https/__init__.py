"""The node's own TLS certificate, which the `https` module obtains. `node.server.listener` serves it."""
