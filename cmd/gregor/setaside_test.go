package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSetAsideWithoutBroker(t *testing.T) {
	data := t.TempDir()
	name := "orders-0." + strings.Repeat("0", 32) + "-stray"
	if err := os.CopyFS(filepath.Join(data, name), os.DirFS(partitionDir(t))); err != nil {
		t.Fatal(err)
	}
	f := func(code int, text string, args ...string) {
		t.Helper()
		got := runCommand(t.Context(), false, "", append([]string{"set-aside"}, append(args, "--data", data)...)...)
		if got.code != code || !strings.Contains(got.stdout+got.stderr, text) {
			t.Errorf("%v: got %+v, want exit code %d and %q", args, got, code, text)
		}
	}
	f(1, "must name a log directory", "list")
	if err := os.WriteFile(filepath.Join(data, "meta.properties"), []byte("version=1\ncluster.id=c\nnode.id=7\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	f(2, "--all", "remove")
	f(1, `no directory "orders-0"`, "remove", name, "orders-0")
	f(0, name, "remove", "--all", "--dry-run")
	f(0, "unrecorded", "list")
	f(0, "deleted", "remove", name)
	f(0, "nothing is set aside", "list")
}
