name: test
on: [push, pull_request]

permissions:
  contents: read

jobs:
  list-steps:
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: echo "names=$(.ci/run --all --list | grep -vx -e setup -e build | jq -Rcn '[inputs]')" >>"$GITHUB_OUTPUT"

  ci:
    needs: list-steps
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list-steps.outputs.names) }}
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade suite builds the last release.
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - uses: ./.github/actions/toolchains
      # Network namespaces and loop devices need root.
      - run: sudo env "PATH=$PATH" .ci/run setup ${{ matrix.step }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: ${{ matrix.step }}
          path: .ci/logs
          include-hidden-files: true

  systems:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest, windows-11-arm]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - run: npm ci
      - run: npm test
        if: runner.os != 'Windows'
      - run: npm run suite slow && npm run suite integration && npm run suite processes && npm run suite applications
        if: runner.os != 'Windows'
      # Many other tests use what only POSIX systems have, such as signals and shell scripts.
      - run: npm run suite windows
        if: runner.os == 'Windows'
      - run: npx vitest run packages/host/src/windows-disk.test.ts packages/log packages/quorum
        if: runner.os == 'Windows'
