name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/gate.yml
  aging:
    runs-on: ubuntu-24.04
    timeout-minutes: 160
    container:
      image: rust:1.100.1-bookworm
      # Each broker has a mount namespace.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/tools
      - run: npm run build
      - run: node_modules/.bin/bun test/chaos/aging.ts --out build/aging/samples.jsonl
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: aging
          path: build/aging
