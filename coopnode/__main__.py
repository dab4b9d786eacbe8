"""Entry point for `python -m coopnode`."""

from coopnode.cli import main

main(prog_name="coopnode")
