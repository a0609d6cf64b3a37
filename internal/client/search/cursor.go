package search

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/bytereader"
)

const (
	// The versions of a cursor.
	offsetCursor = 1
	timeCursor   = 2 // of a search with a time range

	// cursorPartitionsMax limits the memory for a cursor's positions, which run-length encoding makes independent of
	// its length.
	cursorPartitionsMax = 200_000
)

// A cursor is the state of a search between two calls.
//
// Its text is URL-safe base64 of: the version, the topic ID, uvarints for total, skipped and the number of positions,
// four columns, and a checksum. The columns are the partitions, start offsets, end offsets and ranks. Each value is
// stored as a varint difference from the previous one, and a zero is followed by the number of further zeros. The
// checksum also covers the query, so it detects both a truncated link and a cursor of another search.
//
// A timeCursor also has varints for the limits of its time range after the number of positions, and two more columns for
// the late offsets.
type cursor struct {
	topicID   [16]byte
	total     int64 // offsets in the range
	skipped   int64 // see Result.Skipped
	times     *admin.TimeRange
	positions []position
}

// The columns of a cursor.
const (
	columnID = iota
	columnStart
	columnEnd
	columnRank
	columnLateStart
	columnLateEnd
	columns
)

// layout returns the version of c and its number of columns.
func (c *cursor) layout() (version byte, used int) {
	if c.times == nil {
		return offsetCursor, columnLateStart
	}
	return timeCursor, columns
}

// unresolved is the start offset of a position whose offsets are unknown.
const unresolved = -1

func checksum(data []byte, query string) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(data), crc32.IEEETable, []byte(query))
}

// encode returns the text of c. The positions must be in ascending order.
func (c *cursor) encode(query string) string {
	version, used := c.layout()
	data := append([]byte{version}, c.topicID[:]...)
	for _, n := range []int64{c.total, c.skipped, int64(len(c.positions))} {
		data = binary.AppendUvarint(data, uint64(n))
	}
	if c.times != nil {
		data = binary.AppendVarint(binary.AppendVarint(data, c.times.First), c.times.Last)
	}
	rows := make([][columns]int64, len(c.positions))
	for i, p := range c.positions {
		// Consecutive partitions have the same value in the first column.
		rows[i] = [columns]int64{int64(p.id) - int64(i), p.unread.start, p.unread.end, p.rank, p.late.start, p.late.end}
		if !p.resolved {
			rows[i][columnStart] = unresolved
		}
	}
	for column := range used {
		for i, previous := 0, int64(0); i < len(rows); i++ {
			difference := rows[i][column] - previous
			data, previous = binary.AppendVarint(data, difference), rows[i][column]
			first := i
			if difference == 0 {
				for i+1 < len(rows) && rows[i+1][column] == previous {
					i++
				}
				data = binary.AppendUvarint(data, uint64(i-first))
			}
		}
	}
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(data, checksum(data, query)))
}

// parseCursor validates and decodes untrusted text.
func parseCursor(text, query string) (*cursor, error) {
	const header, trailer = 17, 4
	invalid := invalidf("the cursor is incomplete or belongs to another search; start a new search")
	data, err := base64.RawURLEncoding.DecodeString(text)
	end := len(data) - trailer
	if err != nil || end < header || data[0] != offsetCursor && data[0] != timeCursor || binary.BigEndian.Uint32(data[end:]) != checksum(data[:end], query) {
		return nil, invalid
	}
	r := bytereader.New(data[header:end])
	c := &cursor{topicID: [16]byte(data[1:header]), total: int64(r.UvarintUpTo(math.MaxInt64)), skipped: int64(r.UvarintUpTo(math.MaxInt64))}
	rows := make([][columns]int64, r.UvarintUpTo(cursorPartitionsMax))
	if data[0] == timeCursor {
		c.times = &admin.TimeRange{First: r.Varint(), Last: r.Varint()}
	}
	_, used := c.layout()
	for column := range used {
		for i, value := 0, int64(0); i < len(rows) && !r.Failed(); {
			difference, repeats := r.Varint(), 0
			value += difference
			if difference == 0 {
				repeats = int(r.UvarintUpTo(uint64(len(rows) - i - 1)))
			}
			for last := i + repeats; i <= last; i++ {
				rows[i][column] = value
			}
		}
	}
	if r.Failed() || len(r.Rest()) > 0 || len(rows) == 0 {
		return nil, invalid
	}
	for i, row := range rows {
		id, p := row[columnID]+int64(i), position{rank: firstRank}
		if id < 0 || id > math.MaxInt32 || i > 0 && id <= int64(c.positions[i-1].id) || row[columnStart] < unresolved || row[columnEnd] < row[columnStart] ||
			row[columnLateStart] < 0 || row[columnLateEnd] < row[columnLateStart] {
			return nil, invalid
		}
		if p.id, p.resolved = int32(id), row[columnStart] != unresolved; p.resolved {
			p.unread, p.rank, p.late = span{row[columnStart], row[columnEnd]}, row[columnRank], span{row[columnLateStart], row[columnLateEnd]}
		}
		c.positions = append(c.positions, p)
	}
	return c, nil
}
