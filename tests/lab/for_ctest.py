"""Prints the tests of registry.py that one build has, as calls of dc_test(). CMakeLists.txt includes them.

usage, in tests/: python3 -m lab.for_ctest [SANITIZER]
"""

import sys

from lab import registry

PLACES = {"lab": "${PROJECT_SOURCE_DIR}/tests/lab", "bin": "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}"}


def calls(test):
    directory = "${CMAKE_BINARY_DIR}/lab/" + test.directory
    python = "${Python3_EXECUTABLE}" + (" -B" if test.computes else "") if test.script.endswith(".py") else ""
    words, env = (text.format(dir=directory, **PLACES) for text in (test.words, test.env))
    options = {"LABELS": test.labels, "SECONDS": test.seconds, "LIMIT": test.limit, "NEEDS": test.needs.strip(),
               "ENVIRONMENT": env, "MEGABYTES": test.megabytes, "DIRECTORY": "" if test.computes else directory}
    given = [f"{key} {value}" for key, value in options.items() if value] + (["COMPUTES"] if test.computes else [])
    yield f"dc_test({test.name} COMMAND {python} {PLACES['lab']}/{test.script} {words} {' '.join(given)})"
    if test.builds:
        yield f"set_tests_properties({test.name} PROPERTIES FIXTURES_SETUP {test.builds})"
    if test.release:
        yield f"set_tests_properties({test.name} PROPERTIES FIXTURES_REQUIRED {test.release})"


if __name__ == "__main__":
    tiers = sys.argv[1:] or ("check", "quick", "full")
    for test in registry.TESTS:
        if test.tier in tiers:
            print(*calls(test), sep="\n")
