package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// dropRepeats removes duplicate names from requests in which one name can produce a large part of the response.
// Otherwise a short request could have a response of unlimited size. Clients look up results by name, so they miss
// nothing.
func dropRepeats(req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.DescribeProducersRequest:
		seen := map[topic.Partition]bool{}
		for i := range req.Topics {
			req.Topics[i].Partitions = unseen(seen, req.Topics[i].Topic, req.Topics[i].Partitions)
		}
	case *kmsg.DescribeGroupsRequest:
		req.Groups = distinct(req.Groups)
	case *kmsg.ListConfigResourcesRequest:
		req.ResourceTypes = distinct(req.ResourceTypes)
	case *kmsg.DescribeConfigsRequest:
		req.Resources = mergeConfigResources(req.Resources)
	}
}

// unseen returns the partitions of a topic that are not in seen, and adds them to it.
func unseen(seen map[topic.Partition]bool, name string, partitions []int32) []int32 {
	return slices.DeleteFunc(partitions, func(number int32) bool {
		p := topic.Partition{Topic: name, Partition: number}
		repeated := seen[p]
		seen[p] = true
		return repeated
	})
}

// mergeFetchedGroups returns each group once, with all partitions that any of its entries names, each once.
func mergeFetchedGroups(groups []kmsg.OffsetFetchRequestGroup) []kmsg.OffsetFetchRequestGroup {
	groups = mergeBy(groups, func(g *kmsg.OffsetFetchRequestGroup) string { return g.Group }, func(first, again *kmsg.OffsetFetchRequestGroup) {
		if first.Topics == nil || again.Topics == nil { // all topics
			first.Topics = nil
		} else {
			first.Topics = append(first.Topics, again.Topics...)
		}
	})
	contents := func(t *kmsg.OffsetFetchRequestGroupTopic) (string, uuid.UUID, []int32) {
		return t.Topic, t.TopicID, t.Partitions
	}
	for _, g := range groups {
		if !mayRepeat(g.Topics, contents, func(p *int32) int32 { return *p }) {
			continue
		}
		seen := map[topic.Partition]bool{}
		for i := range g.Topics {
			t := &g.Topics[i]
			name := t.Topic
			if t.TopicID != uuid.Zero {
				name = string(t.TopicID[:])
			}
			t.Partitions = unseen(seen, name, t.Partitions)
		}
	}
	return groups
}

// mergeConfigResources returns each resource once, with all keys that any of its entries names.
func mergeConfigResources(resources []kmsg.DescribeConfigsRequestResource) []kmsg.DescribeConfigsRequestResource {
	type key struct {
		kind kmsg.ConfigResourceType
		name string
	}
	keyOf := func(r *kmsg.DescribeConfigsRequestResource) key { return key{r.ResourceType, r.ResourceName} }
	return mergeBy(resources, keyOf, func(first, again *kmsg.DescribeConfigsRequestResource) {
		if len(first.ConfigNames) == 0 || len(again.ConfigNames) == 0 { // all keys
			first.ConfigNames = nil
		} else {
			first.ConfigNames = append(first.ConfigNames, again.ConfigNames...)
		}
	})
}

// mergeBy keeps the first entry with each key, in place, and calls merge for every later one.
func mergeBy[E any, K comparable](list []E, keyOf func(*E) K, merge func(first, again *E)) []E {
	at, once := map[K]int{}, list[:0]
	for i := range list {
		key := keyOf(&list[i])
		if first, ok := at[key]; ok {
			merge(&once[first], &list[i])
			continue
		}
		at[key], once = len(once), append(once, list[i])
	}
	return once
}
