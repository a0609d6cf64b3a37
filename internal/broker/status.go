package broker

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/human"
	"github.com/gregor-kafka/gregor/internal/web"
)

// A Status is the health of a node together with the progress of its startup.
type Status struct {
	web.Health
	Work          int64 // grows while log loading makes progress
	WaitsForPeers bool  // the startup depends on other nodes, so a restart would not speed it up
}

func (b *Broker) status() Status {
	s := Status{Health: b.health()}
	switch s.State {
	case web.Starting:
		s.WaitsForPeers = b.mode.Clustered()
	case web.Recovery:
		p := b.logs.Progress()
		var recovered int64
		for _, d := range p.Dirs {
			s.Work += d.LogsDone + d.SegmentsDone + d.BytesDone
			recovered += d.BytesDone
		}
		if s.WaitsForPeers = p.Done && b.mode.Clustered(); s.WaitsForPeers {
			s.Reasons = append(s.Reasons, "waiting for the active controller to unfence this broker")
		} else if recovered > 0 {
			s.Reasons = append(s.Reasons, fmt.Sprintf("%s verified after an unclean shutdown", human.Bytes(recovered)))
		}
	}
	return s
}
