name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        command:
          - .ci/run checks
          - .ci/run plain
          - .ci/run traits
          - .ci/run optimised
          - make mutants
          - make test-portable
          - make api
        runner: [ubuntu-latest]
        include:
          - command: make test
            runner: ubuntu-24.04-arm
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    container:
      image: swift:6.3-bookworm
      # Tests leave orphans on purpose, and process 1 must reap them. The compose cluster needs a Docker engine in the container.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          # `make api` needs the last release.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - run: apt-get update && apt-get install --yes --no-install-recommends make procps
      # The host's engine would publish the cluster's ports outside of this container, so .ci/docker must start its own.
      - run: DOCKER_HOST=unix:///nonexistent ${{ matrix.command }}

  macos:
    runs-on: macos-26
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - run: brew install hiredis openssl redis
      - run: swift build --traits TLS
      - run: swift test --no-parallel
      - name: The lock on a real server
        run: |
          redis-server --port 7101 --dir "$RUNNER_TEMP" --appendonly yes --appendfsync always --daemonize yes
          swift run redlock run --node redis://127.0.0.1:7101 --wait 30s first -- echo locked
