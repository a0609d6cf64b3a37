package streams

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf16"
)

// Limits that Kafka does not have. They keep the work of one heartbeat, which delays all other groups of its shard,
// well below a second.
const (
	MaxSubtopologies = 10_000
	MaxEntries       = 100_000   // topic names, topic configs and copartition indexes in a topology
	MaxTasks         = 100_000   // active tasks of a group
	maxPartitions    = 1_000_000 // input and changelog partitions, summed over the subtopologies
	maxIDBytes       = 255       // of a subtopology ID, which every assignment repeats
)

// Errors that reject a heartbeat, named after Kafka's error codes.
var (
	ErrInvalidTopology      = errors.New("the topology is invalid")
	ErrInvalidTopologyEpoch = errors.New("the topology epoch is invalid")
	ErrInvalidRequest       = errors.New("the request is invalid")
)

func invalidTopology(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalidTopology, fmt.Sprintf(format, args...))
}

func invalidRequest(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalidRequest, fmt.Sprintf(format, args...))
}

// A Topology describes which topics the parts of a Streams application read and write.
type Topology struct {
	Epoch         int32
	Subtopologies []Subtopology // in the order of the request or record

	byID   map[string]*Subtopology
	reader map[string]*Subtopology // by input topic
	bytes  int64                   // the estimated memory
}

// A Subtopology is a part of a topology that has its own tasks.
type Subtopology struct {
	ID                 string
	Sources            []string
	SourcePatterns     []string // Kafka 4.4 rejects them
	Changelogs         []InternalTopic
	RepartitionSinks   []string
	RepartitionSources []InternalTopic
	Copartitioned      []CopartitionGroup
}

// An InternalTopic is a repartition or changelog topic, which the broker creates for the application.
type InternalTopic struct {
	Name              string
	Partitions        int32 // 0 if it follows from the source topics
	ReplicationFactor int16 // 0 for the broker's default
	Configs           []KeyValue
}

// A KeyValue is a topic config, a client tag or an assignment config.
type KeyValue struct{ Key, Value string }

// A CopartitionGroup lists topics that must have the same partition count, as indexes into the lists of a Subtopology.
type CopartitionGroup struct{ Sources, SourcePatterns, RepartitionSources []int16 }

// NewTopology returns a topology. Call Validate if it comes from a client.
func NewTopology(epoch int32, subtopologies []Subtopology) *Topology {
	t := &Topology{Epoch: epoch, Subtopologies: subtopologies, byID: map[string]*Subtopology{}, reader: map[string]*Subtopology{}}
	for _, s := range t.inKafkaOrder() {
		t.byID[s.ID] = s
		t.bytes += s.bytes()
		for name := range s.inputs {
			t.reader[name] = s
		}
	}
	return t
}

// inputs yields the topics that the subtopology reads.
func (s *Subtopology) inputs(yield func(string) bool) {
	for _, name := range s.Sources {
		if !yield(name) {
			return
		}
	}
	for _, t := range s.RepartitionSources {
		if !yield(t.Name) {
			return
		}
	}
}

// required yields the topics that must exist before tasks are assigned. It may repeat a name.
func (t *Topology) required(yield func(string) bool) {
	for i := range t.Subtopologies {
		for name := range t.Subtopologies[i].inputs {
			if !yield(name) {
				return
			}
		}
		for _, changelog := range t.Subtopologies[i].Changelogs {
			if !yield(changelog.Name) {
				return
			}
		}
	}
}

// Topics returns all topics that the topology names, sorted.
func (t *Topology) Topics() []string {
	names := slices.Collect(t.required)
	for _, s := range t.Subtopologies {
		names = append(names, s.RepartitionSinks...)
	}
	return sortedSet(slices.Values(names))
}

func sortedSet(names iter.Seq[string]) []string { return slices.Compact(slices.Sorted(names)) }

// inKafkaOrder returns the subtopologies in the iteration order of a Java HashMap of their IDs. If several subtopologies
// write to one repartition topic, the first in this order decides its partition count. Another order would make gregor
// reject the topics that Kafka has created, and the reverse.
func (t *Topology) inKafkaOrder() []*Subtopology {
	buckets := uint32(16)
	for len(t.Subtopologies) > int(buckets/4*3) {
		buckets *= 2
	}
	list, bucket := make([]*Subtopology, len(t.Subtopologies)), make(map[*Subtopology]uint32, len(t.Subtopologies))
	for i := range list {
		list[i] = &t.Subtopologies[i]
		var hash uint32
		for _, unit := range utf16.Encode([]rune(list[i].ID)) {
			hash = 31*hash + uint32(unit)
		}
		bucket[list[i]] = (hash ^ hash>>16) % buckets
	}
	slices.SortStableFunc(list, func(a, b *Subtopology) int { return cmp.Compare(bucket[a], bucket[b]) })
	return list
}

// equal reports whether two topologies differ at most in the order of their subtopologies and copartition groups.
func (t *Topology) equal(o *Topology) bool {
	return t.Epoch == o.Epoch && len(t.byID) == len(o.byID) && !slices.ContainsFunc(t.Subtopologies, func(s Subtopology) bool {
		other := o.byID[s.ID]
		return other == nil || !bytes.Equal(s.canonical(), other.canonical())
	})
}

// canonical encodes the subtopology with sorted copartition groups, whose order differs between the instances of an
// application (KAFKA-21302).
func (s Subtopology) canonical() []byte {
	sorted := func(indexes []int16) []int16 { return slices.Sorted(slices.Values(indexes)) }
	s.Copartitioned = slices.Clone(s.Copartitioned)
	for i, g := range s.Copartitioned {
		s.Copartitioned[i] = CopartitionGroup{sorted(g.Sources), sorted(g.SourcePatterns), sorted(g.RepartitionSources)}
	}
	slices.SortFunc(s.Copartitioned, func(a, b CopartitionGroup) int {
		return cmp.Or(slices.Compare(a.Sources, b.Sources), slices.Compare(a.SourcePatterns, b.SourcePatterns), slices.Compare(a.RepartitionSources, b.RepartitionSources))
	})
	return appendSubtopology(nil, s)
}

// Validate runs all checks that do not depend on the cluster's topics. Unlike Kafka, it also finds loops while source
// topics are missing, so that a topology that can never run is not stored.
func (t *Topology) Validate() error {
	if slices.ContainsFunc(t.Subtopologies, func(s Subtopology) bool { return len(s.SourcePatterns) > 0 }) {
		return invalidRequest("regular expressions for source topics are not supported; list the topics, or use group.protocol=classic")
	}
	for _, s := range t.Subtopologies {
		if len(s.ID) > maxIDBytes {
			return invalidTopology("the subtopology ID %.40q... is longer than %d bytes", s.ID, maxIDBytes)
		}
		for _, c := range s.Changelogs {
			if c.Partitions != 0 {
				return invalidTopology("changelog topic %s must have an undefined partition count, but it is set to %d", c.Name, c.Partitions)
			}
		}
		for _, r := range s.RepartitionSources {
			if r.Partitions > MaxTasks {
				return invalidTopology("repartition topic %s has %d partitions, but a group may have at most %d tasks", r.Name, r.Partitions, MaxTasks)
			}
		}
	}
	if err := t.checkStructure(); err != nil {
		return err
	}
	_, err := repartitionCounts(t.inKafkaOrder(), func(string) int32 { return 1 })
	return err
}

// checkStructure checks what the functions that configure a topology rely on.
func (t *Topology) checkStructure() error {
	if t.Epoch < 0 {
		return invalidTopology("its epoch is %d, but must not be negative", t.Epoch)
	}
	outside := func(indexes []int16, n int) bool {
		return slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= n })
	}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		if t.byID[s.ID] != s {
			return invalidTopology("several subtopologies have the ID %q", s.ID)
		}
		if len(s.Sources)+len(s.RepartitionSources) == 0 {
			return invalidTopology("subtopology %q has no source topics", s.ID)
		}
		for _, r := range s.RepartitionSources {
			if r.Partitions < 0 {
				return invalidTopology("repartition topic %s has %d partitions", r.Name, r.Partitions)
			}
		}
		for _, g := range s.Copartitioned {
			if outside(g.Sources, len(s.Sources)) || outside(g.RepartitionSources, len(s.RepartitionSources)) {
				return invalidTopology("a copartition group of subtopology %q has an index that is not in its list of topics", s.ID)
			}
		}
	}
	return nil
}

// summarize joins the first three names, and counts the others.
func summarize(names []string) string {
	if len(names) <= 3 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(names[:3], ", "), len(names)-3)
}
