package group

import (
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// recentTopicsMax limits the length of recentTopics.created.
const recentTopicsMax = 4096

// recentTopics lists the topics that were created between two metadata offsets, so that a regular expression need only
// be matched against those. It is immutable.
type recentTopics struct {
	after, through int64
	created        []createdTopic // in the order of their offsets
}

type createdTopic struct {
	name   string
	offset int64 // of the first image that had the topic
}

// with returns the list after a metadata change. r may be nil. Only the latest list may be extended, because the result
// shares its array. A change of ACLs empties the list, because it may reveal or hide any topic.
func (r *recentTopics) with(d *metadata.Delta) *recentTopics {
	if r == nil || len(d.ACLs) > 0 {
		return &recentTopics{after: d.After.Offset, through: d.After.Offset}
	}
	next := &recentTopics{r.after, d.After.Offset, r.created}
	for _, t := range d.ChangedTopics {
		if t.Old == nil {
			next.created = append(next.created, createdTopic{t.New.Name, d.After.Offset})
		}
	}
	if n := len(next.created); n > recentTopicsMax {
		dropped := n - recentTopicsMax/2
		next.after, next.created = next.created[dropped-1].offset, slices.Clone(next.created[dropped:])
	}
	return next
}

// since returns the names of the topics that were created after an offset. ok is false if the list does not cover it.
func (r *recentTopics) since(offset int64) (names []string, ok bool) {
	if r == nil || offset < r.after || offset > r.through {
		return nil, false
	}
	first, _ := slices.BinarySearchFunc(r.created, offset+1, func(t createdTopic, offset int64) int { return cmp.Compare(t.offset, offset) })
	for _, t := range r.created[first:] {
		names = append(names, t.name)
	}
	return names, true
}
