package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestVersionFromGit(t *testing.T) {
	root := newClone(t)
	f := func(flag version, want string) source {
		t.Helper()
		s, err := exportSource(t.Context(), options{root: root, version: flag}, t.TempDir(), io.Discard)
		want = strings.Replace(want, "HEAD", "20200101180405-"+git(t, root, "rev-parse", "--short=12", "HEAD"), 1)
		if err != nil || string(s.version) != want {
			t.Errorf("got version %q, %v; want %q", s.version, err, want)
		}
		return s
	}
	for _, notVersion := range []string{"nightly", "v2", "1.9.9", "v1.9.9+build"} {
		git(t, root, "tag", notVersion)
	}
	if s := f("", "v1.2.0-dev.0.HEAD"); s.time.Unix() != 1577901845 {
		t.Errorf("got time %v, want that of the commit", s.time)
	}
	git(t, root, "tag", "v1.1.7")
	git(t, root, "commit", "-qm", "after an earlier release", "--allow-empty")
	f("", "v1.2.0-dev.0.HEAD")
	git(t, root, "tag", "v1.2.3-rc.1")
	f("", "v1.2.3-rc.1")
	git(t, root, "tag", "-am", "release", "v1.2.3")
	f("", "v1.2.3")
	git(t, root, "commit", "-qm", "second", "--allow-empty")
	f("", "v1.2.4-0.HEAD")
	f("v3.0.0", "v3.0.0")

	write(t, filepath.Join(root, "README.md"), "changed")
	write(t, filepath.Join(root, "new dir/file"), "untracked")
	git(t, root, "mv", "LICENSE", "COPYING")
	f("v3.0.0", "v3.0.0+dirty")
	got := readTree(t, f("", "v1.2.4-0.HEAD+dirty").dir)
	for name, want := range map[string]string{"README.md": "changed", "new dir/file": "untracked", "COPYING": "license\n", "LICENSE": ""} {
		if got[name] != want {
			t.Errorf("the export has %q in %s, want %q", got[name], name, want)
		}
	}
}

func TestSourceWithoutGit(t *testing.T) {
	o := options{root: t.TempDir(), version: "v1.0.0"}
	for epoch, want := range map[string]string{"": "not a git clone", "yesterday": "SOURCE_DATE_EPOCH is", "-1": "SOURCE_DATE_EPOCH is", "1577901845000": "SOURCE_DATE_EPOCH is"} {
		t.Setenv("SOURCE_DATE_EPOCH", epoch)
		_, err := exportSource(t.Context(), o, t.TempDir(), io.Discard)
		wantError(t, err, want)
	}
	t.Setenv("SOURCE_DATE_EPOCH", "0")
	if s, err := exportSource(t.Context(), o, t.TempDir(), io.Discard); err != nil || s.dir != o.root || s.time.Unix() != 0 {
		t.Errorf("got %+v, %v", s, err)
	}
}

func TestPackageVersions(t *testing.T) {
	ascending := [][2]string{
		{"v0.0.0-20200101000000-ffffffffffff", "0.0.0+git20200101000000.ffffffffffff"},
		{"v0.0.0-20200102000000-000000000000+dirty", "0.0.0+git20200102000000.000000000000+dirty"},
		{"v1.2.0-dev.0.20200102000000-ffffffffffff", "1.2.0~dev+git20200102000000.ffffffffffff"},
		{"v1.2.0-rc.1", "1.2.0~rc.1"},
		{"v1.2.3-beta-2", "1.2.3~beta.2"},
		{"v1.2.3-rc.1", "1.2.3~rc.1"},
		{"v1.2.3-rc.1.0.20200103000000-ffffffffffff", "1.2.3~rc.1+git20200103000000.ffffffffffff"},
		{"v1.2.3-rc.10", "1.2.3~rc.10"},
		{"v1.2.3", "1.2.3"},
		{"v1.2.3+dirty", "1.2.3+dirty"},
		{"v1.2.4-0.20200104000000-ffffffffffff", "1.2.3+git20200104000000.ffffffffffff"},
		{"v1.2.4-rc.1", "1.2.4~rc.1"},
	}
	for _, pair := range ascending {
		if v, err := parseVersion(pair[0]); err != nil || v.forPackages() != pair[1] {
			t.Fatalf("%s: got %q, %v; want %q", pair[0], v, err, pair[1])
		}
	}
	for tool, isLess := range map[string]string{
		"dpkg": `dpkg --compare-versions "$1" lt "$2"`,
		"rpm":  `[ "$(rpm --eval "%{lua:print(rpm.vercmp('$1', '$2'))}")" = -1 ]`,
	} {
		t.Run(tool, func(t *testing.T) {
			if _, err := exec.LookPath(tool); err != nil {
				t.Skip(err)
			}
			for i, later := range ascending[1:] {
				if _, err := outputOf(exec.Command("sh", "-c", isLess, "sh", ascending[i][1]+"-1", later[1]+"-1")); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

func TestOptions(t *testing.T) {
	for args, want := range map[string]string{
		"":                       join(allTargets()) + "; " + join(allKinds()),
		"-only image":            "linux/amd64, linux/arm64; image",
		"-targets windows/arm64": "windows/arm64; archive, wheel, npm, jar, sdist, npm-registry, maven, sbom, chart, monitoring",
		"-targets darwin/arm64,linux/arm64 -only rpm,archive,rpm": "linux/arm64, darwin/arm64; archive, rpm",
	} {
		o, err := parseOptions(strings.Fields(args), io.Discard)
		if got := join(o.targets) + "; " + join(o.kinds); err != nil || got != want {
			t.Errorf("%q: got %q, %v; want %q", args, got, err, want)
		}
	}
	for args, want := range map[string]string{
		"-targets linux":                  `"linux" is not one of linux/amd64`,
		"-only=":                          `"" is not one of archive`,
		"-only deb -targets darwin/arm64": "-only deb needs a Linux target",
		"-only deb -targets linux/arm64,darwin/arm64": "darwin/arm64 has no artifact",
		"-version 1.2":          "such as v1.2.3",
		"-version v1.2.3+build": "such as v1.2.3",
		"-binary go.mod":        "go.mod",
		"-binary " + os.Args[0]: "is not gregor",
		"-root .":               "has no go.mod of",
		"v1.2.3":                "unexpected argument",
	} {
		_, err := parseOptions(strings.Fields(args), io.Discard)
		wantError(t, err, want)
	}
}
