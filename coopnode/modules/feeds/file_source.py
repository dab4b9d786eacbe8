"""File-based feed sources: change detection for files and directories, and conditional downloads.

A file is considered completely written when two consecutive polls find it unchanged.
"""

from __future__ import annotations

import json
from pathlib import Path, PurePosixPath
from urllib.parse import unquote, urlsplit

from coopnode.common.errors import NodeError
from coopnode.modules.feeds.connector_protocol import ConnectorSteps, FeedRequest
from coopnode.modules.feeds.models import FeedConfig, FeedKind

_TEMPORARY_SUFFIXES = (".part", ".partial", ".tmp", ".temp", ".crdownload", ".filepart", ".lock", "~")
ABSENT = "absent"


def find_source_file(feed: FeedConfig) -> Path:
    """Return the feed's file, or the newest file in its directory. Raises NodeError if there is none it may read."""
    if not feed.allow_private:
        raise NodeError("A hosted shop cannot read files on its host. Remove this feed, and add one with a URL.")
    path = Path(feed.source)
    if feed.kind is FeedKind.FILE:
        return path
    try:
        candidates = [candidate for candidate in path.iterdir() if _is_candidate(candidate)]
        return max(candidates, key=lambda candidate: (candidate.stat().st_mtime_ns, candidate.name))
    except (OSError, ValueError) as error:
        raise NodeError(
            "No file found in {path}. Check that the program that writes it is still running.", path=path
        ) from error


def get_fingerprint(feed: FeedConfig) -> str:
    """Return a string that changes whenever the source file does."""
    try:
        path = find_source_file(feed)
        stat = path.stat()
    except (OSError, NodeError):
        return ABSENT
    return f"{path.name}\n{stat.st_ino}\n{stat.st_mtime_ns}\n{stat.st_size}"


def _is_candidate(path: Path) -> bool:
    return (
        path.is_file() and not path.name.startswith((".", "~$")) and not path.name.lower().endswith(_TEMPORARY_SUFFIXES)
    )


def download_file(url: str, checkpoint: str, target: Path, secrets: dict[str, str]) -> ConnectorSteps:
    """Download `url` to `target`, unless the ETag or date in `checkpoint` still matches."""
    validators = json.loads(checkpoint) if checkpoint.startswith("{") else {}
    headers = {"User-Agent": "coopnode", "Accept-Encoding": "gzip, deflate"}
    if validators.get("etag"):
        headers["If-None-Match"] = validators["etag"]
    if validators.get("last-modified"):
        headers["If-Modified-Since"] = validators["last-modified"]
    response = yield FeedRequest(url, headers=headers, secrets=secrets, download_path=target)
    assert response is not None
    if response.status == 304:
        return checkpoint
    new_validators = {name: response.headers[name] for name in ("etag", "last-modified") if name in response.headers}
    return json.dumps(new_validators) if new_validators else ""


def get_download_name(url: str) -> str:
    """Return a safe file name derived from a URL."""
    name = PurePosixPath(unquote(urlsplit(url).path)).name
    safe = "".join(char for char in name if char.isprintable() and char not in "/\\")[-100:]
    return safe.lstrip(".") or "stock"
