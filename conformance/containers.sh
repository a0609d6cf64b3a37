# shellcheck shell=bash
# Compose files and the scripts of Testcontainers modules, in the image under runc; sourced by run. LONG=1 adds a second
# start on the same volumes, "docker-compose config", and the real modules for Java, Go, Python and Node.

containers_program() {
  need runc ip:iproute2 && go build -o "$WORK/containers" ./containers
}

compose_accepts() (
  command -v docker-compose >/dev/null || from_conda_forge docker-compose || exit 1
  for file; do docker-compose -f "$file" config --quiet || exit 1; done
)

install_driver() ( # LANGUAGE
  mkdir -p "$WORK/drivers" && cp -r "containers/testdata/drivers/$1" "$WORK/drivers/" && cd "$WORK/drivers/$1" || exit 1
  case $1 in
    java) mvn -q -B dependency:copy-dependencies -DoutputDirectory=lib && javac -cp 'lib/*' Driver.java ;;
    go)
      { [ -f go.mod ] || go mod init driver; } && go get github.com/testcontainers/testcontainers-go/modules/kafka@v0.45.0 &&
        go build -mod=mod -buildvcs=false -o driver .
      ;;
    python) python3 -m venv venv && venv/bin/pip install -q testcontainers==4.16.0 packaging ;; # it imports packaging without requiring it
    node)
      # The versions must match: with testcontainers 12.2.2, the Kafka module 12.2.0 does not wait for the broker.
      ln -sf "$(command -v node)" node && npm install --prefix . --ignore-scripts @testcontainers/kafka@12.2.0 testcontainers@12.2.0
      ;;
  esac
)

check "the checks of compose files build" containers_program
# The containers' files are in a private tmpfs, which halves the time.
mkdir -p "$WORK/containers-tmp"
# shellcheck disable=SC2016 # the inner shell expands the variables
GREGOR=$GREGOR counted unshare --mount sh -c 'mount -t tmpfs tmpfs "$0" && TMPDIR=$0 exec "$@"' "$WORK/containers-tmp" "$WORK/containers" ${LONG:+-recreate}
if [ -n "${LONG:-}" ]; then
  check "docker-compose accepts the compose files" compose_accepts ../deploy/compose*.yaml containers/testdata/{apache,bitnami,confluent}/*.yaml
  for language in java go python node; do check "Testcontainers for $language installs" install_driver $language; done
  GREGOR=$GREGOR counted "$WORK/containers" -drivers "$WORK/drivers"
fi
