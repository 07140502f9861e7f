"""An mdBook preprocessor that checks links and adapts them to the site.

Pages link by repository path, so that they also work in a source browser. Files outside docs/ become pages if
SUMMARY.md lists them; links to other files become plain paths. A broken link or an unlisted page fails the build.
"""

import json
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
DOCS = ROOT / "docs"
SUMMARY = DOCS / "SUMMARY.md"
FENCED_CODE = r"```[\s\S]*?```"
# Code is matched first, so that brackets inside it are not mistaken for links.
CODE_OR_LINK = re.compile(FENCED_CODE + r"|`[^`]*`|\[(?P<text>[^\[\]]*)\]\((?![a-z]+:)(?P<url>[^)\s]+)\)")


def chapters(items: list[Any]) -> Iterator[dict[str, Any]]:
    for item in items:
        if "Chapter" in item:
            yield item["Chapter"]
            yield from chapters(item["Chapter"]["sub_items"])


def anchors(page: Path) -> set[str]:
    prose = re.sub(FENCED_CODE, "", page.read_text(encoding="utf-8"))
    headings = re.findall(r"^#+ (.+)", prose, re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def site_path(file: Path) -> Path:
    if file == DOCS / "README.md":
        return Path("index.md")
    if file.is_relative_to(DOCS):
        return file.relative_to(DOCS)
    return "repository" / file.relative_to(ROOT).with_suffix(".md")


def rewrite_links(page: Path, content: str, published: set[Path], errors: list[str]) -> str:
    def rewrite(link: re.Match[str]) -> str:
        if not link["url"]:
            return link[0]
        path, separator, anchor = link["url"].partition("#")
        target = (page.parent / path).resolve() if path else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            errors.append(f"{page.relative_to(ROOT)}: broken link {link['url']}")
            return link[0]
        if target == SUMMARY:
            return link["text"]  # The site shows it as the sidebar.
        if target not in published:
            name = f"`{target.relative_to(ROOT)}`"
            return name if link["text"] in name else f"{link['text']} ({name})"
        return f"[{link['text']}]({os.path.relpath(site_path(target), site_path(page).parent)}{separator}{anchor})"

    return CODE_OR_LINK.sub(rewrite, content)


def main() -> None:
    if sys.argv[1:2] == ["supports"]:
        return
    _context, book = json.load(sys.stdin.buffer)
    pages = {(DOCS / chapter["source_path"]).resolve(): chapter for chapter in chapters(book["items"])}
    published = {*pages, *DOCS.glob("images/*")}
    unlisted = set(DOCS.rglob("*.md")) - published - {SUMMARY}
    errors = [f"{page.relative_to(ROOT)}: not listed in SUMMARY.md" for page in sorted(unlisted)]
    for page, chapter in pages.items():
        content = chapter["content"]
        if page.suffix != ".md":
            content = f"# {chapter['name']}\n\n`{page.relative_to(ROOT)}`\n\n```{page.suffix[1:]}\n{content}```\n"
        chapter["content"] = rewrite_links(page, content, published, errors)
        chapter["path"] = str(site_path(page))
    if errors:
        sys.exit("\n".join(errors))
    json.dump(book, sys.stdout)


if __name__ == "__main__":
    main()
