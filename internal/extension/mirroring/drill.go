package mirroring

// A DrillEnd says what the end of a drill undoes.
type DrillEnd struct {
	Restored []string `json:"restored,omitempty"` // the topics that become copies again
	Deleted  []string `json:"deleted,omitempty"`  // the topics that were created during the drill
	Waiting  []string `json:"waiting,omitempty"`  // what delays the end
	Done     bool     `json:"done"`               // the mirror has no drill
}

// A DrillStep is what a broker does for a drill with the groups and transactions that it coordinates.
type DrillStep string

// The steps of a DrillQuery.
const (
	SaveGroups        DrillStep = "save"
	FindClients       DrillStep = "find" // changes nothing
	AbortTransactions DrillStep = "abort"
	RestoreGroups     DrillStep = "restore"
)

// A DrillQuery asks for a step in some topics of a drill.
type DrillQuery struct {
	Step      DrillStep `json:"step"`
	Topics    []string  `json:"topics"`
	Producers []int64   `json:"producers,omitempty"` // AbortTransactions aborts theirs too
}

// DrillGroups is the response to a DrillQuery.
type DrillGroups struct {
	Shards []int32 `json:"shards,omitempty"` // the partitions of __consumer_offsets that the step has covered

	// The results of FindClients: for each topic a group that the drill's clients still use, and the producers with open commits.
	Active    map[string]string `json:"active,omitempty"`
	Producers []int64           `json:"producers,omitempty"`
}
