"""Run nginx in a temporary directory with the configuration from examples/proxy."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

LOCALHOST = "127.0.0.1"

_MAIN_CONFIG = """\
daemon off;
{user}
pid {folder}/nginx.pid;
error_log {folder}/log.txt;
events {{}}
http {{
    access_log off;
    client_body_temp_path {folder}/body;
    proxy_temp_path {folder}/proxy;
    fastcgi_temp_path {folder}/fastcgi;
    uwsgi_temp_path {folder}/uwsgi;
    scgi_temp_path {folder}/scgi;
    include {folder}/coopnode.conf;
}}
"""


def prepare_command(folder: Path) -> list[str] | None:
    """Write nginx.conf and return the command that starts nginx, or None if it is not installed.

    The configuration includes `coopnode.conf` from the same directory and logs to `log.txt`.
    """
    program = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
    if program is None:
        return None
    main_config = folder / "nginx.conf"
    main_config.write_text(_MAIN_CONFIG.format(folder=folder, user="user root;" if os.geteuid() == 0 else ""))
    return [program, "-e", str(folder / "log.txt"), "-p", str(folder), "-c", str(main_config)]
