"""Files attached to a goal room.

Each file is encrypted with a key of its own and stored in parts. The room's entry holds the key and the parts' hashes,
so only participants can read it. See protocol/spec/goal-rooms.md, section 5.5.
"""

from __future__ import annotations

import hashlib
import re
import unicodedata

from coopnode.common.errors import InvalidInputError, NodeError, truncate_input
from coopnode.modules.goal_rooms import parsing, seats, service, unanswered_rooms
from coopnode.modules.goal_rooms.actions import RoomActor
from coopnode.modules.goal_rooms.rpc_schemas import AttachRoomFile, GetRoomFile, RoomFile, RoomReference
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto import encryption
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.goal_rooms.changes import FILE
from coopnode.protocol.goal_rooms.models import GoalRoom, is_visitor_party
from coopnode.protocol.limits import MAX_FILE_BYTES, MAX_FILE_PART_BYTES, MAX_NAME_BYTES, MIB
from coopnode.protocol.messaging.messages import get_party_seat, make_party_id

MAX_ROOM_PARTS = 400
"""Parts of one room that this node stores: up to 200 MiB."""
MAX_GUEST_FILE_BYTES = 50 * MIB
"""What all guests together can ever attach to a room. Deleted files count, because they stay in backups for weeks."""
_SIGNATURES = {
    "pdf": (b"%PDF-",),
    "png": (b"\x89PNG",),
    **dict.fromkeys(("jpg", "jpeg"), (b"\xff\xd8\xff",)),
    **dict.fromkeys(("docx", "xlsx", "pptx", "odt", "ods", "odp"), (b"PK\x03\x04",)),
    **dict.fromkeys(("txt", "md", "csv"), (b"",)),
}
"""The accepted extensions, and how such a file begins. Programs, web pages and macro documents are left out."""
EXTENSIONS = tuple(_SIGNATURES)


def check_file(name: str, content: bytes) -> str:
    """Return a file's name without any path or invisible characters. Raises InvalidInputError if it is not accepted."""
    base = re.split(r"[/\\]", name)[-1]
    name = "".join(char for char in base if unicodedata.category(char)[0] in "LMNPS" or char == " ").strip()
    stem, _, extension = name.rpartition(".")
    if len(content) > MAX_FILE_BYTES:
        raise InvalidInputError(
            "This file is larger than {limit} MB. Share a link to it instead.", limit=MAX_FILE_BYTES // MIB
        )
    if not content:
        raise InvalidInputError("Choose a file that is not empty.")
    if not stem or not content.startswith(_SIGNATURES.get(extension.lower(), ())):
        raise InvalidInputError(
            "'{name}' is not an accepted file, or its content does not match its name. Accepted types: {types}.",
            name=truncate_input(name),
            types=", ".join(EXTENSIONS),
        )
    return f"{stem.encode()[: MAX_NAME_BYTES - 10].decode(errors='ignore')}.{extension}"


def attach_file(tx: Transaction, context: NodeContext, request: AttachRoomFile) -> RoomReference:
    """Encrypt a file and add it to a room. Raises InvalidInputError."""
    mailbox = MessageBox(tx, context)
    loaded = service.resolve_room(tx, context, request.room, request.seat)
    name = check_file(request.name, request.content)
    party = seats.find_party(loaded.room, make_party_id(context.member_id, request.seat), request.user)
    if is_visitor_party(party):
        _check_guest_file(loaded.room, len(request.content))
    secret = context.env.random_bytes(encryption.KEY_BYTES)
    ciphertext = encryption.encrypt_content(request.content, loaded.room_id, secret)
    parts = [
        ciphertext[start : start + MAX_FILE_PART_BYTES] for start in range(0, len(ciphertext), MAX_FILE_PART_BYTES)
    ]
    if len(list_part_ids(loaded.room)) + len(parts) > MAX_ROOM_PARTS:
        raise InvalidInputError("This room has no space for more files. Delete some first.")
    part_ids = [hashlib.sha256(part).digest() for part in parts]
    for part_id, part in zip(part_ids, parts, strict=True):
        tx.table(GoalRoomTable).add_file_part(loaded.room_id, part_id, part)
    actor = RoomActor(mailbox, loaded.room, party)
    change = actor.add_item(FILE, {"name": name, "size": len(request.content), "secret": secret, "parts": part_ids})
    service.append_entry(mailbox, loaded, change, seat=get_party_seat(party))
    return RoomReference(loaded.room_id.hex())


def _check_guest_file(room: GoalRoom, size: int) -> None:
    if not unanswered_rooms.is_answered(room):
        raise InvalidInputError("You can attach files once a seller has answered.")
    attached = (item for item in room.items.values() if item.kind == FILE and is_visitor_party(item.author))
    if size + sum(item.get("size") for item in attached) > MAX_GUEST_FILE_BYTES:
        raise InvalidInputError(
            "Guests can attach {limit} MB to a room in all. Share a link to this file instead.",
            limit=MAX_GUEST_FILE_BYTES // MIB,
        )


def get_file(tx: Transaction, context: NodeContext, request: GetRoomFile) -> RoomFile:
    """Return a decrypted file. It is checked again, because another member's node may have attached it."""
    loaded = service.resolve_room(tx, context, request.room, request.seat)
    item = parsing.resolve_item(loaded.room, request.file, FILE)
    parts = [tx.table(GoalRoomTable).get_file_part(loaded.room_id, part_id) for part_id in item.get("parts")]
    if None in parts:
        raise NodeError("This file has not arrived yet. Try again in a few minutes.")
    try:
        content = encryption.decrypt_content(b"".join(filter(None, parts)), loaded.room_id, item.get("secret"))
    except ProtocolError:
        raise InvalidInputError("This file is damaged. Ask its sender to attach it again.") from None
    return RoomFile(check_file(item.get("name"), content), content)


def list_part_ids(room: GoalRoom) -> list[bytes]:
    """Return the hashes of the file parts that this node stores for a room, oldest first."""
    return [part_id for item in room.iter_items(FILE) for part_id in item.get("parts")][:MAX_ROOM_PARTS]


def list_missing_parts(tx: Transaction, loaded: service.LoadedRoom | None) -> set[bytes]:
    """Return the hashes of the file parts that this node still has to fetch."""
    if loaded is None:
        return set()
    return set(list_part_ids(loaded.room)) - tx.table(GoalRoomTable).get_file_part_ids(loaded.room_id)


OPERATIONS = (mutation(AttachRoomFile, attach_file), query(GetRoomFile, get_file))
