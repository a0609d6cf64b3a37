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
	_, err := outputOf(exec.CommandContext(ctx, javac, "--release", "11", "-version"))
	if err == nil {
		_, err = exec.LookPath("mvn")
	}
	if err != nil {
		return fmt.Errorf("the jars need Maven and a JDK 11 or later: %w", err)
	}
	return nil
}

// skipJarsWithoutJava removes the jars from the default kinds if they cannot be compiled, and returns a warning for the
// user. It fails instead if -only names them.
func (o *options) skipJarsWithoutJava(ctx context.Context) (warning string, err error) {
	if !slices.Contains(o.kinds, kindJar) {
		return "", nil
	}
	err = findJavaTools(ctx)
	if err == nil || !o.defaultKinds {
		return "", err
	}
	o.kinds = slices.DeleteFunc(slices.Clone(o.kinds), func(k kind) bool { return k == kindJar })
	return fmt.Sprintf("warning: no jar was built, because %v\n", err), nil
}

// compileJava returns the class files of the jars. Maven downloads JUnit's API with the user's mirrors and proxies. It
// works on a copy, because a source tree without git is not exported.
func (r *release) compileJava(ctx context.Context) (classes []file, err error) {
	project := filepath.Join(r.work, "java")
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
	err = fs.WalkDir(os.DirFS(built), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			classes = append(classes, file{name: name, mode: 0o644, from: filepath.Join(built, name)})
		}
		return err
	})
	return classes, err
}

// writeJar writes the classes, the pom and a binary, in the layout that Binary.java reads.
func (r *release) writeJar(path string, b binary) error {
	info, err := os.Stat(b.path)
	if err != nil {
		return err
	}
	sum, err := sha256Of(b.path)
	if err != nil {
		return err
	}
	dir := "io/github/gregorkafka/" + b.target.os() + "_" + b.target.arch() + "/"
	files := append([]file{
		generatedFile("META-INF/MANIFEST.MF", fmt.Appendf(nil, jarManifest, r.source.version.bare())), // must be first
		r.sourceFile("META-INF/LICENSE", "LICENSE"),
		generatedFile("META-INF/"+thirdPartyName, thirdPartyLicenses(r.modules, b)),
		r.sourceFile(jarPOM, javaSource+"/pom.xml"),
		generatedFile(dir+"binary.properties", fmt.Appendf(nil, "name=%s\nsize=%d\nsha256=%s\n", b.target.executable(), info.Size(), sum)),
		{name: dir + b.target.executable(), mode: 0o755, from: b.path},
	}, r.classes...)
	return createFile(path, func(w io.Writer) error { return writeZip(w, files, r.source.time) })
}
