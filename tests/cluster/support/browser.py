"""A headless Chromium for tests, driven through chromedriver (the W3C WebDriver protocol)."""

import base64
import contextlib
import http.client
import json
import os
import re
import shutil
import signal

import cluster
from cluster import wait_until

TAB, ENTER, ESCAPE, UP = "\ue004", "\ue007", "\ue00c", "\ue013"
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server",
         "--hide-scrollbars", "--disable-lcd-text",
         "--remote-debugging-pipe"]  # with it the browser ends when its driver does

# The browser decodes its own screenshot, and tells the brightness of each line of a rectangle.
BRIGHTNESS = """
const [png, box] = arguments, image = new Image();
image.src = `data:image/png;base64,${png}`;
return image.decode().then(() => {
  const context = new OffscreenCanvas(image.width, image.height).getContext("2d", { willReadFrequently: true });
  context.drawImage(image, 0, 0);
  return Array.from({ length: box.height }, (_, line) => {
    const { data } = context.getImageData(box.x, box.y + line, box.width, 1);
    return data.reduce((sum, value, i) => sum + (i % 4 < 3 ? value : 0), 0) / (0.75 * data.length);
  });
});
"""


def need_browser():
    if not (shutil.which("chromium") and shutil.which("chromedriver")):
        cluster.skip("chromium or chromium-driver is not installed")


class Browser:
    """A context. Its files are in `directory`."""

    def __init__(self, directory):
        self.directory = directory
        self.driver = cluster.Process("chromedriver", directory, ["--port=0"], program=shutil.which("chromedriver"))
        self.port, self.session = None, ""

    def __enter__(self):
        self.driver.launch()
        self.port = int(wait_until("chromedriver listens", lambda: re.search(
            r"successfully on port (\d+)", self.driver.log()), 60).group(1))
        flags = [*FLAGS, f"--user-data-dir={self.directory}/chromium", *(["--no-sandbox"] if os.geteuid() == 0 else [])]
        self.session = "/" + self.command("", {"capabilities": {"alwaysMatch": {
            "goog:chromeOptions": {"binary": shutil.which("chromium"), "args": flags},
            "goog:loggingPrefs": {"browser": "ALL"}}}})["sessionId"]
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.driver.child.pid, signal.SIGKILL)  # its own group, with the browser
        self.driver.wait()

    def command(self, path, body=None):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=180)) as connection:
            connection.request("GET" if body is None else "POST", f"/session{self.session}{path}",
                               None if body is None else json.dumps(body))
            response = connection.getresponse()
            value = json.load(response)["value"]
        assert response.status == 200, f"{path}: {value['message']}"
        return value

    def devtools(self, name, **parameters):
        return self.command("/goog/cdp/execute", {"cmd": name, "params": parameters})

    def emulate(self, width, height, scheme):
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
                      mobile=False)
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def open(self, url):
        self.command("/url", {"url": url})

    def run(self, script, *arguments):
        return self.command("/execute/sync", {"script": script, "args": list(arguments)})

    def texts(self, selector):
        return self.run("return [...document.querySelectorAll(arguments[0])].map((e) => e.innerText)", selector)

    def wait_text(self, selector, pattern):
        wait_until(f"{selector} has /{pattern}/", lambda: re.search(pattern, "\n".join(self.texts(selector))),
                   60, poll_s=0.2)

    def box(self, selector):
        """Of the first such element, in whole pixels of the window."""
        box = self.run("return document.querySelector(arguments[0]).getBoundingClientRect().toJSON()", selector)
        return {name: round(box[name]) for name in ("x", "y", "width", "height")}

    def cut(self, selector):
        """The beginnings of the texts of such elements that are too narrow for their content."""
        return self.run("""return [...document.querySelectorAll(arguments[0])]
            .filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.innerText.slice(0, 80))""", selector)

    def press(self, keys):
        actions = [{"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]
        self.command("/actions", {"actions": [{"type": "key", "id": "keyboard", "actions": actions}]})

    def drag(self, start, end):
        """From (x, y) to (x, y) with the mouse."""
        move = [{"type": "pointerMove", "x": x, "y": y} for x, y in (start, end)]
        actions = [move[0], {"type": "pointerDown", "button": 0}, move[1], {"type": "pointerUp", "button": 0}]
        self.command("/actions", {"actions": [{"type": "pointer", "id": "mouse", "actions": actions}]})

    def screenshot(self):
        return base64.b64decode(self.command("/screenshot"))

    def brightness(self, box):
        """From 0 to 255, of each line of the box in a screenshot."""
        return self.run(BRIGHTNESS, self.devtools("Page.captureScreenshot", optimizeForSpeed=True)["data"], box)

    def complaints(self):
        """Errors and warnings in the browser's console since the last call."""
        return [entry["message"] for entry in self.command("/se/log", {"type": "browser"})
                if entry["level"] in ("SEVERE", "WARNING")]
