"""Requests and results of the RPC operations that inspect and control a node."""

from __future__ import annotations

from typing import Annotated, ClassVar

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Argument, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.common.schemas import HexHash
from coopnode.node.catalog import schemas
from coopnode.node.catalog.rpc_schemas import AuthorFault, PublishResult, ReplicationStatus
from coopnode.node.governance.rpc_schemas import OperatorAlert
from coopnode.node.runtime.backups.models import BackupInfo, BackupReport
from coopnode.node.runtime.connectivity.models import ConnectivityReport
from coopnode.node.runtime.https.models import CertificateStatus
from coopnode.node.runtime.liveness.models import LivenessReport
from coopnode.node.runtime.metric_definitions import NodeMetrics

# Sync


class StreamTransfer(Struct):
    """Download progress of one stream (a separately signed part of a member's catalog)."""

    member: str
    name: str
    stream: int
    records: int
    synced_records: int
    missing_records: int
    bytes_in: int
    peers: int
    records_per_second: int
    remaining_s: int | None
    is_active: bool
    """False while the download is queued or waiting for a peer."""


class TransferTotals(Struct):
    """Progress summed over all catalog downloads."""

    streams: int
    active_streams: int
    records: int
    missing_records: int
    bytes_in: int
    records_per_second: int
    remaining_s: int | None


class TransferReport(Struct):
    """The catalog downloads that are running or queued."""

    streams: list[StreamTransfer]
    totals: TransferTotals


class StartSyncResult(Struct):
    """How many peers a user-requested sync contacted, and how many other members the co-op has."""

    peers_contacted: int
    other_members: int


class StartSync(RpcRequest[StartSyncResult], tag="sync.start"):
    """Start syncing with all connected peers."""

    permission = Permission.SETTINGS_WRITE


class SyncReport(Struct):
    """Progress of the latest sync with peers that a user requested."""

    peers_contacted: int
    peers_synced: int
    peers_failed: int
    records_in: int
    bytes_in: int
    transfers: TransferReport
    unavailable_catalogs: list[str]
    """Names of the members whose latest catalog no connected peer can provide."""
    is_catch_up_finished: bool
    """Whether every contacted peer has responded or failed."""
    is_in_sync: bool
    is_searchable: bool = True
    """Whether the search index has all that this sync has fetched."""


class GetSyncReport(RpcRequest[SyncReport], tag="sync.show"):
    """Return the progress of the latest sync with peers that a user requested."""

    permission = Permission.SETTINGS_READ


class CatalogDelivery(Struct):
    """Which connected peers have a version of this member's public catalog. Partial replicas are not asked."""

    version: tuple[int, int] | None
    """Epoch and revision, or None while changes await publication."""
    obstacle: str = ""
    """Why they do, if the node knows."""
    reached: list[str] = []
    lagging: list[str] = []
    """Both have the members' names."""


class GetCatalogDelivery(RpcRequest[CatalogDelivery], tag="sync.delivery"):
    """Ask the connected peers whether they have stored a version of this member's catalog."""

    permission = Permission.SETTINGS_READ
    version: tuple[int, int] | None = None
    """By default the latest."""


# Peers


class PeerRestrictions(Struct):
    """The members that this node currently throttles or bans."""

    throttled: list[schemas.ThrottledMemberSchema]
    banned: list[schemas.BannedPeerSchema]


class ConnectedPeer(Struct):
    """An open connection to another member's node."""

    member: str
    name: str
    url: str | None
    replica: str
    connected_at_ms: int
    bytes_in: int
    bytes_out: int
    queued_items: int
    software: str
    """The release that the member says they run; empty if unknown."""
    supported_rules: int


class KnownPeerAddress(Struct):
    """An address at which a peer may be reachable."""

    url: str
    member: str | None
    source: str


class PeerList(Struct):
    """The connected peers and all known addresses."""

    peers: list[ConnectedPeer]
    addresses: list[KnownPeerAddress]
    restrictions: PeerRestrictions
    software: str
    supported_rules: int
    """The highest rules version that this node supports."""
    active_rules: int | None
    """The rules version that the co-op uses; None without a co-op."""


class ListPeers(RpcRequest[PeerList], tag="peers"):
    """List the connected peers."""

    permission = Permission.SETTINGS_READ


# Status


class PublishedVersion(Struct):
    """The version and size of the catalog that this member published last."""

    epoch: int
    rev: int
    records: int


class IncomingChange(Struct):
    """A change to another member's catalog."""

    member_name: str
    sku: str
    """Empty if many listings changed at once."""


class RuntimeStatus(Struct):
    """The status fields that are only available while the node is running."""

    url: str
    is_searchable: bool
    """Whether the search index is up to date."""
    warnings: list[str]
    stalled_tasks: list[str]
    """For each background task that makes no progress, its cause and the remedy."""
    transfers: TransferReport
    forwarded_queries: dict[str, int]
    """Counts of the queries forwarded to other nodes, by outcome."""
    restrictions: PeerRestrictions
    metrics: NodeMetrics
    incoming_changes: tuple[IncomingChange, ...] = ()
    """The latest few since the node started, newest first."""


class NodeStatus(PublishResult):
    """Everything that `coopnode status` shows."""

    name: str
    member: str
    data_dir: str
    coop: str | None
    coop_id: str | None
    is_member: bool
    membership_status: str | None
    block: int | None
    """Number (consensus slot) of the latest finalized governance block."""
    polls_awaiting_ballot: int
    members: list[schemas.MemberSchema]
    coverage: schemas.CoverageSchema | None
    replication: ReplicationStatus
    published_version: PublishedVersion | None
    frontier: str
    """A hash of all signed gossip data that this node stores, equal on two nodes that are in sync."""
    deferred_items: int
    rejected_items: dict[str, int]
    """Number of signed items from peers that were rejected, by reason."""
    equivocations: int
    """Number of stored proofs that a member signed two conflicting items."""
    alerts: list[OperatorAlert]
    warnings: list[str]
    faults: list[AuthorFault]
    connectivity: ConnectivityReport
    liveness: LivenessReport
    backup: BackupReport
    runtime: RuntimeStatus | None = None
    """None if the node is not running."""


class GetStatus(RpcRequest[NodeStatus], tag="status"):
    """Return the node's status."""

    permission = Permission.SETTINGS_READ


# Publishing


class TakeOverPublishing(RpcRequest[PublishResult], tag="takeover"):
    """Resume publishing from this node after another node with the same keys was detected."""

    permission = Permission.SECURITY_WRITE


class MergeResult(Struct, frozen=True):
    """What merging another copy of the shop has done."""

    orders: list[str]
    """The IDs of the orders that were added or extended."""
    conflicts: list[Message]
    """What needs a look, such as a number that both copies have used."""
    problems: list[Message] = []
    """The stores that could not be used, and what is missing."""


class MergeOtherCopy(RpcRequest[MergeResult], tag="other_copy.merge"):
    """Add the orders, invoices and catalog changes that another copy of this shop has and this one lacks."""

    permission = Permission.SECURITY_WRITE
    is_long_running = True
    path: str = ""
    """The copy's data directory or backup file. Empty for its branch of the continuous backup."""
    secret: str | None = None
    """The recovery key, or the passphrase of a file from release 0.3. A data directory needs neither."""
    branch: str = ""
    """Which branch of the backup to add, if there are several."""


class DismissOtherCopy(RpcRequest[None], tag="other_copy.dismiss"):
    """Go on without another copy's remaining orders, and stop reporting conflicts with it."""

    permission = Permission.SECURITY_WRITE


class ProfileInput(Struct, forbid_unknown_fields=True, omit_defaults=True):
    """A member's public profile. Fields that are None are not published."""

    name: str | None = None
    text: str | None = None
    address: str | None = None
    country: str | None = None
    phone: str | None = None
    email: str | None = None
    url: str | None = None
    languages: list[str] | None = None
    opening_hours: str | None = None
    logo: HexHash | None = None
    """The SHA-256 of an image in this node's image store."""
    cover: HexHash | None = None
    """Likewise."""
    color: str | None = None
    """Written as #12654a."""
    place: schemas.CoordinatesSchema | None = None


class SetShopPage(RpcRequest[PublishResult], tag="profile.set_page"):
    """Add the page NAME to your shop, or replace it. TEXT is Markdown."""

    permission = Permission.SETTINGS_WRITE
    name: str
    text: str
    page: Annotated[str, Option("To rename a page: the last part of its address.")] = ""


class RemoveShopPage(RpcRequest[PublishResult], tag="profile.remove_page"):
    """Remove a page from your shop."""

    permission = Permission.SETTINGS_WRITE
    page: str


class GetProfile(RpcRequest[schemas.ProfileSchema], tag="profile.show"):
    """Show your public profile."""

    permission = Permission.SETTINGS_READ


class SetProfile(RpcRequest[PublishResult], tag="profile.set"):
    """Publish the member's profile, replacing the previous one."""

    permission = Permission.SETTINGS_WRITE
    profile: ProfileInput


# Administration


class LoginLink(Struct):
    """A one-time admin login link. `urls` lists the local URL first, then the public one."""

    urls: list[str]
    expires_in_minutes: int
    username: str


class CreateLoginLink(RpcRequest[LoginLink], tag="login"):
    """Create an admin login link for a user, or else for the owner, who is created if the node has no users."""

    permission = Permission.USERS_WRITE
    username: str = ""
    is_invitation: bool = False
    """Whether the link is sent to someone else, who gets days instead of minutes to open it."""


class CreateLoginLinkForHost(CreateLoginLink, tag="login.for_host"):
    """Create a login link that a hosted seller's host asks for. Unlike with their own, the seller is told."""

    sensitive_action = Message("Your host created a login link for this shop")


class CopyShop(RpcRequest[BackupInfo], tag="backup.snapshot"):
    """Write an encrypted copy of the shop to a fixed path in the data directory, from which a file is then made."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Created a backup")
    is_long_running: ClassVar[bool] = True


class SheetTestResult(Struct, frozen=True):
    """What a trial restore has brought back."""

    last_change_ms: int
    order_count: int
    places: list[str]
    """Who has a copy. Empty if nobody does, so that a new backup file was tried instead."""
    problems: list[Message]


class VerifyRecoverySheet(RpcRequest[SheetTestResult], tag="sheet.verify"):
    """Restore the shop into a scratch directory with its recovery sheet, and delete the result."""

    permission = Permission.SECURITY_WRITE
    is_long_running: ClassVar[bool] = True
    recovery_key: str


class HeldBackup(Struct):
    """Another member's backup that this node keeps."""

    member: str
    name: str
    size_bytes: int


class ExportHeldBackup(RpcRequest[HeldBackup], tag="backup.export_held"):
    """Find another member's backup, which the caller then writes to a file with `node.runtime.backups.files`."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Exported a member's backup")
    member: str
    """A name or ID."""


class Acknowledgment(Struct):
    """The empty result of a request that the node has accepted."""


class StopNode(RpcRequest[Acknowledgment], tag="stop"):
    """Ask the node to shut down."""

    permission = Permission.SECURITY_WRITE


class ReloadedSettings(Struct):
    """The result of reloading the settings."""

    needs_restart: list[str]
    """The names of the changed settings that apply only after a restart."""


class ReloadSettings(RpcRequest[ReloadedSettings], tag="config.reload"):
    """Apply the settings from the file that need no restart."""

    permission = Permission.SETTINGS_WRITE


class RestartNode(RpcRequest[Acknowledgment], tag="restart"):
    """Ask the node to restart without closing its port."""

    permission = Permission.SETTINGS_WRITE


# Jobs, features and certificates


class FailedJobView(Struct):
    """A background job whose last attempt failed."""

    id: int
    kind: str
    title: Message
    key: str
    origin: str
    """The name of the member, webhook, feed or company; "" for this node."""
    member: str
    order: str
    cause: Message
    attempts: int
    last_attempt_ms: int
    next_attempt_ms: int | None
    """0 if it is due now; None if it waits for the operator."""
    can_retry: bool


class FailedJobList(Struct):
    """The latest failed jobs of each kind, and the number of all by kind."""

    jobs: list[FailedJobView]
    counts: dict[str, int]


class ChangedJobs(Struct):
    """How many jobs were retried or discarded."""

    count: int


class ListFailedJobs(RpcRequest[FailedJobList], tag="job.list"):
    """List the latest failed jobs of each kind, with their cause and origin."""

    permission = Permission.SETTINGS_READ


class RetryJobs(RpcRequest[ChangedJobs], tag="job.retry"):
    """Have the running node try a failed job again, or all of one kind."""

    permission = Permission.SETTINGS_WRITE
    job: Annotated[str, Argument("ID_OR_KIND")]


class DiscardJobs(RpcRequest[ChangedJobs], tag="job.discard"):
    """Delete a failed job, or all of one kind. The work stays undone."""

    permission = Permission.SECURITY_WRITE  # a job can be the owner's notice of changed credentials
    job: Annotated[str, Argument("ID_OR_KIND")]


class FeatureView(Struct):
    """An optional feature."""

    name: str
    title: Message
    description: Message
    is_enabled: bool
    is_opt_in: bool
    """False if buyers and other members can use it at any time, which switches it on."""
    commands: list[str]
    pages: list[tuple[Message, str]]
    """(label, path) of its admin pages."""


class FeatureList(Struct):
    """All installed features, by name."""

    features: list[FeatureView]


class ListFeatures(RpcRequest[FeatureList], tag="feature.list"):
    """List the optional features and whether they are on."""

    permission = Permission.SETTINGS_READ


class EnableFeature(RpcRequest[FeatureView], tag="feature.enable"):
    """Switch a feature on, which adds its pages to the admin menu."""

    permission = Permission.SETTINGS_WRITE
    name: str


class DisableFeature(RpcRequest[FeatureView], tag="feature.disable"):
    """Switch a feature off. Its data is kept."""

    permission = Permission.SETTINGS_WRITE
    name: str


class RenewCertificate(RpcRequest[CertificateStatus], tag="https.renew"):
    """Request a certificate now if one is needed, or with `force` in any case, and wait for the outcome."""

    permission = Permission.SECURITY_WRITE
    is_long_running: ClassVar[bool] = True
    force: bool = False
