//go:build linux

package main

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestPowerLossExcusesOnlyUnsyncedRecords(t *testing.T) {
	plain, txn := partition{plainTopic, 0}, partition{txnTopic, 0}
	check := func(reader string, p partition, from, next int64, want string) {
		t.Helper()
		f := newFixture()
		for seq := range int64(195) {
			f.consume("java", f.record(plain, seq, seq))
			f.consume("librdkafka", f.record(plain, seq, seq))
		}
		f.forfeit(logEnds{plain: {190, 190}, txn: {21, 28}})
		for range 20 {
			f.take(f.streams[p], at(0))
		}
		if reader == "audit" {
			f.reread(reader, &cursor{seq: from}, f.record(p, next, next), false)
		} else {
			f.assign(reader, p)
			f.consume(reader, f.record(p, next-10, next))
		}
		if err := f.err(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s skips from %d to %d of %v: got %v, want %q", reader, from, next, p, err, want)
		}
	}
	check("audit", plain, 190, 200, "")
	check("audit", plain, 189, 200, "record 189 of")
	check("audit", plain, 190, 201, "record 200 of")
	check("audit", txn, 21, 30, "")
	check("audit", txn, 18, 30, "record 18 of")
	check("audit", txn, 21, 27, "aborted")
	check("java", plain, 190, 200, "")
	check("java", plain, 190, 201, "record 200 of")
	check("librdkafka", plain, 190, 205, "")
	check("librdkafka", plain, 190, 206, "record 205 of")
}

func TestReadEnd(t *testing.T) {
	// Each letter is a batch: a plain or a transactional record, or a COMMIT or an ABORT marker. The last one is torn.
	for batches, want := range map[string]int64{"p": 0, "ppp": 2, "ttc": 0, "ttct": 2, "tctt": 1, "tctact": 1, "tatct": 3} {
		var paths []string
		for offset, kind := range batches {
			r := kmsg.Record{Key: []byte{0, 0, 0, map[rune]byte{'c': 1}[kind]}, Headers: []kmsg.Header{{Key: "seq", Value: fmt.Append(nil, offset)}}}
			r.Length = int32(len(r.AppendTo(nil)) - 1)
			b := kmsg.RecordBatch{FirstOffset: int64(offset), Magic: 2, NumRecords: 1, Records: r.AppendTo(nil),
				Attributes: map[rune]int16{'t': 0x10, 'c': 0x30, 'a': 0x30}[kind]}
			data := b.AppendTo(nil)
			b.Length, b.CRC = int32(len(data)-12), int32(crc32.Checksum(data[21:], crc32.MakeTable(crc32.Castagnoli)))
			data = append(b.AppendTo(nil), make([]byte, 100)...)
			if offset == len(batches)-1 {
				clear(data[64:])
			}
			paths = append(paths, filepath.Join(t.TempDir(), "segment"))
			if err := os.WriteFile(paths[offset], data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := readEnd(paths); err != nil || got != (logEnd{want, want}) {
			t.Errorf("%s: got %v, %v, want %d", batches, got, err, want)
		}
	}
}
