package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestTierCheckAndDump(t *testing.T) {
	dir := t.TempDir()
	golden.UnpackIf(t, vfs.OS, dir, golden.AivenSet, func(name string) bool { return strings.Contains(name, "zstd/") })
	golden.UnpackIf(t, vfs.OS, dir, golden.TieredSet, func(name string) bool { return strings.Contains(name, "storage/zstd-") })
	url := func(name string) string {
		return "file:///" + strings.TrimPrefix(filepath.ToSlash(filepath.Join(dir, name)), "/")
	}
	f := func(wantCode int, want string, args ...string) {
		t.Helper()
		out, err := runOffline(t, args...)
		if err != nil {
			out += err.Error()
		}
		if exitCode(err) != wantCode || !strings.Contains(out, want) {
			t.Errorf("%v: exit code %d, want %d and %q in:\n%s", args, exitCode(err), wantCode, want, out)
		}
	}
	const log = "txn-a0ouZDU6R0mihwvSxMjQHQ/0/00000000000000000025-4k29sd4xRNq6_f6WpS9zQA.log"
	f(0, "0 damaged places, 0 notes", "tier", "check", "--tier", url("zstd"))
	f(0, `"partitions": 1`, "tier", "check", "--tier", url("remote"), "zstd:0", "-o", "json")
	f(0, `"offset":25,`, "dump", "--tier", url("zstd"), log, "--json")
	f(2, "--tier", "tier", "check")
	f(2, `"orders"`, "tier", "check", "--tier", url("zstd"), "orders")
	f(2, "cannot read the tier", "tier", "check", "--tier", url("missing"))
	if _, err := os.Stat(filepath.Join(dir, "missing")); err == nil {
		t.Error("the check has created the folder")
	}
	logtest.Flip(t, vfs.OS, filepath.Join(dir, "zstd", log), 0)
	f(1, "damage: "+log+": byte 0 (offset 25)", "tier", "check", "--tier", url("zstd"))
	f(1, "Damage: remote object "+log, "dump", "--tier", url("zstd"), "txn:0")
}
