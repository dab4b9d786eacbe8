"""Sets up a new node in the browser, instead of with `coopnode init`."""

from coopnode.common.features import Module

MODULE = Module(__name__, providers={"setup": {"wizard": "server:run_setup"}})
