package dirmap

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestFind(t *testing.T) {
	f := func(dirs, path, wantDir, wantRest string) {
		t.Helper()
		dir, rest := New(strings.Fields(dirs), filepath.ToSlash).Find(filepath.FromSlash(path))
		if dir != wantDir || filepath.ToSlash(rest) != wantRest {
			t.Errorf("%s in %s: got %q and %q, want %q and %q", path, dirs, dir, rest, wantDir, wantRest)
		}
	}
	f("/a/ /b", "/a/t-0/x", "/a", "t-0/x")
	f("/a", "/a", "/a", "")
	f("/a", "/ab/x", "", "")
	f("/a /a/m", "/a/m/x", "/a/m", "x")
	f("/a/m /a", "/a/m", "/a/m", "")
	f("/", "/x", "/", "x")
	f(". a", "a/x", "a", "x")
	f("a .", "a/x", "a", "x")
	f(".", ".lock", ".", ".lock")
	f(".", ".", ".", "")
	f(".", "../x", "", "")
}

func TestDirectoryIsListedOnce(t *testing.T) {
	got := strings.Join(New([]string{"/b", "/a", "/b/"}, filepath.ToSlash).Values(), " ")
	if got != "/b /a" {
		t.Errorf("got %s, want /b /a", got)
	}
}
