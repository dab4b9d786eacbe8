"""Use the import grid without a node or a browser."""

from __future__ import annotations

from coopnode.common.data_dir import DataDirectory
from coopnode.shop.imports.grid.editor import GridEditor
from coopnode.shop.imports.grid.targets import GridTarget
from coopnode.shop.imports.grid.views import GridView, build_view


class GridSession:
    """An uploaded file. Each correction is made by a new editor, as after a restart."""

    def __init__(self, data_dir: DataDirectory, target: GridTarget, content: bytes) -> None:
        self._data_dir = data_dir
        self._target = target
        editor = GridEditor(data_dir, target.name)
        file = editor.prepare_upload("upload")
        file.write_bytes(content)
        self.draft = editor.start(target, file)

    def correct(self, form: dict[str, str]) -> GridView:
        """Submit a form, and return what the page shows first."""
        editor = GridEditor(self._data_dir, self._target.name)
        self.draft = editor.correct(self._target, {"file": self.draft.version, **form})
        view = build_view(editor, self._target, self.draft, is_quick=True)
        assert view is not None
        return view
