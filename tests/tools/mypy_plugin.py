"""A mypy plugin that rejects `.get("typo")` on a TypedDict, which mypy itself allows."""

from __future__ import annotations

from collections.abc import Callable

from mypy import errorcodes
from mypy.nodes import StrExpr
from mypy.plugin import MethodContext, Plugin
from mypy.plugins.default import DefaultPlugin
from mypy.types import Type, TypedDictType, get_proper_type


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


def plugin(_version: str) -> type[Plugin]:
    return KnownKeysPlugin
