package metadata

import (
	"slices"
	"sync/atomic"
)

// A topicOrder holds the sorted topic names of the images that have the same topics. They are computed on first use.
// That starts from the names of an earlier image if those are known, so that only the topics created since are sorted.
type topicOrder struct {
	sorted atomic.Pointer[[]string] // nil until computed

	earlier []string     // the sorted names of an earlier image; nil if unknown
	created *createdName // the topics created since that image
	changes int          // creations and deletions since that image
}

// A createdName is an element of an immutable list.
type createdName struct {
	name string
	next *createdName
}

// after returns the order of the image that results from d. o may be nil.
func (o *topicOrder) after(d *Delta) *topicOrder {
	var created []string
	for _, c := range d.ChangedTopics {
		if c.Old == nil {
			created = append(created, c.New.Name)
		}
	}
	changes := len(created) + len(d.DeletedTopics)
	if changes == 0 {
		return o
	}
	next := &topicOrder{}
	if o == nil {
		return next
	}
	if sorted := o.sorted.Load(); sorted != nil {
		next.earlier = *sorted
	} else {
		next.earlier, next.created, next.changes = o.earlier, o.created, o.changes
	}
	if next.changes += changes; next.changes > len(next.earlier) { // sorting all names is no slower
		return &topicOrder{}
	}
	for _, name := range created {
		next.created = &createdName{name, next.created}
	}
	return next
}

// names returns the sorted names of the topics. The caller must not modify them.
func (o *topicOrder) names(topics cowMap[string, *Topic]) []string {
	if o == nil {
		return nil
	}
	if sorted := o.sorted.Load(); sorted != nil {
		return *sorted
	}
	names := make([]string, 0, topics.size)
	if o.earlier == nil {
		for name := range entriesOf(topics) {
			names = append(names, name)
		}
		slices.Sort(names)
	} else {
		names = slices.DeleteFunc(o.merged(), func(name string) bool { return topics.at(name) == nil })
	}
	o.sorted.Store(&names)
	return names
}

// merged returns the earlier and the created names in ascending order, each once.
func (o *topicOrder) merged() []string {
	var created []string
	for c := o.created; c != nil; c = c.next {
		created = append(created, c.name)
	}
	slices.Sort(created)
	names, rest := make([]string, 0, len(o.earlier)+len(created)), o.earlier
	for _, name := range slices.Compact(created) {
		n, found := slices.BinarySearch(rest, name)
		names, rest = append(names, rest[:n]...), rest[n:]
		if !found {
			names = append(names, name)
		}
	}
	return append(names, rest...)
}
