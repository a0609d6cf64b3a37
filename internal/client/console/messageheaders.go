package console

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/filter"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// hexDumpGrowth is how many times larger than its data a hex dump is, rounded up.
const hexDumpGrowth = 5

// A shownHeader is a header, prepared for the template "headers".
type shownHeader struct {
	Index       int // among the record's headers
	Name, Value string
	Kind        string // "null", "empty", "bytes" or "integer"; "" for text
	Time        string // that an integer stands for
	Block       bool   // the value has lines of its own, and a download
	Cut         bool
}

// addHeaders sets Headers, and returns how much of limits.shared they use. Of too many headers it keeps the first and
// the last ones, because each retry appends its own.
func (s *shownRecord) addHeaders(r *kgo.Record, limits recordLimits) (used int) {
	sizes := make([]int, len(r.Headers)-s.MoreHeaders)
	for i := range sizes {
		index := i
		if i >= limits.headers/2 {
			index += s.MoreHeaders
		}
		data := r.Headers[index].Value
		h := showHeaderLine(r.Headers[index], limits.headerLine)
		h.Index, h.Block = index, limits.shared > 0 && (h.Cut || h.Kind == "" && bytes.Contains(data, []byte("\n")))
		if h.Block && h.Kind == "bytes" {
			sizes[i] = min(len(data), limits.value.hex) * hexDumpGrowth
		} else if h.Block {
			sizes[i] = len(data)
		}
		s.Headers = append(s.Headers, h)
	}
	share := fairShare(append([]int{len(r.Value) + 16<<10}, sizes...), limits.shared) // decoding can enlarge a small value
	for i := range s.Headers {
		h, size := &s.Headers[i], min(sizes[i], share)
		switch data := r.Headers[h.Index].Value; {
		case !h.Block:
		case h.Kind == "bytes":
			h.Value, h.Cut = hexDump(data[:size/hexDumpGrowth]), size/hexDumpGrowth < len(data)
		default:
			h.Value, h.Cut = human.PrintableLines(shortenMiddle(size, data)), size < len(data)
		}
		used += size
	}
	return used
}

// fairShare returns the largest limit for each of sizes with which their sum fits a budget. It sorts sizes.
func fairShare(sizes []int, budget int) int {
	slices.Sort(sizes)
	left := budget
	for i, size := range sizes {
		if share := left / (len(sizes) - i); size > share {
			return share
		}
		left -= size
	}
	return budget
}

// showHeaderLine shows the beginning of a header on one line.
func showHeaderLine(h kgo.RecordHeader, limit int) shownHeader {
	s := shownHeader{Name: previewText([]byte(h.Key), limit)}
	switch n, isNumber := filter.HeaderNumber(h); {
	case h.Value == nil:
		s.Kind = "null"
	case len(h.Value) == 0:
		s.Kind = "empty"
	case isNumber:
		s.Kind, s.Value = "integer", strconv.FormatInt(n, 10)
		if n >= 0 && strings.HasSuffix(h.Key, "timestamp") {
			s.Time = time.UnixMilli(n).UTC().Format(recordTimeLayout)
		}
	case filter.HeaderIsBinary(h.Value):
		s.Kind, s.Value, s.Cut = "bytes", previewHex(h.Value, limit), len(h.Value) > (limit+1)/3
	default:
		s.Value, s.Cut = previewText(h.Value, limit), len(h.Value) > limit
	}
	return s
}
