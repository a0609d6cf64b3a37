package main

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// fakeJava puts shell scripts in the place of javac and mvn. The suite java-package runs the real ones.
func fakeJava(t *testing.T, javac, mvn string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("needs a shell")
	}
	home := t.TempDir()
	for name, script := range map[string]string{"javac": javac, "mvn": mvn} {
		if err := writeSourceFile(filepath.Join(home, "bin", name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("JAVA_HOME", home)
	t.Setenv("PATH", filepath.Join(home, "bin")+":"+os.Getenv("PATH"))
}

func TestJar(t *testing.T) {
	fakeJava(t, "true", "mkdir -p target/classes/a && printf code >target/classes/a/B.class")
	root := newClone(t)
	write(t, filepath.Join(root, javaSource, "pom.xml"), readTree(t, "../../"+javaSource)["pom.xml"])
	out := t.TempDir()
	var sums []string
	for range 2 {
		if err := build(t, root, "-only", "jar", "-version", "v1.2.3-rc.1", "-out", out); err != nil {
			t.Fatal(err)
		}
		sums = append(sums, readTree(t, out)[checksumsName])
	}
	name := "gregor_1.2.3-rc.1+dirty_linux_" + runtime.GOARCH + ".jar"
	if sums[0] != sums[1] || !strings.Contains(sums[0], name) {
		t.Errorf("got the checksums %q, want the same for %s", sums, name)
	}
	jar, err := zip.OpenReader(filepath.Join(out, name))
	if err != nil {
		t.Fatal(err)
	}
	defer jar.Close()
	read := func(name string) []byte {
		data, err := fs.ReadFile(jar, name)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	dir := "io/github/gregorkafka/linux_" + runtime.GOARCH
	packed := read(dir + "/gregor")
	for name, want := range map[string]string{
		jar.File[0].Name:             "Implementation-Version: 1.2.3-rc.1+dirty\r\n",
		"a/B.class":                  "code",
		"META-INF/LICENSE":           "license",
		"META-INF/" + thirdPartyName: "The Go Authors",
		dir + "/binary.properties":   fmt.Sprintf("name=gregor\nsize=%d\nsha256=%x\n", len(packed), sha256.Sum256(packed)),
	} {
		if got := string(read(name)); !strings.Contains(got, want) {
			t.Errorf("%s has %q, want %q in it", name, got, want)
		}
	}
	var pom struct {
		Version string `xml:"version"`
	}
	err = xml.Unmarshal(read(jarPOM), &pom)
	if err != nil || pom.Version != "local-SNAPSHOT" {
		t.Errorf("the pom has the version %q: %v", pom.Version, err)
	}

	fakeJava(t, "true", "echo cannot find symbol; exit 1")
	wantError(t, build(t, root, "-only", "jar"), "cannot find symbol")
}

func TestJarsWithoutJava(t *testing.T) {
	f := func(cause string) {
		t.Helper()
		o, err := parseOptions(nil, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		warning, err := o.skipJarsWithoutTools(t.Context())
		if err != nil || !strings.Contains(warning, cause) || slices.Contains(o.kinds, kindJar) || len(o.kinds) != len(allKinds())-2 {
			t.Errorf("got %v, %q and %v, want all other kinds and a warning with %q", o.kinds, warning, err, cause)
		}
		wantError(t, build(t, "../..", "-only", "chart,jar", "-out", t.TempDir()), cause)
	}
	fakeJava(t, "echo no runtime >&2; exit 1", "true")
	f("no runtime")
	fakeJava(t, "true", "true")
	t.Setenv("PATH", t.TempDir())
	f(`"mvn"`)
}

func TestMavenBundleWithoutXZ(t *testing.T) {
	fakeJava(t, "true", "true")
	t.Setenv("PATH", filepath.Join(os.Getenv("JAVA_HOME"), "bin"))
	o := options{kinds: []kind{kindJar, kindMaven}}
	_, err := o.skipJarsWithoutTools(t.Context())
	wantError(t, err, "XZ Utils")

	o.defaultKinds = true
	warning, err := o.skipJarsWithoutTools(t.Context())
	if err != nil || !strings.Contains(warning, "XZ Utils") || !slices.Equal(o.kinds, []kind{kindJar}) {
		t.Errorf("got %v, %q and %v, want the jars for one platform and a warning", o.kinds, warning, err)
	}
}
