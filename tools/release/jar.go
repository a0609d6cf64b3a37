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

// skipJarsWithoutJava removes the jars from the default kinds if they cannot be compiled, and returns a warning for the
// user. It fails instead if -only names them.
func (o *options) skipJarsWithoutJava(ctx context.Context) (warning string, err error) {
	if !slices.ContainsFunc(o.kinds, kind.needsJava) {
		return "", nil
	}
	err = findJavaTools(ctx)
	if err == nil || !o.defaultKinds {
		return "", err
	}
	o.kinds = slices.DeleteFunc(slices.Clone(o.kinds), kind.needsJava)
	return fmt.Sprintf("warning: no jar was built, because %v\n", err), nil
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

// writeJar writes the jar for one platform.
func (r *release) writeJar(path string, b binary) error {
	files, err := r.jarFiles(r.sourceFile(jarPOM, javaSource+"/pom.xml"), b)
	if err != nil {
		return err
	}
	return createFile(path, func(w io.Writer) error { return writeZip(w, files, r.source.time) })
}

// jarFiles returns the classes, the pom and the binaries, in the layout that Binary.java reads.
func (r *release) jarFiles(pom file, binaries ...binary) ([]file, error) {
	files := []file{
		generatedFile("META-INF/MANIFEST.MF", fmt.Appendf(nil, jarManifest, r.source.version.bare())), // must be first
		r.sourceFile("META-INF/LICENSE", "LICENSE"),
		generatedFile("META-INF/"+thirdPartyName, thirdPartyLicenses(r.modules, binaries...)),
		pom,
	}
	for _, b := range binaries {
		info, err := os.Stat(b.path)
		if err != nil {
			return nil, err
		}
		sum, err := sha256Of(b.path)
		if err != nil {
			return nil, err
		}
		dir := "io/github/gregorkafka/" + b.target.os() + "_" + b.target.arch() + "/"
		files = append(files,
			generatedFile(dir+"binary.properties", fmt.Appendf(nil, "name=%s\nsize=%d\nsha256=%s\n", b.target.executable(), info.Size(), sum)),
			file{name: dir + b.target.executable(), mode: 0o755, from: b.path})
	}
	return append(files, r.classes...), nil
}
