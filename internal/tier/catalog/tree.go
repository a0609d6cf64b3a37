package catalog

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

const fanout = 32

// A node is the root of a copy-on-write B-tree of entries. nil is the empty tree. Each node summarizes its subtree, so
// that a search by offset or time skips the subtrees that cannot match, even though segments may overlap.
//
// A sealed node is immutable. put and remove copy sealed nodes and change the others in place, so a run of changes
// copies each node once. Nodes are not merged, because segments are deleted from the front.
type node struct {
	entries  []*entry // of a leaf
	children []*node  // of an inner node
	first    *entry
	sealed   bool

	// These are valid if the node is sealed.
	count, finished int
	bytes           int64 // of the finished segments, like the next two
	end             int64
	maxTimestamp    int64
}

// len returns the number of entries of a sealed tree.
func (n *node) len() int {
	if n == nil {
		return 0
	}
	return n.count
}

func (n *node) writable() *node {
	if !n.sealed {
		return n
	}
	return &node{entries: slices.Clone(n.entries), children: slices.Clone(n.children), first: n.first}
}

func (n *node) setFirst() *node {
	switch {
	case len(n.children) > 0:
		n.first = n.children[0].first
	case len(n.entries) > 0:
		n.first = n.entries[0]
	default:
		return nil
	}
	return n
}

// child returns the index of the child where e belongs.
func (n *node) child(e *entry) int {
	if last := len(n.children) - 1; n.children[last].first.compare(e) <= 0 {
		return last
	}
	i, found := slices.BinarySearchFunc(n.children, e, func(c *node, e *entry) int { return c.first.compare(e) })
	if found {
		return i
	}
	return max(i-1, 0)
}

// get returns the entry with the start offset and ID of key, or nil.
func (n *node) get(key *entry) *entry {
	if n == nil {
		return nil
	}
	for n.children != nil {
		n = n.children[n.child(key)]
	}
	if i, found := slices.BinarySearchFunc(n.entries, key, (*entry).compare); found {
		return n.entries[i]
	}
	return nil
}

// put adds e, or replaces the entry with its start offset and ID. It returns the new root.
func (n *node) put(e *entry) *node {
	if n == nil {
		return &node{entries: []*entry{e}, first: e}
	}
	left, right := n.insert(e, true)
	if right == nil {
		return left
	}
	return &node{children: []*node{left, right}, first: left.first}
}

// insert implements put. right is not nil if the node was split. rightmost says that n is the last node of its level.
func (n *node) insert(e *entry, rightmost bool) (left, right *node) {
	n = n.writable()
	if n.children == nil {
		i, found := slices.BinarySearchFunc(n.entries, e, (*entry).compare)
		if found {
			n.entries[i] = e
		} else if l, r := insertAt(n.entries, i, e, rightmost); r == nil {
			n.entries = l
		} else {
			n.entries, right = l, (&node{entries: r}).setFirst()
		}
		return n.setFirst(), right
	}
	i := n.child(e)
	var added *node
	if n.children[i], added = n.children[i].insert(e, rightmost && i == len(n.children)-1); added != nil {
		var r []*node
		if n.children, r = insertAt(n.children, i+1, added, rightmost); r != nil {
			right = (&node{children: r}).setFirst()
		}
	}
	return n.setFirst(), right
}

// insertAt inserts v into s, and splits s if it is full. An append to the tree leaves the left part full.
func insertAt[T any](s []T, i int, v T, rightmost bool) (left, right []T) {
	switch {
	case len(s) < fanout:
		return slices.Insert(s, i, v), nil
	case i == fanout && rightmost:
		return s, []T{v}
	}
	s = slices.Insert(s, i, v)
	return slices.Clone(s[:fanout/2]), slices.Clone(s[fanout/2:])
}

// remove deletes e, which must be in the tree. It returns the new root.
func (n *node) remove(e *entry) *node {
	for n = n.delete(e); n != nil && len(n.children) == 1; {
		n = n.children[0]
	}
	return n
}

func (n *node) delete(e *entry) *node {
	n = n.writable()
	if n.children == nil {
		i, _ := slices.BinarySearchFunc(n.entries, e, (*entry).compare)
		n.entries = slices.Delete(n.entries, i, i+1)
		return n.setFirst()
	}
	i := n.child(e)
	if n.children[i] = n.children[i].delete(e); n.children[i] == nil {
		n.children = slices.Delete(n.children, i, i+1)
	}
	return n.setFirst()
}

// seal computes the summaries of the changed nodes, and makes them immutable.
func (n *node) seal() *node {
	if n == nil || n.sealed {
		return n
	}
	n.sealed, n.count, n.end, n.maxTimestamp = true, len(n.entries), -1, math.MinInt64
	for _, e := range n.entries {
		if e.state == remote.CopyFinished {
			n.finished++
			n.bytes += int64(e.size)
			n.end, n.maxTimestamp = max(n.end, e.end), max(n.maxTimestamp, e.maxTimestamp)
		}
	}
	for _, c := range n.children {
		c.seal()
		n.count, n.finished, n.bytes = n.count+c.count, n.finished+c.finished, n.bytes+c.bytes
		n.end, n.maxTimestamp = max(n.end, c.end), max(n.maxTimestamp, c.maxTimestamp)
	}
	return n
}

// ascend visits the entries in order until visit returns false, and reports whether it reached the end. It skips the
// subtrees for which enter returns false.
func (n *node) ascend(enter func(*node) bool, visit func(*entry) bool) bool {
	if n == nil || !enter(n) {
		return true
	}
	for _, c := range n.children {
		if !c.ascend(enter, visit) {
			return false
		}
	}
	for _, e := range n.entries {
		if !visit(e) {
			return false
		}
	}
	return true
}

// descend visits the entries in reverse order. It skips the subtrees for which enter returns false.
func (n *node) descend(enter func(*node) bool, visit func(*entry)) {
	if n == nil || !enter(n) {
		return
	}
	for _, c := range slices.Backward(n.children) {
		c.descend(enter, visit)
	}
	for _, e := range slices.Backward(n.entries) {
		visit(e)
	}
}

func everyNode(*node) bool { return true }
