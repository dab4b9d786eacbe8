"""Lets anyone check a node's proofs, in the terminal or in a browser."""

from coopnode.common.features import Command, Module

MODULE = Module(
    __name__,
    commands={"verify": Command("cli:verify", "Governance", "Verify a proof without trusting the node that sent it.")},
    routes={"page": ["/verify$"]},
)
