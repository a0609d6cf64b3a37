package image

import (
	"net/url"
	"strings"
)

// A Package is a Debian package from which the image takes files.
type Package struct {
	Name, Version, Arch string
	SHA256              string // of the .deb file
	License             string // an SPDX expression
	Source              string // the source package
	SourceVersion       string
	BuiltUsing          string // the version of the source package glibc, if that is statically linked
}

// Packages returns the packages of the image for a GOARCH. To update one, copy Version, Built-Using and SHA256 from
// dists/trixie/main/binary-ARCH/Packages.xz of a Debian mirror.
func Packages(arch string) []Package {
	const glibc = "2.41-12+deb13u4"
	sums := map[string]struct{ bash, busybox string }{
		"amd64": {"a8dfc61a50e70cdf2b790dcd9e1c45e2e42f396988e7fed1c45b1444df932953", "598a3fd92bdafc34cd81196b2952ad36e910e47a4ecf162f8ce5e8e262598e53"},
		"arm64": {"7353d15a7160940496204ca38b6c00495995c389b4c3946d9b1f83b1b0b7a06e", "c833be48abfa16bc19c4966ec93e289ff1ce5d2f1476cad3a57bd105378cd15c"},
	}[arch]
	return []Package{
		{"bash-static", "5.2.37-2+b10", arch, sums.bash, "GPL-3.0-or-later AND LGPL-2.1-or-later", "bash", "5.2.37-2", glibc},
		{"busybox-static", "1:1.37.0-6+b9", arch, sums.busybox, "GPL-2.0-only AND LGPL-2.1-or-later", "busybox", "1:1.37.0-6", glibc},
		{"ca-certificates", "20250419+deb13u1", "all", "c10585ac22c7f617a73d394eea29ba71d0356f350ae973b19043d1b017f80f54", "MPL-2.0", "ca-certificates", "20250419+deb13u1", ""},
		// Only the license texts are used, which are the same for all architectures.
		{"base-files", "13.8+deb13u8", "amd64", "f5a0546098f38bad5843380521781fe7214e5a283d3bed63f79c505545f262af", "GPL-2.0-or-later", "base-files", "13.8+deb13u8", ""},
	}
}

// PURL returns the package URL that identifies the package in an SBOM.
func (p Package) PURL() string {
	return "pkg:deb/debian/" + p.Name + "@" + url.QueryEscape(p.Version) + "?arch=" + p.Arch + "&distro=debian-13"
}

func (p Package) fileName() string {
	withoutEpoch := p.Version[strings.Index(p.Version, ":")+1:]
	return p.Name + "_" + withoutEpoch + "_" + p.Arch + ".deb"
}

func (p Package) poolPath() string {
	return "pool/main/" + p.Source[:1] + "/" + p.Source + "/" + p.fileName()
}

// sourceName identifies a source package, in the form that "apt-get source" takes.
func sourceName(name, version string) string { return name + "=" + version }
