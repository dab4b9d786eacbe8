"""Manifests: what each feature offers, known without importing its code.

A shop feature or a module (an optional feature) has its manifest in its `__init__.py`, and a package of the node in
`manifest.py`. See docs/development/modules.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from functools import cache
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any, Generic, Literal, NamedTuple, TypeVar

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message

if TYPE_CHECKING:
    from coopnode.common.config import NodeConfig
    from coopnode.common.data_dir import DataDirectory

T = TypeVar("T")
NamesByFile = Mapping[str, Sequence[str]]
"""What each file defines. Files are named relative to the feature's package, as in "price_lists.operations"."""
IndexedField = Literal["operations", "messages", "jobs", "hooks"]
LAST_POSITION = 1_000
_ROOT = Path(__file__).parents[1]
_UNTITLED = Message("-")


class Command(NamedTuple):
    """A top-level command."""

    target: str
    """`file:attribute` of the click command."""
    topic: str
    """Its heading in `coopnode help --all`."""
    summary: str
    """The first paragraph of its docstring. A test checks that they match."""


class MenuEntry(NamedTuple):
    """A link in the admin. A module's is shown while the module is enabled."""

    section: str
    """The key of a section in `admin/navigation.html` or of a group in `admin/settings/groups.html`."""
    label: Message
    path: str
    permission: str
    """Who sees the link. It grants nothing, and is spelled out so that drawing the menu imports no operation."""
    position: int = LAST_POSITION
    """Links are in ascending order within their section."""
    is_for_others_records: bool = False
    """Whether to show it as soon as the module is active, because it leads to what other members have published."""
    is_entry_point: bool = False
    """Whether to show it before the module's first use, until the member switches the module off."""


@dataclass(frozen=True, eq=False, repr=False)
class Manifest:
    """Says which of a package's files to import for an operation, command, path, message, job or hook."""

    package: str
    _: KW_ONLY
    operations: NamesByFile = field(default_factory=dict)
    """Operation names up to the first dot. The file has `OPERATIONS`."""
    commands: Mapping[str, Command] = field(default_factory=dict)
    subcommands: Mapping[str, str] = field(default_factory=dict)
    """`file:attribute` of commands in another feature's group, by full name, such as "stock import"."""
    routes: NamesByFile = field(default_factory=dict)
    """Prefixes of public paths. The file has `create_routes(services: WebServices)`."""
    tunnel_routes: Sequence[str] = ()
    """The files in `routes` with paths that other nodes request through the HTTP tunnel."""
    admin_routes: NamesByFile = field(default_factory=dict)
    """Prefixes of admin paths. The file has `create_routes(admin: AdminAuth)`."""
    menu: Sequence[MenuEntry] = ()
    slots: Mapping[str, str] = field(default_factory=dict)
    """Where its templates show the panels of modules, and to whom; see `shop.site.panels`."""
    public_api: Sequence[str] = ()
    """Files with `ENDPOINTS` for the OpenAPI document."""
    admin_api: Sequence[str] = ()
    """Files with requests that declare an `http` route."""
    messages: NamesByFile = field(default_factory=dict)
    """Kinds of direct messages. The file has `HANDLERS`."""
    maintained_tables: Sequence[str] = ()
    """Tables whose rows need the periodic work of those handlers, even before their first message."""
    jobs: NamesByFile = field(default_factory=dict)
    """Kinds of background jobs. The file has `JOB_KINDS`."""
    tasks: Mapping[str, str] = field(default_factory=dict)
    """`file:attribute` of background loops by name. Each takes the `NodeRuntime`, and restarts if a setting changes."""
    hooks: NamesByFile = field(default_factory=dict)
    """Names of `node.storage.hooks.Hook`s. The file has a function of each name."""
    priority: int = 0
    """Among shop features, and among modules, hooks and panels run by ascending priority, then by name."""
    providers: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """`file:attribute` by kind of `Providers` and name."""

    @property
    def name(self) -> str:
        """The name of the feature's directory."""
        return self.package.rpartition(".")[2]

    @property
    def directory(self) -> Path:
        """Where the feature's templates and migrations are."""
        return _ROOT.parent.joinpath(*self.package.split("."))

    def has_file(self, name: str) -> bool:
        """Return whether the feature has an optional file, such as "filters"."""
        return (self.directory / f"{name}.py").exists()

    def import_file(self, name: str) -> ModuleType:
        """Import one of the feature's files."""
        return import_module(f"{self.package}.{name}")

    def load(self, target: str) -> Any:
        """Import and return `file:attribute`."""
        file, _, attribute = target.partition(":")
        return getattr(self.import_file(file), attribute)


@dataclass(frozen=True, eq=False, repr=False, kw_only=True)
class Module(Manifest):
    """The manifest of an optional feature. `node.storage.module_states` says when it is enabled and active."""

    title: Message = _UNTITLED
    description: Message = _UNTITLED
    is_opt_in: bool = False
    """Whether its public paths exist only while it is enabled, so that only the operator can bring it into use."""
    entry_routes: Sequence[str] = ()
    """The files in `routes` that are exempt from that, because they require the operator's invitation."""
    is_on_by_default: bool = False
    """Whether it counts as enabled until the operator switches it off."""
    api_paths: Sequence[str] = ()
    """Prefixes outside `/api/` that programs call, and that therefore get neither error pages nor translations."""
    parameter_prefix: str = ""
    """How its policy parameters begin. A vote on one enables it. `parameters.py` has `get_label` and `check_value`."""
    requires: Sequence[str] = ()
    """The other modules that it imports. Without one of them, it counts as not installed."""
    optional_imports: Sequence[str] = ()
    """Further modules, which it imports only after checking that they are installed."""
    collections: Sequence[str] = ()
    """Catalog collections. It is active as soon as any member publishes a record in one."""
    policy_prefixes: tuple[bytes, ...] = ()
    """How the keys of its records in the node's `policy` collection begin. Recovering one from peers enables it."""
    order_fields: Sequence[str] = ()
    """Fields of an order's requests, quote or payment method that enable it; `buyer:name` does so on one side only."""
    order_texts: Sequence[Message] = ()
    """What it writes in order events by itself. These are translated by exact match, and not resent after a restore."""
    is_configured: Callable[[NodeConfig, DataDirectory], bool] = lambda _config, _data_dir: False
    """Whether settings or files outside the database call for it, which enables it when the node starts."""
    panels: Sequence[str] = ()
    """The slots of other pages that it fills while it is active; see `shop.site.panels`."""
    entry_panels: Sequence[str] = ()
    """The slots that it always fills, with the links and fields through which it is first used."""

    @property
    def has_switch(self) -> bool:
        """Whether it is on the Features page. An untitled one is not: it is never active, but its menu shows."""
        return self.title is not _UNTITLED


class Providers(Generic[T]):
    """Implementations of one kind, of which the caller chooses one by name, whether or not its module is active."""

    def __init__(self, kind: str) -> None:
        self._kind = kind

    def list_names(self) -> list[str]:
        """Return the names of the installed providers, importing none."""
        return [name for manifest in list_manifests() for name in manifest.providers.get(self._kind, ())]

    def find(self, name: str) -> T | None:
        """Import and return a provider, or None if none of that name is installed."""
        for manifest in list_manifests():
            if target := manifest.providers.get(self._kind, {}).get(name):
                provider: T = manifest.load(target)
                return provider
        return None

    def require(self, name: str) -> T:
        """Import and return a provider. Raises NodeError if none of that name is installed."""
        if (provider := self.find(name)) is None:
            raise NodeError("This installation has no module for '{name}'. Reinstall coopnode.", name=name)
        return provider


def list_shop_features() -> list[Manifest]:
    """Return the manifests of the shop's features, in order of priority."""
    return [manifest for manifest in list_manifests() if manifest.package.startswith("coopnode.shop.")]


@cache
def get_modules() -> Mapping[str, Module]:
    """Return the installed modules by name, in order of priority."""
    return {module.name: module for module in _load_modules()}


def iter_manifests(containing: str = "") -> Iterator[Manifest]:
    """Yield the manifests of the node, the shop, the demo and the modules, importing each only when it is reached.

    Skips those whose source lacks the text *containing*. Searching a file is several times faster than importing it.
    """
    for name in _find_packages(_ROOT / "node", "manifest.py", containing):
        yield import_module(f"coopnode.node.{name}.manifest").MANIFEST
    yield from _load_shop_features(containing)
    if (_ROOT / "shop").exists():  # which the demo needs
        for name in _find_packages(_ROOT, "manifest.py", containing):
            yield import_module(f"coopnode.{name}.manifest").MANIFEST
    yield from _load_modules(containing) if containing else get_modules().values()


def _load_shop_features(containing: str) -> list[Manifest]:
    names = _find_packages(_ROOT / "shop", "__init__.py", containing)
    manifests: list[Manifest] = [import_module(f"coopnode.shop.{name}").MANIFEST for name in names]
    return sorted(manifests, key=lambda manifest: (manifest.priority, manifest.name))


def _load_modules(containing: str = "") -> list[Module]:
    names = _find_packages(_ROOT / "modules", "__init__.py", containing)
    modules = filter(None, map(_find_module, names))
    return sorted(modules, key=lambda module: (module.priority, module.name))


def _find_module(name: str) -> Module | None:
    """Return a module's manifest, or None if it is missing or anything that it requires is."""
    if not (_ROOT / "modules" / name / "__init__.py").exists():
        return None
    module: Module = import_module(f"coopnode.modules.{name}").MODULE
    return module if all(map(_find_module, module.requires)) else None


def _find_packages(parent: Path, file: str, containing: str) -> Iterator[str]:
    for directory in sorted(parent.iterdir(), key=str) if parent.exists() else ():
        path = directory / file
        if path.exists() and (not containing or containing.encode() in path.read_bytes()):
            yield directory.name


@cache
def list_manifests() -> Sequence[Manifest]:
    """Return all manifests, in the order of `iter_manifests`."""
    return tuple(iter_manifests())


@cache
def get_index(kind: IndexedField) -> Mapping[str, Sequence[tuple[Manifest, str]]]:
    """Return the (manifest, file) pairs for each name that the manifests list under *kind*."""
    index: dict[str, list[tuple[Manifest, str]]] = {}
    for manifest in list_manifests():
        for file, names in getattr(manifest, kind).items():
            for name in names:
                index.setdefault(name, []).append((manifest, file))
    return index


def find_owner(definition: object) -> Module | None:
    """Return the module that defines a class or function, or None for one of the node or the shop."""
    return get_modules().get(definition.__module__.removeprefix("coopnode.modules.").partition(".")[0])


def find_parameter_owner(name: str) -> Module | None:
    """Return the module that interprets a policy parameter, or None."""
    modules = (module for module in get_modules().values() if module.parameter_prefix)
    return next((module for module in modules if name.startswith(module.parameter_prefix)), None)
