package console

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

type reassignmentsView struct {
	Notices   []clusterNotice
	Known     bool // all brokers and the controller have responded
	Size      int64
	Copied    int64
	Partial   bool // Size lacks some replicas
	Uncounted bool // Copied lacks some replicas
	Moves     *list[admin.RunningMove]
	DirMoves  *list[admin.RunningDirMove]
	Throttles *list[admin.Throttle]
}

func reassignmentsPage(r *request) (*page, error) {
	m, incomplete, err := r.client.DescribeMoves(r.ctx)
	if err != nil {
		return nil, err
	}
	v := reassignmentsView{Notices: repairNotices(m.Repair), Known: incomplete == nil}
	add := func(size, copied int64) {
		v.Partial = v.Partial || size < 0
		v.Uncounted = v.Uncounted || size < 0 || copied < 0
		v.Size, v.Copied = v.Size+max(size, 0), v.Copied+max(min(copied, size), 0)
	}
	var waiting []string
	for _, move := range m.Reassignments {
		for _, a := range move.Adding {
			add(move.Size, a.Copied)
			if a.Obstacle != "" {
				waiting = append(waiting, fmt.Sprintf("%v waits: %s", move.Partition, a.Obstacle))
			}
		}
	}
	for _, move := range m.DirMoves {
		add(move.Size, move.Copied)
	}
	if v.Uncounted && v.Copied == 0 {
		v.Copied = admin.Unknown
	}
	if len(waiting) > 0 {
		n := clusterNoticeOf("bad", "Problem", waiting[0])
		if len(waiting) > 1 {
			n.Details = []string{"The table has the causes for " + plural(int64(len(waiting)-1), "more replica") + "."}
		}
		v.Notices = append(v.Notices, n)
	}
	if v.Moves, err = reassignmentListing[admin.RunningMove]("reassignments", "", 5, "Partition", "Replicas", "New on broker", "Throttled", "Progress",
		"Copied", "Offsets behind").apply(r, m.Reassignments); err != nil {
		return nil, err
	}
	if v.DirMoves, err = reassignmentListing[admin.RunningDirMove]("moves between log directories", "dirs-", 5, "Partition", "Broker", "From", "To", "Progress",
		"Copied", "Offsets behind").apply(r, m.DirMoves); err != nil {
		return nil, err
	}
	if v.Throttles, err = reassignmentListing[admin.Throttle]("throttles", "throttles-", 1, "Broker", "As leader", "As follower",
		"Between log directories").apply(r, m.Throttles); err != nil {
		return nil, err
	}
	p := &page{template: "reassignments", Title: "Reassignments", Data: m, View: v}
	p.note("This page is incomplete", incomplete)
	return p, nil
}

// reassignmentListing returns a listing that is not sorted by the reader. The columns from firstNumber on hold numbers.
func reassignmentListing[T any](noun, prefix string, firstNumber int, labels ...string) listing[T] {
	l := listing[T]{noun: noun, prefix: prefix}
	for i, label := range labels {
		l.columns = append(l.columns, column[T]{label: label, numeric: i >= firstNumber})
	}
	return l
}
