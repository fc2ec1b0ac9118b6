# A simulation campaign on eight runners. Copy this file to .github/workflows/.
# See docs/develop/campaigns.md.
name: simulation campaign
on:
  workflow_dispatch:
    inputs:
      first:
        description: The first seed
        default: "1"
permissions:
  contents: read
jobs:
  build:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: make out/apus-sim
      - uses: actions/upload-artifact@v4
        with:
          name: simulator
          path: out/apus-sim

  shard:
    needs: build
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8]
    env:
      FIRST: ${{ inputs.first }}
      SHARD: ${{ matrix.shard }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: simulator
          path: out
      # Exit code 1 means that a seed failed, which the merge job reports.
      - run: |
          chmod +x out/*
          out/apus-sim run --first "$FIRST" --seeds 4096 --stop-after 5h --shard "$SHARD/8" --out "out/shard-$SHARD" || [ $? -eq 1 ]
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: shard-${{ matrix.shard }}
          path: out/shard-${{ matrix.shard }}

  merge:
    needs: [build, shard]
    if: ${{ !cancelled() && needs.build.result == 'success' }}
    runs-on: ubuntu-latest
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: simulator
          path: out
      - run: chmod +x out/*
      - uses: actions/download-artifact@v4
        with:
          pattern: shard-*
          path: out
      - run: out/apus-sim merge out/shard-*
      - if: always()
        run: cat out/merge/summary.txt
