package mirroring

// An Action is what a Request asks for.
type Action string

// The actions of the commands. The comments name the fields of the Response that they set.
const (
	List     Action = "list"     // Mirrors, without their topics
	Describe Action = "describe" // Mirrors, with one element
	Copies   Action = "copies"   // Copies
	Create   Action = "create"   // Plan
	Alter    Action = "alter"    // Plan; it replaces the whole Definition
	Pause    Action = "pause"
	Resume   Action = "resume"
	Verify   Action = "verify"   // Comparisons
	Recover  Action = "recover"  // Recoveries
	Promote  Action = "promote"  // Promotion
	Failover Action = "failover" // Promotion
	Delete   Action = "delete"   // Deletion
	Append   Action = "append"   // Appended; only the partition's leader accepts it

	Drill     Action = "drill"      // Promotion; a failover that EndDrill can undo
	KeepDrill Action = "keep-drill" // Promotion; turns the drill into a failover
	EndDrill  Action = "end-drill"  // DrillEnd
)

// Reads reports whether the action needs only the Describe permission on the cluster.
func (a Action) Reads() bool { return a == List || a == Describe || a == Copies }

// A Request is a command for the mirrors of a cluster. Any broker accepts it.
type Request struct {
	Action     Action      `json:"action"`
	Name       string      `json:"name,omitempty"`
	Definition *Definition `json:"definition,omitempty"`

	// Instance is from an earlier Response. The request fails if the mirror or its drill has been replaced since then.
	Instance Instance `json:"instance,omitzero"`

	// Topics limits Describe, Verify, Recover, Promote, Failover and Drill to the mirror's topics that match it. Empty means all.
	Topics string `json:"topics,omitempty"`

	// Without Execute, the actions Create, Alter, Recover, Promote, Failover, Delete and those of a drill change nothing.
	Execute bool `json:"execute,omitempty"`

	// DeleteTopics lets Delete remove the topics that are not promoted.
	DeleteTopics bool `json:"deleteTopics,omitempty"`

	// From continues a Verify. It has the Next of each Comparison that was not complete.
	From []Position `json:"from,omitempty"`

	Restored []RestoredTopic `json:"restored,omitempty"` // for Create with Definition.Backup
	Groups   []string        `json:"groups,omitempty"`   // with Restored: those whose offsets the client will commit
	Batches  *Batches        `json:"batches,omitempty"`  // for Append

	// Local asks only about the receiver's own partitions and groups. Brokers send it to each other.
	Local *Query `json:"local,omitempty"`
}

// An Instance tells a mirror from others that have had its name, and a drill from its other drills. A zero matches any.
type Instance struct {
	Created    int64 `json:"created"`
	DrillSince int64 `json:"drillSince,omitempty"`
}

// Replaces reports whether i is another mirror or drill than the planned one.
func (i Instance) Replaces(planned Instance) bool {
	differ := func(a, b int64) bool { return a != 0 && b != 0 && a != b }
	return differ(i.Created, planned.Created) || differ(i.DrillSince, planned.DrillSince)
}

// A Query is one broker's question to another. Request.Action selects the answer, unless a field here does.
type Query struct {
	Offset int64 `json:"offset"` // of the metadata that the receiver must have applied

	SyncGroups bool       `json:"syncGroups,omitempty"` // copy the offsets of groups now, and report the result
	Positions  []Position `json:"positions,omitempty"`  // see Response.Positions

	LowerGroups []Position `json:"lowerGroups,omitempty"` // lower the copied offsets of groups to these, and report Groups.Unserved

	Drill *DrillQuery `json:"drill,omitempty"` // see Response.DrillGroups

	Defaults bool `json:"defaults,omitempty"` // see Response.Defaults

	// AwaitDrill delays the response while the broker is serving the action Drill.
	AwaitDrill bool `json:"awaitDrill,omitempty"`
}

// A Position is an offset in a partition.
type Position struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leaderEpoch,omitempty"`
}

// A Response is the result of a Request. With an Error, the other fields may still explain it.
type Response struct {
	Error    string `json:"error,omitempty"`
	NotFound bool   `json:"notFound,omitempty"` // the error is that no mirror has the name

	Instance Instance `json:"instance,omitzero"` // comes with Copies, if the request names a mirror

	Mirrors     []Mirror     `json:"mirrors,omitempty"`
	Plan        *Plan        `json:"plan,omitempty"`
	Comparisons []Comparison `json:"comparisons,omitempty"`
	Recoveries  []Recovery   `json:"recoveries,omitempty"`
	Promotion   *Promotion   `json:"promotion,omitempty"`
	Deletion    *Deletion    `json:"deletion,omitempty"`
	Appended    *Appended    `json:"appended,omitempty"`
	DrillEnd    *DrillEnd    `json:"drillEnd,omitempty"`
	DrillGroups *DrillGroups `json:"drillGroups,omitempty"`

	// Copies has the name of the mirror for each read-only topic. The receiver takes it from its metadata, and asks no other broker.
	Copies map[string]string `json:"copies,omitempty"`
	// Drilled comes with Copies, and lists the topics whose new records the end of a drill will discard.
	Drilled []string `json:"drilled,omitempty"`

	// Defaults are the configs that a topic without its own has on the receiver.
	Defaults map[string]string `json:"defaults,omitempty"`
	// FreeBytes is how much the receiver's log directories can still take. It answers a Query with the action Create.
	FreeBytes *int64 `json:"freeBytes,omitempty"`

	// Positions are those of the Query, each lowered to the high watermark and with the leader epoch of the preceding record.
	// The offset is -1 if the broker cannot tell.
	Positions []Position `json:"positions,omitempty"`
}

// A Plan says what a mirror would copy, and what is in its way.
type Plan struct {
	SourceClusterID string         `json:"sourceClusterId"`
	SourceBrokers   int            `json:"sourceBrokers"`
	Topics          []PlannedTopic `json:"topics"`
	Groups          *int           `json:"groups"`
	DelayMs         *int64         `json:"delayMs,omitempty"` // that of the Definition, after the broker has applied the default

	// NeededBytes is the size of all replicas of the new copies, and FreeBytes the space on all running brokers.
	NeededBytes *int64 `json:"neededBytes,omitempty"`
	FreeBytes   *int64 `json:"freeBytes,omitempty"`

	Problems []string `json:"problems,omitempty"` // with any of these, Execute fails
	Warnings []string `json:"warnings,omitempty"`
}

// A PlannedTopic is a selected topic of the source.
type PlannedTopic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Records    *int64 `json:"records"` // the difference of the offsets
	Bytes      *int64 `json:"bytes"`   // of one replica

	// RemoteBytes is the part of Bytes that only the source's tier has. It is an estimate.
	RemoteBytes int64 `json:"remoteBytes,omitempty"`

	Existing       bool     `json:"existing,omitempty"` // the local topic is or becomes the copy
	SkippedConfigs []string `json:"skippedConfigs,omitempty"`
}

// A Comparison is the result of reading one partition on both sides.
type Comparison struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`

	// The offsets [First, Next) were compared. Unless Complete, a further Verify continues at Next.
	First    int64 `json:"first"`
	Next     int64 `json:"next"`
	Complete bool  `json:"complete"`

	Batches   int64 `json:"batches"`             // that are equal
	Compacted int64 `json:"compacted,omitempty"` // batches that compaction has changed or removed on one side

	Difference string `json:"difference,omitempty"` // the first one
	Error      string `json:"error,omitempty"`      // why the comparison could not be made
}

// A Recovery says how a failed partition continues. The offsets [Keep, End) are set aside.
type Recovery struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Failure   string `json:"failure"`
	Keep      int64  `json:"keep"`
	End       int64  `json:"end"`
	Whole     bool   `json:"whole,omitempty"` // the whole log is set aside and copied again
	Error     string `json:"error,omitempty"` // why there is no plan
}

// A Promotion says what making the topics writable means.
type Promotion struct {
	Topics []Topic `json:"topics"`
	Groups Groups  `json:"groups"`

	Obstacles []string `json:"obstacles,omitempty"` // with any of these, Promote does not execute
	Warnings  []string `json:"warnings,omitempty"`
	Done      bool     `json:"done"` // all of Topics are writable
}

// ConfigWarning begins the warnings of a Promotion that say how the configs of topics differ from the source's.
const ConfigWarning = "configs of "

// A Deletion lists what happens to the topics of a mirror that is deleted.
type Deletion struct {
	Kept    []string `json:"kept,omitempty"`    // they are promoted
	Deleted []string `json:"deleted,omitempty"` // they need Request.DeleteTopics
}
