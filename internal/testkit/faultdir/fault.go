package faultdir

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Kind is the way in which a fault changes a file.
type Kind string

// The kinds of faults.
const (
	Flip      Kind = "flip"      // bit number Size of byte At is flipped
	Truncated Kind = "truncated" // the file is truncated to At bytes
	Zero      Kind = "zero"      // Size bytes from At on are zeroed
	Missing   Kind = "missing"   // the file, or a whole directory, is deleted
	Empty     Kind = "empty"
	Doubled   Kind = "doubled"  // the content is appended to itself
	Copied    Kind = "copied"   // the file is copied to the name Other
	Swapped   Kind = "swapped"  // Path and Other are exchanged, as if renamed
	Older     Kind = "older"    // the file is replaced with an earlier version
	Vanished  Kind = "vanished" // all files of Size adjacent segments are deleted; Path is the first .log file
)

// A Fault is one change to a Tree.
type Fault struct {
	Kind  Kind
	Path  string
	Other string
	At    int64
	Size  int64
	// Quiet leaves the directory's modification time unchanged, as when the file system loses a directory entry. Faults
	// that change a file in place never change that time.
	Quiet bool
}

// String returns the fault in the syntax of ParseFault.
func (f Fault) String() string {
	s := string(f.Kind) + " " + f.Path
	switch f.Kind {
	case Flip, Zero:
		s += fmt.Sprintf(" %d %d", f.At, f.Size)
	case Truncated:
		s += fmt.Sprintf(" %d", f.At)
	case Vanished:
		s += fmt.Sprintf(" %d", f.Size)
	case Copied, Swapped:
		s += " " + f.Other
	}
	if f.Quiet {
		s += " quietly"
	}
	return s
}

// ParseFault parses the result of Fault.String.
func ParseFault(s string) (f Fault, err error) {
	words := strings.Fields(s)
	if n := len(words); n > 0 && words[n-1] == "quietly" {
		f.Quiet, words = true, words[:n-1]
	}
	if len(words) < 2 {
		return f, fmt.Errorf("cannot parse fault %q", s)
	}
	f.Kind, f.Path = Kind(words[0]), words[1]
	words = words[2:]
	want := map[Kind]int{
		Flip: 2, Zero: 2, Truncated: 1, Copied: 1, Swapped: 1, Vanished: 1, Missing: 0, Empty: 0, Doubled: 0, Older: 0,
	}
	if n, ok := want[f.Kind]; !ok || n != len(words) {
		return f, fmt.Errorf("cannot parse fault %q", s)
	}
	switch f.Kind {
	case Copied, Swapped:
		f.Other = words[0]
		return f, nil
	case Vanished:
		f.Size, err = strconv.ParseInt(words[0], 10, 64)
		return f, err
	case Flip, Zero:
		f.Size, err = strconv.ParseInt(words[1], 10, 64)
	}
	if err == nil && len(words) > 0 {
		f.At, err = strconv.ParseInt(words[0], 10, 64)
	}
	return f, err
}

// touchedAfter is how much newer than the newest file a changed directory's modification time is.
const touchedAfter = time.Hour

// Apply returns a copy of the tree with the fault applied. older returns an earlier version of a file.
func (f Fault) Apply(t *Tree, older func(name string) ([]byte, bool)) (*Tree, error) {
	next := t.Clone()
	file, ok := next.Files[f.Path]
	if _, isDir := next.Dirs[f.Path]; !ok && !isDir {
		return nil, fmt.Errorf("%v: no such file", f)
	}
	put := func(data []byte) { next.Files[f.Path] = File{data, file.ModTime} }
	size := int64(len(file.Data))
	switch f.Kind {
	case Flip:
		if f.At < 0 || f.At >= size {
			return nil, fmt.Errorf("%v: the file has %d bytes", f, size)
		}
		data := bytes.Clone(file.Data)
		data[f.At] ^= 1 << f.Size
		put(data)
	case Truncated:
		put(file.Data[:min(max(f.At, 0), size)])
	case Zero:
		data := bytes.Clone(file.Data)
		clear(data[min(f.At, size):min(f.At+f.Size, size)])
		put(data)
	case Missing:
		next.Remove(f.Path)
	case Vanished:
		for _, log := range f.vanishedLogs(t) {
			stem := strings.TrimSuffix(log, string(LogFile)) + "."
			maps.DeleteFunc(next.Files, func(name string, _ File) bool { return strings.HasPrefix(name, stem) })
		}
	case Empty:
		put(nil)
	case Doubled:
		put(append(bytes.Clone(file.Data), file.Data...))
	case Copied:
		next.Files[f.Other] = file
	case Swapped:
		other, ok := next.Files[f.Other]
		if !ok {
			return nil, fmt.Errorf("%v: no %s", f, f.Other)
		}
		next.Files[f.Path], next.Files[f.Other] = other, file
	case Older:
		data, ok := older(f.Path)
		if !ok {
			return nil, fmt.Errorf("%v: the file has no earlier version", f)
		}
		put(data)
	}
	if !f.Quiet {
		f.leaveTrace(t, next)
	}
	return next, nil
}

// vanishedLogs returns the .log files that a fault of the kind Vanished deletes.
func (f Fault) vanishedLogs(t *Tree) []string {
	logs := slices.DeleteFunc(t.logsIn(path.Dir(f.Path)), func(name string) bool { return name < f.Path })
	return logs[:min(len(logs), int(max(f.Size, 0)))]
}

// leaveTrace updates the modification time of the directories whose entries have changed.
func (f Fault) leaveTrace(t, next *Tree) {
	switch f.Kind {
	case Missing, Vanished, Copied, Swapped:
	default:
		return
	}
	var newest time.Time
	for _, file := range t.Files {
		if file.ModTime.After(newest) {
			newest = file.ModTime
		}
	}
	for _, name := range []string{f.Path, f.Other} {
		dir := path.Dir(name)
		if _, ok := next.Dirs[dir]; ok {
			next.Dirs[dir] = newest.Add(touchedAfter)
		}
	}
}
