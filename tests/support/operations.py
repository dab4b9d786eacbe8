"""All RPC operations, which a node itself only loads one at a time."""

from __future__ import annotations

from coopnode.common.features import list_manifests
from coopnode.node.state.rpc import RpcOperation


def load_operations() -> dict[str, RpcOperation]:
    """Import all features and return their operations by name."""
    modules = (manifest.import_file(file) for manifest in list_manifests() for file in manifest.operations)
    return {operation.name: operation for module in modules for operation in module.OPERATIONS}
