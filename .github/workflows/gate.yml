# The release gate, which also runs each night. .ci/jobs defines its jobs.
name: Gate
on: workflow_call
permissions:
  contents: read
jobs:
  job:
    strategy:
      fail-fast: false
      matrix:
        name: [checks, nightly-1, nightly-2, floods, ordinary, limits, soaks, mutants, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.100.1-bookworm
      # The tests make network namespaces, mounts and loop devices.
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/tools
      - run: .ci/run --job ${{ matrix.name }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ matrix.name }}
          path: |
            build/ci
            build/test
            build/chaos/logs-*
            build/chaos/hosts-*
