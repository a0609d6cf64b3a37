package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// dirtySuffix marks the version of a clone with uncommitted changes, as in the Go toolchain.
const dirtySuffix = "+dirty"

// A version is a Go module version: a tag such as v1.2.3-rc.1, or the pseudo-version that gregor version reports for an
// untagged commit. Either may end in dirtySuffix.
type version string

func parseVersion(s string) (version, error) {
	s = "v" + strings.TrimPrefix(s, "v")
	if !isCanonical(strings.TrimSuffix(s, dirtySuffix)) {
		return "", errors.New("want a version such as v1.2.3 or v1.2.3-rc.1")
	}
	return version(s), nil
}

// releaseFile names the release that the source belongs to. Package buildinfo embeds it.
const releaseFile = "internal/buildinfo/release.txt"

// developmentVersion returns the version that takes the place of a preceding tag until the source's release has one.
func developmentVersion(root string) (string, error) {
	text, err := os.ReadFile(filepath.Join(root, releaseFile))
	if err != nil {
		return "", err
	}
	v := "v" + strings.TrimSpace(string(text)) + ".0-dev"
	if !isCanonical(v) {
		return "", fmt.Errorf("%s has %q; want a release such as 1.2", releaseFile, text)
	}
	return v, nil
}

func isCanonical(v string) bool { return v != "" && semver.Canonical(v) == v }

// highestVersion returns the highest of the tags that are versions, or "".
func highestVersion(tags []string) (highest string) {
	for _, tag := range tags {
		if isCanonical(tag) && !module.IsPseudoVersion(tag) && semver.Compare(tag, highest) > 0 {
			highest = tag
		}
	}
	return highest
}

// bare returns the version without its "v", as in file names.
func (v version) bare() string { return strings.TrimPrefix(string(v), "v") }

// forPackages returns a version that dpkg and rpm accept and sort like v. A prerelease follows "~", which sorts before the
// release. An untagged commit is its preceding tag plus "+git", because rpm sorts digits after letters and would take a
// pseudo-version for newer than a later release candidate.
func (v version) forPackages() string {
	tag, dirty := strings.CutSuffix(string(v), dirtySuffix)
	suffix := ""
	if base, err := module.PseudoVersionBase(tag); err == nil {
		at, _ := module.PseudoVersionTime(tag)
		revision, _ := module.PseudoVersionRev(tag)
		tag, suffix = base, "+git"+at.Format(module.PseudoVersionTimestampFormat)+"."+revision
		if tag == "" {
			tag = "v0.0.0"
		}
	}
	if dirty {
		suffix += dirtySuffix
	}
	return strings.ReplaceAll(strings.Replace(tag[1:], "-", "~", 1), "-", ".") + suffix
}
