# For a fork or a copy of this repository on GitHub: lint and tests beside the
# acceptance gate, each on a machine of its own. The gate calls the binary
# itself, so that its exit code says which kind of red it is (make turns each
# into its own 2): 1 fail, 2 undecided, 3 invalid, 4 harness error.
# .ci/skips.sh fails a step that skips a test which .ci/skips.txt does not list for its job.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
  schedule:
    - cron: "17 3 * * *"
permissions:
  contents: read
concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true
env:
  # Agrees to the packages that "mailproof setup" names, and asks for plain lines.
  CI: "true"
  # The newest patch release. go.mod names the oldest one, which lacks security fixes.
  GO_VERSION: "1.27.x"
  # Elsewhere, a test that is denied its namespaces skips itself.
  REQUIRE_NAMESPACES: "1"
  # A change is judged with the seed of .ci/run. Scheduled and manual runs try a new one: their id, which "Re-run" keeps.
  RUN_SEED: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && github.run_id || 1 }}
jobs:
  test:
    name: lint and tests
    runs-on: ubuntu-24.04
    timeout-minutes: 50
    # The oldest Debian that the set-up supports.
    container:
      image: debian:12.15
      # The tests of "mailproof test" create network and mount namespaces.
      options: --shm-size=1g --privileged
    defaults:
      run:
        shell: bash
    steps:
      # "make fresh WORKFLOW=1" runs these commands, so keep each on one line.
      - name: tools
        run: apt-get update -q && apt-get install -q -y --no-install-recommends ca-certificates gcc git libc6-dev make python3-venv
      - uses: actions/checkout@v7.0.1
        with:
          # make lint compares the code with the releases in the history.
          fetch-depth: 0
      - uses: actions/setup-go@v7.1.0
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      # git refuses a work tree that another user owns, as it is in a container.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: set kernel.apparmor_restrict_unprivileged_userns=0
        run: bash .ci/allow-namespaces.sh
      - run: make lint
      - run: bash .ci/skips.sh test make test RACE=1
      - run: bash .ci/skips.sh test make test-long ARGS=-skip=^TestLongNightly
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: bash .ci/skips.sh test make test-long ARGS=-run=^TestLongNightly
      - run: bash .ci/skips.sh test make cases CASES=smoke

  gate:
    name: acceptance gate
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    env:
      # Postgres, RabbitMQ and Kafka from their official images: CONTRIBUTING.md.
      MAILPROOF_PROVIDER: containers
    steps:
      - uses: actions/checkout@v7.0.1
      - uses: actions/setup-go@v7.1.0
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      - run: make build
      # The criteria appear on the job's page by themselves.
      - name: gate
        run: bash .ci/gate.sh first "$RUN_SEED" "$RUNNER_TEMP/busy"
      - name: repeat what a busy machine made invalid
        run: bash .ci/gate.sh again "$RUN_SEED" "$RUNNER_TEMP/busy"
      - name: evidence
        if: always()
        uses: actions/upload-artifact@v7.0.2
        with:
          name: gate-${{ github.run_id }}-${{ github.run_attempt }}
          # The link "latest" would double it.
          path: |
            runs/gate/
            !runs/gate/latest
          if-no-files-found: warn
          retention-days: 14

  # What the other jobs cannot run, as root in their containers.
  runner:
    name: containers, alert rules, inbox examples and the action
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7.0.1
      - uses: actions/setup-go@v7.1.0
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      - run: make build
      # It comes first, so that it must prepare the runner by itself, as it does for its users.
      - name: the action
        uses: ./
        with:
          file: examples/monolith/mailproof.yaml
          only: refused,killed-before-storing
          seed: ${{ env.RUN_SEED }}
      - name: set kernel.apparmor_restrict_unprivileged_userns=0
        run: sudo --preserve-env=RUNNER_ENVIRONMENT bash .ci/allow-namespaces.sh
      - name: promtool
        run: go run ./harness/internal/apt/aptinstall prometheus
      - run: docker pull redis:8-alpine
      - run: bash .ci/skips.sh runner make test PKGS="./apptest/application ./fakes/socket ./fakes/cli"
      - run: bash .ci/skips.sh runner make test-long PKGS="./harness/infra/containers ./system/platform/metrics"
      - run: bash .ci/skips.sh runner make test-long PKGS=./apptest ARGS=-run=Container
      - run: bash .ci/skips.sh runner make cases CASES=smoke ARGS=-run=Container
      - run: make inbox-examples CHROMIUM=google-chrome
      - uses: actions/setup-java@v6.3.0
        with:
          distribution: temurin
          java-version: "25"
      - uses: actions/setup-python@v7.1.0
        with:
          python-version: "3.15"
      # The runner has Maven, and PHP with pdo_pgsql.
      - run: make sql-examples

  scenarios:
    name: ${{ matrix.name }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: properties
            command: bash .ci/skips.sh properties make test-properties SEEDS=20 SEED="$RUN_SEED"
          - name: chaos
            command: make chaos SEED="$RUN_SEED"
          - name: upgrade
            command: bash .ci/upgrade.sh --seed "$RUN_SEED"
          - name: crash-table
            command: make crash-table SEED="$RUN_SEED"
          - name: mutants
            command: make mutants ARGS="--seed $RUN_SEED"
    container:
      image: debian:12.15
      options: --shm-size=1g --privileged --init
    defaults:
      run:
        shell: bash
    steps:
      - name: tools
        run: apt-get update -q && apt-get install -q -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7.0.1
        with:
          # The last release is built from the history.
          fetch-depth: 0
      - uses: actions/setup-go@v7.1.0
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make deps
      - run: ${{ matrix.command }}
      - name: evidence
        if: failure()
        uses: actions/upload-artifact@v7.0.2
        with:
          name: ${{ matrix.name }}-${{ github.run_id }}-${{ github.run_attempt }}
          path: |
            runs/
            !runs/**/latest
          if-no-files-found: ignore
          retention-days: 14

  newest:
    name: make ${{ matrix.target }} with the newest Debian and Go
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        target: [chaos, test]
    container:
      image: debian:13
      options: --shm-size=1g --privileged --init
    defaults:
      run:
        shell: bash
    steps:
      - name: tools
        run: apt-get update -q && apt-get install -q -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7.0.1
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v7.1.0
        with:
          go-version: stable
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash .ci/allow-namespaces.sh
      - run: bash .ci/skips.sh newest make ${{ matrix.target }} SEED="$RUN_SEED"
      - name: evidence
        if: failure()
        uses: actions/upload-artifact@v7.0.2
        with:
          name: newest-${{ matrix.target }}-${{ github.run_id }}-${{ github.run_attempt }}
          path: |
            runs/
            !runs/**/latest
          if-no-files-found: ignore
          retention-days: 14

  postfix:
    name: Postfix of Debian ${{ matrix.debian }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
    container:
      image: debian:${{ matrix.debian }}
      options: --shm-size=1g --privileged --init
    defaults:
      run:
        shell: bash
    steps:
      # The tests unpack a Postfix of their own. The installed one only brings its libraries.
      - name: tools
        run: apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends ca-certificates git make iproute2 postfix
      - uses: actions/checkout@v7.0.1
      - uses: actions/setup-go@v7.1.0
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: the reader of the log
        run: bash .ci/skips.sh postfix make postfix-maintenance ARGS="-test.v -test.run PostfixLog"
      - name: the harness's lines beside those of Postfix
        run: bash .ci/skips.sh postfix make postfix ARGS="-test.skip ."

  simulate:
    name: simulation with new seeds
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7.0.1
      - uses: actions/setup-go@v7.1.0
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      - run: make simulate FOR=20m SEED="$RUN_SEED"
      - run: bash .ci/skips.sh simulate go test -v -count=1 -race ./system/sim/sending -timeout 20m

  cases:
    name: sample applications
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: debian:12.15
      options: --shm-size=1g --privileged
    defaults:
      run:
        shell: bash
    steps:
      - name: tools
        run: apt-get update -q && apt-get install -q -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7.0.1
      - uses: actions/setup-go@v7.1.0
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash .ci/skips.sh cases make cases SEED="$RUN_SEED"

  generated:
    name: generated applications
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12.15
      options: --shm-size=1g --privileged
    defaults:
      run:
        shell: bash
    steps:
      - name: tools
        run: apt-get update -q && apt-get install -q -y --no-install-recommends ca-certificates git make python3
      - uses: actions/checkout@v7.0.1
      - uses: actions/setup-go@v7.1.0
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make generated FOR=60m SEED="$RUN_SEED"
      - name: evidence
        if: failure()
        uses: actions/upload-artifact@v7.0.2
        with:
          name: generated-${{ github.run_id }}-${{ github.run_attempt }}
          path: |
            runs/generated/
            !runs/generated/*/latest
          retention-days: 14

  plans:
    name: statement plans
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: debian:12.15
      options: --shm-size=1g
    defaults:
      run:
        shell: bash
    steps:
      - name: tools
        run: apt-get update -q && apt-get install -q -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7.0.1
      - uses: actions/setup-go@v7.1.0
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash .ci/skips.sh plans make deps plans
      - name: plans
        uses: actions/upload-artifact@v7.0.2
        with:
          name: plans-${{ github.run_id }}-${{ github.run_attempt }}
          path: runs/plans.md
          retention-days: 14
