package dumplog

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/tooltest"
)

func batch(t *testing.T, offset int64, value string) []byte {
	b := record.NewBuilder(record.BuilderOptions{})
	if err := b.Append(record.Record{Timestamp: 1000 + offset, Value: []byte(value)}); err != nil {
		t.Fatal(err)
	}
	data := b.Build()
	record.Batch(data).SetBaseOffset(offset)
	return data
}

func TestFiles(t *testing.T) {
	first, second := batch(t, 0, "one"), batch(t, 5, strings.Repeat("x", readAhead)+"two")
	log := slices.Concat(first, second)
	entry := func(a uint64, size int) []byte { return binary.BigEndian.AppendUint64(nil, a)[8-size:] }
	for _, c := range []struct {
		name, options  string
		log, index     []byte
		code           int
		stdout, stderr string
	}{
		{"0.log", "--print-data-log", log, nil, 0, "xtwo\n", "  0 is followed by 5\n"},
		{"0.log", "--print-data-log --skip-record-metadata --max-bytes 200", log, nil, 0, "isvalid: true\n| payload: one\n", ""},
		{"0.log", "", log[:len(first)+30], nil, 0, "Found 30 invalid bytes at the end of 0.log\n", ""},
		{"0.log", "", slices.Concat(first, make([]byte, 99)), nil, 1, "isvalid: true\n", "Found record size 0"},
		{"0.index", "", log, nil, 0, "0.index is empty.\n", ""},
		{"0.index", "", nil, make([]byte, 80), 0, "offset: 0 position: 0\n", ""},
		{"0.index", "", log, slices.Concat(entry(4, 4), entry(uint64(len(first)), 4)), 0, "offset: 4 position: 71\n", "Index offset: 4, log offset: 5"},
		{"0.index", "", log, slices.Concat(entry(4, 4), entry(1<<31, 4)), 1, "0.index\n", "has no batch"},
		{"0.timeindex", "", log, slices.Concat(entry(1005, 8), entry(5, 4)), 0, "timestamp: 1005 offset: 5\n", ""},
		{"0.timeindex", "--verify-index-only", log, slices.Concat(entry(7, 8), entry(5, 4)), 0, "0.timeindex\n", "Index timestamp: 7, log timestamp: 1005"},
		{"0.log", "--key-decoder-class my.Decoder", log, nil, 1, "", "not supported"},
	} {
		dir := t.TempDir()
		files := map[string][]byte{"0.index": nil}
		files[c.name], files["0.log"] = c.index, c.log
		for name, data := range files {
			if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		stdout, stderr, code := tooltest.RunOffline(t, Main, append(strings.Fields(c.options), "--files", filepath.Join(dir, c.name))...)
		if code != c.code || !strings.HasSuffix(stdout, c.stdout) || !strings.Contains(stderr, c.stderr) || c.stderr == "" && stderr != "" {
			t.Errorf("%s %s: exit code %d\n%.1000s%s", c.name, c.options, code, stdout, stderr)
		}
	}
}
