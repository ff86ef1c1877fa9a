"""Headless Chromium, driven as a person would: by the labels on the page."""

import contextlib
import http.server
import os
import shutil
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from selenium.common import StaleElementReferenceException
from selenium.webdriver import ActionChains, Chrome, ChromeOptions, ChromeService, Keys
from selenium.webdriver.remote.webelement import WebElement
from selenium.webdriver.support.wait import WebDriverWait

from console_client import LONG, ROOT

PATIENCE_SECONDS = 600 if LONG else 60
FLAGS = [
    "--headless",
    "--no-sandbox",  # Chromium has none for root, as which CI runs.
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-extensions",
    "--no-proxy-server",
    # Nothing but loopback resolves. `console.test` stands for a server on another machine, and so do the websites.
    "--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
]
FIND_CONTROL = """
const [label, row] = arguments;
const root = document.querySelector(':popover-open, dialog[open]') ?? document;
return [...root.querySelectorAll('a, button, summary, input')].find((control) =>
  (control.ariaLabel ?? control.textContent.trim()) === label && control.checkVisibility() &&
  (!row || control.closest('tr, .notice, section, nav')?.textContent.includes(row)));
"""


def installed(program: str) -> str:
    """Its path. Without one, Selenium would try to download a browser."""
    path = shutil.which(program)
    assert path, f"{program} is missing (Debian's packages chromium and chromium-driver)"
    return path


class Browser(Chrome):
    """A browser for the console at `address`. Leaving its `with` fails if a script or the CSP complained."""

    def __init__(self, address: str, *flags: str) -> None:
        options = ChromeOptions()
        options.binary_location = installed("chromium")
        options.arguments.extend([*FLAGS, *flags])
        options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
        options.add_experimental_option("prefs", {"credentials_enable_service": False})
        # Not UTC, so that a time that is not converted shows.
        super().__init__(options, ChromeService(installed("chromedriver"), env={**os.environ, "TZ": "Asia/Kolkata"}))
        self.origin = f"http://{address}"
        self.set_script_timeout(PATIENCE_SECONDS)
        self.resize(1280, 800)

    def __exit__(self, failure: object, *_: object) -> None:
        try:
            errors = self.errors()
            assert not (failure or errors), f"{self.current_url}\n{self.text()}\n{errors}"
        finally:
            self.quit()

    def errors(self) -> list[str]:
        """What was logged since the last call, apart from the statuses of replies."""
        return [entry["message"] for entry in self.get_log("browser") if entry["source"] != "network"]

    def resize(self, width: int, height: int) -> None:
        size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)

    def until(self, holds: Callable[[], Any], what: str = "") -> Any:
        return WebDriverWait(self, PATIENCE_SECONDS, 0.03).until(lambda _: holds(), what)

    def open(self, page: str) -> None:
        self.get(f"{self.origin}/ui/{page}")

    def find(self, selector: str) -> WebElement:
        return self.until(lambda: self.find_element("css selector", selector), selector)

    def text(self) -> str:
        return self.execute_script("return document.body?.innerText ?? ''")

    def sees(self, text: str) -> None:
        self.until(lambda: text in self.text(), text)

    def settle(self) -> None:
        self.until(
            lambda: self.execute_script("return document.readyState == 'complete' && !document.querySelector('.busy')")
        )

    def press(self, label: str, row: str = "") -> None:
        """Clicks the control with this label, in the row or notice that has the text `row`."""

        def click(_: Chrome) -> bool:
            control = self.execute_script(FIND_CONTROL, label, row)
            return bool(control) and control.click() is None

        # A refresh may replace the control between finding and clicking it.
        WebDriverWait(self, PATIENCE_SECONDS, 0.03, [StaleElementReferenceException]).until(click, label)
        self.settle()

    def fill(self, name: str, value: str) -> None:
        field = self.find(f"[name='{name}']:not([type=hidden], button)")
        self.execute_script("arguments[0].value = arguments[1]", field, value)

    def sign_in(self, keys: tuple[str, str] = ROOT) -> None:
        """Fills in the form that is shown."""
        self.fill("access-key", keys[0])
        self.fill("secret-key", keys[1])
        self.press("Sign in")
        self.sees("Sign out")
        self.settle()

    def downloaded(self, folder: Path, start: Callable[[], None]) -> Path:
        """The file that `start` makes the browser save."""
        folder.mkdir()
        self.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(folder)})
        start()
        return self.until(lambda: next((file for file in folder.glob("[!.]*") if file.suffix != ".crdownload"), None))


class Keyboard(Browser):
    """A browser without a mouse: it reaches each control by Tab, and types."""

    def type(self, *keys: str) -> None:
        ActionChains(self, duration=0).send_keys(*keys).perform()

    def reach(self, control: WebElement) -> None:
        """Presses Tab until the control has the focus, however many stops are before it."""
        script = """
        const [control] = arguments;
        document.onkeydown = (event) => !(event.key == 'Tab' && document.activeElement == control);
        return document.activeElement == control;
        """
        for _ in range(30):
            if self.execute_script(script, control):
                self.execute_script("document.onkeydown = null")
                return
            self.type(Keys.TAB * 8)
        raise AssertionError(f"Tab does not reach {control.get_attribute('outerHTML')}")

    def press(self, label: str, row: str = "") -> None:
        def hit(_: Chrome) -> bool:
            control = self.execute_script(FIND_CONTROL, label, row)
            if control:
                self.reach(control)
                self.type(Keys.SPACE if control.get_attribute("type") == "checkbox" else Keys.ENTER)
            return bool(control)

        WebDriverWait(self, PATIENCE_SECONDS, 0.03, [StaleElementReferenceException]).until(hit, label)
        self.settle()

    def fill(self, name: str, value: str) -> None:
        """Tab selects a field's text, so this replaces it. In a list, typing chooses."""
        scope = ":popover-open " if self.find_elements("css selector", ":popover-open") else ""
        self.reach(self.find(f"{scope}[name='{name}']:not([type=hidden], button)"))
        self.type(value)


@contextlib.contextmanager
def other_origin(page: str) -> Iterator[str]:
    """Serves one page on a loopback port of its own, and yields its origin."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(page.encode())

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()
