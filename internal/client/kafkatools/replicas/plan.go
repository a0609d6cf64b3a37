package replicas

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// anyDir in log_dirs leaves the choice of the directory to the broker.
const anyDir = "any"

// A replica is a partition on one broker.
type replica struct {
	tool.Partition
	broker int32
}

func (r replica) String() string { return fmt.Sprintf("%s-%d", r.Partition, r.broker) }

func sortedReplicas[V any](m map[replica]V) []replica {
	return slices.SortedFunc(maps.Keys(m), func(a, b replica) int { return cmp.Or(cmp.Compare(a.broker, b.broker), a.Compare(b.Partition)) })
}

func sortedPartitions[V any](m map[tool.Partition]V) []tool.Partition {
	return slices.SortedFunc(maps.Keys(m), tool.Partition.Compare)
}

// An assignment lists the brokers of partitions. The first is the preferred leader.
type assignment map[tool.Partition][]int32

// brokers returns the brokers that have any of the partitions.
func (a assignment) brokers() []int32 { return idSet(slices.Concat(slices.Collect(maps.Values(a))...)) }

// A plan is the content of --reassignment-json-file.
type plan struct {
	listed   []tool.Partition // in the order of the file, with repetitions
	replicas assignment
	dirs     map[replica]string // without anyDir
}

func readPlan(env *tool.Env, path string) (*plan, error) {
	d, invalid, err := readJSON(env, path)
	if err = cmp.Or(err, tool.Wrap(operationFailed, invalid)); err != nil {
		return nil, err
	}
	pl := &plan{replicas: assignment{}, dirs: map[replica]string{}}
	for _, o := range d.versioned("partitions") {
		p, brokers := d.partition(o), listOf(d, d.field(o, "replicas"), d.int)
		pl.listed, pl.replicas[p] = append(pl.listed, p), brokers
		if o["log_dirs"] == nil {
			continue
		}
		dirs := listOf(d, o["log_dirs"], d.text)
		if len(dirs) != len(brokers) {
			return nil, cmp.Or(d.err, tool.Throw(commandFailed, "Size of replicas list %s is different from size of log dirs list %s for partition %s",
				tool.List(brokers), tool.List(dirs), p))
		}
		for i, dir := range dirs {
			if dir != anyDir {
				pl.dirs[replica{p, brokers[i]}] = dir
			}
		}
	}
	return pl, d.err
}

// validate rejects a plan that cannot be executed in any cluster.
func (pl *plan) validate() error {
	if len(pl.listed) == 0 {
		return tool.Throw(commandFailed, "Partition reassignment list cannot be empty")
	}
	var problems []string
	for _, p := range pl.listed {
		if len(pl.replicas[p]) == 0 {
			return tool.Throw(commandFailed, "Partition replica list cannot be empty")
		}
		if repeated := duplicates(pl.replicas[p], tool.IntHash); len(repeated) > 0 {
			problems = append(problems, fmt.Sprintf("%s contains multiple entries for %s", p, tool.Join(repeated, ",")))
		}
	}
	if repeated := duplicates(pl.listed, tool.Partition.Hash); len(repeated) > 0 {
		return tool.Throw(commandFailed, "Partition reassignment contains duplicate topic partitions: %s", tool.Join(repeated, ","))
	}
	if problems != nil {
		return tool.Throw(commandFailed, "Partition replica lists may not contain duplicate entries: %s", strings.Join(problems, ". "))
	}
	return nil
}

// planJSON formats an assignment as the content of --reassignment-json-file.
func planJSON(a assignment, dirs map[replica]location) string {
	type entry struct {
		Topic     string   `json:"topic"`
		Partition int32    `json:"partition"`
		Replicas  []int32  `json:"replicas"`
		LogDirs   []string `json:"log_dirs"`
	}
	entries := []entry{}
	for _, p := range sortedPartitions(a) {
		e := entry{Topic: p.Topic, Partition: p.Number, Replicas: a[p]}
		for _, broker := range a[p] {
			e.LogDirs = append(e.LogDirs, cmp.Or(dirs[replica{p, broker}].current, anyDir))
		}
		entries = append(entries, e)
	}
	return `{"version":1,"partitions":` + encode(entries) + "}"
}
