# A tag makes a draft release, and an image that is named only by its commit. When a person publishes the draft, that image gets its version.
name: Release
on:
  push:
    tags: ["v*"]
  release:
    types: [published]
permissions:
  contents: read
jobs:
  test:
    if: github.event_name == 'push'
    uses: ./.github/workflows/gate.yml
  image:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The compilers do not run under QEMU. It runs the stage that collects Debian's libraries, and the check below.
      - uses: docker/setup-qemu-action@v3
        with:
          platforms: arm64
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: Build and push the image of this commit
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:sha-$GITHUB_SHA
          echo "IMAGE=$image" >> "$GITHUB_ENV"
          docker buildx build --platform linux/amd64,linux/arm64 --push --tag "$image" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" \
            --label "org.opencontainers.image.version=${GITHUB_REF_NAME#v}" .
      - name: Check both architectures, and write and read a record
        shell: bash
        run: |
          docker run --rm --pull always --platform linux/arm64 "$IMAGE" version | grep -F "linux-arm64, commit ${GITHUB_SHA:0:8})"
          docker run --rm --pull always --platform linux/amd64 "$IMAGE" version | grep -F "linux-x64, commit ${GITHUB_SHA:0:8})"
          docker run --detach --name weir --publish 127.0.0.1:8080:8080 --env WEIR_CLOUD=none "$IMAGE" local --memory
          curl -fsS --retry 60 --retry-delay 1 --retry-all-errors 127.0.0.1:8080/readyz
          echo one | docker exec --interactive weir /weir produce greetings
          docker exec weir /weir consume greetings --from beginning --until-end | grep -x one
  publish:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: write
    env:
      RUSTUP_TOOLCHAIN: 1.100.1
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target aarch64-unknown-linux-gnu
      # The packages for arm64 are started under QEMU, whose installation needs these lists.
      - run: sudo apt-get update -qq
      - run: npm run release -- "$GITHUB_REF_NAME" --publish
        env:
          GH_TOKEN: ${{ github.token }}
  image-tags:
    if: github.event_name == 'release'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      packages: write
    steps:
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      # `latest` follows the release that GitHub shows as the latest. So a pre-release, or a fix of an older version, need not move it.
      - name: Give the checked image its version
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          docker buildx imagetools create --tag "$image:${GITHUB_REF_NAME#v}" "$image:sha-$GITHUB_SHA"
          latest=$(gh release list --repo "$GITHUB_REPOSITORY" --json tagName,isLatest --jq '.[] | select(.isLatest) | .tagName')
          if [ "$latest" = "$GITHUB_REF_NAME" ]; then
            docker buildx imagetools create --tag "$image:latest" "$image:sha-$GITHUB_SHA"
          fi
        env:
          GH_TOKEN: ${{ github.token }}
