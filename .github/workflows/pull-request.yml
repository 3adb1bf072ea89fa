name: Pull request
on: pull_request
permissions:
  contents: read
concurrency:
  group: pull-request-${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    runs-on: ubuntu-24.04
    # .ci/run takes up to 70 minutes. The installation and the nightly tests that a change selects come on top.
    timeout-minutes: 150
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
      - run: .ci/run --since "$BASE"
        env:
          BASE: ${{ github.event.pull_request.base.sha }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: |
            build/ci
            build/test
            build/chaos/logs-*
            build/chaos/hosts-*
