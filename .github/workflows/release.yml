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
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # a release must not contain anything that another run has compiled
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - name: List the files of earlier releases, which count against the limits of the registries
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh api --paginate "repos/$GITHUB_REPOSITORY/releases" --jq '.[].assets[]' >"$RUNNER_TEMP/published.json"
      - name: Build
        # The runner's apt lists only Ubuntu's mirrors, so the mirror is that of Debian's image. The optional repository
        # variable DEBIAN_SNAPSHOT names an archive for pinned versions that have left the mirror. CENTRAL_MB and
        # PYPI_GIB are for limits that a registry has raised.
        env:
          SNAPSHOT: ${{ vars.DEBIAN_SNAPSHOT }}
          CENTRAL_MB: ${{ vars.CENTRAL_MB }}
          PYPI_GIB: ${{ vars.PYPI_GIB }}
        run: |
          mirror=$(docker run --rm golang:1.27-bookworm awk '$1 == "URIs:" {print $2; exit}' /etc/apt/sources.list.d/debian.sources)
          go -C tools/release run . -version "$GITHUB_REF_NAME" -debian-mirror "$mirror" ${SNAPSHOT:+-debian-mirror "$SNAPSHOT"} \
            -published "$RUNNER_TEMP/published.json" ${CENTRAL_MB:+-central-mb "$CENTRAL_MB"} ${PYPI_GIB:+-pypi-gib "$PYPI_GIB"}
      - name: Check the version of the binary
        run: |
          name=gregor_${GITHUB_REF_NAME#v}_linux_amd64
          tar -xzf "dist/$name.tar.gz" -C "$RUNNER_TEMP"
          "$RUNNER_TEMP/$name/gregor" version | grep -F "gregor $GITHUB_REF_NAME go"
      - name: Check that the runner has built the jars
        run: ls dist/*.jar dist/*_maven.zip
      - uses: actions/upload-artifact@v7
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
    outputs:
      highest: ${{ steps.tags.outputs.highest }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - name: Verify the checksums
        working-directory: dist
        run: sha256sum --strict --check SHA256SUMS
      # A prerelease, or a fix for an older release, does not become "latest".
      - name: Find the highest release
        id: tags
        run: |
          tags=$(gh api --paginate "repos/$GH_REPO/tags" --jq '.[].name')
          echo "highest=$(sed -En '/^v[0-9]+\.[0-9]+\.[0-9]+$/p' <<<"$tags" | sort -V | tail -n 1)" >>"$GITHUB_OUTPUT"
      - name: Push the image
        env:
          HIGHEST: ${{ steps.tags.outputs.highest }}
        run: |
          version=${GITHUB_REF_NAME#v}
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          skopeo copy --all --preserve-digests "oci-archive:dist/gregor_${version}_linux.oci.tar" "docker://$image:$version"
          if [ "$HIGHEST" = "$GITHUB_REF_NAME" ]; then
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
      - uses: actions/download-artifact@v8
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
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          registry-url: https://registry.npmjs.org
          package-manager-cache: false
      - name: Publish the platforms, and then the package that depends on them
        env:
          HIGHEST: ${{ needs.publish.outputs.highest }}
        run: |
          version=${GITHUB_REF_NAME#v}
          case $GITHUB_REF_NAME in
            *-*) tag=next ;;
            "$HIGHEST") tag=latest ;;
            *) tag=release-${version%.*} ;;
          esac
          for file in ./dist/gregor-kafka-[a-z]*.tgz "./dist/gregor-kafka-$version.tgz"; do
            name=$(tar -xOzf "$file" package/package.json | jq -r .name)
            [ -z "$(npm view "$name@$version" version 2>/dev/null)" ] || continue
            npm publish "$file" --access public --tag "$tag" ||
              { echo "::error::If $name does not trust this workflow, run tools/release/npm-setup.sh and repeat this job."; exit 1; }
          done

  maven:
    needs: publish
    runs-on: ubuntu-latest
    timeout-minutes: 45
    environment: registries
    steps:
      - uses: actions/download-artifact@v8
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
          central() {
            curl --silent --show-error --request POST --header "Authorization: Bearer $TOKEN" "${@:2}" \
              "https://central.sonatype.com/api/v1/publisher/$1"
          }
          id=$(central "upload?name=gregor-$GITHUB_REF_NAME&publishingType=AUTOMATIC" --fail-with-body --form bundle=@bundle.zip) || { echo "$id"; exit 1; }

          # Central validates the bundle after it has accepted the upload.
          while sleep 10; do
            status=$(central "status?id=$id" --fail --retry 5)
            echo "$status"
            case $(jq -r .deploymentState <<<"$status") in
              PENDING | VALIDATING | VALIDATED) ;;
              PUBLISHING | PUBLISHED) exit 0 ;;
              *) exit 1 ;;
            esac
          done
