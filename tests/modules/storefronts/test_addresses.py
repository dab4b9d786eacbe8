"""The origin of a URL that a stranger supplies."""

from __future__ import annotations

import time

from coopnode.node.runtime.https.addresses import get_origin


def test_long_host_is_refused_before_it_is_encoded() -> None:
    assert get_origin("https://bücher.example:8443/" + "a" * 5_000) == "https://xn--bcher-kva.example:8443"
    url = "https://" + "".join(map(chr, range(0x4E00, 0x5800)))
    start_s = time.thread_time()
    assert get_origin(url) == ""
    assert time.thread_time() - start_s < 0.05
