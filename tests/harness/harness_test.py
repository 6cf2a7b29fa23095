#!/usr/bin/env python3
"""The harness, with small suites that tests/suite.cmake registers: skips, the count, little disk, and what stays behind.

usage, as root: harness_test.py"""

import ctypes
import os
import pathlib
import signal
import struct
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parent.parent
NOBODY = 65534

# A daemon, a named network, and a frozen disk on which a writer waits.
MESS = """set -e
mkdir -p $1/disk
cd $1
echo something >server.log
ip netns add harness-$$
/usr/sbin/mkfs.ext4 -q disk.img 8M
mount -o loop disk.img disk
/usr/sbin/fsfreeze -f disk
setsid -f sh -c 'echo x >disk/file; sleep 1000' "$1"
setsid -f sh -c 'trap "" INT TERM; sleep 1000; :' "$1"
touch ../made
"""


def deny_io_uring():
    """As a container's seccomp filter does."""
    rules = ((0x20, 0, 0, 0), (0x15, 0, 1, 425), (0x06, 0, 0, 0x50001), (0x06, 0, 0, 0x7FFF0000))
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    if ctypes.CDLL(None).prctl(22, 2, struct.pack("HP", len(rules), ctypes.addressof(code))) != 0:
        raise OSError("no seccomp filter")


def said(argv, **how):
    done = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=200, **how)
    return done.returncode, done.stdout


class Harness(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.top = pathlib.Path(directory.name)
        self.build = self.top / "build"
        self.lab = self.build / "lab"

    def suite(self, *tests):
        """tests: (name, shell script, more words for dc_test)"""
        lines = ["cmake_minimum_required(VERSION 4.4)", "project(small NONE)", "enable_testing()",
                 f"set(PROJECT_SOURCE_DIR [[{SOURCE}]])", "include(${PROJECT_SOURCE_DIR}/tests/suite.cmake)"]
        for name, script, words in tests:
            (self.top / name).write_text(script)
            lines.append(f"dc_test({name} COMMAND sh {self.top / name} {self.lab / name} DIRECTORY {self.lab / name} {words})")
        (self.top / "CMakeLists.txt").write_text("\n".join(lines))
        code, text = said(["cmake", "-S", self.top, "-B", self.build, "-G", "Ninja", f"-DPython3_EXECUTABLE={sys.executable}"])
        self.assertEqual(code, 0, text)
        return [sys.executable, "-B", HERE / "run.py", self.top / "suite", self.build, "--gigabytes", "100", "--at-once", "4"]

    def small_disk(self, directory, megabytes):
        directory.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}000000", "small", directory], check=True)
        self.addCleanup(subprocess.run, ["umount", directory], check=True)

    def assert_nothing_left(self):
        self.assertTrue((self.lab / "made").exists())
        self.assertEqual(said(["pgrep", "-af", str(self.lab)])[1], "")
        self.assertNotIn(str(self.lab), pathlib.Path("/proc/self/mounts").read_text())
        self.assertNotIn("harness-", said(["ip", "netns", "list"])[1])
        self.assertEqual([path for path in self.lab.iterdir() if path.is_dir()], [])
        end = time.monotonic() + 60     # the kernel frees a loop device a little later
        while str(self.lab) in said(["/usr/sbin/losetup", "-l"])[1]:
            self.assertLess(time.monotonic(), end, "a loop device is left")
            time.sleep(0.1)

    def test_skips_with_the_reason_and_runs_the_others(self):
        run = self.suite(("plain", "", ""), ("ring", "exit 1", "NEEDS root io_uring"), ("own", "echo no moon; exit 77", ""),
                         ("tool", "exit 1", "NEEDS no-such-program"))
        code, text = said(run, preexec_fn=deny_io_uring)
        self.assertEqual((code, text.splitlines()[-1]), (0, "1 passed, 0 failed, 3 skipped"), text)
        self.assertRegex(text, r"lacks io_uring: .*\n    ring\n")
        self.assertRegex(text, r"lacks the program no-such-program: .*\n    tool\n")
        self.assertIn("Skipped, no moon\n    own\n", text)
        code, text = said([*run, "--no-skips"], preexec_fn=deny_io_uring)
        self.assertEqual((code, text.splitlines()[-1]), (1, "1 passed, 0 failed, 3 skipped"), text)

    def test_the_demo_names_what_is_missing_before_it_builds(self):
        code, text = said(["make", "-C", SOURCE, "demo", f"BUILD={self.build}"], preexec_fn=deny_io_uring)
        self.assertNotEqual(code, 0)
        self.assertIn("io_uring: run sysctl", text)
        self.assertEqual(list(self.build.iterdir()), [])
        code, text = said(["sh", "-s", "demo", "."], input=(HERE / "needs").read_text(), user=NOBODY, cwd="/")
        self.assertEqual(code, 1)
        self.assertIn("root: run it as root", text)
        code, text = said(["unshare", "--mount", "sh", "-c", 'mount -t tmpfs dev /dev; : >/dev/null; "$0" demo .', HERE / "needs"])
        self.assertEqual(code, 1)
        self.assertIn("/dev/fuse: run modprobe fuse", text)

    def test_too_little_disk_is_refused_before_the_build(self):
        self.small_disk(self.build, 1500)
        code, text = said(["make", "-C", SOURCE, "test", f"BUILD={self.build}", f"ALL={self.build}"])
        self.assertNotEqual(code, 0)
        self.assertIn("has 1.5 GB free, and this needs", text)
        self.assertEqual(list(self.build.iterdir()), [])

    def test_little_disk_runs_fewer_at_once(self):
        alone = f"mkdir {self.top}/turn && sleep 0.3 && rmdir {self.top}/turn"
        run = self.suite(*((name, alone, "MEGABYTES 500") for name in ("one", "two", "three")))
        self.small_disk(self.top / "suite", 1100)
        code, text = said(run)
        self.assertEqual((code, text.splitlines()[-1]), (0, "3 passed, 0 failed, 0 skipped"), text)
        self.assertIn("fewer run at once", text)

    def test_a_failure_leaves_only_its_logs(self):
        code, text = said(self.suite(("messy", MESS + "exit 3", "")))
        self.assertEqual((code, text.splitlines()[-2:]), (1, ["Failed: messy", "0 passed, 1 failed, 0 skipped"]), text)
        self.assert_nothing_left()
        with tarfile.open(self.lab / "messy-failed.tar.gz") as kept:
            self.assertEqual(kept.getnames(), ["messy/server.log"])

    def test_the_last_lines_say_why_a_test_failed(self):
        lab = "seq 400000; echo FAILED: no moon; echo at night; echo --- logs; seq 100; exit 1"
        text = said(self.suite(("lab", lab, ""), ("unit", "seq 100; echo no sun; exit 1", "")))[1]
        end = text.partition("at their peak.\n")[2]
        self.assertRegex(end, r"^Why lab failed:\n    FAILED: no moon\n    at night\nWhy unit failed:\n(    \d+\n){13}    no sun\n")

    def test_ctrl_c_leaves_nothing(self):
        run = subprocess.Popen(self.suite(("messy", MESS + "sleep 1000", "")), start_new_session=True,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        while not (self.lab / "made").exists() and run.poll() is None:
            time.sleep(0.05)
        os.killpg(run.pid, signal.SIGINT)
        text = run.communicate(timeout=120)[0]
        self.assertEqual(run.returncode, 130, text)
        self.assert_nothing_left()

    def parts_once(self, *parts):
        """parts: (name, shell script, alone, shares). Each adds its name to the file `ran`."""
        parts = [(name, ["sh", "-c", f"cd {self.top}; echo {name} >>ran; {script}"], f"{self.lab}/{name}", *rest)
                 for name, script, *rest in parts]
        program = (f"import once, sys; notes = once.Notes('{self.top}/notes'); parts = [once.Part(*p) for p in {parts!r}]\n"
                   "once.run(parts, notes, 3); sys.exit(not once.summary([p.name for p in parts], notes))")
        return subprocess.Popen([sys.executable, "-B", "-c", program], cwd=HERE, start_new_session=True, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))

    def test_a_soak_goes_on_with_what_has_not_passed(self):
        parts = (("good", "true", False, None), ("bad", "echo no moon; test -e fixed", False, None),
                 ("unfit", "exit 77", False, None), ("long", "test -e fixed || { touch waits; sleep 1000; }", True, None))
        run = self.parts_once(*parts)
        while not (self.top / "waits").exists() and run.poll() is None:
            time.sleep(0.05)
        os.killpg(run.pid, signal.SIGINT)
        run.communicate(timeout=120)
        noted = sorted(line.split()[:2] for line in (self.top / "notes").read_text().splitlines())
        self.assertEqual(noted, [["bad", "FAILED"], ["good", "passed"], ["unfit", "skipped"]])
        self.assertIn("\nno moon\n", (self.top / "bad.log").read_text())
        (self.top / "ran").rename(self.top / "fixed")
        run = self.parts_once(*parts)
        self.assertIn("3 passed, 0 failed, 1 were skipped and 0 are left", run.communicate(timeout=120)[0])
        self.assertEqual(sorted((self.top / "ran").read_text().split()), ["bad", "long", "unfit"])

    def test_parts_of_a_soak_run_side_by_side_unless_they_must_not(self):
        turn = "mkdir turn && sleep 0.3 && rmdir turn"
        meets = "touch {0}; until test -e {1}; do sleep 0.05; done; sleep 0.3; touch {0}.over"
        run = self.parts_once(("alone", f"test -e a.over -a -e b.over && {turn}", True, None),
                              ("one", turn, False, "package"), ("two", turn, False, "package"),
                              ("a", meets.format("a", "b"), False, None), ("b", meets.format("b", "a"), False, None))
        self.assertIn("5 passed", run.communicate(timeout=120)[0])


if __name__ == "__main__":
    for inherited in ("MAKEFLAGS", "TEST_COSTS"):
        os.environ.pop(inherited, None)
    if ctypes.CDLL(None).unshare(0x00020000) != 0 or said(["mount", "--make-rprivate", "/"])[0]:
        sys.exit("no mount namespace: run it as root")
    unittest.main()
