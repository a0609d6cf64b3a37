package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestLimits(t *testing.T) {
	now := time.Date(2030, 6, 15, 0, 0, 0, 0, time.UTC)
	bundle := func(daysAgo int, megabytes int64) upload {
		return upload{fmt.Sprint("gregor_", daysAgo, mavenSuffix), megabytes * megabyte, now.AddDate(0, 0, -daysAgo)}
	}
	wheel := func(daysAgo int, size int64) upload {
		return upload{fmt.Sprint(pythonPrefix, daysAgo, wheelSuffix), size, now.AddDate(0, 0, -daysAgo)}
	}
	free := limits{centralMB: freeCentralMB, pypiGiB: freePyPIGiB}
	raised := limits{centralMB: 200, pypiGiB: 20}
	for _, c := range []struct {
		name    string
		limits  limits
		planned upload
		earlier []upload
		want    string
	}{
		{"a bundle at the limit", free, bundle(0, 78), nil, ""},
		{"a bundle above it", free, bundle(0, 140), nil, "the Maven bundle has 140 MB"},
		{"a bundle with an exemption", raised, bundle(0, 140), nil, ""},
		{"three full months", free, bundle(0, 78), []upload{bundle(1, 78), bundle(91, 78)}, ""},
		{"too many releases", free, bundle(0, 55), []upload{bundle(1, 90), bundle(91, 90)}, "3 months would have 235 MB"},
		{"an older release", free, bundle(0, 55), []upload{bundle(1, 90), bundle(93, 90)}, ""},
		{"a repeated run", free, bundle(0, 78), []upload{bundle(0, 78), bundle(1, 78), bundle(2, 78)}, ""},
		{"a wheel at the limit", free, wheel(0, 100*mebibyte), nil, ""},
		{"a wheel above it", raised, wheel(0, 100*mebibyte+1), nil, "PyPI allows 100 MiB"},
		{"a full project", free, wheel(0, 1), []upload{wheel(1000, 10*gibibyte)}, "which allows 10 GiB"},
		{"a project with a raised limit", raised, wheel(0, 1), []upload{wheel(1000, 10*gibibyte)}, ""},
		{"a file for neither", free, upload{"gregor_1_linux.oci.tar", 20 * gibibyte, now}, nil, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			planned := []upload{c.planned}
			err := errors.Join(checkForPyPI("v1.0.0", planned), c.limits.check(usageOf(planned, c.earlier, now)))
			if c.want != "" {
				wantError(t, err, c.want)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
}

func TestViolationLeavesNothingToUpload(t *testing.T) {
	root := newClone(t)
	list := filepath.Join(t.TempDir(), "published.json")
	const large = `{"name": "gregor_kafka-0.1.0.tar.gz", "size": 10737418240, "created_at": "2020-01-02T03:04:05Z", "id": 1}`
	for _, c := range []struct{ version, published, pypiGiB, want string }{
		{"v1.0.0-rc.1", "", "10", ""},
		{"v1.0.0-preview", "", "10", "PyPI rejects the version 1.0.0.dev0+preview"},
		{"v1.0.0", large, "10", "which allows 10 GiB"},
		{"v1.0.0", large, "20", ""},
		{"v1.0.0", large + "\n" + large, "20", "which allows 20 GiB"},
		{"v1.0.0", `{"message": "Not Found"}`, "10", "entry 1 lacks name"},
		{"v1.0.0", "[]", "10", "-published"},
	} {
		write(t, list, c.published)
		err := build(t, root, "-only", "sdist", "-version", c.version, "-published", list, "-pypi-gib", c.pypiGiB)
		if c.want != "" {
			wantError(t, err, c.want)
		} else if err != nil {
			t.Errorf("%+v: %v", c, err)
		}
		if _, err := os.Stat(filepath.Join(root, "dist")); (err == nil) != (c.want == "") {
			t.Errorf("%+v: want dist only after a success: %v", c, err)
		}
	}
}
