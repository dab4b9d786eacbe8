"""Serves the node's metrics to Prometheus."""

from coopnode.common.features import Module

MODULE = Module(__name__, routes={"api": ["/metrics$"]})
