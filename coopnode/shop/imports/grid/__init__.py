"""An editable grid for any uploaded table, after OpenRefine.

The file is never changed. A `recipes.Recipe` says how to read it, `corrections.CorrectedTable` applies that while the
rows stream by, and a `targets.GridTarget` turns them into products or bank transactions, or says why it cannot.
`editor.GridEditor` keeps an upload with its recipe, `commands` change the recipe, and `views` show the result.
"""
