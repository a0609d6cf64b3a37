package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/vfs"
)

const notASCII = ` has characters outside ASCII, which gregor reads as UTF-8, but Kafka and Java clients as ISO-8859-1; ` +
	`write them as \uXXXX escapes to get the same value in both`

// readDifferently reports whether Kafka reads other characters from the file than gregor does.
func (s *setting) readDifferently() bool {
	return trim(s.value) != trim(s.undecoded) && strings.ContainsFunc(s.value, func(c rune) bool { return c > unicode.MaxASCII })
}

func (s *setting) isTokenKey() bool {
	return s.name == oldTokenKey || s.name == "delegation.token.secret.key"
}

// resolveEncoding keeps the ISO-8859-1 reading of a value in UTF-8 only where stored data depends on it: a log directory
// that Kafka or an earlier release has created, and the key of the delegation tokens.
func (r *Report) resolveEncoding(s *setting, in Input) {
	k, known := Lookup(ScopeBroker, s.name)
	switch {
	case s.isTokenKey():
		if s.readDifferently() {
			r.add(s.problem(SeverityInfo, fmt.Errorf("%s has characters outside ASCII; each byte is read as one character, as in Kafka, so that existing tokens stay valid", s.name)))
		}
		s.value = s.undecoded
	case !known || k.Ignored != nil:
	case s.lost && (s.name == "log.dirs" || s.name == "log.dir"):
		r.warnOfDefaultDir(s, in)
	case !s.readDifferently():
	case pathKindOf(s.name) == dirPaths:
		r.resolvePaths(s, in.FS)
	case k.Sensitive(): // a Java client or a Kafka broker with the same file sends another password
		r.add(s.problem(SeverityWarning, errors.New(s.name+notASCII)))
	default:
		r.add(s.problem(SeverityInfo, errors.New(s.name+notASCII)))
	}
}

// resolvePaths replaces each path by its ISO-8859-1 reading if that is in use.
func (r *Report) resolvePaths(s *setting, fsys vfs.FS) {
	paths, undecoded := s.paths(s.value), s.paths(s.undecoded)
	replaced := false
	for i := range min(len(paths), len(undecoded)) {
		if paths[i] != undecoded[i] && inUse(fsys, undecoded[i]) {
			r.add(s.problem(SeverityWarning, fmt.Errorf("%s: using %s instead of %s, because it exists: Kafka or an earlier gregor release has read this file as ISO-8859-1; "+
				"rename it while the node is stopped to use the intended name", s.name, undecoded[i], paths[i])))
			paths[i], replaced = undecoded[i], true
		}
	}
	if replaced {
		s.value = strings.Join(paths, ",")
		return
	}
	r.add(s.problem(SeverityInfo, errors.New(s.name+notASCII)))
}

// inUse reports whether a path exists and is not an empty directory.
func inUse(fsys vfs.FS, path string) bool {
	entries, err := fsys.ReadDir(path)
	return len(entries) > 0 || err != nil && exists(fsys, path)
}

// warnOfDefaultDir warns if new log directories replace the default directory, which an earlier release may have used
// because it did not find the key.
func (r *Report) warnOfDefaultDir(s *setting, in Input) {
	formatted := func(dir string) bool { return exists(in.FS, filepath.Join(dir, "meta.properties")) }
	if len(in.Defaults) > 0 && formatted(DefaultDataDir) && !slices.ContainsFunc(s.paths(s.value), formatted) {
		r.add(s.problem(SeverityWarning, fmt.Errorf("%s has no data, but ./%s has: earlier gregor releases missed this key because of the file's byte order mark or encoding; "+
			"to keep that data, set %s=%[2]s", s.shown(), DefaultDataDir, s.name)))
	}
}
