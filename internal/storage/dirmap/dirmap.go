// Package dirmap finds the log directory that a path belongs to, for the wrappers of a node's file system. It compares
// names and never accesses a disk.
package dirmap

import (
	"path/filepath"
	"slices"
	"strings"
)

// A Map holds one value for each of some directories. It is immutable.
type Map[V any] struct {
	paths  []string
	values []V
}

// New calls create once for each distinct directory, with its clean path.
func New[V any](dirs []string, create func(path string) V) Map[V] {
	var m Map[V]
	for _, dir := range dirs {
		dir = filepath.Clean(dir)
		if !slices.Contains(m.paths, dir) {
			m.paths, m.values = append(m.paths, dir), append(m.values, create(dir))
		}
	}
	return m
}

// Values returns the values in the order of the directories. The caller must not change the slice.
func (m Map[V]) Values() []V { return m.values }

// Find returns the value of the innermost directory that is or contains a clean path, and the rest of the path below that
// directory. It returns zero values if there is no such directory.
func (m Map[V]) Find(path string) (value V, rest string) {
	found := false
	for i, dir := range m.paths {
		below, ok := cutDir(path, dir)
		if ok && (!found || len(below) < len(rest)) {
			value, rest, found = m.values[i], below, true
		}
	}
	return value, rest
}

// cutDir returns the part of path below dir, and whether dir is or contains path.
func cutDir(path, dir string) (rest string, ok bool) {
	const separator = string(filepath.Separator)
	if dir == "." && path != dir {
		return path, filepath.IsLocal(path)
	}
	rest, ok = strings.CutPrefix(path, dir)
	if !ok || rest == "" || strings.HasSuffix(dir, separator) { // only a root ends with a separator
		return rest, ok
	}
	return strings.CutPrefix(rest, separator)
}
