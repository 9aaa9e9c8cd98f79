# SPDX-License-Identifier: Apache-2.0
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '0 2 * * *'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

# The containers are privileged because Docker's default seccomp profile blocks io_uring, and the
# long suite creates namespaces and mounts. --init reaps the daemons of finished labs.
jobs:
  short:
    runs-on: ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    container:
      image: debian:${{ matrix.debian }}
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
      - run: .ci/run

  # Together, the parts would exceed the time limit of one job.
  parts:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v6
      - id: list
        working-directory: tests/runner
        run: python3 -c 'import json, parts; print("names=" + json.dumps(list(parts.PARTS)))' >> "$GITHUB_OUTPUT"

  long:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install Git, so that the checkout includes the earlier releases
        run: apt-get update && apt-get install -y git ca-certificates
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - name: Install micromamba, which downloads Kubernetes
        uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run --part ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ matrix.part }}
          path: .build/log
          include-hidden-files: true

  # New random seeds. The log has the command that replays each failure.
  simulator:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --init
    steps:
      - uses: actions/checkout@v6
      - run: ./quickstart sim --for 2h
