"""Python tests share code only through libraries, which ops/lib/run_python.sh puts on PYTHONPATH."""

import ast
import pathlib
import re
from collections.abc import Callable, Mapping

LIBRARIES = ("ops/lib", "tests/e2e/lib")
MAIN_GUARD = re.compile(r"""^if __name__ == ["']__main__["']""", re.M)


def _is_test(path: str) -> bool:
    return path.startswith("tests/") or path.endswith("_test.py")


def _names(node: ast.Import | ast.ImportFrom | ast.Attribute) -> list[str]:
    """The dotted names that it imports or reads."""
    if isinstance(node, ast.Attribute):
        return [f"{node.value.id}.{node.attr}"] if isinstance(node.value, ast.Name) else []
    prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
    return [prefix + alias.name for alias in node.names]


def check_imports(sources: Mapping[str, str], report: Callable[[str, int, str], object]) -> None:
    """`sources` has the text of every Python file, by path."""
    # A module of the library may run itself as a helper process.
    scripts = {path for path, text in sources.items() if path.endswith("_test.py") or (
        _is_test(path) and not path.startswith(LIBRARIES) and MAIN_GUARD.search(text))}
    libraries = {path.rpartition("/")[0] for path in sources if path.startswith(LIBRARIES)}
    for path in sources:
        if not _is_test(path) and not path.startswith(LIBRARIES):
            continue
        file = pathlib.PurePath(path)
        for twin in sorted({f"{library}/{file.name}" for library in libraries} & sources.keys() - {path}):
            report(path, 1, f"it has the name of {twin}, so one hides the other: rename it")
        for node in ast.walk(ast.parse(sources[path], path)):
            if not isinstance(node, (ast.Import, ast.ImportFrom, ast.Attribute)):
                continue
            if "sys.path" in _names(node):
                report(path, node.lineno, "a test may not use sys.path: move shared code to tests/e2e/lib")
            if isinstance(node, ast.Attribute):
                continue
            # Scripts of other directories are not on the path, so Python itself refuses them.
            found = {f"{folder}/{name.partition('.')[0]}.py" for name in _names(node)
                     for folder in (file.parent, *libraries)}
            for script in sorted(found & scripts):
                report(path, node.lineno, f"{script} is a test script: move what both need to tests/e2e/lib")
