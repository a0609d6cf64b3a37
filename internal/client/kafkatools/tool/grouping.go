package tool

import (
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ByTopic yields each topic with the numbers of its partitions in list, sorted by topic.
func ByTopic(list []Partition) iter.Seq2[string, []int32] {
	numbers := map[string][]int32{}
	for _, p := range list {
		numbers[p.Topic] = append(numbers[p.Topic], p.Number)
	}
	return func(yield func(string, []int32) bool) {
		for _, name := range slices.Sorted(maps.Keys(numbers)) {
			if !yield(name, numbers[name]) {
				return
			}
		}
	}
}

// TopicsOf returns the distinct topics of partitions, sorted.
func TopicsOf(list []Partition) (names []string) {
	for name := range ByTopic(list) {
		names = append(names, name)
	}
	return names
}

// ByPartition indexes the partitions in the metadata of topics.
func ByPartition(topics map[string]kmsg.MetadataResponseTopic) map[Partition]*kmsg.MetadataResponseTopicPartition {
	index := map[Partition]*kmsg.MetadataResponseTopicPartition{}
	for name, t := range topics {
		for i, p := range t.Partitions {
			index[Partition{name, p.Partition}] = &t.Partitions[i]
		}
	}
	return index
}

// NodeIDs returns the IDs of the nodes of a cluster, sorted.
func NodeIDs(cluster *kmsg.DescribeClusterResponse) (ids []int32) {
	for _, node := range cluster.Brokers {
		ids = append(ids, node.NodeID)
	}
	slices.Sort(ids)
	return ids
}
