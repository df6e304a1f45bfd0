# docs/test/run-in-ci.md explains it. Inputs reach the scripts only as variables, so the shell never reads them as code.
name: mailproof test
description: Breaks your application while it sends emails, and fails if customers lose emails or get them twice.
inputs:
  file:
    description: The application's mailproof.yaml, or its folder. A mailproof-baseline.yaml next to it names the findings that do not fail
    default: mailproof.yaml
  quick:
    description: true injects the faults that find most for their time, and as many others as fit into two minutes, which suits pull requests
    default: "false"
  only:
    description: The faults to inject, with commas between them. Empty means all
    default: ""
  skip:
    description: The faults to leave out, with commas between them
    default: ""
  seed:
    description: The random seed. Empty means a new one
    default: ""
  within:
    description: How long a missing email is awaited, such as 10m. Empty means within of the file
    default: ""
  jobs:
    description: The most runs at the same time. Empty means as many as memory and CPU allow
    default: ""
  network:
    description: none, or host. With host, the application can reach real providers with its real keys
    default: none
  binary:
    description: A mailproof that is already installed. Empty means that it is built from the action's source
    default: ""
  setup:
    description: true installs the services that the file names, with apt
    default: "true"
  artifact:
    description: The name of the artifact with the report. Each use in a workflow needs its own. Empty means no artifact
    default: mailproof-report
outputs:
  exit-code:
    description: 0 pass or skipped, 1 fail, 2 undecided, 3 invalid, 4 harness error, 64 an invalid input or file
    value: ${{ steps.test.outputs.exit-code }}
  report:
    description: The folder with index.html, junit.xml, summary.json and the logs
    value: ${{ steps.test.outputs.report }}
runs:
  using: composite
  steps:
    # Go 1.21 and later fetch the version that mailproof needs. So the job keeps its own Go, if it has one.
    - name: Look for Go
      id: go
      shell: bash
      env:
        BINARY: ${{ inputs.binary }}
      run: |
        if [ "$RUNNER_OS" != Linux ]; then
          echo "::error::mailproof test needs a Linux runner"
          exit 64
        fi
        if [ -z "$BINARY" ] && [ -z "$(go -C / env GOTOOLCHAIN 2>/dev/null)" ]; then
          echo "missing=true" >>"$GITHUB_OUTPUT"
        fi

    - if: steps.go.outputs.missing == 'true'
      uses: actions/setup-go@v7.1.0
      with:
        go-version: "1.27.x"
        check-latest: true
        cache: false

    - name: Install mailproof
      id: install
      shell: bash
      env:
        BINARY: ${{ inputs.binary }}
      run: |
        bin=$(mktemp -d "$RUNNER_TEMP/mailproof-bin-XXXXXX")
        chmod 755 "$bin"
        if [ -z "$BINARY" ]; then
          GOTOOLCHAIN=auto GOWORK=off GOFLAGS=-buildvcs=false GOOS='' GOARCH='' CGO_ENABLED=0 \
            go -C "$GITHUB_ACTION_PATH" build -trimpath -o "$bin/mailproof" ./cmd/mailproof
        elif found=$(type -P -- "$BINARY"); then
          ln -s "$(realpath -- "$found")" "$bin/mailproof"
        else
          echo "::error::the input binary names no program"
          exit 64
        fi
        echo "$bin" >>"$GITHUB_PATH"

    # Ubuntu 24.04 gives a network of its own only to root. GitHub's machines are thrown away after
    # the job; the settings of any other are its owner's.
    - name: Allow the test a network of its own
      if: runner.environment == 'github-hosted' && inputs.network != 'host'
      shell: bash
      run: |
        setting=kernel.apparmor_restrict_unprivileged_userns
        if [ "$(id -u)" != 0 ] && [ "$(sysctl -n "$setting" 2>/dev/null)" = 1 ]; then
          sudo -n sysctl -w "$setting=0"
        fi

    - name: mailproof test
      id: test
      shell: bash
      env:
        MAILPROOF_INPUT_FILE: ${{ inputs.file }}
        MAILPROOF_INPUT_QUICK: ${{ inputs.quick }}
        MAILPROOF_INPUT_ONLY: ${{ inputs.only }}
        MAILPROOF_INPUT_SKIP: ${{ inputs.skip }}
        MAILPROOF_INPUT_SEED: ${{ inputs.seed }}
        MAILPROOF_INPUT_WITHIN: ${{ inputs.within }}
        MAILPROOF_INPUT_JOBS: ${{ inputs.jobs }}
        MAILPROOF_INPUT_NETWORK: ${{ inputs.network }}
        MAILPROOF_INPUT_SETUP: ${{ inputs.setup }}
      run: |
        work=$(mktemp -d "$RUNNER_TEMP/mailproof-XXXXXX")
        chmod 755 "$work"
        flags=(--out "$work/runs")
        flag() { if [ -n "$2" ]; then flags+=("--$1=$2"); fi; }
        if [ "$MAILPROOF_INPUT_QUICK" != false ]; then flag quick "$MAILPROOF_INPUT_QUICK"; fi
        flag only "${MAILPROOF_INPUT_ONLY//[[:space:]]/}"
        flag skip "${MAILPROOF_INPUT_SKIP//[[:space:]]/}"
        flag seed "$MAILPROOF_INPUT_SEED"
        flag within "$MAILPROOF_INPUT_WITHIN"
        flag jobs "$MAILPROOF_INPUT_JOBS"
        flag network "$MAILPROOF_INPUT_NETWORK"
        run() {
          case $MAILPROOF_INPUT_SETUP in
            true) mailproof setup --yes -- "$MAILPROOF_INPUT_FILE" || return ;;
            false) ;;
            *) echo "the input setup is neither true nor false"; return 64 ;;
          esac
          exec mailproof test "${flags[@]}" -- "$MAILPROOF_INPUT_FILE"
        }

        # The output quotes the application. The runner must not take such a line for a command.
        token=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
        echo "::stop-commands::$token"
        # At a time limit the runner signals only this shell. The test must hear of it, and its report be kept.
        mkfifo "$work/pipe"
        tee "$work/output.txt" <"$work/pipe" &
        copying=$!
        run >"$work/pipe" 2>&1 &
        testing=$!
        trap 'kill -TERM "$testing" 2>/dev/null || true' INT TERM
        while kill -0 "$testing" 2>/dev/null; do wait "$testing" || true; done
        code=0
        wait "$testing" || code=$?
        wait "$copying" || true
        printf '\n::%s::\n' "$token"

        report=$work/report
        mkdir "$report"
        for folder in "$work"/runs/[0-9]*; do
          if [ -d "$folder" ]; then mv -T "$folder" "$report"; fi
        done
        mv "$work/output.txt" "$report/"
        printf 'exit-code=%s\nreport=%s\n' "$code" "$report" >>"$GITHUB_OUTPUT"
        {
          if [ -f "$report/summary.md" ]; then cat "$report/summary.md"; fi
          if [ ! -f "$report/summary.md" ] || [ "$code" = 4 ]; then
            printf '\n## mailproof: the test ended with an error (exit code %s)\n\n' "$code"
            tail -n 60 "$report/output.txt" | tr -d '\000-\010\013-\037' | sed -E 's/^(.{500}).+/\1 .../; s/^/    /'
          fi
          echo
        } >>"$GITHUB_STEP_SUMMARY"
        # An artifact cannot hold these files of the application, and must not follow its links.
        find "$report" -mindepth 1 \( ! -type f ! -type d -o -name $'*[":<>|*?\r\n]*' \) -prune -exec rm -rf -- {} +
        exit "$code"

    - name: Keep the report
      if: always() && inputs.artifact != '' && steps.test.outputs.report != ''
      uses: actions/upload-artifact@v7.0.2
      with:
        name: ${{ inputs.artifact }}
        path: ${{ steps.test.outputs.report }}
