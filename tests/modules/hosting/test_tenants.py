"""Tests for the on-disk tenant registry and tenant names."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.modules.hosting.tenants import HostedTenant, TenantRegistry, TenantStatus


@pytest.fixture
def registry(tmp_path: Path) -> TenantRegistry:
    return TenantRegistry(DataDirectory(tmp_path))


def make_tenant(registry: TenantRegistry) -> HostedTenant:
    return HostedTenant("mill", registry.get_data_dir("mill"), "ab" * 20, max_listings=5)


def test_tenant_is_persisted(registry: TenantRegistry) -> None:
    assert registry.list_all() == []
    registry.save(make_tenant(registry))
    assert registry.list_all() == [make_tenant(registry)]
    assert registry.set_status("mill", TenantStatus.MOVED).status is TenantStatus.MOVED
    assert registry.get("mill").status is TenantStatus.MOVED
    assert registry.get("mill").url_path == "/at/mill"


@pytest.mark.parametrize("name", ["", "Mill", "mill street", "-mill", "mill-", "../mill", "m/ll", "mühle", "m" * 41])
def test_name_must_be_url_safe(registry: TenantRegistry, name: str) -> None:
    with pytest.raises(InvalidInputError, match="is not valid in a URL"):
        registry.check_name_available(name)
    with pytest.raises(NotFoundError, match="There is no hosted seller named"):
        registry.get(name)


@pytest.mark.parametrize("status", TenantStatus)
def test_name_is_reserved_until_tenant_is_removed(registry: TenantRegistry, status: TenantStatus) -> None:
    registry.save(make_tenant(registry))
    registry.set_status("mill", status)
    with pytest.raises(InvalidInputError, match="already"):
        registry.check_name_available("mill")
    registry.delete("mill")
    registry.check_name_available("mill")


def test_corrupt_record_error_names_file(registry: TenantRegistry, tmp_path: Path) -> None:
    registry.save(make_tenant(registry))
    record = tmp_path / "hosted" / "mill.json"
    for content in ("{", "[]", '{"member": "ab", "status": "asleep"}'):
        record.write_text(content)
        with pytest.raises(NodeError, match=r"mill\.json"):
            registry.get("mill")


def test_running_tenant_cannot_be_removed(registry: TenantRegistry) -> None:
    tenant = make_tenant(registry)
    registry.save(tenant)
    tenant.data_dir.create()
    with tenant.data_dir.lock(), pytest.raises(NodeError, match="Another process"):
        registry.delete("mill")
    assert registry.get("mill") == tenant
    registry.delete("mill")
    assert not tenant.data_dir.path.exists()
    assert registry.list_all() == []


def test_disk_usage_includes_subdirectories(registry: TenantRegistry) -> None:
    tenant = make_tenant(registry)
    tenant.data_dir.create()
    before = tenant.data_dir.get_used_bytes()
    (tenant.data_dir.path / "images").mkdir()
    (tenant.data_dir.path / "images" / "one").write_bytes(bytes(10_000))
    assert tenant.data_dir.get_used_bytes() - before >= 10_000
