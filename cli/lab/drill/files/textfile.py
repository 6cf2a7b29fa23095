"""The lines of a file that a person has saved: with or without a byte order mark, in UTF-8 or UTF-16, with any
line ends. Bytes that are not UTF-8 come back as surrogates, so that the caller can ignore them in comments."""

import codecs
import re

from cluster import Failure

FILE_BYTES_MAX = 1 << 20
LINE_MAX = 16384
# The mark of UTF-32 begins with that of UTF-16.
MARKS = ((codecs.BOM_UTF32_LE, "utf-32"), (codecs.BOM_UTF32_BE, "utf-32"),
         (codecs.BOM_UTF16_LE, "utf-16"), (codecs.BOM_UTF16_BE, "utf-16"))
NOT_UTF8 = re.compile("[\udc80-\udcff]")
CONTROL = re.compile("[\x00-\x08\x0a-\x1f\x7f-\x9f\udc80-\udcff]")


class BadFile(Failure):
    """A file says something senseless; the text names file and line. What it quotes cannot steer a terminal."""

    def __init__(self, text: str) -> None:
        super().__init__(CONTROL.sub(lambda found: f"\\x{ord(found.group()) & 0xff:02x}", text))


def wide_encoding(data: bytes) -> str:
    """Empty for UTF-8 and code pages. Without a mark, the first letter tells: it has one zero byte."""
    for mark, encoding in MARKS:
        if data.startswith(mark):
            return encoding
    if len(data) >= 2 and (data[0] == 0) != (data[1] == 0):
        return "utf-16-be" if data[0] == 0 else "utf-16-le"
    return ""


def decode(path: str, data: bytes) -> str:
    encoding = wide_encoding(data)
    try:
        text = data.decode(encoding) if encoding else data.decode("utf-8-sig", "surrogateescape")
    except UnicodeDecodeError:
        raise BadFile(f"{path}: begins like {encoding[:6].upper()}, but is damaged or not a text file: "
                      "save it as UTF-8") from None
    if "\0" in text:
        raise BadFile(f"{path}: is not a text file, since it has a NUL byte: save it as plain text in UTF-8")
    return text


def lines(path: str) -> list[str]:
    try:
        with open(path, "rb") as f:
            data = f.read(FILE_BYTES_MAX + 1)
    except OSError as e:
        raise BadFile(f"{path}: cannot be read: {e.strerror or e}") from None
    if len(data) > FILE_BYTES_MAX:
        raise BadFile(f"{path}: is too large: such a file has at most {FILE_BYTES_MAX >> 20} MiB; is it the right one?")
    found = re.split("\r\n|\r|\n", decode(path, data))
    for number, line in enumerate(found, 1):
        if len(line) > LINE_MAX:
            raise BadFile(f"{path}:{number}: the line is too long: it has {len(line):,} characters, and may have "
                          f"at most {LINE_MAX:,}")
    return found
