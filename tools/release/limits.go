package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
)

// This file stops a release that PyPI or Maven Central would reject, before any part of it is public.

const (
	megabyte = 1_000_000
	mebibyte = 1 << 20
	gibibyte = 1 << 30

	pypiFileBytes = 100 * mebibyte
	freePyPIGiB   = 10

	// Central allows about 80 MB a month, averaged over three months. The rest is left for the signatures. Its limits on
	// the numbers of files and releases are reached later than this one.
	freeCentralMB = 78
	centralMonths = 3
)

// limits are those that a registry raises on request.
type limits struct {
	centralMB int64 // a month
	pypiGiB   int64 // for all releases together
}

// An upload is a file of a release. The list of -published is a sequence of them, as GitHub's API describes assets.
type upload struct {
	Name    string    `json:"name"`
	Size    int64     `json:"size"`
	Created time.Time `json:"created_at"`
}

func (u upload) isForPyPI() bool    { return strings.HasPrefix(u.Name, pythonPrefix) }
func (u upload) isForCentral() bool { return strings.HasSuffix(u.Name, mavenSuffix) }

// checkLimits returns an error if -published is given, and the registries would not take the artifacts in dir.
func (r *release) checkLimits(dir string, log io.Writer) error {
	if r.options.published == "" {
		return nil
	}
	earlier, err := readUploads(r.options.published)
	if err != nil {
		return fmt.Errorf("-published: %w", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	now := time.Now()
	var planned []upload
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return err
		}
		planned = append(planned, upload{e.Name(), info.Size(), now})
	}
	used := usageOf(planned, earlier, now)
	fmt.Fprintln(log, "with this release:", used)
	return errors.Join(checkForPyPI(r.source.version, planned), r.options.limits.check(used))
}

func readUploads(path string) (uploads []upload, err error) {
	list, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer list.Close()
	for decoder := json.NewDecoder(list); ; {
		var u upload
		err := decoder.Decode(&u)
		switch {
		case err == io.EOF:
			return uploads, nil
		case err != nil:
			return nil, fmt.Errorf("%s: %w", path, err)
		case u.Name == "" || u.Size <= 0 || u.Created.IsZero():
			return nil, fmt.Errorf("%s: entry %d lacks name, size or created_at", path, len(uploads)+1)
		}
		uploads = append(uploads, u)
	}
}

// registryUsage has the bytes that count against the limits once a release is published.
type registryUsage struct {
	pypi           int64
	centralRelease int64
	centralRecent  int64 // of the last centralMonths, including the release
}

func (u registryUsage) String() string {
	return fmt.Sprintf("%d MiB on PyPI; %d MB on Maven Central in %d months, of which %d MB are new",
		u.pypi/mebibyte, u.centralRecent/megabyte, centralMonths, u.centralRelease/megabyte)
}

func usageOf(planned, earlier []upload, now time.Time) (used registryUsage) {
	isPlanned := map[string]bool{}
	for _, u := range planned {
		isPlanned[u.Name] = true
		if u.isForPyPI() {
			used.pypi += u.Size
		}
		if u.isForCentral() {
			used.centralRelease += u.Size
			used.centralRecent += u.Size
		}
	}
	for _, u := range earlier {
		if isPlanned[u.Name] { // a repeated run of the workflow finds its own release
			continue
		}
		if u.isForPyPI() {
			used.pypi += u.Size
		}
		isRecent := u.Created.After(now.AddDate(0, -centralMonths, 0))
		if u.isForCentral() && isRecent {
			used.centralRecent += u.Size
		}
	}
	return used
}

func (l limits) check(used registryUsage) error {
	const remedy = "ask the registry for a higher limit, and set it with"
	var violations []error
	if used.pypi > l.pypiGiB*gibibyte {
		violations = append(violations, fmt.Errorf("the project would have %d MiB on PyPI, which allows %d GiB; %s -pypi-gib",
			used.pypi/mebibyte, l.pypiGiB, remedy))
	}
	monthly := l.centralMB * megabyte
	if used.centralRelease > monthly {
		violations = append(violations, fmt.Errorf("the Maven bundle has %d MB, and Maven Central allows %d MB a month; %s -central-mb",
			used.centralRelease/megabyte, l.centralMB, remedy))
	} else if used.centralRecent > centralMonths*monthly {
		violations = append(violations, fmt.Errorf("%d months would have %d MB on Maven Central, which allows %d MB; wait, or %s -central-mb",
			centralMonths, used.centralRecent/megabyte, centralMonths*l.centralMB, remedy))
	}
	return errors.Join(violations...)
}

// checkForPyPI checks the rules that apply to each file.
func checkForPyPI(v version, planned []upload) error {
	var violations []error
	if isLocal := strings.Contains(v.forPython(), "+"); isLocal {
		violations = append(violations, fmt.Errorf("PyPI rejects the version %s; release a clean tag such as v1.2.3, or one that ends in -alpha.1, -beta.1 or -rc.1",
			v.forPython()))
	}
	for _, u := range planned {
		if u.isForPyPI() && u.Size > pypiFileBytes {
			violations = append(violations, fmt.Errorf("%s has %d MiB, and PyPI allows %d MiB for a file", u.Name, u.Size/mebibyte, pypiFileBytes/mebibyte))
		}
	}
	return errors.Join(violations...)
}
