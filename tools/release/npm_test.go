package main

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

// npmFiles builds the npm package of a target and returns its contents.
func npmFiles(t *testing.T, target target) fstest.MapFS {
	t.Helper()
	r := &release{source: source{dir: "../..", version: "v1.0.0-rc.1+dirty", time: someTime()}}
	return tarFiles(t, func(path string) error { return r.writeNPM(path, fakeBinary(target)) })
}

// tarFiles returns the contents of the tar.gz file that write creates.
func tarFiles(t *testing.T, write func(path string) error) fstest.MapFS {
	t.Helper()
	path := filepath.Join(t.TempDir(), "files.tgz")
	if err := write(path); err != nil {
		t.Fatal(err)
	}
	compressed, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer compressed.Close()
	plain, err := gzip.NewReader(compressed)
	if err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{}
	for archive := tar.NewReader(plain); ; {
		header, err := archive.Next()
		if err == io.EOF {
			return files
		} else if err != nil {
			t.Fatal(err)
		}
		data, _ := io.ReadAll(archive) // Next returns the error again
		files[header.Name] = &fstest.MapFile{Data: data, Mode: fs.FileMode(header.Mode)}
	}
}

func TestNPMPlatforms(t *testing.T) {
	want := map[target]string{
		"linux/amd64": "linux x64 bin/gregor", "linux/arm64": "linux arm64 bin/gregor",
		"darwin/amd64": "darwin x64 bin/gregor", "darwin/arm64": "darwin arm64 bin/gregor",
		"windows/amd64": "win32 x64 bin/gregor.exe", "windows/arm64": "win32 arm64 bin/gregor.exe",
	}
	for _, target := range allTargets() {
		files := npmFiles(t, target)
		var m struct {
			Version string
			OS, CPU [1]string
			Bin     struct{ Gregor string }
		}
		if err := json.Unmarshal(files["package/package.json"].Data, &m); err != nil {
			t.Fatal(err)
		}
		if got := m.OS[0] + " " + m.CPU[0] + " " + m.Bin.Gregor; got != want[target] || m.Version != "1.0.0-rc.1+dirty" {
			t.Errorf("%s: got %s of version %s, want %s", target, got, m.Version, want[target])
		}
		if binary := files["package/"+m.Bin.Gregor]; binary == nil || binary.Mode != 0o755 {
			t.Errorf("%s: the binary is missing or not executable", target)
		}
	}
}

func TestNPMIsSelfContained(t *testing.T) {
	files := npmFiles(t, "linux/amd64")
	manifest := string(files["package/package.json"].Data)
	for _, name := range append(regexp.MustCompile(`(lib|types)/[^"]+`).FindAllString(manifest, -1), "LICENSE", thirdPartyName) {
		if files["package/"+name] == nil {
			t.Errorf("%s is missing", name)
		}
	}
	for _, key := range []string{`"scripts"`, `"dependencies"`, `"optionalDependencies"`} {
		if strings.Contains(manifest, key) {
			t.Errorf("package.json has %s", key)
		}
	}
	if regexp.MustCompile(`"default": "[^"]*",`).MatchString(manifest) {
		t.Errorf("a default export hides the conditions that follow it:\n%s", manifest)
	}
	if !isArtifact("gregor_1.0.0_linux_amd64" + npmSuffix) {
		t.Error("the next release would not replace the package")
	}
}
