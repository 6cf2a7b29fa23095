"""Headless Chromium, driven through chromedriver's WebDriver protocol."""

import base64
import json
import os
import shutil
import signal
import subprocess

from lab.monitoring.watching import expect, request
from cluster import wait_for

DRIVER_PORT = 9515
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--no-proxy-server", "--hide-scrollbars",
         "--disable-dev-shm-usage"]


class Browser:
    def __init__(self, directory):
        self.directory, self.session, self.driver = directory, "", None

    def __enter__(self):
        self.driver = subprocess.Popen(["chromedriver", f"--port={DRIVER_PORT}"], stdout=subprocess.DEVNULL,
                                       stderr=subprocess.DEVNULL, start_new_session=True)
        try:
            wait_for("chromedriver", lambda: request("127.0.0.1", "/status", port=DRIVER_PORT)[0] == 200)
            flags = FLAGS + [f"--user-data-dir={self.directory}/chromium"] + ["--no-sandbox"] * (os.geteuid() == 0)
            self.session = "/" + self.call("", capabilities={"alwaysMatch": {
                "goog:chromeOptions": {"binary": shutil.which("chromium"), "args": flags},
                "goog:loggingPrefs": {"browser": "SEVERE"}}})["sessionId"]
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        os.killpg(self.driver.pid, signal.SIGKILL)
        self.driver.wait()

    def call(self, path, **body):
        status, text = request("127.0.0.1", f"/session{self.session}{path}", "POST", json.dumps(body), port=DRIVER_PORT)
        expect(status == 200, f"chromedriver, {path}: {text[:500]}")
        return json.loads(text)["value"]

    def open(self, url):
        self.call("/url", url=url)

    def value(self, expression):
        return self.call("/execute/sync", script=f"return {expression}", args=[])

    def texts(self, selector):
        return self.value(f"[...document.querySelectorAll({json.dumps(selector)})].map(e => e.textContent)")

    def click(self, selector):
        element, = self.call("/element", using="css selector", value=selector).values()
        self.call(f"/element/{element}/click")

    def errors(self):
        return [entry["message"] for entry in self.call("/se/log", type="browser")]

    def devtools(self, command, **params):
        return self.call("/goog/cdp/execute", cmd=command, params=params)

    def screen(self, width, height, scheme):
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def screenshot(self, path):
        width, height = self.value("[innerWidth, document.documentElement.scrollHeight]")
        shot = self.devtools("Page.captureScreenshot", captureBeyondViewport=True,
                             clip={"x": 0, "y": 0, "width": width, "height": height, "scale": 1})
        with open(path, "wb") as f:
            f.write(base64.b64decode(shot["data"]))
