package main

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

const (
	jarSuffix  = ".jar"
	javaSource = "packages/java"
	jarPackage = "io/github/gregorkafka/"
	jarPOM     = "META-INF/maven/io.github.gregor-kafka/gregor/pom.xml" // where Maven's install-file looks

	jarManifest = "Manifest-Version: 1.0\r\nAutomatic-Module-Name: io.github.gregorkafka\r\nImplementation-Version: %s\r\n\r\n"
)

// findJavaTools returns an error unless this machine can compile the jar's classes.
func findJavaTools(ctx context.Context) error {
	javac := "javac"
	if home := os.Getenv("JAVA_HOME"); home != "" { // as in Maven
		javac = filepath.Join(home, "bin", javac)
	}
	// Finding the command is not enough, because macOS has one without a JDK.
	_, err := outputOf(exec.CommandContext(ctx, javac, "--release", "25", "-version"))
	if err == nil {
		_, err = exec.LookPath("mvn")
	}
	if err != nil {
		return fmt.Errorf("the jars need Maven and a JDK 25 or later: %w", err)
	}
	return nil
}

func (k kind) needsJava() bool { return k == kindJar || k == kindMaven }

func (r *release) javaProject() string { return filepath.Join(r.work, "java") }

// skipJarsWithoutTools removes the jars that this machine cannot build from the default kinds, and returns a warning
// for the user. It fails instead if -only names them.
func (o *options) skipJarsWithoutTools(ctx context.Context) (warning string, err error) {
	if !slices.ContainsFunc(o.kinds, kind.needsJava) {
		return "", nil
	}
	skipped := []kind{kindJar, kindMaven}
	err = findJavaTools(ctx)
	if err == nil && slices.Contains(o.kinds, kindMaven) {
		skipped = []kind{kindMaven}
		err = findXZ()
	}
	if err == nil || !o.defaultKinds {
		return "", err
	}
	o.kinds = slices.DeleteFunc(slices.Clone(o.kinds), func(k kind) bool { return slices.Contains(skipped, k) })
	return fmt.Sprintf("warning: skipped %s, because %v\n", join(skipped), err), nil
}

// compileJava returns the class files of the jars. Maven downloads JUnit's API with the user's mirrors and proxies. It
// works on a copy, because a source tree without git is not exported.
func (r *release) compileJava(ctx context.Context) ([]file, error) {
	project := r.javaProject()
	if err := os.CopyFS(project, os.DirFS(filepath.Join(r.source.dir, javaSource))); err != nil {
		return nil, err
	}
	built := filepath.Join(project, "target", "classes")
	if err := os.RemoveAll(built); err != nil {
		return nil, err
	}
	maven := exec.CommandContext(ctx, "mvn", "--batch-mode", "--quiet", "compiler:compile")
	maven.Dir = project
	out, err := maven.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("compiling %s with Maven: %w\n%s", javaSource, err, out)
	}
	return filesIn(built)
}

// filesIn returns the files below a directory, with names relative to it.
func filesIn(dir string) (files []file, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, file{name: name, mode: 0o644, from: filepath.Join(dir, name)})
		}
		return err
	})
	return files, err
}

// writeJar writes the jar for one platform. Its binary is an ordinary entry, so that the jar needs no other library.
func (r *release) writeJar(path string, b binary) error {
	properties, err := binaryProperties(b, "")
	if err != nil {
		return err
	}
	files := append(r.jarLibrary(r.sourceFile(jarPOM, javaSource+"/pom.xml"), b),
		properties,
		file{name: jarDirectory(b.target) + b.target.executable(), mode: 0o755, from: b.path})
	return createFile(path, func(w io.Writer) error { return writeZip(w, files, r.source.time) })
}

// jarLibrary returns the classes, the pom, and the licenses for a jar with the given binaries.
func (r *release) jarLibrary(pom file, binaries ...binary) []file {
	return append([]file{
		generatedFile("META-INF/MANIFEST.MF", fmt.Appendf(nil, jarManifest, r.source.version.bare())), // must be first
		r.sourceFile("META-INF/LICENSE", "LICENSE"),
		generatedFile("META-INF/"+thirdPartyName, thirdPartyLicenses(r.modules, binaries...)),
		pom,
	}, r.classes...)
}

func jarDirectory(t target) string { return jarPackage + t.os() + "_" + t.arch() + "/" }

// binaryProperties returns the file in which Binary.java looks a platform up. The location consists of further lines,
// and is empty if the binary is next to that file.
func binaryProperties(b binary, location string) (file, error) {
	info, err := os.Stat(b.path)
	if err != nil {
		return file{}, err
	}
	sum, err := sha256Of(b.path)
	if err != nil {
		return file{}, err
	}
	text := fmt.Appendf(nil, "name=%s\nsize=%d\nsha256=%s\n%s", b.target.executable(), info.Size(), sum, location)
	return generatedFile(jarDirectory(b.target)+"binary.properties", text), nil
}
