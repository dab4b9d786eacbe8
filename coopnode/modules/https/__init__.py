"""Automatic HTTPS: free certificates that renew themselves (ACME, RFC 8555)."""

from coopnode.common.features import Command, Module

MODULE = Module(
    __name__,
    commands={
        "https": Command("cli:https", "Administration", "Serve HTTPS with a free certificate that renews itself.")
    },
    providers={"certificates": {"https": "manager:CertificateManager"}},
)
