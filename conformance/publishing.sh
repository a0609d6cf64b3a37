# shellcheck shell=bash
# The ways in which a team declares gregor: a git URL, and real registries on loopback; sourced by run. It installs the last commit.
# Nothing outlives the suite, and the user of a registry has no Go.

choose_parts git pypi npm maven run || return
PUBLISHING=$(mktemp -d)
PUBLISHING_URL=git+file://$(git rev-parse --show-toplevel)
PUBLISHING_VERSION=9.9.9
PYPI_URL=http://127.0.0.1:24310
NPM_URL=http://127.0.0.1:24311
PUBLISHING_SERVERS=()

PYTHON_CLUSTER='import gregor
with gregor.Cluster(topics=["t"]) as cluster: print(cluster.bootstrap_servers)'
NODE_CLUSTER='require(process.argv[1]).startCluster({ topics: ["t"] }).then((c) => c.close())'

# in_project NAME COMMAND... runs a command in a directory of its own. without_go does the same with a PATH that lacks Go.
in_project() {
  mkdir -p "$PUBLISHING/$1" && timeout 1500 env -C "$PUBLISHING/$1" -u GREGOR_BINARY -u PYTHONPATH -u VIRTUAL_ENV \
    npm_config_audit=false npm_config_fund=false npm_config_cache="$PUBLISHING/npm-cache" UV_CACHE_DIR="$PUBLISHING/uv-cache" "${@:2}"
}
without_go() { in_project "$1" PATH="$PUBLISHING/bin" "${@:2}"; }

install_publishing_tools() {
  local name
  mkdir "$PUBLISHING/bin" && python3 -m venv "$PUBLISHING/tools" &&
    "$PUBLISHING/tools/bin/pip" install -q uv==0.14.1 twine==7.0.0 pypiserver==2.4.3 &&
    npm install --silent --ignore-scripts --prefix "$PUBLISHING/tools" verdaccio@6.10.4 pnpm@12.31.0 || return 1
  for name in bash cat dirname expr git java ls mvn node npm npx sed sh tr uname which; do
    ln -s "$(type -P "$name")" "$PUBLISHING/bin" || return 1
  done
  ln -s "$PUBLISHING"/tools/{bin/uv,node_modules/.bin/pnpm} "$PUBLISHING/bin" &&
    ln -s "$(python3 -c 'import sys; print(sys.executable)')" "$PUBLISHING/bin/python3"
}

new_python_project() {
  mkdir -p "$PUBLISHING/$1" &&
    printf '[project]\nname = "app"\nversion = "0"\nrequires-python = ">=3.15"\n' >"$PUBLISHING/$1/pyproject.toml"
}

new_node_project() { mkdir -p "$PUBLISHING/$1" && echo "{}" >"$PUBLISHING/$1/package.json"; }

# fails_with TEXT COMMAND... requires that the command fails, and prints the text.
fails_with() {
  local output
  ! output=$("${@:2}" 2>&1) && grep -F "$1" <<<"$output"
}

pip_installs_from_git() {
  in_project pip-git python3 -m venv venv &&
    fails_with "there is no go command" without_go pip-git venv/bin/python -m pip install --no-cache-dir "$PUBLISHING_URL" &&
    in_project pip-git venv/bin/pip install -q --no-cache-dir "$PUBLISHING_URL" &&
    without_go pip-git venv/bin/python -c "$PYTHON_CLUSTER"
}

uv_installs_from_git() {
  new_python_project uv-git && in_project uv-git "$PUBLISHING/bin/uv" add --dev "gregor-kafka @ $PUBLISHING_URL" &&
    without_go uv-git .venv/bin/python -c "$PYTHON_CLUSTER"
}

# node_project_works PROJECT PACKAGE
node_project_works() { without_go "$1" node -e "$NODE_CLUSTER" "$2" && without_go "$1" node_modules/.bin/gregor version; }

npm_installs_from_git() {
  new_node_project npm-git && fails_with "Install Go 1.27" without_go npm-git npm install --save-dev "gregor@$PUBLISHING_URL" &&
    in_project npm-git npm install --save-dev "gregor@$PUBLISHING_URL" && node_project_works npm-git gregor &&
    in_project npm-git npm ci && node_project_works npm-git gregor
}

pnpm_installs_from_git() {
  local key
  key=gregor-kafka@$PUBLISHING_URL#$(git rev-parse HEAD)
  new_node_project pnpm-git && printf 'allowBuilds:\n  "%s": true\n' "$key" >"$PUBLISHING/pnpm-git/pnpm-workspace.yaml" &&
    in_project pnpm-git "$PUBLISHING/bin/pnpm" add --store-dir "$PUBLISHING/pnpm-store" --save-dev "gregor@$PUBLISHING_URL" &&
    node_project_works pnpm-git gregor
}

# The clone stands in for the repository. Its own module cache keeps a version that does not exist out of the machine's.
go_installs_tool() {
  local module=github.com/gregor-kafka/gregor commit
  commit=$(git rev-parse HEAD)
  local go=(in_project go-tool GOPRIVATE="$module" GOFLAGS="-trimpath -modcacherw" GOBIN="$PUBLISHING/go-tool" GOMODCACHE="$PUBLISHING/modules"
    GOPROXY="file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)"
    GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.${PUBLISHING_URL#git+}.insteadOf" GIT_CONFIG_VALUE_0="https://$module" go)
  "${go[@]}" install "$module/cmd/gregor@$commit" && "$PUBLISHING/go-tool/gregor" version &&
    "${go[@]}" mod init app && "${go[@]}" get -tool "$module/cmd/gregor@$commit" && "${go[@]}" tool gregor run -- true
}

build_for_registries() {
  go -C ../tools/release run . -version "v$PUBLISHING_VERSION" -only wheel,sdist,npm-registry,maven \
    -targets "$(go env GOOS)/$(go env GOARCH),darwin/arm64,windows/amd64" -out "$PUBLISHING/dist"
}

# start_registry URL COMMAND...
start_registry() {
  "${@:2}" >"$PUBLISHING/registry-${1##*:}.log" 2>&1 &
  PUBLISHING_SERVERS+=($!)
  await 60 curl --noproxy '*' -fs -o /dev/null "$1"
}

twine_publishes() {
  local files=("$PUBLISHING"/dist/gregor_kafka-*)
  "$PUBLISHING/tools/bin/twine" check --strict "${files[@]}" &&
    "$PUBLISHING/tools/bin/twine" upload --disable-progress-bar --repository-url "$PYPI_URL" -u user -p password "${files[@]}"
}

pip_installs_by_name() {
  in_project pip-name python3 -m venv venv && without_go pip-name venv/bin/python -m pip install -q --index-url "$PYPI_URL/simple" gregor-kafka &&
    without_go pip-name venv/bin/python -c "$PYTHON_CLUSTER"
}

pip_compiles_sdist() {
  in_project pip-sdist python3 -m venv venv &&
    in_project pip-sdist venv/bin/pip install -q --no-cache-dir --no-binary :all: --index-url "$PYPI_URL/simple" gregor-kafka &&
    without_go pip-sdist venv/bin/gregor version | grep -F "gregor v$PUBLISHING_VERSION "
}

uv_lock_fits_other_platforms() {
  local platform
  new_python_project uv-name && without_go uv-name uv add --dev --default-index "$PYPI_URL/simple" gregor-kafka &&
    without_go uv-name .venv/bin/python -c "$PYTHON_CLUSTER" || return 1
  for platform in aarch64-apple-darwin:gregor x86_64-pc-windows-msvc:gregor.exe; do
    without_go uv-name UV_PROJECT_ENVIRONMENT="${platform%:*}" uv sync --frozen --no-build --python-platform "${platform%:*}" &&
      [ -f "$PUBLISHING/uv-name/${platform%:*}/bin/${platform#*:}" ] || return 1
  done
}

npm_publishes() {
  local file
  for file in "$PUBLISHING"/dist/gregor-kafka-*.tgz; do
    in_project npm-publish npm publish "$file" --access public --registry "$NPM_URL" "--${NPM_URL#http:}/:_authToken=none" || return 1
  done
}

npm_lock_fits_other_platforms() {
  local npm=(without_go npm-name npm --registry "$NPM_URL" --ignore-scripts) installed=$PUBLISHING/npm-name/node_modules/@gregor-kafka
  new_node_project npm-name && "${npm[@]}" install --save-dev gregor-kafka && node_project_works npm-name gregor-kafka &&
    "${npm[@]}" ci --os darwin --cpu arm64 && [ "$(ls "$installed")" = darwin-arm64 ] &&
    "${npm[@]}" ci --os win32 --cpu x64 && [ "$(ls "$installed")" = win32-x64 ]
}

pnpm_installs_by_name() {
  new_node_project pnpm-name &&
    without_go pnpm-name pnpm add --store-dir "$PUBLISHING/pnpm-store" --registry "$NPM_URL" --save-dev gregor@npm:gregor-kafka &&
    node_project_works pnpm-name gregor && grep -c '@gregor-kafka/win32-x64' "$PUBLISHING/pnpm-name/pnpm-lock.yaml"
}

# The example gets the real version and the unpacked bundle as its repository.
maven_resolves_bundle() {
  local repository="<repositories><repository><id>folder</id><url>file://$PUBLISHING/maven</url></repository></repositories>"
  rm -rf "$WORK/maven-repository/io/github/gregor-kafka"
  python3 -m zipfile -e "$PUBLISHING"/dist/*_maven.zip "$PUBLISHING/maven" && cp -r ../examples/java "$PUBLISHING/java" &&
    sed -i "s|local-SNAPSHOT|$PUBLISHING_VERSION|; s|</project>|$repository&|" "$PUBLISHING/java/pom.xml" &&
    without_go java XDG_CACHE_HOME="$PUBLISHING/cache" mvn -B -q --strict-checksums -Dmaven.repo.local="$WORK/maven-repository" test -DfailIfNoTests
}

# The namespace has a port 9092 of its own.
rust_example_passes() {
  { command -v cargo || from_conda_forge rust; } && cp -r ../examples/rust "$PUBLISHING/rust" && in_project rust cargo test -q --no-run &&
    in_project rust unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$GREGOR" run --port 9092 --topic orders -- cargo test --offline
}

need curl ip:iproute2
check "the package managers and registries are installed" install_publishing_tools
if has_part git; then
  check "pip installs from a git URL, and says if Go is missing" pip_installs_from_git
  check "uv installs from a git URL" uv_installs_from_git
  check "npm installs from a git URL, and says if Go is missing" npm_installs_from_git
  check "pnpm installs from a git URL" pnpm_installs_from_git
  check "go install and go get -tool work" go_installs_tool
fi
if has_part pypi || has_part npm || has_part maven; then
  check "the release tool builds the files for the registries" build_for_registries
fi
if has_part pypi; then
  mkdir "$PUBLISHING/pypi"
  start_registry "$PYPI_URL" "$PUBLISHING/tools/bin/pypi-server" run -i 127.0.0.1 -p "${PYPI_URL##*:}" -a . -P . --disable-fallback "$PUBLISHING/pypi"
  check "twine accepts and uploads the wheels and the sdist" twine_publishes
  check "pip installs a wheel by name" pip_installs_by_name
  check "pip compiles the sdist" pip_compiles_sdist
  check "a uv.lock from this platform installs for macOS and Windows" uv_lock_fits_other_platforms
fi
if has_part npm; then
  # shellcheck disable=SC2016 # $all is Verdaccio's group
  printf 'storage: ./storage\nmax_body_size: 200mb\nauth: {htpasswd: {file: ./users}}\npackages: {"**": {access: $all, publish: $all}}\n' >"$PUBLISHING/verdaccio.yaml"
  start_registry "$NPM_URL" "$PUBLISHING/tools/node_modules/.bin/verdaccio" --config "$PUBLISHING/verdaccio.yaml" --listen "$NPM_URL"
  check "npm publishes the packages" npm_publishes
  check "npm installs by name, and its lock file installs for macOS and Windows" npm_lock_fits_other_platforms
  check "pnpm installs by name" pnpm_installs_by_name
fi
if has_part maven; then
  check "Maven resolves the bundle, and the Java example passes" maven_resolves_bundle
fi
if has_part run; then
  check "a Rust test with localhost:9092 passes under gregor run" rust_example_passes
fi
[ ${#PUBLISHING_SERVERS[@]} -eq 0 ] || kill "${PUBLISHING_SERVERS[@]}"
rm -rf "$PUBLISHING"
