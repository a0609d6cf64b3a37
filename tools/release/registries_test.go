package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ulikunitz/xz"
)

func allPlatforms() *release {
	r := &release{options: options{targets: allTargets()}, source: source{dir: "../..", version: "v1.0.0-rc.1", time: someTime()}}
	for _, target := range allTargets() {
		r.binaries = append(r.binaries, fakeBinary(target))
	}
	return r
}

func TestNPMRegistryPackages(t *testing.T) {
	r := allPlatforms()
	var main struct {
		Name                 string
		Private              bool
		Bin                  struct{ Gregor string }
		OptionalDependencies map[string]string
	}
	files := tarFiles(t, r.writeNPMMain)
	if err := json.Unmarshal(files["package/package.json"].Data, &main); err != nil {
		t.Fatal(err)
	}
	if command := files["package/"+main.Bin.Gregor]; main.Name != "gregor-kafka" || main.Private || command == nil || command.Mode != 0o755 {
		t.Errorf("got %+v, want a public package with an executable command", main)
	}
	for _, b := range r.binaries {
		files := tarFiles(t, func(path string) error { return r.writeNPMPlatform(path, b) })
		var m struct {
			Name, Version string
			OS, CPU       [1]string
		}
		if err := json.Unmarshal(files["package/package.json"].Data, &m); err != nil {
			t.Fatal(err)
		}
		if m.Name != "@gregor-kafka/"+m.OS[0]+"-"+m.CPU[0] || main.OptionalDependencies[m.Name] != m.Version {
			t.Errorf("%s: the main package would not find %+v", b.target, m)
		}
		for name := range files {
			if strings.HasSuffix(name, "/") {
				t.Errorf("%s: the tarball has an entry for the directory %s", b.target, name)
			}
		}
		if files["package/bin/"+b.target.executable()] == nil || !isArtifact(r.npmFileName(m.Name)) {
			t.Errorf("%s: the binary is missing, or the next release would not replace the package", b.target)
		}
	}
}

// The root's package.json serves a git URL, and must offer what the other packages do.
func TestPackageForGitURLMatches(t *testing.T) {
	read := func(path string) (m map[string]any) {
		text, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(bytes.ReplaceAll(text, []byte(npmSource), nil), &m)
		}
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	root := read("../../package.json")
	for key, want := range read("../../" + npmSource + "package.json") {
		if key != "name" && key != "description" && fmt.Sprint(root[key]) != fmt.Sprint(want) {
			t.Errorf("%s: got %v, want %v", key, root[key], want)
		}
	}
	if want, err := developmentVersion("../.."); err != nil || root["version"] != want[1:] {
		t.Errorf("package.json has the version %v, want that of %s: %s, %v", root["version"], releaseFile, want, err)
	}
}

func TestSdistHasTheSourceWithoutTests(t *testing.T) {
	files := tarFiles(t, allPlatforms().writeSdist)
	for name, want := range map[string]bool{
		"PKG-INFO": true, "pyproject.toml": true, "go.sum": true, "gregor.go": true, "internal/config/keys.tsv": true,
		"packages/python/backend/gregor_backend.py": true, "packages/python/gregor/py.typed": true,
		"gregor_test.go": false, "internal/testkit/golden/golden.go": false, "packages/node/package.json": false,
	} {
		if got := files["gregor_kafka-1.0.0rc1/"+name] != nil; got != want {
			t.Errorf("has %s: got %v, want %v", name, got, want)
		}
	}
}

func TestMavenBundle(t *testing.T) {
	if err := findXZ(); err != nil {
		t.Skip(err)
	}
	// Random bytes do not compress, so the jar is small only if an architecture's shared code is stored once.
	const codeBytes = 200_000
	r := allPlatforms()
	executables := map[target][]byte{}
	for i, b := range r.binaries {
		code := make([]byte, codeBytes)
		rand.NewChaCha8(sha256.Sum256([]byte(b.target.arch()))).Read(code)
		executables[b.target] = append([]byte(b.target), code...)
		r.binaries[i].path = filepath.Join(t.TempDir(), "gregor")
		write(t, r.binaries[i].path, string(executables[b.target]))
	}
	t.Setenv("XZ_OPT", "--format=lzma") // the user's options must have no effect
	path := filepath.Join(t.TempDir(), "bundle.zip")
	if err := r.writeMavenBundle(t.Context(), path); err != nil {
		t.Fatal(err)
	}
	bundle, err := zip.OpenReader(path)
	if err != nil {
		t.Fatal(err)
	}
	defer bundle.Close()
	read := func(suffix string) []byte {
		data, err := fs.ReadFile(bundle, "io/github/gregor-kafka/gregor/1.0.0-rc.1/gregor-1.0.0-rc.1"+suffix)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	for _, suffix := range []string{".pom", ".jar", "-sources.jar", "-javadoc.jar"} {
		if got, want := string(read(suffix+".sha1")), fmt.Sprintf("%x", sha1.Sum(read(suffix))); got != want {
			t.Errorf("%s: got the checksum %s, want %s", suffix, got, want)
		}
	}
	for _, required := range []string{"<version>1.0.0-rc.1</version>", "<name>", "<description>", "<url>", "<license>", "<developer>", "<scm>",
		"<artifactId>xz</artifactId>", "<optional>false</optional>"} {
		if !strings.Contains(string(read(".pom")), required) {
			t.Errorf("the pom lacks %s", required)
		}
	}
	data := read(".jar")
	jar, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	if found, _ := fs.Glob(jar, "io/github/gregorkafka/*/binary.properties"); len(found) != len(allTargets()) {
		t.Errorf("the jar has the binaries %v, want one for each platform", found)
	}
	if len(data) >= 3*codeBytes {
		t.Errorf("the jar has %d bytes, want about %d for each of two architectures", len(data), codeBytes)
	}
	for target, want := range executables {
		var name, sum, archive string
		var size, offset int
		properties, _ := fs.ReadFile(jar, jarDirectory(target)+"binary.properties")
		_, err := fmt.Sscanf(string(properties), "name=%s\nsize=%d\nsha256=%s\narchive=%s\noffset=%d\n", &name, &size, &sum, &archive, &offset)
		if err != nil || name != target.executable() || sum != fmt.Sprintf("%x", sha256.Sum256(want)) {
			t.Fatalf("%s has the properties %q: %v", target, properties, err)
		}
		compressed, _ := fs.ReadFile(jar, jarPackage+archive)
		stream, err := xz.NewReader(bytes.NewReader(compressed))
		if err != nil {
			t.Fatal(err)
		}
		if contents, err := io.ReadAll(stream); err != nil || !bytes.Equal(contents[offset:offset+size], want) {
			t.Errorf("%s does not have the binary of %s at %d: %v", archive, target, offset, err)
		}
	}
}
