"""Operations that switch optional features (modules) on and off."""

from __future__ import annotations

from functools import reduce

from coopnode.common.errors import NodeError, NotFoundError, truncate_input
from coopnode.common.features import Module, get_modules
from coopnode.common.i18n import Message
from coopnode.node.runtime.rpc_schemas import DisableFeature, EnableFeature, FeatureList, FeatureView, ListFeatures
from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobStatus

MAX_NAMED_OBLIGATIONS = 20


def list_features(tx: Transaction, _context: NodeContext, _request: ListFeatures) -> FeatureList:
    """Return the installed modules that have a switch, importing none."""
    return FeatureList([_build_view(tx, module) for _, module in sorted(get_modules().items()) if module.has_switch])


def enable_feature(tx: Transaction, _context: NodeContext, request: EnableFeature) -> FeatureView:
    """Enable a module. Raises NotFoundError."""
    module = _require_module(request.name)
    tx.modules.enable(module)
    return _build_view(tx, module)


def disable_feature(tx: Transaction, context: NodeContext, request: DisableFeature) -> FeatureView:
    """Disable a module. Raises NotFoundError, or NodeError naming the obligations that remain."""
    module = _require_module(request.name)
    if obligations := _list_obligations(tx, context, module)[:MAX_NAMED_OBLIGATIONS]:
        raise NodeError(
            "'{feature}' is still in use ({obligations}). Finish or remove these first.",
            feature=module.title,
            obligations=reduce(
                lambda first, second: Message("{first}, {second}", first=first, second=second), obligations
            ),
            status=409,
        )
    if tx.modules.is_enabled(module):
        tx.modules.disable(module)
    return _build_view(tx, module)


def _list_obligations(tx: Transaction, context: NodeContext, module: Module) -> list[Message]:
    functions = hooks.list_obligations.load(lambda manifest: manifest is module)
    obligations = [obligation for function in functions for obligation in function(tx, context)]
    kinds = (kind for kinds in module.jobs.values() for kind in kinds)
    statuses = (JobStatus.PENDING, JobStatus.FAILED)
    if count := sum(tx.jobs.count(kind=kind, status=status) for kind in kinds for status in statuses):
        obligations.append(Message("Unfinished background jobs: {count}", count=count))
    if not obligations and module.is_configured(context.config, context.data_dir):
        obligations.append(Message("Its settings in {path}", path=context.data_dir.config))
    return obligations


def _require_module(name: str) -> Module:
    module = get_modules().get(name.replace("-", "_"))
    if module is None or not module.has_switch:
        raise NotFoundError(
            "There is no feature named '{name}'. `coopnode feature list` shows them all.", name=truncate_input(name)
        )
    return module


def _build_view(tx: Transaction, module: Module) -> FeatureView:
    return FeatureView(
        name=module.name,
        title=module.title,
        description=module.description,
        is_enabled=tx.modules.is_enabled(module),
        is_opt_in=module.is_opt_in,
        commands=list(module.commands),
        pages=[(entry.label, entry.path) for entry in module.menu],
    )


OPERATIONS = (
    query(ListFeatures, list_features),
    mutation(EnableFeature, enable_feature),
    mutation(DisableFeature, disable_feature),
)
