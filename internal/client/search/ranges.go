package search

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Ranges selects a range of offsets in each of some partitions. Its text is like "0@100-199 2@7-7".
type Ranges map[int32]span

// ParseRanges reverses Ranges.String. It returns nil for an empty text.
func ParseRanges(text string) (r Ranges, _ error) {
	for word := range strings.FieldsSeq(text) {
		id, offsets, ok := parseRange(word)
		if !ok {
			return nil, fmt.Errorf("invalid offsets %.40q: want a partition with its first and last offset, such as 0@100-199", word)
		}
		if _, repeated := r[id]; repeated {
			return nil, fmt.Errorf("the offsets name partition %d twice", id)
		}
		r.Include(id, offsets.start)
		r.Include(id, offsets.end-1)
	}
	return r, nil
}

func parseRange(word string) (partition int32, _ span, ok bool) {
	idText, offsets, _ := strings.Cut(word, "@")
	firstText, lastText, _ := strings.Cut(offsets, "-")
	id, idErr := strconv.ParseUint(idText, 10, 31)
	first, firstErr := strconv.ParseUint(firstText, 10, 62)
	last, lastErr := strconv.ParseUint(lastText, 10, 62)
	numbers := idErr == nil && firstErr == nil && lastErr == nil
	return int32(id), span{int64(first), int64(last) + 1}, numbers && first <= last
}

// Include extends the range of a partition to an offset.
func (r *Ranges) Include(partition int32, offset int64) {
	if *r == nil {
		*r = Ranges{}
	}
	s, ok := (*r)[partition]
	if !ok {
		s.start = offset
	}
	(*r)[partition] = span{min(s.start, offset), max(s.end, offset+1)}
}

func (r Ranges) String() string {
	var words []string
	for _, p := range r.positions() {
		words = append(words, fmt.Sprintf("%d@%d-%d", p.id, p.unread.start, p.unread.end-1))
	}
	return strings.Join(words, " ")
}

// positions returns the start of a search. Its offsets count as known, so it reports those that have been deleted.
func (r Ranges) positions() (list []position) {
	for _, id := range slices.Sorted(maps.Keys(r)) {
		list = append(list, position{id: id, resolved: true, unread: r[id], rank: firstRank})
	}
	return list
}
