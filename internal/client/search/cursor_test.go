package search

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math"
	"reflect"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func sampleCursor() *cursor {
	return &cursor{topicID: [16]byte{1, 2}, total: math.MaxInt64, skipped: 3, positions: []position{
		{id: 0, rank: firstRank}, {1, true, span{0, 7}, -5, span{}}, {2, true, span{0, 7}, -5, span{}}, {9, true, span{1 << 62, endless}, math.MaxInt64, span{}}}}
}

func sampleTimeCursor() *cursor {
	c := sampleCursor()
	c.times, c.positions[1].late = &admin.TimeRange{First: math.MinInt64, Last: 5}, span{7, 99}
	return c
}

func TestTimeCursor(t *testing.T) {
	if got, err := parseCursor(sampleTimeCursor().encode("query"), "query"); err != nil || !reflect.DeepEqual(got, sampleTimeCursor()) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestCursor(t *testing.T) {
	text := sampleCursor().encode("query")
	if got, err := parseCursor(text, "query"); err != nil || !reflect.DeepEqual(got, sampleCursor()) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := parseCursor(text, "another query"); !errors.Is(err, ErrInvalidQuery) {
		t.Errorf("another query: %v", err)
	}
	for n := range len(text) {
		if _, err := parseCursor(text[:n], "query"); !errors.Is(err, ErrInvalidQuery) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
}

// FuzzCursor adds a correct checksum, as anyone can.
func FuzzCursor(f *testing.F) {
	for _, c := range []*cursor{sampleCursor(), sampleTimeCursor()} {
		data, _ := base64.RawURLEncoding.DecodeString(c.encode(""))
		f.Add(data[:len(data)-4])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := parseCursor(base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(data[:len(data):len(data)], checksum(data, ""))), "")
		if err != nil {
			return
		}
		for i, p := range c.positions {
			if p.id < 0 || i > 0 && p.id <= c.positions[i-1].id || p.unread.start < 0 || p.unread.end < p.unread.start {
				t.Fatalf("accepted %+v", p)
			}
		}
		if again, err := parseCursor(c.encode(""), ""); err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("got %+v, %v, want %+v", again, err, c)
		}
	})
}
