"""`kubectl hotupgrade dashboard`, open in Chromium."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from playwright.sync_api import Page, expect, sync_playwright

from tests.functional.kubectl.plugin import PLUGIN
from tests.third_party import chromium

expect.set_options(timeout=chromium.TIMEOUT_MS)


@contextmanager
def web_page(*options: str) -> Iterator[Page]:
    command = (PLUGIN, "dashboard", *options)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            with sync_playwright() as playwright:
                browser = playwright.chromium.launch(**chromium.launch_options())
                page = browser.new_page()
                page.set_default_timeout(chromium.TIMEOUT_MS)
                page.goto(server.stdout.readline().strip())
                yield page
                browser.close()
        finally:
            server.terminate()
    assert server.returncode == 0
