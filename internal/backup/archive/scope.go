package archive

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"time"
)

// A Part is something other than topics that a backup can skip.
type Part string

// The values of gregor backup create --skip.
const (
	Groups Part = "groups"
	ACLs   Part = "acls"
	Quotas Part = "quotas"
)

// A Scope says what a backup was asked for. The zero value is the whole cluster.
type Scope struct {
	Topics  []string `json:"topics,omitempty"`  // patterns of path.Match; without any, all topics are selected
	Exclude []string `json:"exclude,omitempty"` // patterns too
	Skip    []Part   `json:"skip,omitempty"`
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matched, _ := path.Match(pattern, name) // a backup rejects a malformed pattern before it begins
		return matched
	})
}

// Selects reports whether the scope includes a topic.
func (s *Scope) Selects(name string) bool {
	included := len(s.Topics) == 0 || matchesAny(s.Topics, name)
	return included && !s.Excludes(name)
}

// Excludes reports whether a pattern of Exclude matches a topic.
func (s *Scope) Excludes(name string) bool { return matchesAny(s.Exclude, name) }

// WholeCluster is the Series.Scope of a backup that was asked for everything.
const WholeCluster = "all"

// digest returns the value of Series.Scope. The order of the patterns does not matter.
func (s *Scope) digest() string {
	hasAllTopics := len(s.Topics) == 0 || slices.Contains(s.Topics, "*")
	if hasAllTopics && len(s.Exclude) == 0 && len(s.Skip) == 0 {
		return WholeCluster
	}
	text := fmt.Appendf(nil, "%q %q %q", sortedSet(s.Topics), sortedSet(s.Exclude), sortedSet(s.Skip))
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

func sortedSet[S ~string](list []S) []S { return slices.Compact(slices.Sorted(slices.Values(list))) }

// A Series identifies the backups of one cluster that were asked for the same. It is zero in the summaries of earlier
// releases.
type Series struct {
	Scope     string    `json:"scope"`               // WholeCluster, or a digest of the Scope, which would reveal names
	HistoryID string    `json:"historyId,omitempty"` // see Manifest.HistoryID
	Since     time.Time `json:"since,omitzero"`      // see Manifest.HistorySince
}

// sameHistory reports whether two backups may be of the same cluster, and not of a cluster and its restore.
func (s Series) sameHistory(other Series) bool {
	return s.HistoryID == "" || other.HistoryID == "" || s.HistoryID == other.HistoryID
}

// includes reports whether the digests alone show that s was asked for all that other was. A backup whose scope is unknown
// counts as one of the whole cluster.
func (s Series) includes(other Series) bool {
	return s.Scope == "" || s.Scope == WholeCluster || s.Scope == other.Scope
}
