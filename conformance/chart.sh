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

chart_tools() {
  mkdir -p "$KUBERNETES_TOOLS" && need ip:iproute2 nft:nftables openssl && debian_programs &&
    conda_environment kubernetes kubernetes-{server,client}=1.34.3 kubernetes-helm=4.2.0 etcd coredns || return 1
  [ -z "${LONG:-}" ] || conda_environment kubernetes-1.31 kubernetes-server=1.31.4 || return 1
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
LIMIT=5400 GREGOR=$GREGOR PYTHONPATH=$WORK/kubernetes-validate counted "$WORK/chart" -checkout .. -tools "$KUBERNETES_TOOLS" \
  -archive "$WORK/image.tar" -releases "$WORK/releases" -kubeconfig "${CHART_KUBECONFIG:-}" -image "${CHART_IMAGE:-}" -run "${CHECKS:-}"
