# shellcheck shell=bash
# The release artifacts, installed outside the checkout; sourced by run. LONG=1 adds the checks that compile gregor.

PACKAGES=$WORK/packages
BUNDLED_TARGETS=(linux_amd64 darwin_arm64 windows_amd64) # the first of each xz archive, and one at an offset

release_tool() { "$PACKAGES/release" "$@"; }

# package_gregor writes the artifacts of $GREGOR to old/, and those of a later version with another server.properties to new/.
package_gregor() {
  rm -rf "$PACKAGES" && mkdir -p "$PACKAGES/source" "$PACKAGES/given" &&
    go -C ../tools/release build -o "$PACKAGES/release" . &&
    release_tool -binary "$GREGOR" -only archive,deb,rpm,sbom -out "$PACKAGES/given/old" &&
    cp -r ../{go.mod,go.sum,LICENSE,README.md,CHANGELOG.md,docs,deploy} "$PACKAGES/source" &&
    echo '# a later version' >>"$PACKAGES/source/deploy/systemd/server.properties" &&
    SOURCE_DATE_EPOCH=1700000000 release_tool -root "$PACKAGES/source" -version v999.0.0-rc.1 -binary "$GREGOR" -only deb,rpm -out "$PACKAGES/given/new"
}

checksums_verify() ( # DIR
  cd "$1" && sha256sum --strict --check SHA256SUMS && diff <({ awk '{ print $2 }' SHA256SUMS && echo SHA256SUMS; } | sort) <(find . -mindepth 1 -printf '%P\n' | sort)
)

# in_private_root SCENARIO GIVEN runs a scenario of packages/scenarios.sh, with the directory GIVEN at /tmp/given.
# The private root shows the host's package database, so no other suite may install a package meanwhile.
in_private_root() {
  flock 9 && counted packages/private-root.sh "$PACKAGES/overlay" "$2" "$1" 9>&-
} 9>>"${TMPDIR:-/tmp}/gregor-conformance.lock"

# chart_is_usable: helm accepts the packaged chart, which uses the image of its release.
chart_is_usable() {
  local dir=$PACKAGES/deploy chart=$PACKAGES/deploy/gregor_1.2.3-rc.1+dirty_chart.tgz
  { command -v helm || from_conda_forge kubernetes-helm; } && release_tool -only chart,monitoring -version v1.2.3-rc.1+dirty -out "$dir" &&
    helm lint --strict "$chart" && helm template kafka "$chart" --kube-version 1.34.0 | grep 'image: "gregor:1.2.3-rc.1-dirty"' &&
    cmp "$dir"/*_alerts.yaml ../deploy/monitoring/alerts.yaml && cmp "$dir"/*_dashboard.json ../deploy/monitoring/dashboard.json
}

# bundle_stand_ins writes the Maven bundle for programs that only print their platform, which compile quickly.
bundle_stand_ins() (
  local target binaries=()
  mkdir -p "$PACKAGES/stand-ins/cmd/gregor" && cd "$PACKAGES/stand-ins" &&
    echo 'module github.com/gregor-kafka/gregor' >go.mod &&
    echo 'package main; import "runtime"; func main() { println(runtime.GOOS, runtime.GOARCH) }' >cmd/gregor/main.go || exit 1
  for target in "${BUNDLED_TARGETS[@]}"; do
    CGO_ENABLED=0 GOOS=${target%_*} GOARCH=${target#*_} go build -trimpath -buildvcs=false -ldflags=-s -o "$target" ./cmd/gregor || exit 1
    binaries+=(-binary "$PWD/$target")
  done
  release_tool -root "$OLDPWD/.." -version v0.99.0 -only maven "${binaries[@]}" -out "$PWD/dist" && unzip -q dist/*_maven.zip -d repository
)

# resolve_bundle lets Maven collect the class path of a project whose only dependency is the one in the manual.
resolve_bundle() {
  local dir=$PACKAGES/stand-ins
  rm -rf "$WORK/maven-repository/io/github/gregor-kafka"
  {
    echo '<project><modelVersion>4.0.0</modelVersion><groupId>example</groupId><artifactId>app</artifactId><version>1</version>'
    echo "<repositories><repository><id>folder</id><url>file://$dir/repository</url></repository></repositories><dependencies>"
    sed -n '/^<dependency>/,/^<\/dependency>/{s/local-SNAPSHOT/0.99.0/; p}' ../docs/testing-java.md
    echo '</dependencies></project>'
  } >"$dir/pom.xml"
  mvn -B -q --strict-checksums -f "$dir/pom.xml" -Dmaven.repo.local="$WORK/maven-repository" \
    dependency:copy-dependencies -DoutputDirectory="$dir/jars"
}

# extract_as TARGET CLASS_PATH lets a JVM that reports another platform extract its binary, and does not run that.
extract_as() {
  local dir=$PACKAGES/stand-ins
  rm -rf "$dir/cache"
  cat >"$dir/Extract.java" <<'END'
void main(String[] platform) throws Exception {
    System.setProperty("os.name", platform[0]);
    System.setProperty("os.arch", platform[1]);
    var locate = Class.forName("io.github.gregorkafka.Binary").getDeclaredMethod("locate");
    locate.setAccessible(true);
    locate.invoke(null);
}
END
  env -u GREGOR_BINARY XDG_CACHE_HOME="$dir/cache" java -XX:TieredStopAtLevel=1 -cp "$2" "$dir/Extract.java" "${1%_*}" "${1#*_}"
}

extraction_fails_with() { # TEXT CLASS_PATH
  local output
  ! output=$(extract_as linux_amd64 "$2" 2>&1) && grep -F "$1" <<<"$output"
}

bundle_yields_each_binary() {
  local dir=$PACKAGES/stand-ins target
  for target in "${BUNDLED_TARGETS[@]}"; do
    extract_as "$target" "$dir/jars/*" && cmp "$dir/$target" "$dir"/cache/gregor/java/*/gregor* || return 1
  done
}

# The directory takes precedence over the jar, and moves the binary by one byte.
bundle_explains_failures() {
  local dir=$PACKAGES/stand-ins properties=io/github/gregorkafka/linux_amd64/binary.properties
  extraction_fails_with 'needs its dependency org.tukaani:xz' "$dir/jars/gregor-0.99.0.jar" &&
    unzip -q "$dir/jars/gregor-0.99.0.jar" "$properties" -d "$dir/moved" && sed -i 's/^offset=0$/offset=1/' "$dir/moved/$properties" &&
    extraction_fails_with "gregor's jar is corrupt" "$dir/moved:$dir/jars/*" && ! ls "$dir"/cache/gregor/java/*/gregor
}

workflows_pass() { { command -v actionlint || from_conda_forge actionlint; } && actionlint ../.github/workflows/*.yml; }

# commit_checkout makes a repository whose only commit has the files of the checkout and the tag v0.99.0.
commit_checkout() (
  mkdir "$PACKAGES/repository" && cd .. &&
    git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$PACKAGES/repository" &&
    cd "$PACKAGES/repository" && git init -q && git add -A && git -c user.name=test -c user.email=test@example.org commit -qm test && git tag v0.99.0
)

# go_install fetches gregor from that repository and its dependencies from this machine's module cache. The private module
# cache keeps the invented version out of the real one.
go_install() (
  local module=github.com/gregor-kafka/gregor downloads
  downloads=$(go env GOMODCACHE)/cache/download
  go -C .. mod download && cd / || exit 1
  GIT_ALLOW_PROTOCOL=file GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=url.file://$PACKAGES/repository.insteadOf GIT_CONFIG_VALUE_0=https://$module \
    GOPRIVATE=$module GOPROXY=file://$downloads GOSUMDB=off GOMODCACHE=$PACKAGES/modules GOBIN=$PACKAGES/installed \
    go install -trimpath -modcacherw "$module/cmd/gregor@latest"
)

# two_builds_are_identical gives the second build another folder, umask, time zone, locale, line ending setting and Go environment.
# The first must fit the limits of the registries.
two_builds_are_identical() (
  local first=$PACKAGES/repository second="$PACKAGES/another folder"
  make -C "$first" release RELEASE_FLAGS='-published /dev/null' || exit 1
  umask 077
  git clone -q -c core.autocrlf=true "$first" "$second" &&
    TZ=Asia/Tokyo LC_ALL=C.UTF-8 USER=other GOMAXPROCS=3 GOFLAGS=-tags=other GOAMD64=v2 CGO_ENABLED=1 make -C "$second" release &&
    diff -r "$first/dist" "$second/dist"
)

# The two builds share Go's build cache, so this one shows that the compiler repeats its output too.
uncached_build_is_identical() {
  local archive=gregor_0.99.0_linux_amd64.tar.gz
  GOCACHE=$PACKAGES/cache release_tool -root "$PACKAGES/repository" -targets linux/amd64 -only archive -out "$PACKAGES/uncached" &&
    rm -rf "$PACKAGES/cache" && cmp "$PACKAGES/uncached/$archive" "$PACKAGES/repository/dist/$archive"
}

# all_artifacts_exist also checks that each archive and package has the binary of its platform.
all_artifacts_exist() (
  set -o pipefail
  cd "$PACKAGES/repository/dist" && ls gregor_0.99.0{.cdx.json,_chart.tgz,_alerts.yaml,_dashboard.json,_maven.zip,_linux{,_amd64,_arm64}.oci.tar} || exit 1
  is_for() { cat >"$PACKAGES/binary" && [ "$(go version -m "$PACKAGES/binary" | grep -cxE "\sbuild\s(GOOS=$1|GOARCH=$2|CGO_ENABLED=0)")" = 3 ]; }
  [ "$(find . -name '*.whl' | wc -l)" = 6 ] || exit 1
  for arch in amd64 arm64; do
    ls gregor_0.99.0_{linux,darwin,windows}_"$arch"{.jar,_npm.tgz} &&
      tar -xOf "gregor_0.99.0_linux_$arch.tar.gz" "gregor_0.99.0_linux_$arch/gregor" | is_for linux $arch &&
      tar -xOf "gregor_0.99.0_darwin_$arch.tar.gz" "gregor_0.99.0_darwin_$arch/gregor" | is_for darwin $arch &&
      unzip -p "gregor_0.99.0_windows_$arch.zip" '*/gregor.exe' | is_for windows $arch &&
      dpkg-deb --fsys-tarfile "gregor_0.99.0_linux_$arch.deb" | tar -xO ./usr/bin/gregor | is_for linux $arch &&
      rpm2archive -n - <"gregor_0.99.0_linux_$arch.rpm" | tar -xO ./usr/bin/gregor | is_for linux $arch || exit 1
  done
)

check "the package managers are installed" need rpm unzip xz:xz-utils ip:iproute2 bwrap:bubblewrap systemd-analyze:systemd
check "the release tool packages gregor" package_gregor
check "the checksums verify and list every file" checksums_verify "$PACKAGES/given/old"
in_private_root deb "$PACKAGES/given"
in_private_root rpm "$PACKAGES/given"
in_private_root disks "$PACKAGES/given"
in_private_root init "$PACKAGES/given"
in_private_root archive "$PACKAGES/given"
check "the release has the chart, the alert rules and the dashboard" chart_is_usable
check "the release tool writes a Maven bundle for three platforms" bundle_stand_ins
check "Maven resolves the manual's dependency from the bundle" resolve_bundle
check "the jar extracts the binary of each platform" bundle_yields_each_binary
check "the jar reports a missing XZ library, and a corrupt binary" bundle_explains_failures
check "actionlint accepts the workflows" workflows_pass
if [ -n "${LONG:-}" ]; then
  check "the checkout is committed to a new repository" commit_checkout
  check "go install builds gregor from a git URL" go_install
  in_private_root go-install "$PACKAGES/installed"
  check "two builds of all targets in different folders are identical, and fit the registries" two_builds_are_identical
  check "a build with an empty cache is identical" uncached_build_is_identical
  check "all artifacts exist, with the binaries of their platforms" all_artifacts_exist
  check "the checksums of all artifacts verify" checksums_verify "$PACKAGES/repository/dist"
fi
