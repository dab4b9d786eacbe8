"""The node's own TLS certificate, obtained and renewed by ACME (RFC 8555). `web.listener` serves it."""
