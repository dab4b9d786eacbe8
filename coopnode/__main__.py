"""Entry point for `python -m coopnode`."""

from coopnode.node.cli import main

main(prog_name="coopnode")
