"""Hooks for mkdocs, which let it build docs/ as it is written for a forge.

- The navigation is read from the index, docs/README.md.
- Pages are rendered as CommonMark, with a forge's anchors. The dialect of mkdocs nests lists and code differently.
- The text for the search is written as a script, since a page from file:// may not fetch JSON.

Every warning fails the build.
"""

import dataclasses
import html
import json
import logging
import os
import posixpath
import re
import shutil
from pathlib import Path
from typing import Any

from markdown_it import MarkdownIt
from markdown_it.token import Token

INDEX = "README.md"
KEYWORDS = Path(__file__).with_name("keywords.txt")
LUNR = "/usr/share/javascript/lunr/lunr.js"
PAGE_LINK = re.compile(r"\[([^\]]*)\]\(([\w/-]+\.md)(#[^)]*)?\)")

log = logging.getLogger("mkdocs.hooks")
parser = MarkdownIt("commonmark", {"html": False}).enable("table")


@dataclasses.dataclass
class Section:
    heading: str
    anchor: str
    level: int
    text: str = ""


@dataclasses.dataclass
class Document:
    tokens: list[Token]
    sections: list[Section]


documents: dict[str, Document] = {}     # by their paths below docs/


def plain_text(inline: Token) -> str:
    return "".join(" " if part.type == "softbreak" else part.content for part in inline.children or [])


def parse(path: Path) -> Document:
    text = path.read_text(encoding="utf-8")
    if not text.startswith("# "):
        raise SystemExit(f"{path}: a page begins with its title, as '# Title'")
    tokens = parser.parse(text)
    sections: list[Section] = []
    slugs: list[str] = []
    for i, token in enumerate(tokens):
        if token.type == "heading_open":
            heading = plain_text(tokens[i + 1])
            slug = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
            anchor = f"{slug}-{slugs.count(slug)}" if slug in slugs else slug
            slugs.append(slug)
            token.attrSet("id", anchor)
            sections.append(Section(heading, anchor, int(token.tag[1])))
        elif token.content and tokens[i - 1].type != "heading_open":
            words = plain_text(token) if token.type == "inline" else token.content
            is_item = tokens[i - 1].tag in ("td", "th") or tokens[i - 1].hidden
            sections[-1].text += " ".join(words.split()) + (" · " if is_item else " ")
    return Document(tokens, sections)


def navigation(index: str) -> list[dict[str, Any]]:
    """A part for each heading of the index, and in it a group for each row of a table of topics.
    A page stands where the index last links to it without an anchor."""
    places: dict[str, tuple[str, str]] = {}
    for part, text in re.findall(r"^## (.*?)\n(.*?)(?=^## |\Z)", index, re.M | re.S):
        for line in text.splitlines():
            topic = line.split("|")[1].strip() if line.startswith("|") and "| topic |" in text else ""
            for _, path, anchor in PAGE_LINK.findall(line):
                if path in documents and not (anchor and path in places):
                    places.pop(path, None)
                    places[path] = part, topic
    for path in sorted(documents.keys() - places.keys() - {INDEX}):
        log.warning("%s: no part of the index links to %s", INDEX, path)

    parts: dict[str, list[dict[str, Any]]] = {}
    for path, (part, topic) in places.items():
        entries = parts.setdefault(part, [])
        if topic and not (entries and topic in entries[-1]):
            entries.append({topic: []})
        (entries[-1][topic] if topic else entries).append({documents[path].sections[0].heading: path})
    return [{"Contents": INDEX}, *({part: entries} for part, entries in parts.items())]


def resolve_links(inline: Token, file: Any, files: Any, docs: str) -> None:
    parts = inline.children or []
    for i, part in enumerate(parts):
        key = "src" if part.type == "image" else "href"
        link = str(part.attrGet(key) or "")
        if not link or (key == "href" and "://" in link):
            continue
        name, mark, anchor = link.partition("#")
        path = posixpath.normpath(posixpath.join(posixpath.dirname(file.src_uri), name)) if name else file.src_uri
        if target := files.get_file_from_path(path):
            if anchor and path in documents and all(s.anchor != anchor for s in documents[path].sections):
                log.warning("%s: %s has no heading for #%s", file.src_uri, path, anchor)
            part.attrSet(key, target.url_relative_to(file) + mark + anchor)
        elif key == "src" or not path.startswith("../") or not Path(docs, path).exists():
            log.warning("%s: %s is not in the manual", file.src_uri, link)
        elif source := os.environ.get("SOURCE_URL"):
            part.attrSet(key, f"{source.rstrip('/')}/{path.removeprefix('../')}{mark}{anchor}")
        else:
            end = next(later for later in parts[i:] if later.type == "link_close")
            part.type = end.type = "html_inline"
            end.content = f" (<code>{html.escape(path.removeprefix('../'))}</code> in the source)"


def on_config(config: Any) -> None:
    docs = Path(config.docs_dir)
    documents.clear()
    documents.update({str(path.relative_to(docs)): parse(path) for path in sorted(docs.rglob("*.md"))})
    config.nav = navigation((docs / INDEX).read_text(encoding="utf-8"))


def on_page_markdown(_markdown: str, **_: Any) -> str:
    """Leaves nothing for mkdocs to render."""
    return ""


def on_page_content(_html: str, page: Any, config: Any, files: Any) -> str:
    document = documents[page.file.src_uri]
    for token in document.tokens:
        resolve_links(token, page.file, files, config.docs_dir)
    page.meta["sections"] = [section for section in document.sections if section.level == 2]
    return parser.renderer.render(document.tokens, parser.options, {})


def index_labels(index: str, path: str) -> str:
    """What the index calls a page, and the symptoms for which it sends readers there."""
    labels = []
    for table in index.split("\n\n"):
        for line in table.splitlines():
            found = [label for label, target, _ in PAGE_LINK.findall(line) if target == path]
            labels += found + ([line.split("|")[1]] if found and table.startswith("| what you see |") else [])
    return " ".join(labels)


def read_keywords() -> dict[str, str]:
    lines = [line.partition(": ") for line in KEYWORDS.read_text(encoding="utf-8").splitlines() if not line.startswith("#")]
    keywords = {f"{page}.md": words for page, _, words in lines}
    for path in sorted(keywords.keys() - documents.keys()):
        log.warning("%s: %s is not in the manual", KEYWORDS.name, path)
    return keywords


def on_post_build(config: Any) -> None:
    keywords = read_keywords()
    index = Path(config.docs_dir, INDEX).read_text(encoding="utf-8")
    pages = [{"path": path.removesuffix(".md"), "labels": f"{index_labels(index, path)} {keywords.get(path, '')}",
              "sections": [dataclasses.asdict(section) for section in document.sections]}
             for path, document in documents.items() if path != INDEX]
    Path(config.site_dir, "pages.js").write_text(f"const PAGES = {json.dumps(pages, indent=0)};\n")
    shutil.copyfile(LUNR, Path(config.site_dir, "lunr.js"))
    for sitemap in Path(config.site_dir).glob("sitemap.*"):     # of no use: the site does not know its address
        sitemap.unlink()
