"""Keep an uploaded file and its corrections on disk until it is imported, discarded or replaced by the next."""

from __future__ import annotations

import shutil
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path

import msgspec
from msgspec.structs import replace

from coopnode.common.data_dir import DataDirectory, fsync_path, write_durably
from coopnode.common.errors import InvalidInputError, TranslatableError
from coopnode.shop.imports.grid import commands
from coopnode.shop.imports.grid.corrections import CorrectedTable, apply_recipe
from coopnode.shop.imports.grid.recipes import Recipe, RecipeBook, has_heading
from coopnode.shop.imports.grid.targets import GridTarget, Proposal
from coopnode.shop.imports.table_sources import TableSource


class Draft(msgspec.Struct, frozen=True):
    """An upload that has not been imported yet."""

    file: Path
    table: CorrectedTable | None
    """None if the file is not a table."""
    version: str
    """Changes with each upload and correction, so that nobody imports what they have not seen."""
    is_familiar: bool = False
    """A recipe was saved for these headings."""

    @property
    def needs_review(self) -> bool:
        """Whether to show the grid first. Saved corrections count, since an unrelated file may have these headings."""
        if (table := self.table) is None:
            return False
        is_known = self.is_familiar or (table.recipe.uses_format and not table.source.count_hidden())
        return not is_known or table.recipe.has_corrections or not all(table.source.list_sheets().values())


class GridEditor:
    """The draft of one target. Methods block, and the caller must not run two at a time."""

    def __init__(self, data_dir: DataDirectory, target_name: str) -> None:
        self._saved_recipes = data_dir.columns
        self._directory = data_dir.path / "import" / target_name
        self._upload_dir = self._directory / "file"
        self._recipe_file = self._directory / "recipe.json"
        self._source: TableSource | None = None
        """Kept open, because extracting a workbook takes seconds."""
        self.version = ""

    def discard(self) -> None:
        """Delete the draft, if there is one."""
        self._source = None
        self.version = ""
        shutil.rmtree(self._directory, ignore_errors=True)

    def prepare_upload(self, name: str) -> Path:
        """Discard the draft, and return where to write the next file, whose name comes from the client."""
        self.discard()
        self._upload_dir.mkdir(mode=0o700, parents=True)
        base_name = "".join(filter(str.isprintable, Path(name.replace("\\", "/")).name))
        return self._upload_dir / (base_name[-60:].lstrip(".") or "table.csv")

    def start(self, target: GridTarget, file: Path) -> Draft:
        """Make an uploaded file the draft, with the saved or a proposed recipe. Raises TranslatableError."""
        fsync_path(file)
        recipes = self._load_recipes(target)
        try:
            self._source = target.open(file, recipes)
            if self._source is None:
                return self._save(target, Recipe())
            saved = recipes.find(self._source.columns) or Recipe()
            shape = Recipe(
                sheet=saved.sheet if saved.sheet in self._source.list_sheets() else "",
                delimiter=saved.delimiter if saved.delimiter == self._source.get_delimiter() else "",
                second_table=saved.second_table,
                unhidden=saved.unhidden,
            )
            if self._source.parsed_header.height == 2:
                shape = replace(shape, header_row=self._source.header_row, header_height=2)
            return self._save(target, self._find_recipe(target, shape))
        except TranslatableError:
            self.discard()
            raise

    def load(self, target: GridTarget) -> Draft | None:
        """Return the draft, unless there is none or it can no longer be read."""
        try:
            encoded = self._recipe_file.read_bytes()
            recipe = msgspec.json.decode(encoded, type=Recipe)
            (file,) = self._upload_dir.iterdir()
            self.version = sha256(b"%d %b" % (file.stat().st_mtime_ns, encoded)).hexdigest()[:24]
            recipes = self._load_recipes(target)
            if recipe.fields and self._source is None:
                self._source = target.open(file, recipes)
            if self._source is None:
                return Draft(file, None, self.version)
            table = apply_recipe(self._source, recipe)
        except (OSError, ValueError, msgspec.DecodeError, TranslatableError):
            return None
        is_familiar = recipes.find(table.columns) is not None and any(map(has_heading, table.columns))
        return Draft(file, table, self.version, is_familiar)

    def correct(self, target: GridTarget, form: Mapping[str, str]) -> Draft:
        """Apply and save what a form of the grid changes. Raises TranslatableError."""
        draft = self._require(target)
        if form.get("file") != draft.version:
            raise InvalidInputError("The file or its corrections have changed. Check them and try again.")
        if (table := draft.table) is None:
            return draft
        shape = commands.change_shape(table, form)
        recipe = self._find_recipe(target, shape) if shape else commands.change_recipe(table, target, form)
        return self._save(target, recipe)

    def _find_recipe(self, target: GridTarget, choices: Recipe) -> Recipe:
        """Complete a choice of shape and settings with fields and steps."""
        assert self._source is not None
        table = apply_recipe(self._source, choices)
        recipe = self._load_recipes(target).find(table.columns)
        if recipe is None or recipe.second_table != choices.second_table:
            recipe = propose_fields(target, table).recipe
        return replace(
            choices,
            fields={**dict.fromkeys(table.columns, ""), **recipe.fields},
            settings={**recipe.settings, **choices.settings},
            steps=recipe.steps,
            shared_skus=recipe.shared_skus,
            uses_format=recipe.uses_format and not choices.second_table,
            target=recipe.target,
        )

    def _load_recipes(self, target: GridTarget) -> RecipeBook:
        return RecipeBook.load(self._saved_recipes, target.name)

    def _save(self, target: GridTarget, recipe: Recipe) -> Draft:
        write_durably(self._recipe_file, msgspec.json.encode(recipe))
        return self._require(target)

    def _require(self, target: GridTarget) -> Draft:
        if (draft := self.load(target)) is None:
            raise InvalidInputError("Please upload the file again.")
        return draft


def propose_fields(target: GridTarget, table: CorrectedTable) -> Proposal:
    """Return the target's proposal for the uncorrected table, or for the first of several side by side."""
    if width := table.recipe.second_table:
        header = replace(table.parsed_header, names=table.header[:width], columns=table.columns[:width])
        return target.propose(table.source.replace_header(header))
    return target.propose(table.source)
