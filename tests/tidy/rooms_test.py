#!/usr/bin/env python3
"""rooms.py finds each kind of breach in a small area, and nothing in what it must allow."""

import contextlib
import io
import json
import os
import shutil
import subprocess
import tempfile
import unittest

import rooms

PLAN = """[rooms]
low/   the lower room
high/  the higher room
[callbacks]
high_told  the lower room reports
           an event
[requests]
job.result  whoever ends the job
"""

STATE = """#pragma once
#include <string.h>
#include <utlist.h>
struct timer { int due; void (*fire)(void); };
struct job { int result; struct job *prev, *next; };
struct low_state { int n, list[4]; int *array; struct timer timer; struct job *jobs; struct file *next; };
struct file {
	struct low_state low;
	struct {
		int n;
		struct file *next;
		struct timer timer;
	} high;
};
void *mem_new(unsigned long bytes);
void outside(int *n);
void outside_reads(const int *n);
struct file *file_of(int id);
void timer_set(struct timer *t);
void low_reset(struct low_state *l);
void high_told(void);
void high_work(void);
static inline void shared_count(struct file *f)
{
	f->low.n++;
}
"""

HIGH_H = """#pragma once
#define HIGH_MACRO(n) ((n) + 1)
static inline int high_inline(void)
{
	return 1;
}
"""

LOW = """#include "a/b/high/high.h"
#include "a/b/state.h"
#define PASTE(name) high_##name()
void timer_set(struct timer *t)
{
	t->due = 1;
}
void low_reset(struct low_state *l)
{
	l->n = l->list[0] = l->array[0] = 0;
	l->timer.fire = 0;
	DL_DELETE(l->jobs, l->jobs);
	l->next = 0;
	l->jobs->result = 0;
	high_told();
}
void low_try(void (*done)(void))
{
	done();
	%s
}
"""

HIGH = """#include "a/b/state.h"
void high_told(void)
{
}
void high_work(void)
{
}
void high_try(struct file *f, struct job *j, int n)
{
	struct file *g = f, *made = mem_new(sizeof(*made)), copy = {.low.n = 1};

	made->low.n = 1;
	copy.low.n = f->low.n & g->low.n;
	f->high.n = f->low.n * g->low.list[0];
	f->high.timer.fire = high_work;
	timer_set(&f->high.timer);
	low_reset(&f->low);
	outside_reads(&f->low.n);
	memcpy(&n, f->low.list, sizeof(f->low.n));
	j->result = 1;
	LL_PREPEND2(g, f, high.next);
	%s
}
"""

WRITES = {
    "f->low.n = 1;": "file.low.n",
    "g->low.n++;": "file.low.n",
    "--f->low.n;": "file.low.n",
    "if (n) f->low.n |= 2;": "file.low.n",
    "file_of(n)->low.n = 1;": "file.low.n",
    "((struct file *)j)->low.n = 1;": "file.low.n",
    "struct low_state *l = &f->low; l->n = 1;": "file.low.n",
    "int *p = &f->low.n; *p = 1;": "file.low.n",
    "outside(&f->low.n);": "file.low.n",
    "shared_count(f);": "file.low.n",
    "f->low = copy.low;": "file.low.n",
    "*f = (struct file){0};": "file.low.n",
    "memset(f, 0, sizeof(*f));": "file.low.n",
    "if (!f)\n\t\tf = mem_new(sizeof(*f));\n\tf->low.n = 1;": "file.low.n",
    "f->low.list[n] = 1;": "file.low.list",
    "memset(f->low.list, 0, 4);": "file.low.list",
    "outside(f->low.list);": "file.low.list",
    "f->low.array[n] = 1;": "file.low.array",
    "timer_set(&f->low.timer);": "file.low.timer",
    "f->high.timer.due = 0;": "timer.due",
    "DL_APPEND(f->low.jobs, j);": "file.low.jobs",
    "DL_APPEND(j, j);": "job.next",
    "LL_PREPEND2(g, f, low.next);": "file.low.next",
}


class Rooms(unittest.TestCase):
    def setUp(self):
        self.root = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.root)

    def check(self, low="", high="", plan=PLAN, build=False, words=()):
        """The exit code and the output."""
        commands = []
        for path, text in {"rooms.txt": plan, "state.h": STATE, "high/high.h": HIGH_H, "low/low.c": LOW % low,
                           "high/high.c": HIGH % high}.items():
            path = f"{self.root}/a/b/{path}"
            os.makedirs(os.path.dirname(path), exist_ok=True)
            with open(path, "w") as f:
                f.write(text)
            if build and path.endswith(".c"):
                command = f"cc -I. -o {path}.o -c {path}"
                commands.append({"directory": self.root, "file": path, "command": command})
                subprocess.run(command.split(), cwd=self.root, check=True)
        with open(f"{self.root}/compile_commands.json", "w") as f:
            json.dump(commands, f)
        with contextlib.redirect_stdout(io.StringIO()) as out:
            rooms.read_source.cache_clear()
            code = rooms.main([self.root, self.root, *words])
        return code, out.getvalue()

    def finds(self, pattern, **area):
        code, out = self.check(**area)
        self.assertRegex(out, pattern)
        self.assertEqual(code, 1)

    def test_allows_what_keeps_the_rules(self):
        self.assertEqual(self.check(build=True), (0, "a/b: 3 rooms, 0 calls in breach, 0 fields in breach\n"))

    def test_finds_calls_upward(self):
        self.finds(r"a/b/low/low.c:20: low calls high_work\(\) of high", low="high_work();", build=True)
        self.finds(r"low calls high_work\(\)", low="PASTE(work);", build=True)
        self.finds(r"low calls high_work\(\)", low="done = high_work;")
        self.finds(r"low calls high_inline\(\)", low="high_inline();", build=True)
        self.finds(r"low calls HIGH_MACRO\(\)", low="HIGH_MACRO(1);")

    def test_finds_entries_that_nothing_needs(self):
        self.finds("nothing needs high_work in", plan=PLAN + "[callbacks]\nhigh_work  once\n")
        self.finds("nothing needs file.high in", plan=PLAN + "file.high  once\n")

    def test_finds_faults_of_the_plan(self):
        self.finds("high.c: is in no room", plan=PLAN.replace("high/  the higher room\n", ""))
        self.finds("a name with its reason", plan=PLAN + "timer\n")

    def test_finds_a_second_writer(self):
        for statement, field in WRITES.items():
            with self.subTest(statement):
                self.finds(rf":\d+: (high|low) writes {field}, and so does (low|high) \(", high=statement)
        self.finds("writes job.result", plan=PLAN.split("[requests]")[0])

    def test_reports_a_write_that_it_cannot_follow(self):
        self.finds("high.c:22: cannot tell which struct", high="(n ? f->low.timer : unknown()->high).n = 1;")

    def test_lists_writers(self):
        out = self.check(high="f->low.n = 1;", words=["--writers", "file.low.n"])[1]
        self.assertRegex(out, r"^! file.low.n +low: low.c:10; high: high.c:22\n")


if __name__ == "__main__":
    unittest.main()
