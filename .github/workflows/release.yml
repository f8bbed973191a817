# Publishes the packages and the image of a tag that `npm run release` has made. After a failure, run it again: it skips what is published.
name: release
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency: release

jobs:
  packages:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    permissions:
      contents: read
      # For npm's trusted publishing, which needs no token. npm then adds provenance by itself if the repository is public.
      # Do not set NPM_CONFIG_PROVENANCE: the registry rejects a package with provenance from a private repository.
      id-token: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
          package-manager-cache: false
      - run: npm ci
      # This needs no --tag, because scripts/release/tags.ts chooses the dist-tag.
      - run: npm run release -- "${GITHUB_REF_NAME#v}" --registry https://registry.npmjs.org

  # Each architecture is built on a runner of its own, because Node.js can crash under QEMU.
  image:
    needs: packages
    strategy:
      fail-fast: false
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - id: names
        uses: docker/metadata-action@v5
        with:
          images: ghcr.io/${{ github.repository }}
          # By default, this action would add `latest` to every version that is not a prerelease.
          flavor: latest=false
          tags: type=semver,pattern={{version}}
      - uses: docker/build-push-action@v6
        with:
          context: .
          platforms: linux/${{ matrix.arch }}
          push: true
          tags: ${{ steps.names.outputs.tags }}-${{ matrix.arch }}
          labels: ${{ steps.names.outputs.labels }}

  # Joins both images under the tags that users pull. This job asks npm for the latest version each time it runs, so repeating it
  # after a newer release does not move `latest` back.
  manifest:
    needs: image
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
          package-manager-cache: false
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: Join the images
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}"
          version="${GITHUB_REF_NAME#v}"
          tags=$(node scripts/image-tags.ts "$version" https://registry.npmjs.org)
          for tag in $tags; do
            docker buildx imagetools create --tag "$image:$tag" "$image:$version-amd64" "$image:$version-arm64"
          done
