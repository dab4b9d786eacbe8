"""Has a home router forward ports to this node, with PCP, NAT-PMP or UPnP."""

from coopnode.common.features import Module

MODULE = Module(__name__, providers={"port_mappers": {"port_mapping": "port_mapper:create_mapper"}})
