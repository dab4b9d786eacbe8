"""Backups that only the recovery sheet opens, and restoring from them. See protocol/spec/backups.md.

Writing: `records` defines the contents of a log, `writer` and `packs` fill the logs, and `service` runs a `replica`
for each store in `stores` and `own_stores`. `holder` is the other side of a member's store. `files`, `schedule` and
`upgrade` make single copies in the same format.

Reading: `search` finds the holders, `download` fetches verified logs, `reader` rebuilds each branch of the history,
and `restore` puts one in place. `other_copy` adds a branch's orders to a working shop.
"""
