name: search
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  search:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - uses: ./.github/actions/toolchains
      - uses: actions/cache/restore@v4
        with:
          path: .search/runs.jsonl
          key: search-${{ github.run_id }}
          restore-keys: search-
      # Network namespaces and loop devices need root.
      - run: sudo env "PATH=$PATH" bash .ci/setup
      - run: sudo env "PATH=$PATH" npm run search -- --minutes 240
      - uses: actions/cache/save@v4
        if: always()
        with:
          path: .search/runs.jsonl
          key: search-${{ github.run_id }}
      # A suite that fails leaves its nodes' files there.
      - run: sudo sh -c 'tar -czSf .search/logs/runs.tgz --exclude=ottla-compat /tmp/ottla-*' || true
        if: failure()
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failures
          path: .search/logs
          include-hidden-files: true

  simulator:
    strategy:
      fail-fast: false
      matrix:
        command: [simulate -- --guards all, suite soak -- --days 70]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - run: npm ci
      - run: npm run ${{ matrix.command }}
