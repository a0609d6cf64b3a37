package main

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestVersionForPython(t *testing.T) {
	for v, want := range map[version]string{
		"v1.2.3":             "1.2.3",
		"v1.2.3+dirty":       "1.2.3+dirty",
		"v1.2.3-alpha.0":     "1.2.3a0",
		"v1.2.3-beta.10":     "1.2.3b10",
		"v1.2.3-RC01":        "1.2.3rc1",
		"v1.2.3--":           "1.2.3.dev0",
		"v1.2.3-My--try-007": "1.2.3.dev0+my.try.7",

		"v0.0.0-20200101180405-0bcdef123456":         "0.0.0+git20200101180405.0bcdef123456",
		"v1.2.0-dev.0.20200101180405-abcdef123456":   "1.2.0.dev0+dev.git20200101180405.abcdef123456",
		"v1.2.4-0.20200101180405-012345678901+dirty": "1.2.3+git20200101180405.12345678901.dirty",
		"v1.2.3-rc.1.0.20200101180405-abcdef123456":  "1.2.3rc1+git20200101180405.abcdef123456",
	} {
		if got := v.forPython(); got != want {
			t.Errorf("%s: got %s, want %s", v, got, want)
		}
	}
}

func TestWheel(t *testing.T) {
	const prefix = "gregor_kafka-1.0.0rc1"
	r := &release{source: source{dir: "../..", version: "v1.0.0-rc.1", time: someTime()}}
	seen := map[string]bool{}
	for _, target := range allTargets() {
		name := r.wheelName(fakeBinary(target))
		if seen[name] || !isArtifact(name) {
			t.Errorf("%s: %s is not unique, or the next release would not replace it", target, name)
		}
		seen[name] = true
		path := filepath.Join(t.TempDir(), name)
		if err := r.writeWheel(path, fakeBinary(target)); err != nil {
			t.Fatal(err)
		}
		wheel, err := zip.OpenReader(path)
		if err != nil {
			t.Fatal(err)
		}
		defer wheel.Close()
		wantText := func(name, want string) {
			t.Helper()
			if got, err := fs.ReadFile(wheel, name); err != nil || !strings.Contains(string(got), want) {
				t.Errorf("%s: %s lacks %q: %v", target, name, want, err)
			}
		}
		wantText("gregor/py.typed", "")
		wantText("gregor/pytest_plugin.py", "def gregor(")
		wantText(prefix+".dist-info/entry_points.txt", "gregor.pytest_plugin")
		wantText(prefix+".dist-info/METADATA", "\nVersion: 1.0.0rc1\n")
		wantText(prefix+".dist-info/licenses/LICENSE", "Apache License")
		wantText(prefix+".dist-info/licenses/"+thirdPartyName, "Go standard library")
		for tag := range strings.SplitSeq(strings.TrimSuffix(strings.TrimPrefix(name, prefix+"-py3-none-"), ".whl"), ".") {
			wantText(prefix+".dist-info/WHEEL", "\nTag: py3-none-"+tag+"\n")
		}
		for _, f := range wheel.File[:len(wheel.File)-1] {
			data, _ := fs.ReadFile(wheel, f.Name)
			sum := sha256.Sum256(data)
			wantText(prefix+".dist-info/RECORD", fmt.Sprintf("%s,sha256=%s,%d\n", f.Name, base64.RawURLEncoding.EncodeToString(sum[:]), len(data)))
		}
		for _, f := range wheel.File {
			if f.Flags&zipDataDescriptor != 0 {
				t.Errorf("%s: %s has a data descriptor, which PyPI rejects", target, f.Name)
			}
		}
		if info, err := fs.Stat(wheel, prefix+".data/scripts/"+target.executable()); err != nil || info.Mode() != 0o755 {
			t.Errorf("%s: the binary is %v: %v", target, info, err)
		}
	}
}

// The release tool and the backend for a git URL each tag a wheel.
func TestWheelNamesTheMacOSOfItsBinary(t *testing.T) {
	root := newClone(t)
	write(t, filepath.Join(root, "cmd/gregor/main.go"), "package main\nfunc main() {}\n")
	linkFor := func(macOS string) string {
		path := filepath.Join(t.TempDir(), "gregor")
		link := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-macos="+macOS, "-o", path, "./cmd/gregor")
		link.Dir, link.Env = root, append(os.Environ(), "GOOS=darwin", "GOARCH=arm64", "CGO_ENABLED=0")
		if _, err := outputOf(link); err != nil {
			t.Fatal(err)
		}
		return path
	}
	_, err := readBinary(linkFor("14.2.0"))
	wantError(t, err, "needs an update of macOS 14")

	b, err := readBinary(linkFor("15.0.0"))
	if err != nil {
		t.Fatal(err)
	}
	if got := allPlatforms().wheelName(b); !strings.HasSuffix(got, "-macosx_15_0_arm64.whl") {
		t.Errorf("the release tool names the wheel %s, want macOS 15", got)
	}

	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	const script = `import sys, gregor_backend
sys.platform = "darwin"
print(gregor_backend._platform_tag(open(sys.argv[1], "rb").read()))`
	backend := exec.Command("python3", "-B", "-c", script, b.path)
	backend.Dir = filepath.Join(root, pythonSource, "backend")
	if got, err := outputOf(backend); err != nil || !strings.HasPrefix(got, "macosx_15_0_") {
		t.Errorf("the backend chooses the tag %q, want macOS 15: %v", got, err)
	}
}

func TestWheelIsReproducible(t *testing.T) {
	root := newClone(t)
	var sums [2]string
	for i := range sums {
		if err := build(t, root, "-only", "wheel"); err != nil {
			t.Fatal(err)
		}
		sums[i] = readTree(t, filepath.Join(root, "dist"))[checksumsName]
	}
	if sums[0] != sums[1] || !strings.HasSuffix(sums[0], wheelSuffix+"\n") {
		t.Errorf("two builds have the checksums %q", sums)
	}
}
