"""The advice that an import gives when it cannot write its draft."""

from __future__ import annotations

import errno
import os

import pytest

from coopnode.common.errors import NodeError
from coopnode.shop.imports.operations import _report_disk_error

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(("code", "advice"), [(errno.ENOSPC, "free disk space"), (errno.EIO, "coopnode doctor")])
def test_advice_suits_the_error(code: int, advice: str) -> None:
    with pytest.raises(NodeError, match=advice), _report_disk_error():
        raise OSError(code, os.strerror(code))
