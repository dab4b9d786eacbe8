"""The RPC operations are typed all the way, in the places that mypy cannot check."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any, get_type_hints

import msgspec.inspect
import pytest

import coopnode.node.server.control_operations  # noqa: F401 - (imports the requests that need a running node)
from coopnode.common.features import list_manifests
from coopnode.common.rpc import RpcRequest, get_operation_name, get_result_type
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.runtime.registry import find_operation
from tests.support.operations import load_operations

OPERATIONS = load_operations()
OPEN_FIELDS = {
    "AddListing.listing",
    "BarcodeSuggestion.listing",
    "BuyItems.data",
    "InventoryItemDetails.listing",
    "IssueInvoice.data",
    "SubmitOrderAction.data",
    "VariantInput.listing",
}
"""Fields that hold signed records or other data whose shape the protocol layer validates."""


def iter_request_types(base: type[RpcRequest[Any]] = RpcRequest) -> Iterator[type[RpcRequest[Any]]]:
    for subclass in base.__subclasses__():
        if get_operation_name(subclass) != subclass.__name__:  # base classes have no tag of their own
            yield subclass
        yield from iter_request_types(subclass)


def find_untyped_fields(node: object, field: str, visited: set[type]) -> Iterator[str]:
    """Yield "Class.field" for each `Any` within a type."""
    if isinstance(node, msgspec.inspect.AnyType):
        yield field
    elif isinstance(node, msgspec.inspect.Type) and hasattr(node, "fields") and hasattr(node, "cls"):
        if node.cls not in visited:
            visited.add(node.cls)
            for child in node.fields:
                yield from find_untyped_fields(child.type, f"{node.cls.__name__}.{child.name}", visited)
    elif isinstance(node, msgspec.inspect.Type | tuple):
        for child in node if isinstance(node, tuple) else msgspec.structs.astuple(node):
            yield from find_untyped_fields(child, field, visited)


@pytest.mark.parametrize("name", OPERATIONS)
def test_handler_returns_the_result_type_of_its_request(name: str) -> None:
    operation = OPERATIONS[name]
    result_type = get_result_type(operation.request_type)
    assert (
        get_type_hints(operation.handler or operation.on_node, localns={"NodeRuntime": NodeRuntime})["return"]
        == result_type
    )


def test_operation_names_are_unique() -> None:
    for manifest in list_manifests():
        if manifest.has_file("web_operations"):
            manifest.import_file("web_operations")
    counts = Counter(map(get_operation_name, iter_request_types()))
    assert counts.keys() >= OPERATIONS.keys()
    assert [name for name, count in counts.items() if count > 1] == []


def test_requests_and_results_have_no_untyped_fields() -> None:
    visited: set[type] = set()
    untyped = {
        field
        for request_type in iter_request_types()
        for root in (request_type, get_result_type(request_type))
        for field in find_untyped_fields(msgspec.inspect.type_info(root), request_type.__name__, visited)
    }
    assert untyped == OPEN_FIELDS


@pytest.mark.parametrize("name", OPERATIONS)
def test_operation_is_registered_under_the_first_part_of_its_name(name: str) -> None:
    assert find_operation(name) is OPERATIONS[name]
