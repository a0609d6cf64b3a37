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
	"slices"
	"strings"
)

const (
	mavenSuffix = "_maven.zip"

	// localVersion is the version in the source's pom.xml, and in the jars for one platform.
	localVersion = "<version>local-SNAPSHOT</version>"

	// localOptional marks the XZ library in the source's pom.xml, because the jars for one platform do not need it.
	localOptional = "<optional>true</optional>"
)

// writeMavenBundle writes a Maven repository with one artifact, whose jar has the binaries of all targets. Classifiers would make
// the download smaller, but Gradle cannot choose one by platform. Maven Central takes this zip once its files are signed.
func (r *release) writeMavenBundle(ctx context.Context, path string) error {
	version := strings.TrimSuffix(r.source.version.bare(), dirtySuffix)
	pom, err := r.releasePOM(version)
	if err != nil {
		return err
	}
	main := r.jarLibrary(generatedFile(jarPOM, pom), r.binaries...)
	for _, arch := range architecturesOf(r.binaries) {
		binaries := slices.DeleteFunc(slices.Clone(r.binaries), func(b binary) bool { return b.target.arch() != arch })
		packed, err := packBinaries(ctx, "binaries_"+arch+".xz", binaries)
		if err != nil {
			return err
		}
		main = append(main, packed...)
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

func architecturesOf(binaries []binary) (architectures []string) {
	for _, b := range binaries {
		architectures = append(architectures, b.target.arch())
	}
	slices.Sort(architectures)
	return slices.Compact(architectures)
}

func findXZ() error {
	if _, err := exec.LookPath("xz"); err != nil {
		return fmt.Errorf("the Maven bundle needs XZ Utils: %w", err)
	}
	return nil
}

// packBinaries returns one xz stream with the binaries of an architecture, and the properties that locate each in it.
// Most of their code is the same, so all but the first add little. That makes a release fit Maven Central's limits.
func packBinaries(ctx context.Context, name string, binaries []binary) (files []file, err error) {
	var concatenated []byte
	largest := 0
	for _, b := range binaries {
		data, err := os.ReadFile(b.path)
		if err != nil {
			return nil, err
		}
		properties, err := binaryProperties(b, fmt.Sprintf("archive=%s\noffset=%d\n", name, len(concatenated)))
		if err != nil {
			return nil, err
		}
		files = append(files, properties)
		concatenated = append(concatenated, data...)
		largest = max(largest, len(data))
	}

	// The dictionary must reach back to the same code in the previous binary. The JVM allocates it, so it is no larger.
	const smallestDictionary = 4096
	dictionary := max(largest+largest/8, smallestDictionary)
	// With several threads, xz would compress parts of the input independently.
	xz := exec.CommandContext(ctx, "xz", "--threads=1", fmt.Sprintf("--lzma2=preset=6,dict=%d", dictionary))
	xz.Env = append(os.Environ(), "XZ_DEFAULTS=", "XZ_OPT=")
	xz.Stdin = bytes.NewReader(concatenated)
	compressed, err := outputOf(xz)
	if err != nil {
		return nil, err
	}
	return append(files, generatedFile(jarPackage+name, []byte(compressed))), nil
}

// releasePOM returns the source's pom.xml with the version of the release, and with the XZ library as a requirement.
func (r *release) releasePOM(version string) ([]byte, error) {
	data, err := os.ReadFile(filepath.Join(r.source.dir, javaSource, "pom.xml"))
	if err != nil {
		return nil, err
	}
	text := string(data)
	for local, published := range map[string]string{
		localVersion:  "<version>" + version + "</version>",
		localOptional: "<optional>false</optional>",
	} {
		before, after, found := strings.Cut(text, local)
		if !found {
			return nil, fmt.Errorf("%s/pom.xml lacks %s", javaSource, local)
		}
		_, after, _ = strings.Cut(after, "\n") // the comment on that element
		text = before + published + "\n" + after
	}
	return []byte(text), nil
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
