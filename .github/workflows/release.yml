name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+", "v[0-9]+.[0-9]+.[0-9]+-*"]

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

jobs:
  check:
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # a release must not contain anything that another run has compiled
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - name: Build
        # The runner's apt lists only Ubuntu's mirrors, so the mirror is that of Debian's image. The optional repository
        # variable DEBIAN_SNAPSHOT names an archive for pinned versions that have left the mirror.
        env:
          SNAPSHOT: ${{ vars.DEBIAN_SNAPSHOT }}
        run: |
          mirror=$(docker run --rm golang:1.27-bookworm awk '$1 == "URIs:" {print $2; exit}' /etc/apt/sources.list.d/debian.sources)
          go -C tools/release run . -version "$GITHUB_REF_NAME" -debian-mirror "$mirror" ${SNAPSHOT:+-debian-mirror "$SNAPSHOT"}
      - name: Check the version of the binary
        run: |
          name=gregor_${GITHUB_REF_NAME#v}_linux_amd64
          tar -xzf "dist/$name.tar.gz" -C "$RUNNER_TEMP"
          "$RUNNER_TEMP/$name/gregor" version | grep -F "gregor $GITHUB_REF_NAME go"
      - name: Check that the runner has built the jars
        run: ls dist/*.jar
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist/
          compression-level: 0
          if-no-files-found: error

  # Only the jobs from here on can write, and they run none of the repository's code.
  publish:
    needs: [check, build]
    runs-on: ubuntu-latest
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: dist
      - name: Verify the checksums
        working-directory: dist
        run: sha256sum --strict --check SHA256SUMS
      - name: Push the image
        run: |
          version=${GITHUB_REF_NAME#v}
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          skopeo copy --all --preserve-digests "oci-archive:dist/gregor_${version}_linux.oci.tar" "docker://$image:$version"

          # A prerelease, or a fix for an older release, does not become "latest".
          highest=$(gh api --paginate "repos/$GH_REPO/tags" --jq '.[].name' | sed -En '/^v[0-9]+\.[0-9]+\.[0-9]+$/p' | sort -V | tail -n 1)
          if [ "$highest" = "$GITHUB_REF_NAME" ]; then
            skopeo copy --all --preserve-digests "docker://$image:$version" "docker://$image:latest"
          fi
      - name: Create the release
        run: |
          flags=()
          [[ $GITHUB_REF_NAME != *-* ]] || flags=(--prerelease)
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "gregor $GITHUB_REF_NAME" "${flags[@]}" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."

  # The registries never take a version twice, so each has a job that can be repeated by itself.
  pypi:
    needs: publish
    runs-on: ubuntu-latest
    timeout-minutes: 20
    environment: registries
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: dist
      - name: Select the wheels and the sdist
        run: mkdir pypi && mv dist/gregor_kafka-* pypi
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          packages-dir: pypi
          skip-existing: true

  npm:
    needs: publish
    runs-on: ubuntu-latest
    timeout-minutes: 20
    environment: registries
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: dist
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          registry-url: https://registry.npmjs.org
      - name: Publish the platforms, and then the package that depends on them
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          version=${GITHUB_REF_NAME#v}
          tag=latest
          [[ $version != *-* ]] || tag=next
          for file in ./dist/gregor-kafka-[a-z]*.tgz "./dist/gregor-kafka-$version.tgz"; do
            name=$(tar -xOzf "$file" package/package.json | jq -r .name)
            [ -n "$(npm view "$name@$version" version 2>/dev/null)" ] || npm publish "$file" --access public --tag "$tag"
          done

  maven:
    needs: publish
    runs-on: ubuntu-latest
    timeout-minutes: 20
    environment: registries
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: dist
      - name: Sign the bundle
        env:
          SIGNING_KEY: ${{ secrets.CENTRAL_SIGNING_KEY }}
        run: |
          gpg --batch --import <<<"$SIGNING_KEY"
          unzip -q dist/gregor_*_maven.zip -d bundle
          find bundle '(' -name '*.jar' -o -name '*.pom' ')' -print0 | xargs -0 -n 1 gpg --batch --armor --detach-sign
          cd bundle && zip -qr ../bundle.zip .
      - name: Upload it to Maven Central
        env:
          TOKEN: ${{ secrets.CENTRAL_TOKEN }}
        run: |
          curl --fail-with-body --header "Authorization: Bearer $TOKEN" --form bundle=@bundle.zip \
            "https://central.sonatype.com/api/v1/publisher/upload?name=gregor-$GITHUB_REF_NAME&publishingType=AUTOMATIC"
