#!/bin/bash
# Lets the release workflow publish gregor's npm packages. Run it after npm login, and push a tag within two days,
# because npm lets a trusted publisher expire that has not published by then. It can be repeated; if npm reports that a
# package already has a trusted publisher, remove that with npm trust revoke.
#
# npm accepts a trusted publisher only for a package that exists, so a missing package first gets an empty version 0.0.0.
#
# npm-setup.sh [PACKAGE...] sets up only the given packages.
set -euo pipefail
repository=gregor-kafka/gregor
packages=(gregor-kafka @gregor-kafka/{linux,darwin,win32}-{x64,arm64})
[ $# -eq 0 ] || packages=("$@")

placeholder=$(mktemp -d)
trap 'rm -rf "$placeholder"' EXIT
cd "$placeholder"

for name in "${packages[@]}"; do
  if ! npm view "$name" name >/dev/null 2>&1; then
    cat >package.json <<END
{
  "name": "$name",
  "version": "0.0.0",
  "description": "An empty version that precedes the first release of gregor",
  "license": "Apache-2.0",
  "repository": { "type": "git", "url": "git+https://github.com/$repository.git" }
}
END
    npm publish --access public
  fi
  npm trust github "$name" --repository "$repository" --file release.yml --environment registries --allow-publish --yes
  sleep 2 # for npm's rate limit
done
