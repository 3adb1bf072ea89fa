name: Tools
description: Installs what .ci/install needs beside Debian 12 and Rust, and restores its cache.
runs:
  using: composite
  steps:
    # The cache is found only with the compression that has saved it.
    - run: apt-get update -qq && apt-get install -y -qq zstd && rustup component add clippy rustfmt
      shell: bash
    - uses: actions/setup-node@v5
      with:
        node-version: 26
        package-manager-cache: false
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache: false
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: stCarolas/setup-maven@v5
      with:
        maven-version: 3.10.3
    - uses: actions/cache@v4
      with:
        path: ~/.cache
        key: tools-${{ hashFiles('.ci/install', 'test/support/**/setup*.sh', 'test/support/**/pom.xml', 'test/**/go.sum') }}
        restore-keys: tools-
