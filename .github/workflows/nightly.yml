name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        run: echo "steps=$(.ci/nightly --list | jq --raw-input . | jq --slurp --compact-output .)" >>"$GITHUB_OUTPUT"

  # Each step is a job of its own, because together they exceed the time limit of a job.
  step:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/nightly --logs nightly-logs "$STEP"
        env:
          STEP: ${{ matrix.step }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.step }}
          path: |
            nightly-logs/**/*.log
            nightly-logs/longrun/*/samples.csv
            !nightly-logs/longrun/*/data/**
