"""Where `ops/dev setup` has put what it doesn't install into the system."""

import os
import pathlib
import pwd


def places(path: str) -> list[pathlib.Path]:
    """Where `path` may be, below each cache. Bazel's tests have no HOME: the user's entry says it then."""
    homes = [os.environ.get("HOME"), pwd.getpwuid(os.getuid()).pw_dir]
    caches = [os.environ.get("XDG_CACHE_HOME"), *(f"{home}/.cache" for home in homes if home)]
    return [pathlib.Path(cache) / path for cache in dict.fromkeys(caches) if cache]


def find(path: str) -> pathlib.Path:
    """FileNotFoundError, with what to do, if it is in no cache."""
    for place in places(path):
        if place.exists():
            return place
    raise FileNotFoundError(f"run ops/dev setup test: there is none of {', '.join(map(str, places(path)))}")
