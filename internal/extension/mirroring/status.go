package mirroring

import (
	"fmt"
	"slices"
)

// A State is the stage of a mirror, a topic or a partition.
type State string

// The states.
const (
	Mirroring State = "mirroring"
	Paused    State = "paused"
	Failed    State = "failed"  // the copy is kept and can be read, but does not follow the source
	Deleted   State = "deleted" // the source has deleted the topic, and the copy stays at least for the delay
	Promoting State = "promoting"
	Promoted  State = "promoted"
)

// States returns all states. The state of a whole is the first of these that one of its parts has.
func States() []State { return []State{Failed, Promoting, Paused, Mirroring, Deleted, Promoted} }

// Combine returns the state of a whole with two parts. An empty state stands for no part.
func (s State) Combine(other State) State {
	if s == "" || other != "" && slices.Index(States(), other) < slices.Index(States(), s) {
		return other
	}
	return s
}

// A Lag says how far a copy is behind its source. Records counts offsets.
type Lag struct {
	Records *int64   `json:"records"`
	Seconds *float64 `json:"seconds"`
}

// NoLag returns the lag of a copy that has everything.
func NoLag() Lag { return Lag{new(int64(0)), new(0.0)} }

// Add returns the lag of two parts together. A figure is unknown if it is unknown for either part.
func (l Lag) Add(other Lag) (sum Lag) {
	if l.Records != nil && other.Records != nil {
		sum.Records = new(*l.Records + *other.Records)
	}
	if l.Seconds != nil && other.Seconds != nil {
		sum.Seconds = new(max(*l.Seconds, *other.Seconds))
	}
	return sum
}

// A Mirror is the status of a mirror.
type Mirror struct {
	Name            string     `json:"name"`
	Definition      Definition `json:"definition"`
	SourceClusterID string     `json:"sourceClusterId"`
	Created         int64      `json:"created"`
	State           State      `json:"state"`

	LastContact int64 `json:"lastContact"` // of any broker with the source

	NumTopics     int `json:"numTopics"`
	NumPartitions int `json:"numPartitions"`
	Progress

	Topics []Topic `json:"topics,omitempty"`
	Groups Groups  `json:"groups"`

	Problems []string `json:"problems,omitempty"` // these fail the health check
	Notices  []string `json:"notices,omitempty"`

	// Ready means that a failover would work now, and would lose only the Lag. Otherwise Risks has the reasons, unless the mirror is
	// promoted. Each of them is also one of the Problems, or one of the Notices while it is new.
	Ready bool   `json:"ready"`
	Risks []Risk `json:"risks,omitempty"`
}

// A Risk is a reason why a failover would not work as expected.
type Risk struct {
	Code string `json:"code,omitempty"` // see docs/problems.md
	Text string `json:"text"`
}

// HasRisk reports whether a problem or a notice is one of the Risks.
func (m *Mirror) HasRisk(text string) bool {
	return slices.ContainsFunc(m.Risks, func(r Risk) bool { return r.Text == text })
}

// Progress is how much of the source a copy has. Promoted partitions do not count.
type Progress struct {
	Lag Lag `json:"lag"`

	// Records is the number of offsets in the copy. With Lag.Records it gives the progress of the first copy.
	Records int64 `json:"records"`
	// RemainingSeconds estimates when the lag will be zero, from its recent decrease. It is nil if the lag is not decreasing.
	RemainingSeconds *float64 `json:"remainingSeconds"`
}

// Add returns the progress of two parts together.
func (p Progress) Add(other Progress) Progress {
	sum := Progress{Lag: p.Lag.Add(other.Lag), Records: p.Records + other.Records}
	if p.RemainingSeconds != nil && other.RemainingSeconds != nil {
		sum.RemainingSeconds = new(max(*p.RemainingSeconds, *other.RemainingSeconds))
	}
	return sum
}

// NoProgress returns the progress of no partitions.
func NoProgress() Progress { return Progress{Lag: NoLag(), RemainingSeconds: new(0.0)} }

// A Topic is the status of a mirrored topic.
type Topic struct {
	Name  string `json:"name"`
	State State  `json:"state"`
	Progress

	Partitions []Partition `json:"partitions"`

	OverriddenConfigs []string `json:"overriddenConfigs,omitempty"` // set locally, so they do not follow the source
}

// A Partition is the status of a mirrored partition, as its leader reports it.
type Partition struct {
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"`
	State     State  `json:"state"`
	Reason    string `json:"reason,omitempty"` // why it has failed, or why it does not advance
	Progress

	// The offsets are -1 if they are unknown. SourceEnd is the last known high watermark of the source, as of LastContact.
	LogStart      int64 `json:"logStart"`
	HighWatermark int64 `json:"highWatermark"`
	LogEnd        int64 `json:"logEnd"`
	SourceEnd     int64 `json:"sourceEnd"`
	LastContact   int64 `json:"lastContact"`

	// Verified means that the copy is being fetched, and was found to be a prefix of the source's log.
	Verified bool `json:"verified"`

	// Missed are the offsets that the source had deleted before they were copied.
	Missed *Missed `json:"missed,omitempty"`

	// Transactions are open, or were aborted by the promotion.
	Transactions []Transaction `json:"transactions,omitempty"`

	// PromotedAt is the first offset that was not copied. Expiring is how many records local retention will delete after the
	// promotion; only a Promotion has it.
	PromotedAt *int64 `json:"promotedAt,omitempty"`
	Expiring   int64  `json:"expiring,omitempty"`

	// Markers is the number of abort markers that the promotion has appended at PromotedAt.
	Markers int64 `json:"markers,omitempty"`
}

// Missed describes the ranges that a copy lacks. The latest one is [First, End).
type Missed struct {
	First   int64 `json:"first"`
	End     int64 `json:"end"`
	Time    int64 `json:"time"`
	Records int64 `json:"records"` // of all ranges

	// Purged means that the copy was not behind by the retention, so an application has deleted the latest range.
	Purged bool `json:"purged,omitempty"`
}

// After returns the description of one range together with the earlier ones, which may be nil. A repeated report of a range
// replaces it.
func (m Missed) After(earlier *Missed) *Missed {
	m.Records = m.End - m.First
	if earlier != nil {
		m.Records += earlier.Records
	}
	if earlier != nil && earlier.First == m.First {
		m.Records -= earlier.End - earlier.First
	}
	return &m
}

// A Transaction is a producer's transaction in one partition.
type Transaction struct {
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
}

// Groups is the status of the copy of group offsets.
type Groups struct {
	Copied int `json:"copied"`

	// TakenOver are the groups that were last used on this cluster. Their offsets are copied again once they change at the source.
	TakenOver []string `json:"takenOver,omitempty"`

	// Running are the copied groups that have members at the source. A source before Kafka 2.6 does not tell.
	Running []string `json:"running,omitempty"`

	// Synced is when all brokers last copied the offsets, except for Problems. Error is why the last round of one of them failed as a whole.
	Synced int64  `json:"synced"`
	Error  string `json:"error,omitempty"`

	// Problems concern single groups. Notices come last. If there are too many, one entry without a Group stands for the rest.
	Problems []GroupProblem `json:"problems,omitempty"`

	// Unserved is set only in the status of one broker. It lists the partitions of __consumer_offsets that have selected
	// groups, and that the broker has left to others. A partition that all brokers list has not been copied.
	Unserved []int32 `json:"unserved,omitempty"`
}

// Failing reports whether there is an error, or a problem that is not a notice.
func (g Groups) Failing() bool {
	return g.Error != "" || slices.ContainsFunc(g.Problems, func(p GroupProblem) bool { return !p.Notice })
}

// A GroupProblemKind says what is wrong with the copy of a group.
type GroupProblemKind string

// The kinds of problems.
const (
	GroupOffsetsFailing GroupProblemKind = "offsets"   // they cannot be read or written
	GroupUsedHere       GroupProblemKind = "used-here" // it is taken over, but is behind the source or in use there too
	GroupConfigsDiffer  GroupProblemKind = "configs"   // they are unknown, rejected or overridden
	GroupsOmitted       GroupProblemKind = "omitted"   // the sum of the problems that are not listed
)

// A GroupProblem is a reason why a group would not continue on this cluster as it would at the source.
type GroupProblem struct {
	Group    string           `json:"group"`
	Topics   []string         `json:"topics,omitempty"` // sorted; empty if it may concern any topic
	Kind     GroupProblemKind `json:"kind"`
	Cause    string           `json:"cause"`
	Repeated *int64           `json:"repeated,omitempty"` // the offsets that the group would read again, if that is known
	Since    int64            `json:"since"`              // when the group's coordinator first found it

	// Notice means that it neither fails the health check nor blocks a promotion.
	Notice bool `json:"notice,omitempty"`
}

// Concerns reports whether the problem may affect a topic.
func (p GroupProblem) Concerns(topic string) bool {
	_, found := slices.BinarySearch(p.Topics, topic)
	return found || len(p.Topics) == 0
}

// String returns the cause with the name of the group.
func (p GroupProblem) String() string {
	if p.Kind == GroupsOmitted {
		return p.Cause
	}
	return fmt.Sprintf("group %.255q: %s", p.Group, p.Cause)
}
