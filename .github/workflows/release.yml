name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.95-bookworm
      # The tests make network namespaces, mounts and loop devices.
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/tools
      - run: .ci/run --all
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: |
            build/ci
            build/test
            build/chaos/logs-*
  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm run release -- "$GITHUB_REF_NAME" --publish
        env:
          GH_TOKEN: ${{ github.token }}
