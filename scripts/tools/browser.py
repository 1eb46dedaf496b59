#!/usr/bin/env python3
"""Drives a page in a headless Chromium over the DevTools protocol. Python scripts import Browser. Shell scripts run

  browser.py PROGRAM URL

and write commands to its standard input. The reply to each is one line: "ok", or what went wrong.

  go FRAGMENT                           open a view, such as #/nodes
  wait PATTERN                          until the page's text matches the regular expression, for 60 s at most
  shot FILE WIDTH light|dark [HEIGHT]   save a picture of the page, or of its top
  errors                                the console has had none
"""
import base64
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

FLAGS = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--remote-debugging-pipe",
         "--no-first-run", "--no-proxy-server", "--disable-background-networking", "--disable-component-update",
         "--disable-sync", "--disable-lcd-text", "--font-render-hinting=none"]
TIMEOUT_S = 60


class BrowserError(Exception):
    pass


class Browser:
    def __init__(self, program: str, url: str) -> None:
        # Chromium reads descriptor 3 and writes descriptor 4.
        self._process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1', "sh", program, *FLAGS, "about:blank"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._received = b""
        self._calls = 0
        self._errors: list[str] = []
        self._session: dict[str, str] = {}
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self._session = self.call("Target.attachToTarget", targetId=target, flatten=True)
        for domain in ("Runtime", "Log", "Page"):
            self.call(domain + ".enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.resize(1200)
        self.open(url)

    def close(self) -> None:
        self._process.terminate()
        self._process.communicate()

    def _receive(self) -> Any:
        assert self._process.stdout
        while b"\0" not in self._received:
            more = os.read(self._process.stdout.fileno(), 1 << 16)
            if not more:
                raise BrowserError("the browser has exited")
            self._received += more
        message, self._received = self._received.split(b"\0", 1)
        return json.loads(message)

    def _note_error(self, event: str, details: Any) -> None:
        if event == "Runtime.exceptionThrown":
            self._errors.append(details["exceptionDetails"].get("exception", {}).get("description", "an exception"))
        elif event == "Runtime.consoleAPICalled" and details["type"] == "error":
            self._errors.append(str(details["args"]))
        elif event == "Log.entryAdded" and details["entry"]["level"] == "error":
            self._errors.append(details["entry"]["text"])

    def call(self, method: str, **parameters: Any) -> Any:
        assert self._process.stdin
        self._calls += 1
        request = {"id": self._calls, "method": method, "params": parameters, **self._session}
        self._process.stdin.write(json.dumps(request).encode() + b"\0")
        self._process.stdin.flush()
        while (reply := self._receive()).get("id") != self._calls:
            self._note_error(reply.get("method"), reply.get("params"))
        if "error" in reply:
            raise BrowserError(f"{method}: {reply['error']['message']}")
        return reply["result"]

    def value(self, expression: str) -> Any:
        reply = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in reply:
            raise BrowserError(f"{expression}: {reply['result'].get('description')}")
        return reply["result"].get("value")

    def text(self) -> str:
        return str(self.value("document.body?.innerText ?? ''"))

    def wait(self, pattern: str) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while not re.search(pattern, text := self.text()):
            if time.monotonic() > deadline:
                raise BrowserError(f"the page never showed {pattern!r}, but {text!r}")
            time.sleep(0.05)

    def until(self, expression: str) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while not self.value(f"Boolean({expression})"):
            if time.monotonic() > deadline:
                raise BrowserError(f"{expression} never held; the page shows {self.text()!r}")
            time.sleep(0.02)

    def open(self, url: str) -> None:
        self.call("Page.navigate", url=url)
        self.until("document.querySelector('h1')")

    def go(self, fragment: str) -> None:
        self.value(f"""new Promise(done => {{
            const before = location.hash;
            addEventListener('hashchange', () => done(), {{once: true}});
            location.hash = {json.dumps(fragment)};
            if (location.hash === before) done();
        }})""")
        self.until("document.querySelector('h1')")

    def press(self, key: str) -> None:
        code, text = {"Tab": (9, ""), "Enter": (13, "\r")}[key]
        self.call("Input.dispatchKeyEvent", type="keyDown", key=key, windowsVirtualKeyCode=code, text=text)
        self.call("Input.dispatchKeyEvent", type="keyUp", key=key, windowsVirtualKeyCode=code)

    def resize(self, width: int, height: int = 500) -> None:
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def use_scheme(self, scheme: str) -> None:
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def shot(self, path: Path, width: int, scheme: str, height: int = 0) -> None:
        self.use_scheme(scheme)
        self.resize(width)
        whole = self.value("document.documentElement.scrollHeight")
        self.resize(width, whole)
        clip = {"x": 0, "y": 0, "width": width, "height": min(height or whole, whole), "scale": 1}
        path.write_bytes(base64.b64decode(self.call("Page.captureScreenshot", clip=clip)["data"]))

    def take_errors(self) -> list[str]:
        """Returns the console's errors since the last call."""
        self.value("1")
        errors, self._errors = self._errors, []
        return errors


def obey(browser: Browser, line: str) -> None:
    match line.split():
        case ["go", fragment]:
            browser.go(fragment)
        case ["wait", *words]:
            browser.wait(" ".join(words))
        case ["shot", path, width, scheme, *height]:
            browser.shot(Path(path), int(width), scheme, *map(int, height))
        case ["errors"]:
            if errors := browser.take_errors():
                raise BrowserError("; ".join(errors))
        case _:
            raise BrowserError(f"no such command: {line}")


def main() -> None:
    browser = Browser(*sys.argv[1:])
    try:
        for line in sys.stdin:
            try:
                obey(browser, line)
                print("ok", flush=True)
            except BrowserError as error:
                print(str(error).replace("\n", " "), flush=True)
    finally:
        browser.close()


if __name__ == "__main__":
    main()
