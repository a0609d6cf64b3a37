package bestlog

import "time"

// WithReplicas is the value of a request for statuses that include Status.Replicas.
const WithReplicas = "replicas"

// A Status describes the pending election of a partition that has no leader.
type Status struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Best      int32    `json:"best"`              // the replica that an unclean election would choose now, or -1
	Awaited   []int32  `json:"awaited,omitempty"` // the brokers that may have a better log
	WaitMs    int64    `json:"waitMs"`            // the time until the election proceeds without them, or -1 if it never does
	Replicas  []Choice `json:"replicas,omitempty"`
}

// A Choice describes what the election of one replica would lose. The numbers are -1 unless State is Reported.
type Choice struct {
	Broker    int32 `json:"broker"`
	State     State `json:"state"`
	Complete  bool  `json:"complete"`  // it has all committed records, according to the ISR or the ELR
	LastEpoch int32 `json:"lastEpoch"` // of its last readable record; also -1 if it has none
	EndOffset int64 `json:"endOffset"` // the offset after that record
	Lacks     int64 `json:"lacks"`     // a lower limit for the lost offsets, compared with the newest reported log
}

// Status describes a decision, without its partition and replicas.
func (d Decision) Status(waited time.Duration) Status {
	s := Status{Best: d.Best, Awaited: d.Awaited, WaitMs: -1}
	if d.Wait != Forever {
		s.WaitMs = max(d.Wait-waited, 0).Milliseconds()
	}
	return s
}

// Choices compares the replicas.
func (list Replicas) Choices() []Choice {
	c := compare(list)
	choices := make([]Choice, len(list))
	for i, r := range list {
		choice := Choice{Broker: r.Broker, State: r.State, Complete: r.Complete, LastEpoch: -1, EndOffset: -1, Lacks: -1}
		if r.State == Reported {
			choice.LastEpoch, choice.EndOffset = r.Log.Epoch, r.Log.End
			choice.Lacks, _ = c.lacks(r.Log)
		}
		choices[i] = choice
	}
	return choices
}
