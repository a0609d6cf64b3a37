package hold

import (
	"errors"
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// An Action is work that destroys data by what the metadata says, or relies on the metadata being the newest.
type Action uint16

// The actions. Each is one bit.
const (
	Expire Action = 1 << iota
	Compact
	AdoptLogStart
	DeleteRemote
	RemoveCopy
	Purge
	ReplaceBackup
	IssueIDs
	TrustClock // any deletion because time has passed, which may need one of the other actions too
)

var actionNames = [...]string{
	"retention", "compaction", "adopting a leader's log start offset", "remote deletion", "the removal of redundant copies",
	"the purging of deleted topics", "the tier's backups", "changes of schemas", "deletion by time",
}

// String lists the actions in a.
func (a Action) String() string {
	var names []string
	for i, name := range actionNames {
		if a&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

const (
	ofTopic = Expire | Compact | AdoptLogStart | DeleteRemote | RemoveCopy
	all     = ofTopic | Purge | ReplaceBackup | IssueIDs
)

// rules says which problem stops which actions. The tier checks its own freeze before each request.
var rules = []struct {
	code  problem.Code
	stops Action
}{
	{problem.ReadOnly, Expire | Compact | RemoveCopy | Purge},
	{problem.MetadataStale, DeleteRemote | RemoveCopy},
	{problem.MetadataWentBack, all},
	{problem.RetentionWentBack, all &^ IssueIDs}, // after the recovery, the registry skips the IDs that may be in use
	{problem.StateUnreadable, Purge | IssueIDs},
	{problem.VotersLostMetadata, IssueIDs},
	{problem.TierFrozen, IssueIDs},
	{problem.ClockAhead, TrustClock}, // also until the node has compared its clock after a startup
}

// AnyTopic stands for work that concerns the whole cluster, which the hold of any topic stops.
const AnyTopic = ""

// A Gate reports whether a broker has a problem that concerns a topic. It must not block. The nil Gate permits everything.
type Gate func(code problem.Code, topic string) bool

// Permit returns a permit for an action on a topic, which may be a refusal. The caller must use it at once.
func (g Gate) Permit(a Action, topic string) Permit {
	for _, r := range rules {
		if g != nil && r.stops&a != 0 && g(r.code, topic) {
			return Permit{}
		}
	}
	return Permit{a}
}

// Stops reports whether Permit would refuse.
func (g Gate) Stops(a Action, topic string) bool { return g.Permit(a, topic).Check(a) != nil }

// A Permit shows that no hold stops an action. The zero value permits nothing.
//
// Invariant: outside tests and benchmarks, a Permit covers only the action for which a Gate has granted it.
type Permit struct{ actions Action }

// Unchecked returns the permit of tests and benchmarks, which have logs but no broker.
func Unchecked() Permit { return Permit{all} }

// ErrHeld means that a Permit does not cover an action.
var ErrHeld = errors.New("a hold stops this; see gregor holds list")

// Check returns ErrHeld unless p permits an action.
func (p Permit) Check(a Action) error {
	if p.actions&a != a {
		return ErrHeld
	}
	return nil
}

// StoppedBy describes what a problem stops if it concerns a topic, or AnyTopic.
func StoppedBy(code problem.Code, topic string) string {
	var stops Action
	for _, r := range rules {
		if r.code == code {
			stops = r.stops
		}
	}
	if topic == AnyTopic {
		return stops.String()
	}
	return fmt.Sprintf("in topic %s: %v; in the cluster: %v", topic, stops&ofTopic, stops&^ofTopic)
}
