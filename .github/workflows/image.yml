# Builds the image and pushes it to ghcr.io. A push to main gets the tags `sha-…` and `main`. Releases, which
# release.yml builds with this workflow, get their version as a tag.
#
# Each architecture is compiled on a machine of that architecture, and its image is pushed without a tag. The last job
# combines both images under the tags. Buildx adds a list of the contents (SBOM) and a record of the build. If ATTESTED
# is true, GitHub signs where the image comes from. To check this signature:
#   gh attestation verify oci://ghcr.io/OWNER/REPO@sha256:… --repo OWNER/REPO
name: image
on:
  push:
    branches: [main]
  workflow_call:
    outputs:
      digest:
        description: The digest of the image with both architectures
        value: ${{ jobs.join.outputs.digest }}
permissions:
  contents: read
concurrency:
  group: image-${{ github.ref }}-${{ github.workflow }}
  # A deployment may be waiting for this commit.
  cancel-in-progress: false
env:
  # In a private repository, attestations need GitHub Enterprise Cloud: see docs/reference/releases.md.
  ATTESTED: ${{ !github.event.repository.private || vars.ATTESTATIONS == 'true' }}
defaults:
  run:
    shell: bash

jobs:
  build:
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - id: name
        run: |
          # The registry accepts only lower case.
          echo "image=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_OUTPUT"
          echo "version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)" >>"$GITHUB_OUTPUT"
      - uses: docker/setup-buildx-action@37fe631027851001ddb9b187196cc803df7f5f0e # v4.3.0
      - uses: docker/login-action@4907a6ddec9925e35a0a9e82d7399ccc52663121 # v4.1.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ secrets.GITHUB_TOKEN }}
      - id: meta
        uses: docker/metadata-action@dc802804100637a589fabce1cb79ff13a1411302 # v6.2.0
        with:
          images: ${{ steps.name.outputs.image }}
          labels: |
            org.opencontainers.image.title=Stint
            org.opencontainers.image.description=A distributed ID-generation cluster, and a URL shortener built on it
            org.opencontainers.image.licenses=Apache-2.0
      - id: push
        uses: docker/build-push-action@53b7df96c91f9c12dcc8a07bcb9ccacbed38856a # v7.3.0
        with:
          context: .
          file: compose/Dockerfile
          target: runtime
          platforms: linux/${{ matrix.arch }}
          build-args: |
            VERSION=${{ steps.name.outputs.version }}
            REVISION=${{ github.sha }}
          labels: ${{ steps.meta.outputs.labels }}
          outputs: type=image,name=${{ steps.name.outputs.image }},push-by-digest=true,name-canonical=true,push=true
          sbom: true
          provenance: mode=max
          cache-from: type=gha,scope=image-${{ matrix.arch }}
          cache-to: type=gha,scope=image-${{ matrix.arch }},mode=max
      - run: |
          mkdir digests
          echo "${DIGEST#sha256:}" >"digests/$ARCH"
        env:
          ARCH: ${{ matrix.arch }}
          DIGEST: ${{ steps.push.outputs.digest }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: digest-${{ matrix.arch }}
          path: digests
          if-no-files-found: error
          retention-days: 1

  join:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      attestations: write
      contents: read
      id-token: write
      packages: write
    outputs:
      digest: ${{ steps.join.outputs.digest }}
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: digest-*
          path: digests
          merge-multiple: true
      - uses: docker/setup-buildx-action@37fe631027851001ddb9b187196cc803df7f5f0e # v4.3.0
      - uses: docker/login-action@4907a6ddec9925e35a0a9e82d7399ccc52663121 # v4.1.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ secrets.GITHUB_TOKEN }}
      - id: name
        run: echo "image=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_OUTPUT"
      - id: meta
        uses: docker/metadata-action@dc802804100637a589fabce1cb79ff13a1411302 # v6.2.0
        env:
          # Also on the index, because registries read them there.
          DOCKER_METADATA_ANNOTATIONS_LEVELS: index
        with:
          images: ${{ steps.name.outputs.image }}
          flavor: latest=auto
          # A release builds its commit again. It must not move `sha-…`, which may be deployed.
          tags: |
            type=sha,format=long,enable=${{ github.ref_type == 'branch' }}
            type=ref,event=branch
            type=semver,pattern={{version}}
            type=semver,pattern={{major}}.{{minor}}
          annotations: |
            org.opencontainers.image.title=Stint
            org.opencontainers.image.licenses=Apache-2.0
      - id: join
        env:
          IMAGE: ${{ steps.name.outputs.image }}
          # Written by the action above as JSON: {"tags": […], "annotations": […]}.
          META: ${{ steps.meta.outputs.json }}
        run: |
          args=()
          while read -r tag; do args+=(--tag "$tag"); done < <(jq -r '.tags[]' <<<"$META")
          while read -r annotation; do args+=(--annotation "$annotation"); done < <(jq -r '.annotations[]' <<<"$META")
          for file in digests/*; do args+=("$IMAGE@sha256:$(cat "$file")"); done
          docker buildx imagetools create "${args[@]}"
          first=$(jq -r '.tags[0]' <<<"$META")
          digest=$(docker buildx imagetools inspect "$first" --format '{{ .Manifest.Digest }}')
          echo "digest=$digest" >>"$GITHUB_OUTPUT"
          echo "\`$IMAGE@$digest\`" >>"$GITHUB_STEP_SUMMARY"
      - if: env.ATTESTED == 'true'
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-name: ${{ steps.name.outputs.image }}
          subject-digest: ${{ steps.join.outputs.digest }}
          push-to-registry: true
          create-storage-record: false # It would need another permission.
