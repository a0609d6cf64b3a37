# shellcheck shell=bash
# The Helm chart: its manifests, and clusters that it installs on Kubernetes; sourced by run.

# shellcheck source=/dev/null
. ./ledger/previous.sh

KUBERNETES_TOOLS=$WORK/kubernetes-tools

conda_environment() { # NAME PACKAGE...
  [ -d "$KUBERNETES_TOOLS/$1/bin" ] ||
    flock "${TMPDIR:-/tmp}/gregor-conformance.lock" micromamba create -qy -p "$KUBERNETES_TOOLS/$1" -c conda-forge "${@:2}"
}

# debian_programs unpacks the packages, because installing containerd would start it as a service of the host.
debian_programs() (
  [ ! -d "$KUBERNETES_TOOLS/debian" ] || exit 0
  cd "$(mktemp -d "$WORK/debs.XXXXXX")" && apt-get update -qq && apt-get download containerd runc containernetworking-plugins busybox-static || exit 1
  for package in ./*.deb; do dpkg -x "$package" unpacked || exit 1; done
  mv unpacked "$KUBERNETES_TOOLS/debian" && rm -r "$PWD"
)

# statefulset_controller VERSION builds the StatefulSet controller of that release of Kubernetes, because few releases are packaged.
statefulset_controller() (
  local binary=$KUBERNETES_TOOLS/statefulset-controller-$1 main=$PWD/chart/testdata/statefulset_controller.go file
  [ ! -x "$binary" ] || exit 0
  export CGO_ENABLED=0 GOWORK=off
  cd "$(mktemp -d "$WORK/controller.XXXXXX")" && cp "$main" . && go mod init controller &&
    file=$(go list -m -f '{{.GoMod}}' "k8s.io/kubernetes@v$1") || exit 1
  # Kubernetes takes its libraries from its own tree. They are published as modules with the major version 0.
  sed -n "s|^\s*\(k8s.io/[a-z-]*\) => ./staging/.*|replace \1 => \1 v0.${1#1.}|p" "$file" >>go.mod &&
    go mod edit -require "k8s.io/kubernetes@v$1" &&
    go build -mod=mod -buildvcs=false -gcflags 'all=-N -l -dwarf=false' -ldflags '-s -w' -o "$binary" . && rm -r "$PWD"
)

chart_tools() {
  mkdir -p "$KUBERNETES_TOOLS" && need ip:iproute2 nft:nftables openssl && debian_programs &&
    conda_environment kubernetes kubernetes-{server,client}=1.34.3 kubernetes-helm=4.2.0 etcd coredns || return 1
  # chart/main.go says why it needs these versions.
  statefulset_controller 1.38.0 || return 1
  [ -z "${LONG:-}" ] || { statefulset_controller 1.35.0 && statefulset_controller 1.27.16; } || return 1
  # This package has Kubernetes' JSON schemas.
  [ -d "$WORK/kubernetes-validate" ] || { { python3 -m pip -V || install_package python3-pip; } &&
    python3 -m pip install -q --no-compile --target "$WORK/kubernetes-validate" kubernetes-validate==1.37.0; } || return 1
  CGO_ENABLED=0 go build -o "$WORK/chart" ./chart # also runs in a pod
}

# previous_image keeps the source of the release too, for its chart.
previous_image() {
  local source=$WORK/releases/$PREVIOUS_RELEASE
  [ ! -e "$source.tar" ] || return 0
  build_previous && mkdir -p "$source" && git -C .. archive "$(previous_commit)" | tar -x -C "$source" &&
    go -C "$source/tools/release" run ./image/mkimage -fast -version "release-$PREVIOUS_RELEASE" "$PREVIOUS" "$source.tar"
}

chart_images() {
  go -C ../tools/release run ./image/mkimage -fast -version dev "$GREGOR" "$WORK/image.tar" || return 1
  [ -z "${LONG:-}" ] || previous_image
}

check "Kubernetes, helm and the other tools are installed" chart_tools
check "the images are built" chart_images
LIMIT=6600 GREGOR=$GREGOR PYTHONPATH=$WORK/kubernetes-validate counted "$WORK/chart" -checkout .. -tools "$KUBERNETES_TOOLS" \
  -archive "$WORK/image.tar" -releases "$WORK/releases" -kubeconfig "${CHART_KUBECONFIG:-}" -image "${CHART_IMAGE:-}" -run "${CHECKS:-}"
