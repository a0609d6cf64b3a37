package main

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha1"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	mavenSuffix = "_maven.zip"

	// localVersion is the version in the source's pom.xml, and in the jars for one platform.
	localVersion = "<version>local-SNAPSHOT</version>"
)

// writeMavenBundle writes a Maven repository with one artifact, whose jar has the binaries of all targets. Classifiers would make
// the download smaller, but Gradle cannot choose one by platform. Maven Central takes this zip once its files are signed.
func (r *release) writeMavenBundle(path string) error {
	version := strings.TrimSuffix(r.source.version.bare(), dirtySuffix)
	pom, err := r.releasePOM(version)
	if err != nil {
		return err
	}
	main, err := r.jarFiles(generatedFile(jarPOM, pom), r.binaries...)
	if err != nil {
		return err
	}
	sources, err := filesIn(filepath.Join(r.source.dir, javaSource, "src", "main", "java"))
	if err != nil {
		return err
	}
	prefix := "io/github/gregor-kafka/gregor/" + version + "/gregor-" + version
	bundle := withChecksums(prefix+".pom", pom)
	for _, jar := range []struct {
		suffix string
		files  []file
	}{{".jar", main}, {"-sources.jar", sources}, {"-javadoc.jar", r.javadoc}} {
		var data bytes.Buffer
		if err := writeZip(&data, jar.files, r.source.time); err != nil {
			return err
		}
		bundle = append(bundle, withChecksums(prefix+jar.suffix, data.Bytes())...)
	}
	return createFile(path, func(w io.Writer) error { return writeZip(w, bundle, r.source.time) })
}

func (r *release) releasePOM(version string) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(r.source.dir, javaSource, "pom.xml"))
	if err != nil {
		return nil, err
	}
	before, after, found := strings.Cut(string(text), localVersion)
	if !found {
		return nil, fmt.Errorf("%s/pom.xml lacks %s", javaSource, localVersion)
	}
	_, after, _ = strings.Cut(after, "\n") // the comment on that version
	return []byte(before + "<version>" + version + "</version>\n" + after), nil
}

// withChecksums returns a file and the two checksums that Maven Central requires.
func withChecksums(name string, data []byte) []file {
	return []file{
		generatedFile(name, data),
		generatedFile(name+".md5", fmt.Appendf(nil, "%x", md5.Sum(data))),
		generatedFile(name+".sha1", fmt.Appendf(nil, "%x", sha1.Sum(data))),
	}
}

// writeJavadoc returns the pages for the project that compileJava has copied.
func (r *release) writeJavadoc(ctx context.Context) ([]file, error) {
	maven := exec.CommandContext(ctx, "mvn", "--batch-mode", "--quiet", "javadoc:javadoc")
	maven.Dir = r.javaProject()
	if out, err := maven.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("writing the javadoc of %s with Maven: %w\n%s", javaSource, err, out)
	}
	return filesIn(filepath.Join(maven.Dir, "target", "reports", "apidocs"))
}
