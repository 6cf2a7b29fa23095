# Runs .ci/run, which is the whole suite. This workflow has never been run on GitHub: only .ci/run itself was, on Debian 12.
# The tests need FUSE, io_uring, loop devices and network namespaces, so the container is privileged and has the host's devices.
name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container:
      image: debian:12
      options: --privileged --init --volume /dev:/dev
    steps:
      - name: Install what the checkout and .ci/run need to begin
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make bzip2
      - uses: mamba-org/setup-micromamba@v2 # .ci/install-toolchain takes GCC and CMake from conda-forge
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
