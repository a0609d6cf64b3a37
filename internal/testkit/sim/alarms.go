package sim

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
)

// falseAlarms makes the failure detectors of all nodes wrong at random. It is safe for concurrent use.
type falseAlarms struct {
	enabled atomic.Bool
	raised  atomic.Int64
}

// falseAlarm returns the function for broker.Env.FalseAlarm of the node's next process, or nil if the plan has no false
// alarms.
func (n *node) falseAlarm() func(int32) bool {
	s := n.s
	if s.plan.falseAlarms == 0 {
		return nil
	}
	var mu sync.Mutex
	rng := rand.New(rand.NewPCG(n.rng.Uint64(), 0))
	return func(about int32) bool {
		mu.Lock()
		defer mu.Unlock()
		if !s.alarms.enabled.Load() || rng.Float64() >= s.plan.falseAlarms {
			return false
		}
		s.alarms.raised.Add(1)
		s.logger.Info("FAULT false alarm", "at", n.id, "other", about)
		return true
	}
}
