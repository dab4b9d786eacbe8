"""Installs the node as a systemd service."""

from coopnode.common.features import Command, Module

MODULE = Module(
    __name__, commands={"service": Command("cli:service", "Administration", "Run this node as a systemd service.")}
)
