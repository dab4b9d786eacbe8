"""The `coopnode demo` command: a local co-op of five shops."""

from __future__ import annotations

import signal
import time
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING

import click

from coopnode.common.safe_text import sanitize_text
from coopnode.node.cli import output
from coopnode.node.cli.context import with_examples

if TYPE_CHECKING:
    from coopnode.demo.steps import DemoScenario


@click.command()
@click.option("--once", is_flag=True, help="Run all checks and exit, with code 0 if they pass.")
@click.option(
    "--dir", "directory", type=click.Path(path_type=Path, file_okay=False), help="Directory for the demo's data."
)
@click.option(
    "--country", type=click.Choice(["CH", "US"], case_sensitive=False), default="CH", help="Where the shops are."
)
@with_examples("coopnode demo", "coopnode demo --country US", "coopnode demo --once")
def demo(directory: Path | None, country: str, *, once: bool) -> None:
    """Run a demo co-op of five shops on this machine.

    Starts five node processes that join by invitation, import stock, search and vote. Without --once they keep running
    until Ctrl-C. An earlier demo is stopped and replaced.
    """
    from coopnode.demo import data_dir
    from coopnode.demo.countries import COUNTRIES
    from coopnode.demo.processes import DemoFailedError
    from coopnode.demo.steps import DemoScenario

    # Shells ignore SIGINT for background jobs, so restore the default handler.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, _raise_interrupt)
    signal.signal(signal.SIGHUP, _raise_interrupt)
    path = directory if directory is not None else data_dir.get_default_demo_dir()
    with data_dir.acquire_demo_dir(path.absolute()):
        scenario = DemoScenario(path.absolute(), COUNTRIES[country])
        try:
            output.print_line(f"Five shops in {scenario.path}:")
            scenario.run()
            if once:
                output.print_line("All checks passed.")
                return
            _wait_for_interrupt(scenario)
        except DemoFailedError as error:
            raise click.ClickException(sanitize_text(str(error))) from error
        finally:
            scenario.stop()


def _wait_for_interrupt(scenario: DemoScenario) -> None:
    """Print the links, then emails and stopped shops, until Ctrl-C."""
    try:
        output.print_line("Emails to buyers are not sent but printed here. Ctrl-C stops all five nodes.")
        scenario.print_new_emails()
        scenario.print_links()
        while True:
            scenario.print_stopped_shops()
            scenario.print_new_emails()
            time.sleep(0.2)
    except KeyboardInterrupt:
        output.print_line("Stopping the five nodes.")


def _raise_interrupt(signum: int, frame: FrameType | None) -> None:
    raise KeyboardInterrupt
