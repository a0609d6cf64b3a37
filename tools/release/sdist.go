package main

import (
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

// writeSdist writes the source from which pip compiles gregor on a platform that has no wheel.
func (r *release) writeSdist(tarball string) error {
	metadata, err := r.pythonMetadata()
	if err != nil {
		return err
	}
	root := r.wheelPrefix() + "/"
	files := []file{
		generatedFile(root+"PKG-INFO", []byte(metadata)),
		generatedFile(root+"VERSION", []byte(r.source.version+"\n")),
	}
	err = fs.WalkDir(os.DirFS(r.source.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && !isSdistDirectory(name):
			return fs.SkipDir
		case !entry.IsDir() && isSdistFile(name):
			files = append(files, r.sourceFile(root+name, name))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return createFile(tarball, func(w io.Writer) error { return writeTarGz(w, files, r.source.time) })
}

func isSdistDirectory(name string) bool {
	top, _, _ := strings.Cut(name, "/")
	compiled := slices.Contains([]string{"cmd", "internal", "record", "schemaregistry", "segment", "vfs"}, top)
	python := name == "packages" || strings.HasPrefix(name, pythonSource)
	onlyForTests := slices.Contains([]string{"testdata", "testkit", "tests", "__pycache__"}, path.Base(name))
	return (compiled || python) && !onlyForTests
}

func isSdistFile(name string) bool {
	if strings.HasSuffix(name, "_test.go") {
		return false
	}
	inRoot := path.Dir(name) == "."
	return !inRoot || path.Ext(name) == ".go" || slices.Contains([]string{"go.mod", "go.sum", "LICENSE", "pyproject.toml"}, name)
}
