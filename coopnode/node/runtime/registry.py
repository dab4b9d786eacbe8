"""Finds the RPC operations and kinds of jobs that the manifests list, importing only what is asked for."""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from types import ModuleType

from coopnode.common.errors import NotFoundError
from coopnode.common.features import IndexedField, get_index
from coopnode.common.i18n import Message
from coopnode.node.state.jobs import JobKind
from coopnode.node.state.rpc import RpcOperation


@lru_cache(maxsize=1024)
def find_operation(name: str) -> RpcOperation | None:
    """Return the operation called `name`, if any. Imports only the modules that may define it."""
    modules = _import_files("operations", name.partition(".")[0])
    return next((operation for module in modules for operation in module.OPERATIONS if operation.name == name), None)


def get_operation(name: str) -> RpcOperation:
    """Return the operation called `name`. Raises NotFoundError if there is none."""
    operation = find_operation(name)
    if operation is None:
        raise NotFoundError("Unknown operation '{name}'.", name=name)
    return operation


def get_job_kind(name: str) -> JobKind:
    """Return a kind of job. The jobs of an unknown kind can only be discarded."""
    kinds = (kind for module in _import_files("jobs", name) for kind in module.JOB_KINDS)
    return next((kind for kind in kinds if kind.name == name), JobKind(name, Message(name)))


def _import_files(kind: IndexedField, name: str) -> Iterator[ModuleType]:
    return (manifest.import_file(file) for manifest, file in get_index(kind).get(name, ()))
