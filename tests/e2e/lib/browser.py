"""Pages as people see them: headless Chromium, by browser.js. It looks up no names, so it stays on this machine.

    with Browser() as browser:
        page = browser.open("http://127.0.0.1:7080/", width=360)
        page.wait("document.title !== ''")
"""

import contextlib
import json
import pathlib
import shutil
import subprocess
import tempfile
import typing

import cases
import npm

SCRIPT = pathlib.Path(__file__).absolute().parent / "browser.js"
END_SECONDS = 20


class Page:
    """An open page. `code` is an expression in JavaScript."""

    def __init__(self, browser: "Browser", number: int) -> None:
        self._browser = browser
        self._number = number

    def _ask(self, verb: str, **question: object) -> typing.Any:
        return self._browser.ask(verb, number=self._number, **question)

    def eval(self, code: str) -> typing.Any:
        return self._ask("eval", code=code)

    def wait(self, code: str) -> None:
        """Until it is true."""
        self._ask("wait", code=code)

    def text(self) -> str:
        """All that can be read, in one line."""
        return " ".join(str(self.eval("document.body.innerText")).split())

    def press(self, key: str) -> None:
        self._ask("press", key=key)

    def reload(self) -> None:
        self._ask("reload")

    def dark(self, dark: bool) -> None:
        """Whether the reader's system is dark."""
        self._ask("dark", **{"is": dark})

    def requests(self) -> list[str]:
        """The address of each."""
        return self._ask("seen")["requests"]

    def problems(self) -> list[str]:
        """Errors in its scripts, and what its own security policy stopped."""
        return self._ask("seen")["problems"]

    def check(self) -> list[str]:
        """What axe-core finds wrong for people who see or hear it otherwise."""
        return self._ask("check")

    def picture(self, path: pathlib.Path, height: int = 0) -> None:
        """The top `height` pixels of the page; 0 means all of it."""
        self._ask("picture", path=str(path), height=height)

    def close(self) -> None:
        self._ask("close")


class Browser:
    def __init__(self) -> None:
        chromium = shutil.which("chromium-headless-shell")
        if chromium is None:
            raise FileNotFoundError("there is no chromium: run ops/dev setup test")
        self._home = tempfile.mkdtemp(prefix="holdfast-browser-", dir="/tmp")
        self._process = subprocess.Popen(["node", str(SCRIPT), chromium], env={**npm.environment(), "HOME": self._home},
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def ask(self, verb: str, **question: object) -> typing.Any:
        assert self._process.stdin is not None and self._process.stdout is not None
        self._process.stdin.write(json.dumps({"verb": verb, **question}) + "\n")
        self._process.stdin.flush()
        line = self._process.stdout.readline()
        if not line:
            raise cases.CaseFailed("the browser has ended")
        answer = json.loads(line)
        if "error" in answer:
            raise cases.CaseFailed(f"{verb} {question}: {answer['error']}")
        return answer["value"]

    def open(self, url: str, width: int = 1280, **options: object) -> Page:
        """`options` are those of playwright's newContext(), and `at`: the time that the page's clock shows."""
        number = self.ask("open", url=url, viewport={"width": width, "height": 800}, **options)
        return Page(self, number)

    def __enter__(self) -> "Browser":
        return self

    def __exit__(self, *_: object) -> None:
        assert self._process.stdin is not None
        with contextlib.suppress(OSError):
            self._process.stdin.close()
        try:
            self._process.wait(END_SECONDS)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        shutil.rmtree(self._home, ignore_errors=True)
