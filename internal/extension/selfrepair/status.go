// Package selfrepair defines the messages of self-repair: the disk reports that brokers send to the active controller,
// and the status and the commands of `gregor cluster repair`. They travel in a tagged field of Kafka's requests and
// responses, which Apache Kafka ignores. Package controller makes the decisions. See docs/cluster.md#self-repair.
package selfrepair

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The commands.
const (
	Cancel = "cancel"
	Resume = "resume"
)

// The configuration keys that more than one package reads.
const (
	KeyPrefix = "gregor.self.repair."
	EnableKey = "gregor.self.repair.enable"
	// StateKey is the cluster-wide config in which the controller keeps its state. It is set while self-repair is on.
	StateKey = "gregor.self.repair.state"
)

// A Reason is the kind of problem that a plan solves.
type Reason string

// The reasons, from the most urgent to the least.
const (
	AbsentBroker Reason = "absent-broker"
	FillingDisk  Reason = "filling-disk"
	NewBroker    Reason = "new-broker"
)

// A Cause is a reason and the brokers that it applies to.
type Cause struct {
	Reason  Reason  `json:"reason"`
	Brokers []int32 `json:"brokers"`
}

// String describes the work that the cause calls for.
func (c Cause) String() string {
	switch c.Reason {
	case AbsentBroker:
		return "re-creating the replicas of absent " + Brokers(c.Brokers)
	case FillingDisk:
		return "moving replicas off a filling disk of " + Brokers(c.Brokers)
	case NewBroker:
		return "moving replicas to new " + Brokers(c.Brokers)
	}
	return fmt.Sprintf("%q for %s", string(c.Reason), Brokers(c.Brokers))
}

// Brokers returns "broker 1" or "brokers 1, 2".
func Brokers(ids []int32) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = strconv.Itoa(int(id))
	}
	if len(ids) == 1 {
		return "broker " + names[0]
	}
	return "brokers " + strings.Join(names, ", ")
}

// Status is what self-repair is doing.
type Status struct {
	Enabled   bool     `json:"enabled"`
	Plan      *Plan    `json:"plan,omitempty"`
	Moves     []Move   `json:"moves,omitempty"`     // the running ones
	Waiting   []string `json:"waiting,omitempty"`   // work that starts by itself later
	Blocked   []string `json:"blocked,omitempty"`   // work that is due and cannot be done, with the remedy
	Cancelled []Cause  `json:"cancelled,omitempty"` // work that does not start until it is resumed
}

// A Plan is the progress of the current work. The totals can change, because the controller plans again when the cluster does.
type Plan struct {
	Cause
	Started        time.Time `json:"started"`
	Done           int       `json:"done"` // replicas
	Total          int       `json:"total"`
	DoneBytes      int64     `json:"doneBytes"` // of the replicas that are done
	TotalBytes     int64     `json:"totalBytes"`
	BytesPerSecond int64     `json:"bytesPerSecond"` // the limit for each broker; 0 for none
}

// A Move replaces one replica of a partition.
type Move struct {
	Partition topic.Partition `json:"partition"`
	From      int32           `json:"from"`
	To        int32           `json:"to"`
	Size      int64           `json:"size"`   // in bytes
	Copied    int64           `json:"copied"` // as of the target's last report
}
