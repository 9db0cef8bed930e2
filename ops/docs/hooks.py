"""MkDocs hooks for `ops/dev docs`.

The pages are written in GitHub's Markdown, whose lists, fences and anchors Python-Markdown reads differently, so
cmark-gfm renders them. A page that is not in the navigation, a dead link and a dead anchor are warnings, which fail
the strict build.
"""

import collections
import html
import logging
import os
import pathlib
import re
from typing import Any, Iterator

import cmarkgfm
from mkdocs.structure.files import File, Files
from mkdocs.structure.nav import Navigation
from mkdocs.structure.pages import Page
from mkdocs.structure.toc import get_toc

ROOT = pathlib.Path(__file__).absolute().parents[2]
# The site's directory for files outside docs.
SOURCE = "source/"
LOG = logging.getLogger("mkdocs.plugins.holdfast")


def nav_paths(entry: Any) -> Iterator[str]:
    if isinstance(entry, str):
        yield entry
        return
    for child in entry.values() if isinstance(entry, dict) else entry:
        yield from nav_paths(child)


def on_files(files: Files, config: Any) -> Files:
    """Adds the navigation's pages outside docs, and the .proto files as text that a browser displays."""
    sources = {path: ROOT / path.removeprefix(SOURCE) for path in nav_paths(config.nav) if path.startswith(SOURCE)}
    sources.update({f"{SOURCE}proto/{path.name}.txt": path for path in ROOT.glob("proto/*.proto")})
    # The theme loads jQuery by this name, which Debian's package does not provide.
    sources["js/jquery-3.6.0.min.js"] = pathlib.Path("/usr/share/javascript/jquery/jquery.min.js")
    for path, source in sources.items():
        file = File(path, config.docs_dir, config.site_dir, config.use_directory_urls)
        file.abs_src_path = str(source)
        files.append(file)
    return files


def on_nav(nav: Navigation, files: Files, **_: Any) -> Navigation:
    listed = {page.file.src_uri for page in nav.pages}
    for file in files.documentation_pages():
        if file.src_uri not in listed:
            LOG.warning("docs/%s is not in the navigation: add it to mkdocs.yml", file.src_uri)
    return nav


def on_page_markdown(_markdown: str, **_: Any) -> str:
    """Leaves nothing for Python-Markdown to render."""
    return ""


def add_anchors(content: str, page: Page) -> str:
    """Gives each heading the anchor that it has on GitHub, and the page its table of contents."""
    seen: collections.Counter[str] = collections.Counter()
    contents: list[dict[str, Any]] = []

    def heading(match: re.Match[str]) -> str:
        level, name = int(match[1]), re.sub(r"<[^>]*>", "", match[2])
        slug = re.sub(r"[^\w\- ]", "", html.unescape(name).lower()).replace(" ", "-")
        anchor = f"{slug}-{seen[slug]}" if seen[slug] else slug
        seen[slug] += 1
        siblings = contents
        while siblings and siblings[-1]["level"] < level:
            siblings = siblings[-1]["children"]
        siblings.append({"level": level, "id": anchor, "name": name, "children": []})
        return f'<h{level} id="{anchor}">{match[2]}</h{level}>'

    content = re.sub(r"<h([1-6])>(.*?)</h\1>", heading, content)
    page.toc = get_toc(contents)
    return content


def on_page_content(_content: str, page: Page, **_: Any) -> str:
    text = pathlib.Path(page.file.abs_src_path).read_text(encoding="utf-8")
    allow_html = cmarkgfm.Options.CMARK_OPT_UNSAFE  # The reference has <br> in tables.
    return add_anchors(cmarkgfm.markdown_to_html_with_extensions(text, allow_html, ["table"]), page)


def resolve_links(page: Page, by_source: dict[str, File]) -> str:
    """Returns the page's content, with relative links turned from paths in the repository into URLs of the site."""
    file = page.file

    def link(match: re.Match[str]) -> str:
        path, mark, anchor = match[2].partition("#")
        target = by_source.get(os.path.normpath(pathlib.Path(file.abs_src_path).parent / path)) if path else file
        if target is None or (anchor and target.page and f' id="{anchor}"' not in (target.page.content or "")):
            LOG.warning("%s links to %s, which is not in the site", os.path.relpath(file.abs_src_path, ROOT), match[2])
            return match[0]
        return f'{match[1]}="{target.url_relative_to(file)}{mark}{anchor}"'

    return re.sub(r'(<a href|<img src)="([^":]*)"', link, page.content or "")


def on_env(env: Any, files: Files, **_: Any) -> Any:
    """Runs after all pages are rendered, when their anchors are known."""
    by_source = {file.abs_src_path: file for file in files}
    for file in files:
        if file.page:
            file.page.content = resolve_links(file.page, by_source)
    return env
