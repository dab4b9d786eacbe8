"""A mypy plugin that rejects `.get("typo")` on a TypedDict and mistakes in copying a msgspec struct."""

from __future__ import annotations

from collections.abc import Callable

from mypy import errorcodes
from mypy.nodes import ARG_NAMED_OPT, ARG_POS, ARG_STAR2, CallExpr, FuncDef, StrExpr
from mypy.plugin import FunctionContext, FunctionSigContext, MethodContext, Plugin
from mypy.plugins.default import DefaultPlugin
from mypy.types import CallableType, Instance, Type, TypedDictType, flatten_nested_unions, get_proper_type


class KnownKeysPlugin(Plugin):
    def get_method_hook(self, fullname: str) -> Callable[[MethodContext], Type] | None:
        if fullname != "typing.Mapping.get":
            return None
        infer = DefaultPlugin(self.options).get_method_hook(fullname)

        def check(call: MethodContext) -> Type:
            owner = get_proper_type(call.type)
            for key in call.args[0]:
                if isinstance(owner, TypedDictType) and isinstance(key, StrExpr) and key.value not in owner.items:
                    call.api.fail(f'TypedDict has no key "{key.value}"', key, code=errorcodes.TYPEDDICT_ITEM)
            return call.default_return_type if infer is None else infer(call)

        return check

    def get_function_signature_hook(self, fullname: str) -> Callable[[FunctionSigContext], CallableType] | None:
        return _get_replace_signature if fullname == "msgspec.structs.replace" else None

    def get_function_hook(self, fullname: str) -> Callable[[FunctionContext], Type] | None:
        names = ("dataclasses.replace", "dataclasses.asdict", "dataclasses.astuple", "dataclasses.fields")
        return _reject_struct if fullname in names else None


def _reject_struct(call: FunctionContext) -> Type:
    """mypy takes a struct for a dataclass, but Python does not."""
    for member in map(get_proper_type, flatten_nested_unions(call.arg_types[0])):
        if isinstance(member, Instance) and member.type.has_base("msgspec.Struct"):
            call.api.fail("Use msgspec.structs for a struct", call.context, code=errorcodes.ARG_TYPE)
    return call.default_return_type


def _get_replace_signature(call: FunctionSigContext) -> CallableType:
    """Return a signature with the struct's fields as optional keywords."""
    struct = get_proper_type(call.api.get_expression_type(call.args[0][0])) if call.args[0] else None
    is_explicit = isinstance(call.context, CallExpr) and ARG_STAR2 not in call.context.arg_kinds
    method = struct.type.get_method("__init__") if isinstance(struct, Instance) else None
    constructor = method.type if isinstance(method, FuncDef) else None
    if not isinstance(constructor, CallableType) or constructor.is_kw_arg or not is_explicit:
        return call.default_signature
    return call.default_signature.copy_modified(
        arg_types=[call.default_signature.arg_types[0], *constructor.arg_types[1:]],
        arg_kinds=[ARG_POS] + [ARG_NAMED_OPT] * len(constructor.arg_types[1:]),
        arg_names=[None, *constructor.arg_names[1:]],
    )


def plugin(_version: str) -> type[Plugin]:
    return KnownKeysPlugin
