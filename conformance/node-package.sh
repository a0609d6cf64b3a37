# shellcheck shell=bash
# The npm package, installed from its file outside the checkout; sourced by run. LONG=1 starts 200 brokers instead of 20.

NPM_HOME=$(mktemp -d "${TMPDIR:-/tmp}/gregor npm.XXXXXX")

# as_node_user COMMAND... runs in the project, with neither Go nor another gregor on the PATH.
as_node_user() {
  timeout 3600 env -C "$NPM_HOME/project" -u GREGOR_BINARY -u NODE_PATH PATH="$NPM_HOME/bin" TMPDIR="$NPM_HOME/tmp" \
    npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false "$@"
}

build_npm_package() {
  go -C ../tools/release run . -binary "$GREGOR" -only npm -out "$NPM_HOME/dist" &&
    env -C "$NPM_HOME/dist" sha256sum --strict --check SHA256SUMS
}

prepare_node_user() {
  local name
  mkdir "$NPM_HOME"/{bin,tmp,empty} && cp -r ../examples/node "$NPM_HOME/project" || return 1
  for name in node npm npx sh cat sleep; do ln -s "$(command -v "$name")" "$NPM_HOME/bin" || return 1; done
}

npm_installs_offline() {
  prepare_node_user && as_node_user npm install --offline --cache ../empty/cache --prefix ../empty "$NPM_HOME"/dist/*.tgz &&
    [ "$(ls "$NPM_HOME/empty/node_modules")" = gregor ] && cmp "$GREGOR" "$NPM_HOME/empty/node_modules/.bin/gregor"
}

node_example_passes() {
  as_node_user npm install --save-dev --ignore-scripts "$NPM_HOME"/dist/*.tgz && as_node_user npm test
}

install_node_tests() {
  cp -r ../packages/node/tests "$NPM_HOME/project" &&
    as_node_user npm install --save-dev --ignore-scripts jest@30.5.2 typescript@7.1.2 @types/node@26
}

typescript_uses_package() {
  local kind
  cp "$NPM_HOME"/project/tests/types/module.{mts,cts} &&
    as_node_user node_modules/.bin/tsc --strict --target esnext --module nodenext --types node tests/types/module.{mts,cts} || return 1
  for kind in mjs cjs; do as_node_user node "tests/types/module.$kind" | grep 'the cluster is closed' || return 1; done
}

# node_manual_shows_example: each block of JavaScript is part of a file of the example.
node_manual_shows_example() {
  node - <<'END'
const assert = require("node:assert"), fs = require("node:fs"), dir = "../examples/node/test/";
const files = fs.readdirSync(dir).map((name) => fs.readFileSync(dir + name, "utf8"));
const blocks = fs.readFileSync("../docs/testing-node.md", "utf8").match(/(?<=```js\n).*?(?=```)/gs);
for (const block of blocks) assert(files.some((text) => text.includes(block)), block);
END
}

node_tests() { as_node_user node --test --test-reporter=spec "tests/$1.test.mjs"; }

check "the release tool builds the npm package" build_npm_package
check "npm installs it without a registry, and the gregor command is the binary" npm_installs_offline
check "the Node.js example passes" node_example_passes
check "npm installs Jest and TypeScript" install_node_tests
check "TypeScript uses the package from ES modules and CommonJS" typescript_uses_package
check "startCluster controls a cluster, and reports errors" node_tests cluster
check "a cluster ends with its process or thread" node_tests process
check "useCluster works in Vitest, Jest and node:test" node_tests runners
check "tests with a fresh cluster each leak nothing" node_tests leaks
check "the manual shows the code of the Node.js example" node_manual_shows_example
rm -rf "$NPM_HOME"
