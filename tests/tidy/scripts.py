#!/usr/bin/env python3
"""Loads every script and module of tests/lab and bench, without running a test. Prints what is wrong; exits 1 if anything is.

Each finds what it imports, and every name that it takes from our modules. None imports a script, and none is a symbolic
link. Each test script is in tests/lab/registry.py, and each benchmark in bench/measure.

usage: scripts.py ROOT BUILDDIR
"""

import ast
import collections
import glob
import os
import runpy
import sys
import traceback
import types

ROOT, BUILD = map(os.path.realpath, sys.argv[1:])
LAB, BENCH = f"{ROOT}/tests/lab", f"{ROOT}/bench"
TOOLS = ("demo", "for_ctest.py", "monitoring/page_picture.py", "nfs/nfs_in_guest.py", "released/released_make.py",
         "vm/small_guest.py")   # no tests
RUNS_ITSELF = f"{LAB}/scale/bystanders.py"      # a module, which starts its writers as a process


def parsed(path):
    with open(path, "rb") as f:
        text = f.read()
    return ast.parse(text, path) if path.endswith(".py") or text.startswith(b"#!/usr/bin/env python3") else None


def is_script(path, tree):
    has_main = any(isinstance(node, ast.If) and "__name__" in ast.unparse(node.test) for node in tree.body)
    return path != RUNS_ITSELF and (has_main or os.access(path, os.X_OK))


def is_ours(module):
    return (getattr(module, "__file__", None) or "").startswith((f"{ROOT}/tests/", f"{ROOT}/cli/", f"{BENCH}/"))


def load(path, words=(), search=()):
    """As in a new interpreter. Returns its names, and the files of our modules that it has imported."""
    before, argv = sys.path[:], sys.argv
    sys.path[:1], sys.argv = search, [path, *words]
    try:
        return runpy.run_path(path), [module.__file__ for module in list(sys.modules.values()) if is_ours(module)]
    finally:
        sys.path[:], sys.argv = before, argv
        for name in [name for name, module in sys.modules.items() if name != "__main__" and is_ours(module)]:
            del sys.modules[name]


def missing_names(node, names):
    """MODULE.NAME fails only when a test gets there. A function may have a variable that is named like a module."""
    if isinstance(node, (ast.FunctionDef, ast.Lambda)):
        own = {n.arg for n in ast.walk(node) if isinstance(n, ast.arg)}
        own |= {n.id for n in ast.walk(node) if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Store)}
        names = {name: value for name, value in names.items() if name not in own}
    if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name):
        module = names.get(node.value.id)
        if isinstance(module, types.ModuleType) and is_ours(module) and not hasattr(module, node.attr):
            yield f"line {node.lineno}: {module.__name__} has no {node.attr}"
    for child in ast.iter_child_nodes(node):
        yield from missing_names(child, names)


def check_file(path, tree, scripts, words):
    """A script has to find the package by itself. A module is loaded after a script has."""
    search = [BENCH] if path.startswith(BENCH) else []
    if path not in scripts or path.endswith("/for_ctest.py"):
        search += [f"{ROOT}/tests", f"{ROOT}/cli/lab"]
    try:
        names, imported = load(path, words, search)
    except (Exception, SystemExit):
        yield f"does not load, or runs without `if __name__ == \"__main__\"`:\n{traceback.format_exc(-2)}"
        return
    yield from missing_names(tree, {name: value for name, value in names.items() if isinstance(value, types.ModuleType)})
    for other in sorted(scripts.intersection(imported) - {path}):
        yield f"imports the script {os.path.relpath(other, ROOT)}: move what they share into a module"


def check_lists(tests, scripts):
    for (_, name), count in collections.Counter((test.tier == "soak", test.name) for test in tests).items():
        if count > 1:
            yield f"{LAB}/registry.py", f"{count} tests are named {name}"
    declared = {f"{LAB}/{name}" for name in (*TOOLS, *(test.script for test in tests if test.script))}
    declared |= {f"{BENCH}/{name}" for name in ("measure", *load(f"{BENCH}/measure")[0]["SCRIPTS"])}
    for path in sorted(declared | scripts):
        where = "bench/measure" if path.startswith(BENCH) else "tests/lab/registry.py"
        if path not in declared:
            yield path, f"nothing runs it: add it to {where}"
        elif not os.path.exists(path):
            yield path, f"is in {where}, but is not there"
    for path in sorted({f"{LAB}/{test.script}" for test in tests if test.tier == "soak" and test.script}):
        if not os.access(path, os.X_OK):
            yield path, "the soak cannot start it: it is not executable"


def faults():
    paths = sorted(glob.glob(f"{glob.escape(LAB)}/**", recursive=True) + glob.glob(f"{glob.escape(BENCH)}/*"))
    yield from ((path, "is a symbolic link") for path in paths if os.path.islink(path))
    trees = {path: tree for path in paths if os.path.isfile(path) and (tree := parsed(path))}
    scripts = {path for path, tree in trees.items() if is_script(path, tree)}
    tests = load(f"{LAB}/registry.py", search=[f"{ROOT}/tests"])[0]["TESTS"]
    yield from check_lists(tests, scripts)
    filled = {"bin": f"{BUILD}/bin", "dir": f"{BUILD}/lab/scripts", "seed": 1, "seed3": 3, "seed20": 20, "seconds": 1}
    words = {f"{LAB}/{test.script}": test.words.format(**filled).split() for test in tests if test.script}
    for path, tree in trees.items():
        yield from ((path, fault) for fault in check_file(path, tree, scripts, words.get(path, ())))


def main():
    sys.pycache_prefix, sys.dont_write_bytecode = f"{BUILD}/pycache", False     # each module is loaded many times
    found = [f"{os.path.relpath(path, ROOT)}: {fault}" for path, fault in faults()]
    sys.exit("\n".join(found) or None)


if __name__ == "__main__":
    main()
