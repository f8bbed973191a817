# For GitHub's runners. `bash .ci/run` is the whole list of checks, on Linux alone; this one is about systems and versions of Node.
name: test
on: [push, pull_request]

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest, windows-11-arm]
        node: ["20", "22", "24", "26"]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ matrix.node }}
      - run: npm ci
      - run: npm run check
        if: runner.os == 'Linux' && matrix.node == '24'
      - run: npm test
        if: runner.os != 'Windows'
      - run: npm run suite processes
        if: runner.os != 'Windows'
      # Many other tests use what only POSIX systems have, such as signals and shell scripts.
      - run: npm run suite windows
        if: runner.os == 'Windows'
      - run: npx vitest run packages/host/src/windows-disk.test.ts packages/log packages/quorum
        if: runner.os == 'Windows'
