package archtest

import (
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// imported is one import declaration.
type imported struct {
	pkg      string // directory of the importing package in the module, "." for the root
	path     string // import path
	position token.Position
}

// check returns the rule that the import violates, or "".
func (i imported) check() string {
	from, fromLayer := place(i.pkg)
	if from == "" {
		return i.pkg + " is missing from the order in arch_test.go"
	}
	if within(i.path, module) {
		return i.checkInternal(from, fromLayer)
	}
	if isStandard(i.path) {
		return ""
	}
	if withinAny(i.pkg, storage) && i.pkg != s3Client && i.pkg != azureClient && !withinAny(i.path, storageLibraries) {
		return "a storage package imports only " + join(storageLibraries)
	}
	for library, allowed := range importers {
		if within(i.path, library) && !withinAny(i.pkg, allowed) {
			return "only packages of " + join(allowed) + " import " + library
		}
	}
	return ""
}

func (i imported) checkInternal(from string, fromLayer int) string {
	target := "."
	if i.path != module {
		target = strings.TrimPrefix(i.path, module+"/")
	}
	to, toLayer := place(target)
	only, narrowed := onlyImports[i.pkg]
	switch {
	case to == "":
		return target + " is missing from the order in arch_test.go"
	case from == to || slices.Contains(upward[from], target):
		return ""
	case toLayer >= fromLayer:
		return to + " is not below " + from
	case slices.Contains(neverImports[from], target):
		return from + " must not import " + target
	case narrowed && !slices.Contains(only, target):
		return from + " imports only " + join(only)
	}
	return ""
}

// place finds the entry of the order that pkg belongs to, and its layer.
func place(pkg string) (entry string, layer int) {
	for i, entries := range order {
		for _, e := range entries {
			if within(pkg, e) && len(e) > len(entry) {
				entry, layer = e, i
			}
		}
	}
	return entry, layer
}

// within reports whether path is parent or lies below it.
func within(path, parent string) bool {
	rest, ok := strings.CutPrefix(path, parent)
	return ok && (rest == "" || rest[0] == '/')
}

func withinAny(path string, parents []string) bool {
	return slices.ContainsFunc(parents, func(parent string) bool { return within(path, parent) })
}

// isStandard reports whether a path is in the standard library, whose paths have no dot in their first element.
func isStandard(path string) bool {
	first, _, _ := strings.Cut(path, "/")
	return !strings.Contains(first, ".")
}

func join(list []string) string { return fmt.Sprint(list) }

// moduleImports reads the imports of every Go file of the module at root, for all platforms. It skips tests, which may
// import anything.
func moduleImports(root string) ([]imported, error) {
	var found []imported
	files := token.NewFileSet()
	err := walkGoFiles(root, func(path string) error {
		if strings.HasSuffix(path, "_test.go") {
			return nil
		}
		pkg, err := filepath.Rel(root, filepath.Dir(path))
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		for _, spec := range file.Imports {
			target, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			found = append(found, imported{filepath.ToSlash(pkg), target, files.Position(spec.Pos())})
		}
		return nil
	})
	return found, err
}

// walkGoFiles calls visit with every Go file of the module at root, tests too.
func walkGoFiles(root string, visit func(path string) error) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != root && isForeign(path):
			return fs.SkipDir
		case entry.IsDir() || !strings.HasSuffix(path, ".go"):
			return nil
		}
		return visit(path)
	})
}

// isForeign reports whether a directory is hidden, test data, or a module that does not use gregor's packages. The
// modules bench and conformance use them, so the rules apply there too.
func isForeign(dir string) bool {
	name := filepath.Base(dir)
	if name[0] == '.' || name[0] == '_' || name == "testdata" || name == "vendor" {
		return true
	}
	definition, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	return err == nil && !strings.Contains(string(definition), "replace "+module+" =>")
}
