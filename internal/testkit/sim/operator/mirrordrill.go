package operator

import (
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

// drill writes to the copies in a drill, and checks that no replica has those records after its end. A crash or the operator may
// interrupt both commands.
func (m *mirrorRun) drill() {
	s := m.target
	m.watchCopies()
	resp, err := m.riskyCommand(mirroring.Request{Action: mirroring.Drill}, 0)
	var writes []write
	for _, p := range m.partitions() {
		w := m.newWrite(s, p)
		send := func() error { return s.operator.write(s.ctx, &w, nil, nil) }
		if err == nil && resp.Promotion.Done && statuses(resp.Promotion.Topics)[p].PromotedAt != nil {
			s.await(fmt.Sprint("writing to ", p, " in a drill"), patience, send)
		} else {
			_ = send() // the drill may not include the partition
		}
		writes = append(writes, w)
	}
	s.wait(10 * time.Second)
	end := mirroring.Request{Action: mirroring.EndDrill}
	_, _ = m.riskyCommand(end, 0) // it is repeated below
	s.await("ending the drill", catchUpTimeout, func() error {
		resp, err := m.command(end)
		if err == nil && !resp.DrillEnd.Done {
			return fmt.Errorf("it waits for %q", resp.DrillEnd.Waiting)
		}
		return err
	})
	for _, w := range writes {
		for host, v := range s.scanLogs(w.partition) {
			if slices.ContainsFunc(v.entries, func(e entry) bool { return e.value == w.value }) {
				m.violate("%v at %s has the drill's record %q after its end", w.partition, host, w.value)
			}
		}
	}
}
