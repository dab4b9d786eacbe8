"""The node's own TLS certificate, which `manager` obtains. `node.server.listener` serves it."""
