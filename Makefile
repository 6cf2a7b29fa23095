# A thin front for CMake: what each target does stands in the folder that owns it.
BUILD ?= build/release
ASAN ?= build/asan
TSAN ?= build/tsan
ALL := build/suite
CMAKE_FLAGS ?= -G Ninja -DCMAKE_BUILD_TYPE=RelWithDebInfo
JOBS ?= $(shell nproc)
# Root, which mounting needs. Who may not use sudo goes on without it, and is told what that leaves out.
SUDO = $(eval SUDO := $(shell [ "$$(id -u)" = 0 ] || ! { sudo -n true || sudo -v; } 2>/dev/null || echo sudo))$(SUDO)
NEEDS = $(SUDO) tests/harness/needs
# AT_ONCE: how many tests run at the same time, at most. ONLY: a pattern for their names.
RUN = $(SUDO) tests/harness/run.py $(if $(AT_ONCE),--at-once $(AT_ONCE)) $(if $(ONLY),--name '$(ONLY)') $(if $(CI),--no-skips) $(ALL)

.PHONY: all deps programs build install package asan tsan demo demo-stop check test test-all test-rest fresh soak clean
.PHONY: bench bench-distance bench-neighbours bench-peers iozone mutants steady suite
.NOTPARALLEL:

all: programs

deps:
	@.ci/install-packages

# What is installed, and no test. A directory that has the tests keeps them.
programs:
	@.ci/install-packages --programs
	@cmake -S . -B $(BUILD) $(CMAKE_FLAGS) $(if $(wildcard $(BUILD)/build.ninja),,-DDC_TESTS=OFF) >/dev/null
	@cmake --build $(BUILD) -j $(JOBS) --target programs

define build_with_tests
@cmake -S . -B $(BUILD) $(CMAKE_FLAGS) -DDC_TESTS=ON >/dev/null
@cmake --build $(BUILD) --target planted_copies
@cmake --build $(BUILD) -j $(JOBS) --target $(1)
endef

build: deps
	$(call build_with_tests,all)

# Programs, manual pages, drills and the services distcloud@hint, @core and @access; DESTDIR as usual.
install: programs
	@$(SUDO) env DESTDIR="$(DESTDIR)" cmake --install $(BUILD) >/dev/null
	@[ -n "$(DESTDIR)" ] || $(SUDO) access-server/nbd/distcloud-libvirt-hook --replace-links

# A Debian package in build/, for the release that runs here; SUITE=trixie or SUITE=bookworm: for that one.
# ARCH=arm64 or ARCH=amd64: for such machines.
package:
	@common/package/build "$(SUITE)" "$(ARCH)"

# The manual as a site with a search, in build/html. SOURCE_URL: where links to the source lead.
.PHONY: manual
manual:
	@.ci/install-packages --manual
	@common/package/site/build build

# The plug-in for Proxmox VE 8 and 9, in build/.
.PHONY: package-proxmox
package-proxmox:
	@cli/proxmox/package build

asan: deps
	@cmake -S . -B $(ASAN) $(CMAKE_FLAGS) -DDC_SANITIZE=address >/dev/null
	@cmake --build $(ASAN) -j $(JOBS)

# What runs under the thread sanitizer: the servers and the tests of what crosses threads.
tsan: deps
	@cmake -S . -B $(TSAN) $(CMAKE_FLAGS) -DDC_SANITIZE=thread >/dev/null
	@cmake --build $(TSAN) -j $(JOBS) --target thread_tests distcloud-access distcloud-core \
		distcloud-hint distcloud

# Formats the C files that clang-format checks: all but those in tests/tidy/unformatted.txt.
.PHONY: format
format:
	@tests/tidy/format.py . --write

# Writes distcloud-json(7) anew from the field lists.
.PHONY: json-manual
json-manual: deps
	$(call build_with_tests,json_manual)
	@$(BUILD)/bin/json_manual >cli/distcloud-json.7

# After an edit: rules of the source, unit tests, half a minute of new seeds, a small cluster.
check: build
	@mkdir -p $(ALL)
	@$(RUN) $(BUILD) --gigabytes 4 --label check

# One build, and of each kind of test enough to cover every promise.
test:
	@mkdir -p $(BUILD) $(ALL)
	@$(NEEDS) test $(BUILD)
	@.ci/install-packages --test
	$(call build_with_tests,without_bugs)
	@$(RUN) $(BUILD) --gigabytes 5 $(if $(AT_ONCE),,--background $(JOBS)) --label quick

# Everything, of all three builds together: while some tests wait for real servers others compute.
# test-rest leaves out what `make test` has.
test-all test-rest:
	@mkdir -p $(BUILD) $(ALL)
	@$(NEEDS) test-all $(BUILD)
	@$(MAKE) --no-print-directory suite
	@$(RUN) $(BUILD) $(ASAN) $(TSAN) --gigabytes 9 --without 'spare$(if $(filter test-rest,$@),|quick)'

suite: build asan tsan
	@mkdir -p $(ALL)
	@rm -f $(ALL)/CTestTestfile.cmake
	@echo 'subdirs($(abspath $(BUILD) $(ASAN) $(TSAN)))' >$(ALL)/CTestTestfile.cmake

# Each test of `make test-all` ten times, while something else keeps one core busy. NOTES says what has passed, and where to go on.
CACHE := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)
NOTES ?= $(CACHE)/distcloud-steady/notes
steady: suite
	@$(SUDO) tests/steady $(ALL) "$(NOTES)" -j $(or $(AT_ONCE),$(shell echo $$((2 * $(JOBS))))) -LE spare

demo:
	@mkdir -p $(BUILD)
	@$(NEEDS) demo $(BUILD)
	@$(MAKE) --no-print-directory programs
	@$(SUDO) tests/lab/demo start $(BUILD)/bin build/demo

demo-stop:
	@$(SUDO) tests/lab/demo stop $(BUILD)/bin build/demo

# The two commands of README.md on an untouched Debian 12 in a directory, as a user with sudo.
# FRESH=--test: make test there, too. FRESH=--test-all: and then the rest.
fresh:
	@mkdir -p build
	@$(SUDO) tests/lab/fresh $(FRESH) build/fresh

# What takes longer than `make test-all` may: all parts take turns for SECONDS, or PART=NAME has them alone.
# `tests/soak --list` names the parts.
SECONDS ?= 28800
soak: build
	@.ci/install-packages --soak
	@$(SUDO) env PVE_SOURCES="$$(echo $(PVE_SOURCES))" tests/soak $(BUILD)/bin $(BUILD)/soak $(SECONDS) $(PART)

# Each part of the soak once, AT_ONCE at a time. SOAK_NOTES says what has passed, and where to go on.
# PART='nfs-* upgrade': only these. AGAIN='nfs-* upgrade': these, also if they have passed. TURN: seconds of open-ended parts.
SOAK_NOTES ?= $(CACHE)/distcloud-soak/notes
.PHONY: soak-once
soak-once: build
	@.ci/install-packages --soak
	@$(SUDO) env PVE_SOURCES="$$(echo $(PVE_SOURCES))" tests/soak --once "$(SOAK_NOTES)" $(BUILD)/bin $(BUILD)/soak \
		$(if $(AT_ONCE),--at-once $(AT_ONCE)) $(if $(TURN),--turn $(TURN)) $(if $(AGAIN),--again) $(if $(RELEASE),--release) \
		$(foreach pattern,$(or $(AGAIN),$(PART)),'$(pattern)')

# The test of a release: the parts of tests/lab/release.py, with notes of their own for each version. AGAIN is as above.
.PHONY: release-test
release-test: suite
	@$(MAKE) --no-print-directory soak-once RELEASE=yes AT_ONCE=$(or $(AT_ONCE),3) \
		SOAK_NOTES="$(CACHE)/distcloud-release-$$($(BUILD)/bin/distcloud --version | cut -d ' ' -f 2)/notes"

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

# A guest's disk on distcloud, Ceph and NFS-Ganesha, in turns. QUICK=yes is shorter; for more, see `bench/measure peers`.
bench-peers: programs
	@.ci/install-packages --peers
	@$(SUDO) env $(foreach name,SYSTEMS WHAT MIB RUNTIME TURNS QUICK RBD_CACHE,$(name)="$($(name))") bench/peers $(BUILD)/bin

# The throughput of iozone's access patterns over the sizes of files and records, as pictures. MAX=16m: a quick look.
# WHOLE=mount: a table of whole files. WHOLE=nfs: the same through Linux' NFS client, beside a plain NFS server.
iozone: build
	@$(SUDO) env MAX="$(MAX)" WHOLE="$(WHOLE)" bench/iozone $(BUILD)/bin build/iozone

clean:
	@$(SUDO) rm -rf build/release build/asan build/tsan build/suite
