"""Fetch a feed's source into a local file, without touching the catalog.

Local files are used in place, URLs are downloaded and a shop's products are saved as draft records.
import starts afterward, so a slow shop blocks nothing else.
"""

from __future__ import annotations

import asyncio
from collections.abc import Container, Iterator, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path

import msgpack
import msgspec

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.modules.feeds import connectors, file_source
from coopnode.modules.feeds.connector_protocol import ConnectorSteps, FullSyncRequiredError, ProductBatch, with_retries
from coopnode.modules.feeds.credentials import FeedSecrets, build_auth_headers
from coopnode.modules.feeds.http_client import FeedHttpClient
from coopnode.modules.feeds.models import LOCAL_KINDS, FeedConfig, FeedKind
from coopnode.modules.feeds.shop_product_validator import ShopProductValidator
from coopnode.shop.imports.patches import EncodedRecord
from coopnode.shop.imports.pipeline import MAX_REPORTED_BAD_ROWS, ImportReport

FULL_SYNC_INTERVAL_MS = 25 * 60 * 60 * 1_000
"""Time between full syncs of a shop, which detect deletions that incremental syncs miss.

The interval is an hour longer than `STOCK_REFRESH_MS`, so that each full sync refreshes all quantities.
"""


class FileStillChangingError(NodeError):
    """The file changed while it was being read."""


class FetchResult(msgspec.Struct, frozen=True):
    """A feed's data as a local file, ready to import. `report` counts the products dropped while fetching."""

    file: Path
    format_name: str
    report: ImportReport
    checkpoint: str = ""
    """A version marker, used to skip unchanged data next time; empty if the source provides none."""
    shop_sync: ShopSyncInfo | None = None
    """Details of a shop API sync, or None for files."""


class ShopSyncInfo(msgspec.Struct, frozen=True):
    """What a sync read from a shop's API."""

    remote_ids: Mapping[str, str]
    """SKU -> the product's ID in the external shop."""
    product_ids: Container[str]
    """The IDs of all products that were returned."""
    errors: Mapping[str, Message]
    """Product ID in the external shop -> why the product could not be parsed."""
    is_complete: bool
    """False if pagination may have missed products."""
    is_incremental: bool
    """Whether only changes were read."""


class FeedCheckpoint(msgspec.Struct, frozen=True):
    """Incremental sync state, kept until the next full sync. Field names are persisted as JSON keys."""

    cursor: str
    """The serialized position from which the next sync fetches changes."""
    full_sync_ms: int
    """The time of the last full sync."""
    errors: Mapping[str, Message]
    """Product ID in the external shop -> why the product could not be parsed."""

    def to_text(self) -> str:
        """Serialize the checkpoint, or return "" if the next run must be a full sync."""
        return msgspec.json.encode(self).decode() if self.cursor and len(self.errors) <= MAX_REPORTED_BAD_ROWS else ""


async def fetch_source(
    client: FeedHttpClient,
    config: FeedConfig,
    secrets: FeedSecrets,
    last_checkpoint: str,
    directory: Path,
    now_ms: int,
    currency: str,
) -> FetchResult | None:
    """Fetch a feed's source, downloading into `directory` if needed. Return None if it is unchanged.

    `currency` is the default for shops that report none. Raises NodeError.
    """
    if config.kind in LOCAL_KINDS:
        file = file_source.find_source_file(config)
        return FetchResult(file, config.format_name, ImportReport(), file_source.get_fingerprint(config))
    if config.kind is FeedKind.URL:
        file = directory / file_source.get_download_name(config.source)
        url = f"{config.source}?{secrets.query}" if secrets.query else config.source
        steps = file_source.download_file(url, last_checkpoint, file, build_auth_headers(secrets.credentials))
        new_checkpoint = await client.run_connector(
            with_retries(steps, now_ms), ignore_batch, allow_private=config.allow_private
        )
        return FetchResult(file, config.format_name, ImportReport(), new_checkpoint) if file.exists() else None
    connect = partial(connectors.create_connector, config, secrets.credentials)
    checkpoint = msgspec.json.decode(last_checkpoint, type=FeedCheckpoint) if last_checkpoint else None
    if checkpoint is not None and now_ms - checkpoint.full_sync_ms < FULL_SYNC_INTERVAL_MS:
        with suppress(FullSyncRequiredError):
            steps = connect().fetch_listings(currency, checkpoint.cursor)
            return await _sync_shop(client, config, steps, checkpoint, directory, now_ms)
    return await _sync_shop(client, config, connect().fetch_listings(currency), None, directory, now_ms)


async def _sync_shop(
    client: FeedHttpClient,
    config: FeedConfig,
    steps: ConnectorSteps,
    checkpoint: FeedCheckpoint | None,
    directory: Path,
    now_ms: int,
) -> FetchResult:
    """Fetch a web shop's products, or only the changes since a checkpoint. Raises FullSyncRequiredError."""
    file = directory / "shop.records"
    report = ImportReport()
    validator = ShopProductValidator(report, {} if checkpoint is None else checkpoint.errors, now_ms)

    async def save_batch(batch: ProductBatch) -> None:
        await asyncio.to_thread(lambda: _append(file, list(validator.validate_batch(batch))))
        client.check_file_size(file)

    file.write_bytes(b"")
    cursor = await client.run_connector(with_retries(steps, now_ms), save_batch, allow_private=config.allow_private)
    validator.finish()
    full_sync_ms = now_ms if checkpoint is None else checkpoint.full_sync_ms
    new_checkpoint = FeedCheckpoint(cursor if validator.is_complete else "", full_sync_ms, validator.errors)
    sync_info = ShopSyncInfo(
        validator.remote_ids, validator.product_ids, validator.errors, validator.is_complete, checkpoint is not None
    )
    return FetchResult(file, "", report, new_checkpoint.to_text(), sync_info)


def check_unchanged(config: FeedConfig, fetched: FetchResult) -> None:
    """Raise FileStillChangingError if a local file changed while it was read."""
    if config.kind in LOCAL_KINDS and file_source.get_fingerprint(config) != fetched.checkpoint:
        raise FileStillChangingError("The file changed while it was being read. Try again when it is complete.")


async def ignore_batch(_: ProductBatch) -> None:
    """Do nothing. Used as the product batch callback for shop API calls that return no products."""


def read_shop_records(file: Path) -> Iterator[EncodedRecord]:
    """Yield the draft records that a sync of a shop has saved."""
    with file.open("rb") as stream:
        yield from msgpack.Unpacker(stream, use_list=False)


def _append(file: Path, records: list[EncodedRecord]) -> None:
    with file.open("ab") as stream:
        stream.writelines(map(msgpack.packb, records))
