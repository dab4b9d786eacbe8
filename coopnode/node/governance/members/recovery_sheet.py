"""Printable sheet with a member's recovery key.

The page is one self-contained file. It includes instructions because its reader may have lost the machine. The key is
not stored.
"""

from __future__ import annotations

from html import escape

import segno

from coopnode.node.governance.members.rpc_schemas import RecoverySheet

_TEMPLATE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="referrer" content="no-referrer">
<title>Recovery key for {name}</title>
<style>
body {{ font: 12pt/1.5 sans-serif; max-width: 17cm; margin: 1cm auto; color: #000; background: #fff }}
h1 {{ font-size: 18pt }}
dt {{ font-weight: bold }}
dd {{ margin: 0 0 .6em; overflow-wrap: anywhere }}
.key {{ font: bold 15pt/1.6 monospace; border: 2px solid; padding: .4em .6em }}
svg {{ width: 5.5cm; height: 5.5cm }}
code {{ font-size: 10.5pt }}
@media print {{ .screen {{ display: none }} }}
</style>
<p class="screen"><strong>Print this page, then delete the file.</strong></p>
<h1>Recovery key for {name}</h1>
<p class="key">{key}</p>
{code}
<dl>
<dt>Member</dt><dd>{name}<br><code>{member}</code></dd>
<dt>Co-op</dt><dd>{coop}</dd>
<dt>Your address</dt><dd>{own_addresses}</dd>
<dt>Other members' addresses</dt><dd>{addresses}</dd>
<dt>Printed</dt><dd>{date}. Creating a new recovery key invalidates this one.</dd>
</dl>
<h2>Keep this sheet safe</h2>
<p>Anyone who has this sheet can read your backups and take over your membership.
Store it securely, away from the machine.</p>
<h2>If you lose the machine</h2>
<ol>
<li>Install coopnode on another machine, run <code>coopnode run</code> and open the link that it prints.</li>
<li>Choose “Use your recovery sheet”, and enter the key above and another member's address. If none answers, put the
new machine at your own address and enter that, or ask a member for your backup as a file.</li>
<li>Your whole shop comes back from the members who keep its encrypted backup. This sheet stays valid.</li>
</ol>
<p>Without a browser, run <code>coopnode restore --from ADDRESS</code>.
It also takes that file, your backup directory or an S3 URL.</p>
<p>If no backup exists, run
<code>coopnode recover --from INVITATION --member {member} --sheet new.html</code>.</p>
<h2>If your keys may have been copied</h2>
<p>Run <code>coopnode key rotate --recovery</code> on your node, then enter the key above.
This revokes the copied keys.</p>
</html>
"""


_BLANK = "_" * 40


def render_recovery_sheet(sheet: RecoverySheet, date: str) -> str:
    """Render the printable sheet as HTML. Before joining a co-op, what is not known yet is left blank."""
    code = segno.make_qr(sheet.recovery_key, error="q").svg_inline(scale=4, border=4, omitsize=True, light="#fff")
    coop_html = f"{escape(sheet.coop)}<br><code>{escape(sheet.coop_id)}</code>" if sheet.coop else _BLANK
    return _TEMPLATE.format(
        name=escape(sheet.name),
        member=escape(sheet.member),
        key=escape(sheet.recovery_key),
        code=code,
        coop=coop_html,
        own_addresses="<br>".join(map(escape, sheet.own_addresses)) or _BLANK,
        addresses="<br>".join([*map(escape, sheet.addresses), _BLANK]),  # room for one that is learned later
        date=escape(date),
    )
