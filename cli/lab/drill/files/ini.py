"""Files in the style of the project's configuration, with the line of everything, for good errors.

    [kind name...]      a section; names are lower-case words
    key = value         # and ; begin a comment at the start of a line or after a space
    key = "a #value"    quotes around a whole value are not a part of it
"""

import re

from . import textfile
from .textfile import BadFile

SECTION = re.compile(r"\[([^\]]*)\]$")
COMMENT = re.compile(r"(^|\s)[#;].*$")
QUOTED = re.compile(r"""("[^"]*"|'[^']*'|\u201c[^\u201d]*\u201d|\u2018[^\u2019]*\u2019)(\s+[#;].*)?""")
SHOWN_MAX = 200     # characters of a line or value in an error


class Section:
    def __init__(self, path, line, words):
        self.path, self.line = path, line
        self.kind, self.names = words[0], words[1:]
        self.values = {}    # key: (value, line), in the order of the file
        self.written = {}   # key: the value with its quotes

    def __str__(self):
        return " ".join([self.kind, *self.names])

    def bad(self, text, key=None):
        """The error to raise about this section or about one of its keys."""
        line = self.values[key][1] if key in self.values else self.line
        return BadFile(f"{self.path}:{line}: {text}")

    def get(self, key, parse=str, default=None, as_written=False):
        """The value, parsed; parse may raise ValueError with a sentence. A key that the section does
        not have is an error unless there is a default. as_written: parse gets the quotes, too."""
        if key not in self.values:
            if default is None:
                raise self.bad(f"[{self}] lacks {key} = ...")
            return default
        try:
            return parse(self.written[key] if as_written else self.values[key][0])
        except ValueError as e:
            raise self.bad(f"{key} = {shown(self.values[key][0])}: {e}", key) from None

    def only(self, *keys):
        """All keys must be among these."""
        for key in self.values:
            if key not in keys:
                raise self.bad(f"[{self}] has no key {key}; there are {', '.join(keys)}", key)


def shown(text: str) -> str:
    return text if len(text) <= SHOWN_MAX else text[:SHOWN_MAX] + "..."


def without_comment(line: str) -> str:
    """A # or ; in a quoted value begins no comment."""
    key, equals, value = line.partition("=")
    quoted = QUOTED.fullmatch(value.strip())
    if quoted and not COMMENT.search(key):
        return f"{key}{equals}{quoted.group(1)}".strip()
    return COMMENT.sub("", line).strip()


def parse(path):
    """The sections of a file, in order; at least one."""
    sections = []
    for number, text in enumerate(textfile.lines(path), 1):
        text = without_comment(text)
        if textfile.NOT_UTF8.search(text):
            raise BadFile(f"{path}:{number}: this line is not UTF-8, but in a code page such as Windows-1252: "
                          f"save the file as UTF-8: {shown(text)}")
        if not text:
            continue
        header = SECTION.match(text)
        if header:
            if not header.group(1).split():
                raise BadFile(f"{path}:{number}: a section without a name")
            sections.append(Section(path, number, header.group(1).split()))
            continue
        key, equals, value = (part.strip() for part in text.partition("="))
        if not equals or not key:
            raise BadFile(f"{path}:{number}: neither [section] nor key = value: {shown(text)}")
        if not sections:
            raise BadFile(f"{path}:{number}: {key} stands before the first [section]")
        if key in sections[-1].values:
            first = sections[-1].values[key][1]
            raise BadFile(f"{path}:{number}: {key} stands in line {first} already")
        sections[-1].values[key] = (value[1:-1] if QUOTED.fullmatch(value) else value, number)
        sections[-1].written[key] = value
    if not sections:
        raise BadFile(f"{path}: is empty, or has only comments: a drill begins with [drill], a real cluster's file "
                      "with [cluster], and a topology has [site NAME], [router NAME] and [link ROUTER ROUTER]")
    return sections
