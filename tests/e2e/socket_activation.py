"""A node started by socket activation, so that clients wait instead of being refused while it is down."""

from __future__ import annotations

import socket
import subprocess
import sys

from tests.e2e.shop_process import ShopProcess

ACTIVATION_SCRIPT = """
import os, sys
os.dup2(int(sys.argv[1]), 3)
os.environ |= {"LISTEN_PID": str(os.getpid()), "LISTEN_FDS": "1"}
os.execv(sys.executable, [sys.executable, "-m", "coopnode", *sys.argv[2:]])
"""


class SocketActivatedShop(ShopProcess):
    """A node whose listening socket is owned by its service manager."""

    port: socket.socket

    def launch(self) -> None:
        """Start the node as systemd does, with the listening socket as descriptor 3 and LISTEN_FDS set."""
        fd = self.port.fileno()
        with (self.home / "log.txt").open("ab") as log:
            command = [sys.executable, "-c", ACTIVATION_SCRIPT, str(fd), "--home", str(self.home), "run", "--verbose"]
            self.process = subprocess.Popen(command, stdout=log, stderr=log, pass_fds=(fd,))
