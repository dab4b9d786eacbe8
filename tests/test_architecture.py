"""Architecture rules that the import contracts in setup.cfg cannot express."""

from __future__ import annotations

import ast
import graphlib
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import permutations
from pathlib import Path

import grimp
import pytest

from coopnode.common.features import get_index, get_modules
from tests.tools.dependencies import read_requirements

ROOT = Path(__file__).resolve().parents[1]

PROTOCOL_IMPORTS = {
    "coopnode",
    "cryptography",
    "msgpack",
    "msgspec",
    "nacl",
    "__future__",
    "base64",
    "binascii",
    "bisect",
    "contextlib",
    "collections",
    "decimal",
    "dataclasses",
    "enum",
    "fractions",
    "functools",
    "hashlib",
    "heapq",
    "hmac",
    "itertools",
    "json",
    "math",
    "re",
    "struct",
    "typing",
    "zlib",
}
IMPURE_BUILTINS = {"open", "print", "input", "exec", "eval", "__import__", "breakpoint", "id", "hash"}
OPTIONAL_OR_INDIRECT_LIBRARIES = {
    "minio",
    "urllib3",
    "acme",
    "josepy",
    "async_upnp_client",
    "markupsafe",
    "ortools",
    "psycopg",
    "requests",
    "stripe",
    "yarl",
}
QUICK_TEST_LIBRARIES = {"aiosmtpd", "hypothesis", "markupsafe", "multidict", "pytest", "yarl"}
"""The `test` extra, and libraries that the runtime dependencies bring along."""
IMPORT_NAMES = {
    "google-i18n-address": "i18naddress",
    "pynacl": "nacl",
    "python-stdnum": "stdnum",
    "pillow": "PIL",
    "opening-hours-py": "opening_hours",
    "markdown-it-py": "markdown_it",
    "mt-940": "mt940",
    "zxing-cpp": "zxingcpp",
}
SQL = re.compile(
    r"\b(SELECT\s.+\sFROM|INSERT\s+(OR\s+\w+\s+)?INTO|UPDATE\s+\w+\s+SET|DELETE\s+FROM|CREATE\s+(TABLE|INDEX))\b", re.S
)
SQL_FILE = re.compile(r"/(storage|postgres)/|/(shop|modules)/.*/tables[./]")
UNNAMED_COLUMNS = re.compile(
    r"\b(SELECT|RETURNING)\s(.*(,|\)|\*/|DISTINCT))?\s*(\w+\.)?\*\s*(,|FROM\b|$)"
    r"|\bINTO\s+\w+\s+(VALUES|SELECT|WITH)\b",
    re.DOTALL | re.IGNORECASE,
)
CLOCK_CALL = re.compile(r"\b(date|datetime)\.(now|utcnow|today)$")


@dataclass(frozen=True)
class SourceModule:
    """What a source file imports, calls and contains, with line numbers."""

    path: str
    docstring: str
    imports: list[tuple[int, str]]
    """Top-level package names. A relative import appears as "."."""
    calls: list[tuple[int, str]]
    strings: list[tuple[int, str]]
    packed_code: list[tuple[int, str]]

    def is_in(self, package: str) -> bool:
        return self.path.startswith(f"coopnode/{package}/")


def parse_module(path: Path) -> SourceModule:
    tree = ast.parse(path.read_text("utf-8"))
    module = SourceModule(path.relative_to(ROOT).as_posix(), ast.get_docstring(tree) or "", [], [], [], [])
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            module.imports.extend((node.lineno, alias.name.partition(".")[0]) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            module.imports.append((node.lineno, "." if node.level else (node.module or "").partition(".")[0]))
        elif isinstance(node, ast.Call):
            module.calls.append((node.lineno, ast.unparse(node.func)))
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            module.strings.append((node.lineno, node.value))
        elif isinstance(node, ast.Assign | ast.IfExp) and is_packed(node):
            module.packed_code.append((node.lineno, ast.unparse(node)))
        elif isinstance(node, ast.JoinedStr):
            parts = (str(part.value) if isinstance(part, ast.Constant) else "_" for part in node.values)
            module.strings.append((node.lineno, "".join(parts)))
    return module


def is_packed(node: ast.Assign | ast.IfExp) -> bool:
    """Return whether this is `a, b = x, y` other than a swap, or a conditional expression that contains another."""
    match node:
        case ast.Assign(targets=[ast.Tuple(targets), *_], value=ast.Tuple(values)):
            is_swap = sorted(map(ast.unparse, targets)) == sorted(map(ast.unparse, values))
            return not is_swap and not any(isinstance(target, ast.Starred) for target in targets)
        case ast.IfExp():
            return any(isinstance(inner, ast.IfExp) and inner is not node for inner in ast.walk(node))
    return False


@pytest.fixture(scope="module")
def modules() -> list[SourceModule]:
    return [parse_module(path) for path in sorted((ROOT / "coopnode").rglob("*.py"))]


def find_violations(modules: Iterator[SourceModule], field: str, is_forbidden: Callable[[str], object]) -> list[str]:
    return [
        f"{module.path}:{line}: {text[:60]}"
        for module in modules
        for line, text in getattr(module, field)
        if is_forbidden(text)
    ]


def test_protocol_imports_only_pure_modules(modules: list[SourceModule]) -> None:
    protocol = (module for module in modules if module.is_in("protocol"))
    assert find_violations(protocol, "imports", lambda name: name not in PROTOCOL_IMPORTS) == []


def test_protocol_calls_no_impure_builtins(modules: list[SourceModule]) -> None:
    protocol = (module for module in modules if module.is_in("protocol"))
    assert find_violations(protocol, "calls", lambda name: name in IMPURE_BUILTINS) == []


def test_imports_are_absolute_and_libraries_are_declared(modules: list[SourceModule]) -> None:
    declared = {IMPORT_NAMES.get(name, name.replace("-", "_")) for name in read_requirements()}
    allowed = {"coopnode", *sys.stdlib_module_names, *declared, *OPTIONAL_OR_INDIRECT_LIBRARIES}
    assert find_violations(iter(modules), "imports", lambda name: name not in allowed) == []


def test_sql_is_only_in_storage(modules: list[SourceModule]) -> None:
    others = (module for module in modules if not SQL_FILE.search(module.path))
    assert find_violations(others, "strings", SQL.search) == []


@pytest.mark.parametrize(
    "sql",
    [
        "SELECT * FROM orders",
        "SELECT /* cached */ * FROM orders",
        "select rowid,\n orders.* from orders",
        "DELETE FROM orders RETURNING *",
        "INSERT OR IGNORE INTO orders\n VALUES (?)",
        "INSERT INTO orders SELECT thread FROM offers",
    ],
)
def test_unnamed_columns_are_recognized(sql: str) -> None:
    assert UNNAMED_COLUMNS.search(sql)


def test_sql_names_its_columns(modules: list[SourceModule]) -> None:
    """Otherwise no migration could add one."""
    storage = (module for module in modules if SQL_FILE.search(module.path))
    assert find_violations(storage, "strings", UNNAMED_COLUMNS.search) == []
    assert [path for path in ROOT.glob("coopnode/**/*.sql") if UNNAMED_COLUMNS.search(path.read_text("utf-8"))] == []


def test_sql_does_not_replace_rows(modules: list[SourceModule]) -> None:
    """That would reset the columns of a later version. The change log may, because it has all of them."""
    others = (module for module in modules if module.path != "coopnode/node/storage/change_log.py")
    assert find_violations(others, "strings", re.compile(r"(?i)\bREPLACE\s+INTO\b").search) == [], "use Table._save"


def test_node_has_no_sql_about_the_shops_tables(modules: list[SourceModule]) -> None:
    source = "".join((ROOT / module.path).read_text("utf-8") for module in modules if module.is_in("shop"))
    tables = set(re.findall(r'(?:INTO |(?:StoredIn|_upsert|build_insert)\(\s*")(\w+)', source)) - {"meta"}
    assert {"orders", "delivery_bookings", "stock_reservations"} <= tables
    use = re.compile(rf"\b(FROM|JOIN|INTO|UPDATE)\s+({'|'.join(tables)})\b")
    assert find_violations((module for module in modules if module.is_in("node")), "strings", use.search) == []


def test_module_tables_write_through_their_base_class(modules: list[SourceModule]) -> None:
    tables = (module for module in modules if module.path.endswith("/tables.py"))
    assert find_violations(tables, "calls", lambda name: name.startswith("self._db.")) == [], "it enables the module"


def test_forms_are_read_within_limits(modules: list[SourceModule]) -> None:
    unbounded = {"request.post", "request.multipart", "request.json", "request.text"}
    assert find_violations(iter(modules), "calls", unbounded.__contains__) == [], "use web.request_bodies"


def test_only_the_cli_prints(modules: list[SourceModule]) -> None:
    others = (module for module in modules if not re.search(r"/cli[/.]", module.path))
    assert find_violations(others, "calls", lambda name: name in ("print", "click.echo", "sys.stdout.write")) == []


def test_time_comes_from_the_environment(modules: list[SourceModule]) -> None:
    assert find_violations(iter(modules), "calls", CLOCK_CALL.search) == []


def test_one_idea_per_line(modules: list[SourceModule]) -> None:
    assert find_violations(iter(modules), "packed_code", bool) == []


def test_every_module_has_a_docstring(modules: list[SourceModule]) -> None:
    assert [module.path for module in modules if not module.docstring] == []


def test_no_import_cycles() -> None:
    """Imports inside functions and imports for type annotations count too."""
    graph = grimp.build_graph("coopnode", cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    graphlib.TopologicalSorter(imports).prepare()  # Raises CycleError, which lists the cycle.


def test_modules_import_only_what_they_require() -> None:
    """The layers contract in setup.cfg keeps the node and the shop from importing any of them."""

    def list_required(name: str) -> set[str]:
        return {name}.union(*map(list_required, get_modules()[name].requires))

    graph = grimp.build_graph("coopnode", cache_dir=None)
    assert [
        (importer.name, imported.name)
        for importer, imported in permutations(get_modules().values(), 2)
        if imported.name not in {*list_required(importer.name), *importer.optional_imports}
        and graph.direct_import_exists(importer=importer.package, imported=imported.package, as_packages=True)
    ] == []


def test_shop_logic_imports_no_page_or_command() -> None:
    front_end = re.compile(
        r"coopnode\.(shop\.\w+\.(admin|api|cli|pages|\w+_page)|shop\.site\.(rendering|static_files)|node\.cli)\b"
    )
    graph = grimp.build_graph("coopnode", cache_dir=None)
    assert [
        (importer, imported)
        for importer in graph.find_descendants("coopnode.shop")
        for imported in graph.find_modules_directly_imported_by(importer)
        if front_end.match(imported) and not front_end.match(importer)
    ] == []


def test_modules_use_the_same_file_names() -> None:
    for name, module in get_modules().items():
        services = [target.partition(":")[0] for target in module.providers.get("service", {}).values()]
        for files, allowed in (
            (module.messages, {"handlers"}),
            (services, {"service"}),
            (module.jobs, {"jobs", "service"}),
        ):
            assert {file.rpartition(".")[2] for file in files} <= allowed, name
        assert (ROOT / "tests/modules" / name).is_dir()


def test_modules_without_a_switch_never_need_to_be_active() -> None:
    for name, module in get_modules().items():
        hooks = set().union(*module.hooks.values()) - {"list_destinations"}  # which calls every installed module
        needs = (hooks, module.panels, module.messages, module.is_opt_in, "service" in module.providers)
        assert module.has_switch or not any(needs), name


def test_manifests_list_exactly_the_implemented_hooks() -> None:
    sources = {path: path.read_text("utf-8") for path in (ROOT / "coopnode").rglob("*.py")}
    declared = re.findall(r"@Hook\ndef (\w+)", "".join(sources.values()))
    assert len(declared) == len(set(declared))
    assert set(declared) == get_index("hooks").keys()
    assert {(path, name) for path, text in sources.items() for name in re.findall(r"\.implement\ndef (\w+)", text)} == {
        (manifest.directory / f"{file.replace('.', '/')}.py", name)
        for name, files in get_index("hooks").items()
        for manifest, file in files
    }


def test_every_panel_has_a_template_and_a_slot() -> None:
    templates = "".join(path.read_text("utf-8") for path in (ROOT / "coopnode").rglob("*.html"))
    for name, module in get_modules().items():
        slots = {*module.panels, *module.entry_panels}
        assert slots == {path.stem for path in module.directory.glob(f"templates/panels/{name}/*.html")}
        assert slots <= set(re.findall(r'panels\("(\w+)"', templates))


def test_architecture_picture_shows_every_package() -> None:
    picture = (
        (ROOT / "docs/concepts/architecture.md").read_text("utf-8").partition("## Inside a node")[2].split("```")[1]
    )
    assert set(re.findall(r"(\w+)/", picture)) | {"demo"} == {
        path.parent.name for path in ROOT.glob("coopnode/*/__init__.py")
    }


@pytest.fixture(scope="module")
def suite_imports() -> grimp.ImportGraph:
    """What the tests and benchmarks import. A test file counts as importing the conftest.py of its directories."""
    graph = grimp.build_graph("tests", "benchmarks", "coopnode", include_external_packages=True, cache_dir=None)
    for conftest in graph.find_matching_modules("tests.**.conftest"):
        for module in filter(is_test_file, graph.find_descendants(conftest.removesuffix(".conftest"))):
            graph.add_import(importer=module, imported=conftest)
    for module in graph.find_descendants("coopnode"):  # its own imports have other rules
        for imported in graph.find_modules_directly_imported_by(module):
            graph.remove_import(importer=module, imported=imported)
    return graph


def is_test_file(module: str) -> bool:
    return module.rpartition(".")[2].startswith("test_")


def test_nothing_imports_a_test_file(suite_imports: grimp.ImportGraph) -> None:
    files = list(filter(is_test_file, suite_imports.find_descendants("tests")))
    assert len(files) == len(list(ROOT.glob("tests/**/test_*.py")))
    assert [file for file in files if suite_imports.find_modules_that_directly_import(file)] == []


@pytest.mark.parametrize(
    ("part", "later_parts"),
    [
        ("protocol", "node|shop|modules|demo"),
        ("common", "node|shop|modules|demo"),
        ("node", "shop|modules|demo"),
        ("shop", "modules|demo"),
    ],
)
def test_tests_import_no_later_part(suite_imports: grimp.ImportGraph, part: str, later_parts: str) -> None:
    reached = suite_imports.find_descendants(f"tests.{part}")
    reached |= suite_imports.find_upstream_modules(f"tests.{part}", as_package=True)
    reached.discard("tests.support.postgres")  # loads the hub's engine only for a test's PostgreSQL variant
    assert [
        (importer, imported)
        for importer in sorted(reached)
        for imported in suite_imports.find_modules_directly_imported_by(importer)
        if re.match(rf"(coopnode|tests)\.({later_parts})\b", imported)
    ] == []


def test_quick_tests_cover_every_part_and_need_only_the_test_extra(suite_imports: grimp.ImportGraph) -> None:
    available = {"coopnode", "tests", "benchmarks", *sys.stdlib_module_names, *QUICK_TEST_LIBRARIES}
    available |= {IMPORT_NAMES.get(name, name.replace("-", "_")) for name in read_requirements()}
    files = [
        ".".join(path.relative_to(ROOT).with_suffix("").parts)
        for path in ROOT.glob("tests/**/test_*.py")
        if re.search(r"pytest\.mark\.quick", path.read_text("utf-8"))
    ]
    assert {file.split(".")[1] for file in files} >= {"protocol", "common", "node", "shop", "modules", "e2e"}
    assert [
        (file, imported)
        for file in files
        for imported in suite_imports.find_upstream_modules(file)
        if imported.partition(".")[0] not in available
    ] == []


SKIPPING_TESTS = """
import pytest

def test_runs():
    pass

def test_needs_more():
    pytest.skip("no browser here")

@pytest.mark.skip(reason="shared: not there")
def test_needs_shared():
    pass

@pytest.mark.skip(reason="kernel: no namespaces for you")
def test_needs_rights():
    pass

@pytest.mark.xfail(strict=True)
def test_known():
    assert False
"""


@pytest.mark.parametrize(
    ("required", "summary"),
    [("0", "1 passed, 3 skipped, 1 xfailed"), ("1", "1 failed, 1 passed, 2 skipped, 1 xfailed")],
)
def test_require_all_turns_skips_into_failures(tmp_path: Path, required: str, summary: str) -> None:
    directory = tmp_path / "main" / "tests"
    directory.mkdir(parents=True)
    shutil.copy(ROOT / "tests" / "conftest.py", directory)
    (directory / "test_skips.py").write_text(SKIPPING_TESTS, "utf-8")
    (directory / "pytest.ini").write_text("[pytest]\nasyncio_default_fixture_loop_scope = function\n", "utf-8")
    result = subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "-p",
            "no:cacheprovider",
            "-p",
            "no:xdist",
            "-p",
            "no:schemathesis",
            str(directory),
        ],
        env={**os.environ, "REQUIRE_ALL": required},
        capture_output=True,
        text=True,
        check=False,
    )
    assert summary in result.stdout.splitlines()[-1]
    assert ("no browser here" in result.stdout) is (required == "1")


def test_no_generic_dataclass_is_both_frozen_and_slotted() -> None:
    """Calling `Name[T](...)` on one raises TypeError before Python 3.11.9, and Debian 12 has 3.11.2."""
    pattern = re.compile(r"@dataclass\((?=.*frozen=True)(?=.*slots=True).*\nclass (\w+)\(.*Generic\[")
    assert pattern.search("@dataclass(frozen=True, slots=True)\nclass Name(Generic[T]):")
    assert [
        name for path in (ROOT / "coopnode").rglob("*.py") for name in pattern.findall(path.read_text("utf-8"))
    ] == []
