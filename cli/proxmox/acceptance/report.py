"""The report, which is also what the terminal shows. Each line is written at once."""

import re
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from acceptance.nodes import Failure, Skipped

SECRET = re.compile(r"(@pam!dctest-\w+=)[\w-]+")


class Report:
    def __init__(self, path: Path) -> None:
        self.path = path
        self.counts: Counter[str] = Counter()
        path.write_text("")

    def say(self, line: str) -> None:
        line = "".join(c if c.isprintable() else "?" for c in SECRET.sub(r"\1...", line))
        with self.path.open("a", encoding="utf-8") as file:
            print(line, file=file)
        print(line, flush=True)

    def run(self, name: str, work: Callable[[], str | None]) -> str:
        """Returns passed, skipped or FAILED."""
        began = time.monotonic()
        try:
            verdict, remark = "passed", work()
        except Skipped as e:
            verdict, remark = "skipped", str(e)
        except Failure as e:
            verdict, remark = "FAILED", str(e)
        except (LookupError, TypeError, ValueError) as e:
            verdict, remark = "FAILED", f"an answer is not as expected: {e!r}"
        self.counts[verdict] += 1
        self.say(f"{verdict:8}{name:36}{time.monotonic() - began:4.0f} s  {remark or ''}".rstrip())
        return verdict

    def summary(self) -> str:
        return f"{self.counts['passed']} passed, {self.counts['skipped']} skipped, {self.counts['FAILED']} failed"
