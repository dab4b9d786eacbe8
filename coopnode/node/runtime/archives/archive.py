"""Export a node to an encrypted archive and import it elsewhere as the same member.

Only data that cannot be regenerated is included, and only allowlisted names are extracted. The high-water mark (the
last published catalog version) is left out deliberately: the imported node then acts as a restored backup, syncs with
its peers first and starts a new epoch, or series of version numbers (protocol/spec/catalog.md).
"""

from __future__ import annotations

import gzip
import os
import re
import shutil
import tarfile
from collections.abc import Collection, Mapping
from contextlib import closing
from pathlib import Path
from typing import IO, BinaryIO, cast

from coopnode.common.data_dir import DataDirectory, fsync_path, fsync_tree, mkdir_durably
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.runtime.archives import archive_encryption
from coopnode.node.storage import hooks, open_database
from coopnode.node.storage.image_store import OWN_DIRECTORY, ImageStore, get_image_path

ARCHIVED_FILES = (
    "keys.json",
    "config.toml",
    "columns.json",
    "confirmed-layouts",
    "known-settings",
    "node.db",
    "node.db-wal",
)
REQUIRED_FILES = frozenset({"keys.json", "config.toml", "node.db"})
IMAGES_DIR = f"images/{OWN_DIRECTORY}"
_IMAGE_NAME = re.compile(rf"{IMAGES_DIR}/([0-9a-f]{{64}})")
"""The name of an image in an archive, independent of the on-disk layout."""
_COPY_BUFFER_BYTES = 1024 * 1024
_DISK_BLOCK_BYTES = 4_096


def export_node(data_dir: DataDirectory, file: Path, env: Environment, code: bytes | None = None) -> str:
    """Write a stopped node to `file` and return the formatted decryption code (`code`, or a new one).

    Raises InvalidInputError if the file exists, or NodeError if the node is running.
    """
    data_dir.check_exists()
    code = code or env.random_bytes(archive_encryption.CODE_BYTES)
    partial_file = file.with_name(file.name + ".part")
    check_not_exists(file)
    try:
        with data_dir.lock(), create_private_file(partial_file) as raw:
            files = {name: data_dir.path / name for name in ARCHIVED_FILES if (data_dir.path / name).exists()}
            write_archive(raw, code, files | find_own_images(data_dir))
        partial_file.replace(file)
    finally:
        partial_file.unlink(missing_ok=True)
    return archive_encryption.format_code(code)


def write_archive(raw: BinaryIO, code: bytes, files: Mapping[str, Path]) -> None:
    """Write `files` (archive name -> path) to an encrypted archive and sync it to disk."""
    with (
        archive_encryption.open_encryptor(raw, code) as encryptor,
        gzip.GzipFile(filename="", mode="wb", fileobj=encryptor, compresslevel=3, mtime=0) as compressed,
        tarfile.open(mode="w|", fileobj=compressed) as archive,
    ):
        for name, path in files.items():
            try:
                file = path.open("rb")
            except FileNotFoundError:
                if _IMAGE_NAME.fullmatch(name):
                    continue  # the image was garbage collected in the meantime
                raise
            with file:  # an open file stays consistent even if it is replaced
                archive.addfile(archive.gettarinfo(arcname=name, fileobj=file), file)
    raw.flush()
    os.fsync(raw.fileno())


def check_not_exists(file: Path) -> None:
    """Raise InvalidInputError if `file` already exists."""
    if file.exists():
        raise InvalidInputError("{file} already exists. Choose another file name.", file=file)


def import_node(file: Path, code: str, data_dir: DataDirectory, max_disk_mb: int = 0) -> None:
    """Restore an archive into an empty data directory. Raises InvalidInputError or NodeError.

    All login sessions are ended, because the previous host has seen their tokens. `max_disk_mb` limits the
    unpacked size, unless it is 0.
    """
    if data_dir.exists() or data_dir.database.exists():
        raise NodeError("{path} already contains a node. Choose another directory with --home.", path=data_dir.path)
    code_bytes = archive_encryption.parse_code(code)
    data_dir.path.parent.mkdir(parents=True, exist_ok=True)
    staging = DataDirectory(data_dir.path.with_name(data_dir.path.name + ".part"))
    shutil.rmtree(staging.path, ignore_errors=True)
    staging.create()
    try:
        with file.open("rb") as raw, closing(archive_encryption.ArchiveDecryptor(raw, code_bytes)) as decryptor:
            extract_archive(decryptor, staging.path, max_disk_mb=max_disk_mb)
        end_sessions(staging)
        _install_files(staging.path, data_dir)
    finally:
        shutil.rmtree(staging.path, ignore_errors=True)


def end_sessions(data_dir: DataDirectory) -> None:
    """Sign out all users and buyers in an extracted database. Raises StorageError."""
    with closing(open_database(data_dir.database)) as database:
        database.write(hooks.end_sessions.run)


def find_own_images(data_dir: DataDirectory) -> dict[str, Path]:
    """Return archive name -> path of the member's own images, which no other node keeps permanently."""
    images = {f"{IMAGES_DIR}/{image.path.name}": image.path for image in ImageStore(data_dir.images).iter_own_images()}
    return {name: path for name, path in sorted(images.items()) if _IMAGE_NAME.fullmatch(name)}


def create_private_file(path: Path) -> BinaryIO:
    """Open a new file for writing with mode 0600."""
    return os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600), "wb")


def extract_archive(
    decryptor: archive_encryption.ArchiveDecryptor,
    path: Path,
    allowed_names: Collection[str] = ARCHIVED_FILES,
    max_disk_mb: int = 0,
) -> None:
    """Extract an archive to a directory. Raises NodeError if it is damaged, too large or has unexpected files."""
    extracted = set()
    size_bytes = 0
    try:
        with tarfile.open(mode="r|gz", fileobj=cast("IO[bytes]", decryptor)) as archive:
            for member in archive:
                if not member.isreg() or (member.name not in allowed_names and not _IMAGE_NAME.fullmatch(member.name)):
                    raise NodeError("The archive contains an unexpected file: '{name}'.", name=member.name)
                size_bytes += max(member.size, _DISK_BLOCK_BYTES)
                if 0 < max_disk_mb * 1_000_000 < size_bytes:
                    raise NodeError(
                        "The archive holds more than {limit} MB. Allow more with --max-disk-mb.", limit=max_disk_mb
                    )
                content = archive.extractfile(member)
                assert content is not None
                image_match = _IMAGE_NAME.fullmatch(member.name)
                target = get_image_path(path / IMAGES_DIR, image_match[1]) if image_match else path / member.name
                mkdir_durably(target.parent)
                with create_private_file(target) as output:
                    shutil.copyfileobj(content, output, _COPY_BUFFER_BYTES)
                extracted.add(member.name)
        while decryptor.read(_COPY_BUFFER_BYTES):  # only the final chunk proves that the archive is complete
            pass
    except (tarfile.TarError, EOFError) as error:
        raise NodeError("The archive is damaged. Copy it again.") from error
    if not extracted >= REQUIRED_FILES:
        raise NodeError("The archive is damaged. Copy it again.")


def _install_files(staging: Path, data_dir: DataDirectory) -> None:
    """Move the files into place, the keys last: a directory without keys counts as empty."""
    fsync_tree(staging)  # otherwise a power failure could leave empty files
    data_dir.create()
    for entry in sorted(staging.iterdir(), key=lambda path: path.name == data_dir.keys.name):
        entry.replace(data_dir.path / entry.name)
    fsync_path(data_dir.path)
