# SPDX-License-Identifier: Apache-2.0
"""MkDocs' hooks: the navigation from docs/README.md, the search index and the check of links.

The pages are also read on GitHub, so the site renders them as CommonMark, and gives headings the
same anchors. If CAIRN_SOURCE_URL is set, links to other files of the repository lead there."""
import collections
import html
import itertools
import json
import logging
import os
import posixpath
import re
import shutil
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from markdown_it import MarkdownIt

LUNR = Path("/usr/share/javascript/lunr/lunr.min.js")
LINK = re.compile(r"\[([^]]*)\]\(([^)\s]+)\)")
HEADING = re.compile(r"<h([1-6])>(.*?)</h\1>", re.S)
# A table row that starts with an error ID, a state or code, such as a setting or a metric.
NAMED_ROW = re.compile(
    r"<tr>(\s*<td[^>]*>(CAIRN-\d+|[A-Z_]{3,}|<code>[^<]*</code>)</td>.*?)</tr>", re.S)
TABLE_NAME = re.compile(r"\[+(\w+)\]+")  # the heading of a table in the configuration reference
PROSE_CHARS = 80  # in a table's longest cell

log = logging.getLogger("mkdocs.hooks")  # a warning fails the build
entries: list[dict[str, str]] = []


def slugify(heading: str, separator: str = "-") -> str:
    return re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", separator)


def plain(markup: str) -> str:
    spaced = re.sub(r"</t[dh]>", " ", markup)
    return " ".join(html.unescape(re.sub(r"<[^>]*>", "", spaced)).split())


def read_navigation(contents: str) -> list[Any]:
    navigation: list[Any] = [{"Contents": "README.md"}]
    levels = [navigation]
    for line in contents.splitlines():
        if heading := re.fullmatch(r"#(#+) (.*)", line):
            levels[len(heading[1]):] = [[]]
            levels[-2].append({heading[2]: levels[-1]})
        elif line.startswith("- ") and (link := LINK.match(line, 2)):
            levels[-1].append({link[1]: link[2]})
    return navigation


def on_config(config: Any) -> None:
    config["nav"] = read_navigation(Path(config["docs_dir"], "README.md").read_text())
    config["mdx_configs"]["toc"]["slugify"] = slugify
    entries.clear()


def on_page_markdown(markdown: str, page: Any, config: Any, **_: Any) -> str:
    def redirect(link: re.Match[str]) -> str:
        directory = posixpath.dirname(f"docs/{page.file.src_uri}")
        path = posixpath.normpath(posixpath.join(directory, link[2]))
        is_outside = link[2].startswith("../") and not path.startswith("docs/")
        if not is_outside or not Path(config["docs_dir"], "..", urlsplit(path).path).exists():
            return link[0]
        source = os.environ.get("CAIRN_SOURCE_URL")
        return f"[{link[1]}]({source}/{path})" if source else link[1]
    return LINK.sub(redirect, markdown)


def index_section(page: Any, anchor: str, heading: str, body: str) -> str:
    """Adds the section and each of its named rows to the index. Returns it with their anchors."""
    def add(target: str, name: str, text: str) -> None:
        entries.append({"url": f"{page.url}#{target}".rstrip("#"), "page": page.title,
                        "heading": heading, "name": name, "text": plain(text)})

    def add_row(row: re.Match[str]) -> str:
        name, table = plain(row[2]), TABLE_NAME.fullmatch(heading)
        if table:
            name = f"{table[1]}.{name}"
        target = name if table or name.startswith("CAIRN-") else f"{anchor}--{slugify(name)}"
        add(target, name, row[1].split("</td>", 1)[1])
        return f'<tr id="{html.escape(target)}">{row[1]}</tr>'

    add(anchor, "", NAMED_ROW.sub("", body))
    return NAMED_ROW.sub(add_row, body)


def wrap_table(table: re.Match[str]) -> str:
    """On a phone, a table of figures scrolls. A table of prose shows its cells one below the other,
    each with its column's title."""
    titles = [plain(title) for title in re.findall(r"<th\b[^>]*>(.*?)</th>", table[0], re.S)]
    cells = re.findall(r"<td\b[^>]*>(.*?)</td>", table[0], re.S)
    if all(len(plain(cell)) <= PROSE_CHARS for cell in cells):
        return f'<div class="table">{table[0]}</div>'
    labels = itertools.cycle(html.escape(title) for title in titles)
    labelled = re.sub(r"<td\b", lambda _: f'<td data-label="{next(labels)}"', table[0])
    return f'<div class="table prose">{labelled}</div>'


def render(markdown: str) -> str:
    """MkDocs' own dialect differs in nested lists, in code inside them, and in tables."""
    content: str = MarkdownIt("commonmark").enable("table").render(markdown)
    content = re.sub(r'(href="[^":]*)README\.md\b', r"\1index.md", content)
    content = re.sub(r'(href="[^":]*)\.md\b', r"\1.html", content)
    content = re.sub(r"<p>(<img [^>]*>)</p>", r'<p class="figure" tabindex="0">\1</p>', content)
    return re.sub(r"<table>.*?</table>", wrap_table, content, flags=re.S)


def on_page_content(_html: str, page: Any, **_: Any) -> str:
    result, *sections = HEADING.split(render(page.markdown))
    uses: collections.Counter[str] = collections.Counter()
    for level, heading, body in zip(sections[::3], sections[1::3], sections[2::3]):
        slug = slugify(plain(heading))
        anchor = f"{slug}-{uses[slug]}" if uses[slug] else slug
        uses[slug] += 1
        result += f'<h{level} id="{anchor}">{heading}</h{level}>'
        if not page.is_homepage:  # the contents would match every title
            body = index_section(page, anchor if level != "1" else "", plain(heading), body)
        result += body
    return result


def check_links(site: Path) -> None:
    """MkDocs checks only that a linked page exists, and not its anchors."""
    pages = {path: path.read_text() for path in site.rglob("*.html")}
    anchors = {path: set(re.findall(r' id="([^"]*)"', text)) for path, text in pages.items()}
    for path, text in pages.items():
        for link in set(re.findall(r' (?:href|src)="([^"]*)"', text)):
            url = urlsplit(html.unescape(link))
            if url.scheme:
                continue
            target = Path(os.path.normpath(path.parent / url.path)) if url.path else path
            has_anchor = not url.fragment or unquote(url.fragment) in anchors.get(target, ())
            if not target.exists() or not has_anchor:
                log.warning("%s has a broken link to %s", path.relative_to(site), link)


def on_post_build(config: Any) -> None:
    site = Path(config["site_dir"])
    shutil.copyfile(LUNR, site / "lunr.js")
    (site / "search-entries.js").write_text(f"const searchEntries = {json.dumps(entries)};\n")
    check_links(site)
