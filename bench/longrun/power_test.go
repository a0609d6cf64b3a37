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

func TestPowerLossExcusesOnlyRecordsInFlight(t *testing.T) {
	plain := partition{plainTopic, 0}
	// The fixture has sent 200 records. After the power loss, an audit finds the record next after the kept ones.
	check := func(acked, read, kept, next int64, want string) {
		t.Helper()
		f := newFixture()
		f.streams[plain].acked = acked
		for seq := range read {
			f.consume("java", f.record(plain, seq, seq))
		}
		f.interrupt(logEnds{plain: {kept, kept}})
		for range 20 {
			f.take(f.streams[plain], at(0))
		}
		f.reread("audit", &cursor{seq: kept}, f.record(plain, next, next), false)
		if err := f.err(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%d acknowledged, %d read, %d kept, then %d: got %v, want %q", acked, read, kept, next, err, want)
		}
	}
	check(190, 190, 190, 200, "")
	check(190, 190, 190, 201, "record 200 of")
	check(191, 190, 190, 200, "no disk has the acknowledged records 190 to 190")
	check(190, 191, 190, 200, "java has read the records 190 to 190")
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
