# Publishes a release for a tag such as v1.2.3, after all checks have passed. A release has binaries for Linux on x86_64
# and aarch64, the packages of the clients for IDs, their checksums, a signed record of where they come from, the image,
# and the notes from CHANGELOG.md. The packages also go to each registry whose secret is set: see CONTRIBUTING.md.
#
# The binaries need glibc 2.36 or newer (Debian 12, Ubuntu 24.04, Fedora 37), like those in the image. There are none
# for musl, because all tests and measurements use glibc, and musl's memory allocator is slow with many threads.
name: release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]
permissions:
  contents: read
concurrency:
  group: release-${{ github.ref }}
  cancel-in-progress: false
env:
  # In a private repository, attestations need GitHub Enterprise Cloud: see docs/reference/releases.md.
  ATTESTED: ${{ !github.event.repository.private || vars.ATTESTATIONS == 'true' }}
defaults:
  run:
    shell: bash

jobs:
  notes:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      # Before the checks, which take an hour: does the tag match the version, and does the changelog have its section?
      - run: |
          version=${GITHUB_REF_NAME#v}
          stated=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
          [ "$version" = "$stated" ] || { echo "::error::the tag says $version, but Cargo.toml says $stated: correct one of them"; exit 1; }
          .github/release-notes "$version" >notes.md
          cat notes.md >>"$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: notes
          path: notes.md
          if-no-files-found: error
          retention-days: 1

  verify:
    needs: notes
    uses: ./.github/workflows/verify.yml

  image:
    needs: verify
    permissions:
      attestations: write
      contents: read
      id-token: write
      packages: write
    uses: ./.github/workflows/image.yml

  binaries:
    needs: verify
    strategy:
      matrix:
        include:
          - { arch: x86_64, runner: ubuntu-24.04 }
          - { arch: aarch64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      NAME: stint-${{ github.ref_name }}-${{ matrix.arch }}-linux-gnu
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      # Without a cache, so that the published binaries are compiled only from the files of the tag.
      - run: |
          .github/compile stint
          target/release/stint --version
          mkdir "$NAME"
          strip --strip-all -o "$NAME/stint" target/release/stint
          cp LICENSE README.md CHANGELOG.md node/config/config.default.toml "$NAME"
          # With these options, the same commit always results in the same archive.
          tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$(git log -1 --format=%ct)" -cf - "$NAME" | gzip -n >"$NAME.tar.gz"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: ${{ env.NAME }}
          path: ${{ env.NAME }}.tar.gz
          if-no-files-found: error
          retention-days: 1

  clients:
    # It doesn't wait for the checks, so that a package with another version is noticed early.
    needs: notes
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      # With the same tools as in the tests, and without a cache.
      - uses: ./.github/actions/rust
      - uses: ./.github/actions/micromamba
      - run: |
          .ci/tools --interop
          . .ci/runtimes
          idgen/clients/package "$RUNNER_TEMP/clients"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: stint-ids
          path: ${{ runner.temp }}/clients
          if-no-files-found: error
          retention-days: 1

  publish:
    needs: [image, binaries, clients]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      attestations: write
      contents: write
      id-token: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: "{stint-*,notes}"
          merge-multiple: true
      - run: sha256sum stint[-_]* >SHA256SUMS
      - if: env.ATTESTED == 'true'
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-checksums: SHA256SUMS
      - env:
          GH_TOKEN: ${{ github.token }}
          DIGEST: ${{ needs.image.outputs.digest }}
        run: |
          cat >>notes.md <<NOTES

          **Image** \`ghcr.io/${GITHUB_REPOSITORY,,}@$DIGEST\`

          **Check what you downloaded** with \`sha256sum --check --ignore-missing SHA256SUMS\`
          NOTES
          [ "$ATTESTED" != true ] || echo "and \`gh attestation verify FILE --repo $GITHUB_REPOSITORY\`" >>notes.md
          flags=()
          [[ "$GITHUB_REF_NAME" != *-* ]] || flags+=(--prerelease)
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --title "Stint ${GITHUB_REF_NAME#v}" \
            --notes-file notes.md "${flags[@]}" stint[-_]* SHA256SUMS

  # Each of the next jobs can be repeated alone if it fails.
  go-tag:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      contents: write
    steps:
      # Go finds the versions of a module in a directory through tags that begin with this directory.
      - env:
          GH_TOKEN: ${{ github.token }}
        run: gh api "repos/$GITHUB_REPOSITORY/git/refs" -f "ref=refs/tags/idgen/clients/go/$GITHUB_REF_NAME" -f "sha=$GITHUB_SHA"

  registries:
    needs: publish
    strategy:
      fail-fast: false
      matrix:
        include:
          - { registry: pypi, secret: PYPI_TOKEN }
          - { registry: npm, secret: NPM_TOKEN }
          - { registry: crates.io, secret: CARGO_REGISTRY_TOKEN }
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: stint-ids
          path: ${{ runner.temp }}/clients
      - if: matrix.registry == 'crates.io'
        uses: ./.github/actions/rust
      - env:
          REGISTRY: ${{ matrix.registry }}
          TOKEN: ${{ secrets[matrix.secret] }}
        run: |
          [ -n "$TOKEN" ] || { echo "::notice::nothing goes to $REGISTRY, because its secret isn't set"; exit 0; }
          case $REGISTRY in
            pypi)
              TWINE_USERNAME=__token__ TWINE_PASSWORD=$TOKEN pipx run twine==7.0.0 upload --non-interactive "$RUNNER_TEMP"/clients/stint_ids-*
              ;;
            npm)
              tag=latest
              [[ "$GITHUB_REF_NAME" != *-* ]] || tag=next
              echo "//registry.npmjs.org/:_authToken=\${TOKEN}" >~/.npmrc # npm reads the variable itself.
              npm publish --tag "$tag" "$RUNNER_TEMP"/clients/stint-ids-*.tgz
              ;;
            crates.io)
              # Cargo can't upload a file, so it packs the same sources again. It runs no build scripts next to the token.
              CARGO_REGISTRY_TOKEN=$TOKEN cargo publish -p stint-ids --locked --no-verify
              ;;
          esac
