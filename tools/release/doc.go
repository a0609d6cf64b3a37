// Command release builds gregor's release artifacts: archives, deb and rpm packages, the container image, an SBOM and
// checksums. It needs only Go and git, and for the jars Maven and a JDK. It is a module of its own, so that programs
// that import gregor do not inherit its dependencies. Run it with make release;
// docs/install.md describes the results.
//
// The artifacts depend only on the source, the Go version and SOURCE_DATE_EPOCH. [exportSource] removes the influence
// of the checkout, [newToolchain] that of the environment, and the writers set every time, owner and mode themselves.
//
// # Publish a release
//
//  1. Read Kafka's latest fixes, as internal/testkit/archtest/kafka-fixes.md describes.
//  2. Complete CHANGELOG.md, with the steps for the upgrade and the downgrade, and commit.
//  3. Run `LONG=1 conformance/run packages publishing` as root. It installs the artifacts, also from local registries,
//     and compares two builds.
//  4. Push a tag such as v1.2.3, or v1.3.0-rc.1 for a prerelease.
//
// .github/workflows/release.yml then runs CI, pushes the image to ghcr.io/OWNER/REPOSITORY:VERSION, and attaches the
// artifacts to a GitHub release. It then uploads the packages for tests. The workflows pass actionlint, but have not
// run on GitHub yet, and nothing has been uploaded to these registries. Each needs a setup in the GitHub environment
// `registries`:
//
//   - PyPI: Add the workflow as the trusted publisher of gregor-kafka.
//   - npm: Create the organization gregor-kafka, and store a token that may publish it and the package gregor-kafka in
//     the secret NPM_TOKEN.
//   - Maven Central: Verify the namespace io.github.gregor-kafka. Store the base64 of the portal token's user:password
//     in CENTRAL_TOKEN, and an armored signing key without a passphrase in CENTRAL_SIGNING_KEY. Publish that key on a
//     key server.
//
// To begin the next version (docs/upgrading.md#version-numbers), change internal/buildinfo/release.txt; a test names
// the files that must follow. A source tree without git needs -version and SOURCE_DATE_EPOCH.
//
// # What is tested
//
//   - packages: `conformance/run packages` installs both on Debian 12, and runs the unit's commands, also with
//     missing disks. An earlier unit was run once by systemd 252 in a namespace. Not tested: an rpm-based distribution;
//     a boot.
//   - image: `conformance/run image` runs it under runc, and with LONG=1 for arm64 under QEMU. An earlier build ran on
//     Docker 20.10. Not tested: running under Podman; building the Dockerfile with a container engine.
//   - chart: `conformance/run chart` runs the manual's procedures on Kubernetes 1.34 with Helm 4.2, most of them only
//     with LONG=1. A producer checks that no acknowledged record is lost. Not tested: several machines, load balancers,
//     network policies, storage drivers, Helm 3, Argo CD, cgroup v2; a running schema registry.
//   - Windows: `LONG=1 conformance/run windows` runs the binary and the storage tests under Wine 8. Go tests run
//     brokers on a model of Windows' file rules. Not tested: NTFS, gregor.sock, the lock against Kafka, power loss,
//     arm64.
//   - macOS: The code is built and vetted. Not tested: running it.
//
// The image and chart suites need root. To test the chart on another cluster, set CHART_KUBECONFIG and CHART_IMAGE; the
// suite creates and deletes namespaces there. CHECKS selects checks by a regular expression.
package main
