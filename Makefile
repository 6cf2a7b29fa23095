# A thin front for CMake: what each target does stands in the folder that owns it.
BUILD ?= build/release
ASAN ?= build/asan
TSAN ?= build/tsan
ALL := build/suite
CMAKE_FLAGS ?= -G Ninja -DCMAKE_BUILD_TYPE=RelWithDebInfo
JOBS ?= $(shell nproc)
# Tests that run at the same time: most of them wait. Each one's cluster takes about 5 GiB of disk.
AT_ONCE ?= $(shell df -P -B5G . | awk -v most=$$((3 * $(JOBS))) 'NR == 2 { n = $$4 - 1; print (n > most ? most : n < 1 ? 1 : n) }')
# Programs as root: mounting needs it.
SUDO := $(shell [ "$$(id -u)" = 0 ] || echo sudo)

.PHONY: all deps build install package asan tsan demo demo-stop check test fresh soak bench bench-distance bench-neighbours iozone clean
.PHONY: mutants steady suite

all: build

deps:
	@.ci/install-packages

build: deps
	@cmake -S . -B $(BUILD) $(CMAKE_FLAGS) >/dev/null
	@cmake --build $(BUILD) -j $(JOBS)

# Programs, manual pages, drills and the services distcloud@hint, @core and @access; DESTDIR as usual.
install: build
	@$(SUDO) env DESTDIR="$(DESTDIR)" cmake --install $(BUILD) >/dev/null

# A Debian package in build/, for the release that runs here; SUITE=trixie or SUITE=bookworm: for that one.
package:
	@common/package/build $(SUITE)

asan: deps
	@cmake -S . -B $(ASAN) $(CMAKE_FLAGS) -DDC_SANITIZE=address >/dev/null
	@cmake --build $(ASAN) -j $(JOBS)

# What runs under the thread sanitizer: the servers and the tests of what crosses threads.
tsan: deps
	@cmake -S . -B $(TSAN) $(CMAKE_FLAGS) -DDC_SANITIZE=thread >/dev/null
	@cmake --build $(TSAN) -j $(JOBS) --target thread_tests distcloud-access distcloud-core \
		distcloud-hint distcloud

# After an edit: rules of the source, unit tests, half a minute of new seeds, a small cluster.
check: build
	@$(SUDO) ctest --test-dir $(BUILD) -j $(AT_ONCE) -L check --output-on-failure

# Everything, of all three builds together: while some tests wait for real servers others compute.
test: suite
	@$(SUDO) ctest --test-dir $(ALL) -j $(AT_ONCE) -LE spare --output-on-failure

suite: build asan tsan
	@mkdir -p $(ALL)
	@echo 'subdirs($(abspath $(BUILD) $(ASAN) $(TSAN)))' >$(ALL)/CTestTestfile.cmake

# Each of these tests ten times, while something else keeps one core busy. NOTES says what has passed, and where to go on.
CACHE := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)
NOTES ?= $(CACHE)/distcloud-steady/notes
steady: suite
	@$(SUDO) tests/steady $(ALL) "$(NOTES)" -j $(AT_ONCE) -LE spare

demo: build
	@$(SUDO) tests/lab/demo start $(BUILD)/bin build/demo

demo-stop:
	@$(SUDO) tests/lab/demo stop $(BUILD)/bin build/demo

# The two commands of README.md on an untouched Debian 12 in a directory, as a user with sudo.
# FRESH=--test: make test there, too.
fresh:
	@mkdir -p build
	@$(SUDO) tests/lab/fresh $(FRESH) build/fresh

# What takes longer than `make test` may: all parts take turns for SECONDS, or PART=NAME has them alone.
# `tests/soak --list` names the parts.
SECONDS ?= 28800
soak: build
	@$(SUDO) tests/soak $(BUILD)/bin $(BUILD)/soak $(SECONDS) $(PART)

# Small faults in the servers' own code, one at a time, and which test notices them first: those of
# tests/mutants/chosen.txt and COUNT others. DIRECTORY keeps the results and a tree of its own.
COUNT ?= 40
DIRECTORY ?= $(CACHE)/distcloud-mutants
mutants: deps
	@$(SUDO) nice -n 19 tests/mutants/mutants.py "$(DIRECTORY)" $(COUNT)

bench: build
	@$(SUDO) bench/run $(BUILD)/bin

# The same servers with 0, 10 and 30 ms of round trip between the sites, beside what may be expected there.
bench-distance: build
	@$(SUDO) bench/distance $(BUILD)/bin

# A guest's commits beside copies, backups and repair, over links of 100 Mbit/s and 1 Gbit/s.
bench-neighbours: build
	@$(SUDO) bench/neighbours $(BUILD)/bin

# The throughput of iozone's access patterns over the sizes of files and records, as pictures. MAX=16m: a quick look.
iozone: build
	@$(SUDO) env MAX="$(MAX)" bench/iozone $(BUILD)/bin build/iozone

clean:
	@rm -rf build/release build/asan build/tsan
