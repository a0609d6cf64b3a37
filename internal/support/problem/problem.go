// Package problem describes what is wrong with a node. The components of a node return Problems, and package broker
// collects them in the one list that health checks, commands, the console and the metrics show.
package problem

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// A Problem is a lasting fault, together with what an operator can do about it.
type Problem struct {
	Code     Code     `json:"code"`
	Kind     Kind     `json:"kind"`
	Severity Severity `json:"severity"`
	Cause    string   `json:"cause"`
	Remedy   string   `json:"remedy"`

	// Dir is set if the problem concerns one log directory. It is the absolute path, as in DescribeLogDirs.
	Dir string `json:"dir,omitempty"`

	// Partitions is set if the problem concerns only some partitions. MorePartitions means that the list was cut.
	Partitions     []string `json:"partitions,omitempty"`
	MorePartitions bool     `json:"morePartitions,omitempty"`

	// GroupLosses names each place where the problem may have cost the offsets of groups, such as a corrupt range of
	// __consumer_offsets. A place keeps its name while the problem lasts, so that backups can tell a new one.
	GroupLosses []string `json:"groupLosses,omitempty"`

	// Gaps has the offsets that a read-only broker lacks without failing their reads, so that its backup can report them.
	Gaps []Gap `json:"gaps,omitempty"`

	Override Override `json:"-"`
}

// A Gap is a range of offsets whose records are gone.
type Gap struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first"`
	Last      int64  `json:"last"`
}

func (g Gap) String() string {
	return fmt.Sprintf("offsets %d-%d of %s-%d", g.First, g.Last, g.Topic, g.Partition)
}

// An Override says how an operator can end a problem by giving data up. It is zero if that is not possible.
type Override struct {
	Token string // for the component that has reported the problem
	Topic string // empty if it concerns the whole cluster
	Cost  string
}

// A Severity says which checks a problem fails.
type Severity string

// The severities, from the highest to the lowest.
const (
	Error   Severity = "error"   // the node is not ready, and the cluster is not healthy
	Warning Severity = "warning" // the cluster is not healthy, but sending the node's clients elsewhere would not help
	Notice  Severity = "notice"  // no check fails
)

// A Kind is the part of a node that has a problem.
type Kind string

// The kinds of problems. docs/problems.md lists their codes.
const (
	Startup         Kind = "startup"
	Membership      Kind = "membership"
	Metadata        Kind = "metadata"
	OtherCluster    Kind = "other-cluster"
	Disk            Kind = "disk"
	OfflineReplicas Kind = "offline-replicas"
	Replication     Kind = "replication"
	CorruptData     Kind = "corrupt-data"
	SetAside        Kind = "set-aside"
	TieredStorage   Kind = "tiered-storage"
	Security        Kind = "security"
	SchemaRegistry  Kind = "schema-registry"
	Mirror          Kind = "mirror"
	ShareGroups     Kind = "share-groups"
	Memory          Kind = "memory"
	Retention       Kind = "retention"
	Backup          Kind = "backup"
)

// Kinds returns all kinds.
func Kinds() []Kind {
	return []Kind{Startup, Membership, Metadata, OtherCluster, Disk, OfflineReplicas, Replication, CorruptData, SetAside, TieredStorage, Security, SchemaRegistry, Mirror, ShareGroups, Memory, Retention, Backup}
}

// AsNotice returns p as a notice, for a situation in which no client is affected and no data is at risk.
func (p Problem) AsNotice() Problem {
	p.Severity = Notice
	return p
}

// InDir returns p restricted to a log directory.
func (p Problem) InDir(path string) Problem {
	p.Dir = path
	if absolute, err := filepath.Abs(path); err == nil {
		p.Dir = absolute
	}
	return p
}

const affectedMax = 20

// Affecting returns p restricted to the named partitions.
func (p Problem) Affecting(names []string) Problem {
	p.Partitions, p.MorePartitions = names[:min(len(names), affectedMax)], len(names) > affectedMax
	return p
}

// String returns the problem as one line.
func (p Problem) String() string {
	line := p.Cause
	if p.Remedy != "" {
		line += "; " + p.Remedy
	}
	if len(p.Partitions) > 0 {
		line += "; affected partitions: " + strings.Join(p.Partitions, ", ")
	}
	if p.MorePartitions {
		line += " and more"
	}
	return line
}

// A Failure is a Problem that also makes an operation fail.
type Failure struct{ Problem }

func (f *Failure) Error() string { return f.String() }

// Err returns p as a *Failure.
func (p Problem) Err() error { return &Failure{p} }

// Lines returns the lines of the problems that have one of the severities, or of all if none is given.
func Lines(list []Problem, severities ...Severity) (lines []string) {
	for _, p := range list {
		if len(severities) == 0 || slices.Contains(severities, p.Severity) {
			lines = append(lines, p.String())
		}
	}
	return lines
}
