package streams

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Status tells a member why the group cannot run as it should. Streams applications log its detail, whose text
// matches Kafka's.
type Status struct {
	Code   StatusCode
	Detail string
}

// A StatusCode is the number of a Status in the protocol.
type StatusCode int8

// The status codes.
const (
	StaleTopology StatusCode = iota
	MissingSourceTopics
	IncorrectlyPartitionedTopics
	MissingInternalTopics
	ShutdownApplication
	AssignmentDelayed
	MissingClientTags
)

func incorrectlyPartitioned(format string, args ...any) *Status {
	return &Status{IncorrectlyPartitionedTopics, fmt.Sprintf(format, args...)}
}

// A configuration is a topology applied to the topics of the cluster. It is immutable.
type configuration struct {
	hash     int64            // of the topics that it was computed from
	problem  *Status          // nil if tasks can be assigned
	tooLarge bool             // problem is that the topology exceeds a limit
	tasks    map[string]int32 // by subtopology
	counts   map[string]int32 // partitions of the internal topics
	missing  []InternalTopic  // sorted by name, with their partition counts
}

// partitionCounts returns the partition count of a topic, or 0 if it does not exist.
type partitionCounts func(topic string) int32

func countsOf(img *metadata.Image) partitionCounts {
	return func(name string) int32 {
		if t := img.Topic(name); t != nil {
			return int32(len(t.Partitions))
		}
		return 0
	}
}

// hash combines the IDs and partition counts of the required topics that exist. Kafka uses a different function, so a
// group that moves between Kafka and gregor gets one extra epoch bump.
func (t *Topology) hash(img *metadata.Image) int64 {
	h, found := fnv.New64a(), false
	var buf [20]byte
	for name := range t.required {
		if topic := img.Topic(name); topic != nil {
			found = true
			h.Write(append(binary.BigEndian.AppendUint32(buf[:0], uint32(len(topic.Partitions))), topic.ID[:]...))
		}
	}
	if !found {
		return 0
	}
	return int64(h.Sum64())
}

// configure decides the number of tasks of each subtopology and the partition count of each internal topic. It returns
// an error only for a topology that Validate rejects, which Kafka may have stored.
func (t *Topology) configure(existing partitionCounts) (*configuration, error) {
	if err := t.checkStructure(); err != nil {
		return nil, err
	}
	var absent []string
	for _, s := range t.Subtopologies {
		for _, name := range s.Sources {
			if existing(name) == 0 {
				absent = append(absent, name)
			}
		}
	}
	if absent != nil {
		return &configuration{problem: &Status{MissingSourceTopics, "Source topics " + summarize(sortedSet(slices.Values(absent))) + " are missing."}}, nil
	}
	order := t.inKafkaOrder()
	counts, err := repartitionCounts(order, existing)
	if err != nil {
		return nil, err
	}
	c := &configuration{counts: counts, tasks: make(map[string]int32, len(order))}
	count := func(name string) int32 { return cmp.Or(existing(name), counts[name]) }
	if c.problem = copartition(order, counts, count); c.problem != nil {
		return c, nil
	}
	if c.problem = c.countTasks(order, count); c.problem != nil {
		c.tooLarge = true
		return c, nil
	}
	c.problem = c.findMissing(order, existing)
	return c, nil
}

// repartitionCounts returns the partition count of each repartition topic before copartitioning: its fixed count, or
// else the highest known count among the inputs of a subtopology that writes to it.
//
// Kafka passes over all subtopologies until nothing changes, which takes quadratic time. This function gets the same
// result by visiting each subtopology once, in the pass in which Kafka first knows one of its inputs.
func repartitionCounts(order []*Subtopology, existing partitionCounts) (map[string]int32, error) {
	counts, readers := map[string]int32{}, map[string][]int{}
	queued, visits := make([]bool, len(order)), minHeap[int]{less: cmp.Less[int]} // a visit is pass * len(order) + position
	enqueue := func(pass, i int) {
		if !queued[i] {
			queued[i] = true
			visits.push(pass*len(order) + i)
		}
	}
	for i, s := range order {
		for _, r := range s.RepartitionSources {
			readers[r.Name] = append(readers[r.Name], i)
			if r.Partitions != 0 {
				counts[r.Name] = r.Partitions
			}
		}
	}
	known := func(s *Subtopology) (n int32) {
		for _, name := range s.Sources {
			n = max(n, existing(name))
		}
		for _, r := range s.RepartitionSources {
			n = max(n, counts[r.Name])
		}
		return n
	}
	for i, s := range order {
		if known(s) > 0 {
			enqueue(0, i)
		}
	}
	for len(visits.items) > 0 {
		visit := visits.pop()
		pass, i := visit/len(order), visit%len(order)
		n := known(order[i])
		for _, name := range order[i].RepartitionSinks {
			if counts[name] != 0 {
				continue
			}
			counts[name] = n
			for _, reader := range readers[name] {
				if reader > i {
					enqueue(pass, reader)
				} else {
					enqueue(pass+1, reader)
				}
			}
		}
	}
	for _, s := range order {
		for _, r := range s.RepartitionSources {
			if counts[r.Name] == 0 {
				return nil, invalidTopology("the partition count of repartition topic %s cannot be computed, because no subtopology writes to it, or it is in a loop that no source topic feeds", r.Name)
			}
		}
	}
	return counts, nil
}

// copartition changes counts so that the topics of each copartition group have the same partition count. It returns a
// status if source topics or fixed counts make that impossible.
func copartition(order []*Subtopology, counts map[string]int32, count partitionCounts) *Status {
	isRepartition, isFixed := map[string]bool{}, map[string]bool{}
	for _, s := range order {
		for _, r := range s.RepartitionSources {
			isRepartition[r.Name] = true
			isFixed[r.Name] = isFixed[r.Name] || r.Partitions != 0
		}
	}
	for _, s := range order {
		for _, g := range s.Copartitioned {
			var internal, external, fixed []string
			for _, name := range g.topics(s) {
				if isRepartition[name] {
					internal = append(internal, name)
				} else {
					external = append(external, name)
				}
				if isFixed[name] {
					fixed = append(fixed, name)
				}
			}
			// The source topics decide, or else the group's fixed repartition topics, or else its largest topic.
			deciding := external
			if deciding == nil {
				deciding = fixed
			}
			var n int32
			if deciding != nil {
				n = count(deciding[0])
			} else {
				for _, name := range internal {
					n = max(n, count(name))
				}
			}
			if slices.ContainsFunc(deciding, func(name string) bool { return count(name) != n }) {
				return differentCounts(deciding, count)
			}
			for _, name := range internal {
				if isFixed[name] && count(name) != n {
					return incorrectlyPartitioned("Number of partitions [%d] of repartition topic [%s] doesn't match number of partitions [%d] of the source topic.", count(name), name, n)
				}
				counts[name] = n
			}
		}
	}
	return nil
}

func (g CopartitionGroup) topics(s *Subtopology) []string {
	var names []string
	for _, i := range g.Sources {
		names = append(names, s.Sources[i])
	}
	for _, i := range g.RepartitionSources {
		names = append(names, s.RepartitionSources[i].Name)
	}
	return sortedSet(slices.Values(names))
}

func differentCounts(names []string, count partitionCounts) *Status {
	const shown = 100
	var list []string
	for _, name := range names[:min(len(names), shown)] {
		list = append(list, fmt.Sprintf("%s=%d", name, count(name)))
	}
	if len(names) > shown {
		list = append(list, "...")
	}
	return incorrectlyPartitioned("Following topics do not have the same number of partitions: [{%s}]", strings.Join(list, ", "))
}

// countTasks sets the number of tasks and the partition counts of the changelogs. It returns a status if they exceed
// the limits.
func (c *configuration) countTasks(order []*Subtopology, count partitionCounts) *Status {
	var tasks, partitions int64
	for _, s := range order {
		var n int32
		for name := range s.inputs {
			n = max(n, count(name))
			partitions += int64(count(name))
		}
		c.tasks[s.ID] = n
		tasks, partitions = tasks+int64(n), partitions+int64(n)*int64(len(s.Changelogs))
	}
	for _, s := range order {
		for _, changelog := range s.Changelogs {
			c.counts[changelog.Name] = c.tasks[s.ID]
		}
	}
	if tasks > MaxTasks || partitions > maxPartitions {
		return incorrectlyPartitioned("The topology needs %d tasks and %d input and changelog partitions, but a group may have at most %d and %d.", tasks, partitions, MaxTasks, maxPartitions)
	}
	return nil
}

// sized returns an internal topic with the partition count that it must have.
func (c *configuration) sized(t InternalTopic) InternalTopic {
	t.Partitions = cmp.Or(t.Partitions, c.counts[t.Name])
	return t
}

// findMissing sets c.missing. It returns a status if an internal topic is missing or has the wrong partition count.
func (c *configuration) findMissing(order []*Subtopology, existing partitionCounts) *Status {
	missing := map[string]InternalTopic{}
	for _, s := range order {
		for _, t := range slices.Concat(s.RepartitionSources, s.Changelogs) {
			t = c.sized(t)
			if n := existing(t.Name); n == 0 {
				missing[t.Name] = t
			} else if n != t.Partitions {
				return incorrectlyPartitioned("Existing topic %s has different number of partitions: expected %d, found %d", t.Name, t.Partitions, n)
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	names := sortedSet(maps.Keys(missing))
	for _, name := range names {
		c.missing = append(c.missing, missing[name])
	}
	return &Status{MissingInternalTopics, "Internal topics are missing: " + summarize(names)}
}

// checkTasks returns an error if a member reports a task that the topology can never have had. A partition beyond the
// number of tasks is valid, because the member may have got that task before a topic was recreated with fewer partitions.
func (c *configuration) checkTasks(owned Tasks) error {
	for _, t := range owned {
		switch _, exists := c.tasks[t.Subtopology]; {
		case !exists:
			return invalidRequest("subtopology %.100q does not exist in the topology", t.Subtopology)
		case t.Partition < 0:
			return invalidRequest("subtopology %q has no task %d", t.Subtopology, t.Partition)
		}
	}
	return nil
}
