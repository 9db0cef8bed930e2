"""Serves the dashboard with sample data, and opens it in a browser."""

import contextlib
import json
import pathlib
import socket
import subprocess
import tempfile
from collections.abc import Iterator

import browser as browser_module
import harness
import states
from cases import expect_equal, wait_until

SECONDS = 30
SHOWN = "!document.getElementById('figures').hidden"
PLAIN_READER = {"locale": "en-US", "timezoneId": "UTC", "at": states.AT.isoformat()}
DESKTOP, TELEPHONE = 1280, 360


class Server:
    """Hands out the page as a node does, with figures that a test sets."""

    def __init__(self) -> None:
        self.port = harness.free_port()
        self._directory = tempfile.TemporaryDirectory(prefix="holdfast-page-")
        self._file = pathlib.Path(self._directory.name) / "overview.json"
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}/"

    def show(self, state: states.State | None) -> None:
        """None: the node is starting."""
        if state is None:
            self._file.unlink()
            return
        fresh = self._file.with_suffix(".new")
        fresh.write_text(json.dumps(state))
        fresh.rename(self._file)

    def start(self) -> None:
        program = harness.find_binary("tests/e2e/page/page_server")
        self._process = subprocess.Popen([program, str(self.port), str(self._file)])
        wait_until(self._answers, SECONDS, "a server")

    def _answers(self) -> bool:
        with contextlib.suppress(OSError), contextlib.closing(socket.create_connection(
                ("127.0.0.1", self.port), timeout=5)):
            return True
        return False

    def stop(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()

    def __enter__(self) -> "Server":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        self._directory.cleanup()


class Look:
    """What the cases share: one browser, one server."""

    def __init__(self, browser: browser_module.Browser, server: Server, pictures: pathlib.Path | None) -> None:
        self.browser = browser
        self.server = server
        self.pictures = pictures

    @contextlib.contextmanager
    def page(self, state: states.State, width: int = DESKTOP, **options: object) -> Iterator[browser_module.Page]:
        """An open page that shows `state`. It is closed without a problem, and has asked nobody else."""
        self.server.show(state)
        page = self.browser.open(self.server.url, width, **{**PLAIN_READER, **options})
        page.wait(SHOWN)
        yield page
        expect_equal(page.problems(), [], "problems in the page")
        expect_equal([url for url in page.requests() if not url.startswith(self.server.url)], [], "asked elsewhere")
        page.close()
