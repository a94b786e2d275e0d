name: check

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      full:
        description: Run every step at whole length
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 360 # with empty caches, every step runs and compiles

    # .ci/run installs Debian's packages, and makes network namespaces. Tests kill parent
    # processes, so the container needs an init process that reaps their children.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init

    env:
      DISTGEAR_CACHE: /cache/distgear
      GOCACHE: /cache/build
      GOMODCACHE: /cache/modules

    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade test builds the previous release
          persist-credentials: false

      # .ci/run takes Node.js, actionlint and Kubernetes from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none

      # The cache also records which steps have passed with which files.
      - uses: actions/cache@v4
        with:
          path: /cache
          key: check-${{ hashFiles('go.sum') }}-${{ github.run_id }}
          restore-keys: check-${{ hashFiles('go.sum') }}-

      - name: Check
        env:
          FULL: ${{ inputs.full && 'yes' || '' }}
        run: |
          git config --global safe.directory '*' # the runner's user owns the checkout
          bash .ci/run ${FULL:+--full}

      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: /cache/distgear/check/distgear/.bin/logs
          include-hidden-files: true
