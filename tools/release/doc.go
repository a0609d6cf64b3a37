// Command release builds gregor's release artifacts: archives, deb and rpm packages, the container image, an SBOM and
// checksums. It needs only Go and git, and for the jars Maven, a JDK and xz. It is a module of its own, so that
// programs that import gregor do not inherit its dependencies. Run it with make release; docs/install.md describes the
// results.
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
//  4. Push a tag such as v1.2.3. A prerelease ends in -alpha.1, -beta.1 or -rc.1, because PyPI has no other kinds.
//
// .github/workflows/release.yml then runs CI, pushes the image to ghcr.io/OWNER/REPOSITORY:VERSION, and attaches the
// artifacts to a GitHub release. It then uploads the packages for tests, in one job for each registry. A job that fails
// can be repeated, for PyPI within 14 days. The workflows pass actionlint, but have not run on GitHub yet, and nothing
// has been uploaded to these registries.
//
// To begin the next version (docs/upgrading.md#version-numbers), change internal/buildinfo/release.txt; a test names
// the files that must follow. A source tree without git needs -version and SOURCE_DATE_EPOCH.
//
// # Before the first tag
//
// The repository must be github.com/gregor-kafka/gregor, because npm compares it with the packages' metadata. Create
// its environment `registries`, and then set the registries up in this order:
//
//  1. Maven Central: Verify the namespace io.github.gregor-kafka. Store the base64 of the portal token's user:password
//     in the secret CENTRAL_TOKEN, and an armored signing key without a passphrase in CENTRAL_SIGNING_KEY. Publish that
//     key on a key server. Compare the limit in the portal's Usage Center with the one below.
//  2. PyPI, at most 30 days before the tag: Add a pending publisher for the project gregor-kafka, with the workflow
//     release.yml and that environment.
//  3. npm, at most two days before the tag: Create the organization gregor-kafka, log in with two-factor
//     authentication, and run tools/release/npm-setup.sh. A new platform needs this step again.
//
// # Limits of the registries
//
// The workflow passes the files of earlier GitHub releases to -published, so a release that exceeds a limit fails
// before anything is uploaded. Keep those files, because a deleted one is no longer counted.
//
//   - Maven Central takes about 80 MB a month, averaged over three months. That is an estimated four releases in three
//     months, including prereleases. For more, ask central-support@sonatype.com for the exemption for open source
//     projects, and set the repository variable CENTRAL_MB to the monthly limit.
//   - PyPI takes 100 MiB for a file, and 10 GiB for the project, which is an estimated 70 releases. The repository
//     variable PYPI_GIB replaces the second limit once PyPI has raised it.
//
// # What is tested
//
//   - packages: `conformance/run packages` installs both on Debian 12, and runs the unit's commands, also with
//     missing disks. An earlier unit was run once by systemd 252 in a namespace. Not tested: an rpm-based distribution;
//     a boot.
//   - registries: `conformance/run publishing` installs from local registries. Go tests run the workflow's scripts for
//     npm and Maven Central, and npm-setup.sh, with fake clients. Not tested: the public registries.
//   - image: `conformance/run image` runs it under runc, and with LONG=1 for arm64 under QEMU. An earlier build ran on
//     Docker 20.10. Not tested: running under Podman; building the Dockerfile with a container engine.
//   - chart: `conformance/run chart` runs the manual's procedures on Kubernetes 1.34 with Helm 4.2, most of them only
//     with LONG=1. Updates also run with the StatefulSet controllers of 1.27, 1.35.0 and 1.38.
//     A producer checks that no acknowledged record is lost. Not tested: several machines, load balancers,
//     network policies, storage drivers, Helm 3, Argo CD, cgroup v2; a running schema registry.
//   - Windows: `LONG=1 conformance/run windows` runs the binary and the storage tests under Wine 8. Go tests run
//     brokers on a model of Windows' file rules. Not tested: NTFS, gregor.sock, the lock against Kafka, power loss,
//     arm64.
//   - macOS: The code is built and vetted. Not tested: running it.
//
// The image and chart suites need root. To test the chart on another cluster, set CHART_KUBECONFIG and CHART_IMAGE; the
// suite creates and deletes namespaces there. CHECKS selects checks by a regular expression.
package main
