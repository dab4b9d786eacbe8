"""Protocol limits and timing constants that all nodes must agree on."""

from __future__ import annotations

KIB = 1024
MIB = 1024 * KIB

# Encoding
MAX_DEPTH = 8
MAX_CONTAINERS = 65_536  # Lists and maps per value. An empty one takes 1 byte on the wire but 70 in memory.
MAX_MESSAGE_VALUES = 32_768  # Values of any type in a message between nodes. Bounds the time to decode it.
MAX_INT = 2**64 - 1

# Identities and statements
MAX_STATEMENT_BYTES = 16 * KIB
MAX_SIGNED_BYTES = MAX_STATEMENT_BYTES + 64  # Including the signature.
MAX_ROTATION_KEYS = 8
MAX_IDENTITY_STATEMENTS = 256
MAX_ENDPOINTS = 8
MAX_ENDPOINT_BYTES = 256
MAX_RELAYS = 3  # Message relays, which store direct messages.
MAX_CIRCUIT_RELAYS = 3
MAX_REPLICA_BYTES = 16  # Length of the replica mode's name.

# Records
MAX_KEY_BYTES = 96
MAX_VALUE_BYTES = 16 * KIB
MAX_SKU_BYTES = 64
MAX_LOCATION_BYTES = 31
MAX_COLLECTION_BYTES = 32
MAX_COLLECTIONS = 32
MAX_TITLE_BYTES = 500
MAX_NAME_BYTES = 120
MAX_TEXT_BYTES = 8_000
MAX_PRICE_MINOR = 10**15
MAX_QUANTITY_MILLI = 10**15
MAX_GROUP_BUY_PRODUCTS = 1_000
GROUP_BUY_PART_PRODUCTS = 6  # Products per record. Six of the largest fit.
MAX_GROUP_BUY_SHARES = 500
MAX_LEGAL_PART_BYTES = 16_000
MAX_LEGAL_PARTS = 4  # Records per legal text and language.

# Trie
LEAF_ENTRIES = 16
MAX_TRIE_DEPTH = 64
CHUNK_ENTRIES = 1024
MAX_CHUNK_BYTES = 1 * MIB  # Uncompressed. A single leaf (16 entries of 16 KiB) always fits.
MAX_PROOF_BYTES = 8 * KIB
MAX_PROVED_BYTES = 1 * MIB  # Records with proofs, per response.
MAX_PROVED_ROWS = 256

# Heads and deltas
MAX_HEAD_BYTES = 512
MAX_DELTA_OPS = 1_000
MAX_DELTA_BYTES = 1 * MIB
MAX_CLOCK_SKEW_MS = 5 * 60 * 1000  # How far in the future a head or block may be dated.
MAX_BLOCK_AGE_MS = 24 * 3_600_000  # How far in the past a block may be dated. Allows for a wrong time zone.
STREAM_PUBLIC = 0
STREAM_MEMBERS = 1
MAX_STREAM = 15

# Sessions
MAX_MESSAGE_BYTES = 2 * MIB
MAX_RESPONSE_BYTES = 1 * MIB  # Soft limit: the last item may exceed it.
MAX_ITEMS = 1_000  # Heads or statements per message.
MAX_TRIE_PREFIXES = 256
RECORDS_PER_REQUEST = 4 * CHUNK_ENTRIES  # About 500 kB per response, enough to fill the request pipeline.
RECON_KEY_BYTES = 8  # Salted hash of an ID. A new salt per exchange prevents crafted collisions.
RECON_FIRST_PARTS = 16
RECON_PARTS = 64
RECON_PART_ITEMS = 16
MAX_RECON_LIST_ITEMS = 32  # Ranges up to this size are listed instead of split.
MAX_RECON_RANGES = 4_096
MAX_RECON_REQUESTS = 256  # Enough for a million IDs that all differ.
RECON_MIN_ITEMS = 64  # Smaller sets are fetched again in full.
RECON_AFTER_ITEMS = 128  # A cursor is stale once this many items have arrived since it was saved.
MAX_REQUESTS_IN_FLIGHT = 4
MAX_TIMED_OUT_REQUESTS = 256  # Half an hour of requests that a slow peer may still answer.
HANDSHAKE_TIMEOUT_MS = 10_000
REQUEST_TIMEOUT_MS = 30_000
MAX_RETRY_MS = 60_000  # Longest backoff that a busy peer may request.
DIAL_BACK_TIMEOUT_MS = 5_000
DIAL_BACK_QUORUM = 2  # Members that must agree on whether a URL works.
MAX_DIAL_BACKS_PER_MINUTE = 12  # For one requester.
PING_INTERVAL_MS = 3_000  # On an active connection.
IDLE_PING_INTERVAL_MS = 15_000
IDLE_AFTER_MS = 60_000  # Time without traffic after which a connection is idle.
SUSPECT_AFTER_MS = 1_500  # A peer is suspect once a ping is unanswered for this long.
SESSION_TIMEOUT_MS = 45_000
CIRCUIT_SESSION_TIMEOUT_MS = 20_000  # Shorter, so that a stalled circuit relay is replaced quickly.
CIRCUIT_TOKEN_BYTES = 16
CIRCUIT_TOKEN_TTL_MS = 10_000
FULL_MESH_MEMBERS = 12
MIN_CONNECTIONS = 4  # With three outbound connections each, nodes average six or more.
MIN_OUTBOUND_CONNECTIONS = 3
MAX_PEER_CONNECTIONS = 40
MAX_TOTAL_CONNECTIONS = 250  # Including the extra places for members who have no other connection.
NEIGHBORS_TIMEOUT_MS = 2_000  # How long a full node waits to learn whether a dialer has another.
ROTATE_AFTER_ITEMS = 64  # A peer that relays none of this many new items...
ROTATE_AFTER_MS = 10 * 60 * 1000  # ...over at least this period is replaced.
ANTI_ENTROPY_INTERVAL_MS = 30_000  # Average interval between syncs with a random member.
MAX_QUEUED_ITEMS = 20_000
SHORT_ID_BYTES = 8
LAZY_PUSH_DELAY_MS = 200  # Announcements are batched for this long.
MAX_PUSHED_DELTA_BYTES = 1 * KIB  # A larger delta does not travel with its head.
MAX_PUSHED_DELTAS = 100  # Per message.
MAX_GRAFT_TIMEOUT_MS = 2_000  # Longest wait for the tree to deliver an announced item.
MIN_GRAFT_TIMEOUT_MS = 300
GRAFT_RETRY_MS = 500
FAST_REPAIR_MS = 10_000  # Graft timeouts are shortened for this long after losing an eager link.
FAST_GRAFT_TIMEOUT_MS = 100
MAX_LINK_SCORE = 4
DUPLICATE_PENALTY = 1
MAX_GRAFTS = 8  # Requests per announced item.
MAX_MISSING_ITEMS = 20_000
MAX_SEEN_ITEMS = 50_000
MAX_RECENT_BYTES = 4 * MIB  # Cache for answering grafts.

# Consensus
MAX_FOUNDERS = 100
MAX_RECORDED_NAMES = 4
NAME_RESERVATION_MS = 365 * 86_400_000
MAX_PREDECESSORS = 64
MAX_BLOCK_ACTIONS = 64
MAX_INVITATION_USES = 100
ADMISSION_GRACE_MS = 90 * 86_400_000  # Longer than it takes to go on without absent tellers.
MAX_ATTESTED_NON_MEMBERS = 16
SLOT_TIMEOUT_MS = 3_000  # For the first slot after a finalized block; doubles with each further slot.
MAX_SLOT_TIMEOUT_MS = 60_000
MAX_PROPOSALS_PER_SLOT = 8  # Can be exceeded only by proposals with more than f accept votes.
MAX_SLOTS_AHEAD = 64  # Other nodes' proposals and votes beyond this window are deferred.
MAX_TELLERS = 13
MAX_SILENT_MEMBERS = 256
"""Members named in one `silent` action."""
RECONVENE_EPOCH_GAP = 1_000  # Epochs reserved for the old tellers, whose set may still change unobserved.
MAX_UNFINALIZED_BLOCKS = 64  # At this depth only empty blocks may follow.
MAX_CERTIFICATE_BLOCKS = 2_048  # About a day and a half of empty blocks.
MAX_POLICY_PARAMETERS = 256
MAX_POLICY_TEXT_BYTES = 500
MAX_CRITERION_BYTES = 54  # With the `criterion_` prefix this gives a 64-byte parameter name.

# Polls
MAX_OPTIONS = 32
MAX_SCORE = 5
STV_VOTE_SCALE = 100_000  # The STV rules truncate vote values to five decimals.
MAX_COMMENTS = 64  # Per member and proposal.
COMMENT_WINDOW_MS = 7 * 24 * 3600 * 1000  # Comments are gossiped for this long after a poll ends.
MAX_OPEN_POLLS = 256
MAX_POLLS_PER_MEMBER = 16  # Prevents one member from using up all open polls.
MAX_AMENDMENTS = 16  # Per poll: adopted by the proposer, or endorsed by one member.
MAX_PROPOSAL_BYTES = 12 * KIB  # The proposal must fit in one block together with the block's other fields.
MAX_EARLIER_BALLOTS = 8  # Earlier ballots of the same voter that a ballot can reference.
MAX_COUNT_INDEX = 15
MAX_SECRET_BALLOT_BYTES = 9 * KIB
MAX_TRUSTEE_DATA_BYTES = 4 * KIB
MAX_REPORTED_MEMBERS = 200  # In each list of a contact statement.
BALLOT_LIST_PART_IDS = 500  # Keeps a full part below MAX_STATEMENT_BYTES.
MAX_BALLOT_LIST_PARTS = 128  # Limits a ballot list to 2 MB.

# Direct messages
MAX_DIRECT_MESSAGE_BYTES = 1 * MIB  # Including the private part, before encryption.
MAX_PRIVATE_BYTES = 768 * KIB  # An invoice carries its files here.
MAX_ENVELOPE_BYTES = MAX_DIRECT_MESSAGE_BYTES + 1 * KIB
MAX_PARTIES = 64  # Recipients per message.
MAX_MESSAGES_PER_THREAD = 10_000  # Per author.
MAX_BATCH_PACKETS = 256  # Packets per request.
MAX_PACKET_BATCH_BYTES = 2 * MIB
MAX_FETCH_ACKS = 1_000  # Packets that one fetch request can acknowledge.
# How long a relay keeps a message and the recipient keeps its decryption key.
RELAY_RETENTION_MS = 30 * 24 * 3600 * 1000
ENCRYPTION_KEY_ROTATION_MS = 30 * 24 * 3600 * 1000

# Orders
MAX_ORDER_LINES = 1_000
MAX_SHIPPING_METHODS = 32  # Per quote.
MAX_SHIPMENTS = 1_000
MAX_PAYMENT_METHODS = 16  # Per quote.

# Goal rooms
EPOCHS_PER_KEY = 1_000_000  # Epochs reserved for each key of a member.
EPOCHS_PER_ERA = 1_000_000_000  # Only the recovery key or a vote can move a member to a later era.
MAX_ENTRY_BYTES = 4 * KIB  # Excluding the text.
MAX_ENTRY_TEXT_BYTES = 64 * KIB
MAX_ENTRY_CHANGES = 64
MAX_ENTRY_PARENTS = 64  # An author with more concurrent heads to merge writes several entries.
MAX_ROOM_PARTICIPANTS = 64  # At one time.
MAX_ROOM_TOTAL_PARTICIPANTS = 500  # Current and former participants.
MAX_ROOM_ITEMS_PER_MEMBER = 2_000  # Tasks, scenarios and other items.
MAX_ROOM_ITEM_FIELDS = 64
MAX_SET_ITEMS = 64  # SKUs in a response to a request for quotation.
MAX_PROMISES = 64  # In one hand-over.
MAX_FILE_BYTES = 10 * MIB
MAX_FILE_PART_BYTES = 512 * KIB
MAX_FILE_PARTS = 21  # The largest file and its authentication tag.
MAX_METRICS = 32  # Per goal.
MAX_TESTIMONIAL_BYTES = 8 * KIB
