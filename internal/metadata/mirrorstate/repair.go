package mirrorstate

import "slices"

// A Repair says that a copy may have missed tombstones below End, so it may have records that they have deleted at the source.
// The zero value means that no replica has such records.
type Repair struct {
	Round int64   `json:"round"` // changes whenever the replicas must begin again
	End   int64   `json:"end"`
	Done  []int32 `json:"done,omitempty"` // the replicas that have removed those records
}

// Awaits reports whether a replica may still have deleted records.
func (r Repair) Awaits(replica int32) bool { return r.End > 0 && !slices.Contains(r.Done, replica) }

// A RepairChange applies only to the Repair with the same Round. It reports that a replica is done, or else begins a new round.
type RepairChange struct {
	Round int64  `json:"round"`
	End   int64  `json:"end,omitempty"`
	Done  *int32 `json:"done,omitempty"`
}

// After returns the Repair of a partition with the given replicas after a change. unused is a Round that it has never had.
func (r Repair) After(c RepairChange, replicas []int32, unused int64) Repair {
	switch {
	case c.Done == nil:
		r = Repair{Round: unused, End: c.End}
	case r.Awaits(*c.Done):
		r.Done = append(slices.Clip(r.Done), *c.Done)
	}
	if !slices.ContainsFunc(replicas, r.Awaits) {
		return Repair{}
	}
	return r
}
