//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	shapeRounds = flag.Int("shapes.rounds", 3, "rounds of each load of -what shapes, of which the cheapest is reported")
	shapeLoads  = flag.String("shapes.loads", "", "run only the loads of -what shapes that match this regular expression")
)

// A shape is a load with little traffic. It runs at several sizes, which shows how its cost grows.
type shape struct {
	figure string // with %d for the size
	per    string
	sizes  []int
	cost   func(s *shapeSite, size int) (nanos float64)
}

var shapes = []shape{
	{"a consumer of %d partitions", "record", []int{5, 500, 5000}, func(s *shapeSite, size int) float64 { return s.deliveryCost(size, 1) }},
	{"a consumer of %d partitions without a fetch session", "record", []int{5, 500}, func(s *shapeSite, size int) float64 {
		return s.deliveryCost(size, 1, kgo.DisableFetchSessions())
	}},
	{"%d consumers of one partition", "record", []int{20, 200}, func(s *shapeSite, size int) float64 { return s.deliveryCost(1, size) }},
	{"%d idle consumers of 500 partitions", "second", []int{0, 5, 50}, (*shapeSite).idleCost},
	{"Metadata of %d partitions", "request", []int{500, 5000}, (*shapeSite).metadataCost},
	{"end offsets of %d partitions", "request", []int{500, 5000}, (*shapeSite).endOffsetsCost},
	{"OffsetCommit of %d partitions", "request", []int{5, 500}, (*shapeSite).commitCost},
	{"OffsetFetch of %d partitions", "request", []int{500, 5000}, (*shapeSite).offsetFetchCost},
	{"%d clients that connect and list the brokers", "client", []int{300}, (*shapeSite).connectCost},
	{"creating, writing and deleting a %d-partition topic", "topic", []int{1, 10}, (*shapeSite).topicCost},
	{"a share consumer of %d partitions", "record", []int{5, 500}, (*shapeSite).shareDeliveryCost},
}

func selectedShapes() ([]shape, error) {
	wanted, err := regexp.Compile(*shapeLoads)
	if err != nil {
		return nil, fmt.Errorf("-shapes.loads: %w", err)
	}
	selected := slices.DeleteFunc(slices.Clone(shapes), func(s shape) bool {
		return !slices.ContainsFunc(s.sizes, func(size int) bool { return wanted.MatchString(fmt.Sprintf(s.figure, size)) })
	})
	if len(selected) == 0 {
		return nil, fmt.Errorf("-shapes.loads: no load matches %q", *shapeLoads)
	}
	return selected, nil
}

// measureShapes reports a node's CPU time for each shape. The topics of earlier loads stay on the node, but their clients do not.
func measureShapes(c *cluster) {
	selected, err := selectedShapes()
	c.must(err)
	c.awaitBrokers()
	s := newShapeSite(c)
	defer s.close()
	s.warmUp()
	for _, load := range selected {
		for _, size := range load.sizes {
			costs := make([]float64, *shapeRounds)
			for i := range costs {
				c.endTurn()
				costs[i] = load.cost(s, size)
			}
			c.report(fmt.Sprintf(load.figure, size), "µs per "+load.per, slices.Min(costs)/1000)
		}
	}
}

// warmUp lets a JVM compile the paths of Produce and Fetch, for which the shapes have too few requests.
func (s *shapeSite) warmUp() {
	t := s.topic(8)
	defer s.startReaders(t, 2).stop()
	for range 15_000 {
		s.write(t, 1)
	}
}

// deliveryCost measures a record that finds all consumers waiting, including its Produce request.
func (s *shapeSite) deliveryCost(partitions, consumers int, options ...kgo.Opt) float64 {
	t := s.topic(partitions)
	readers := s.startReaders(t, consumers, options...)
	defer readers.stop()
	return s.costOfEach(300, func() {
		s.write(t, 1)
		readers.catchUp()
		time.Sleep(3 * time.Millisecond) // until their next fetches have arrived
	})
}

func (s *shapeSite) shareDeliveryCost(partitions int) float64 {
	group := s.newName()
	s.shareFromStart(group)
	return s.deliveryCost(partitions, 1, kgo.ShareGroup(group))
}

func (s *shapeSite) idleCost(consumers int) float64 {
	defer s.startReaders(s.topic(500), consumers).stop()
	time.Sleep(2 * fetchMaxWait)
	return s.costOfEach(4, func() { time.Sleep(time.Second) })
}

func (s *shapeSite) metadataCost(partitions int) float64 {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &s.topic(partitions).name}}}
	return s.costOfEach(200, func() {
		t := s.call(1, req, 12).(*kmsg.MetadataResponse).Topics[0]
		s.mustList(partitions, len(t.Partitions), kerr.ErrorForCode(t.ErrorCode))
	})
}

func (s *shapeSite) endOffsetsCost(partitions int) float64 {
	name := s.topic(partitions).name
	return s.costOfEach(100, func() {
		ends, err := s.admin.ListEndOffsets(s.ctx, name)
		s.mustList(partitions, len(ends[name]), errors.Join(err, ends.Error()))
	})
}

// committedGroup returns a new group that has committed the end offsets of a topic.
func (s *shapeSite) committedGroup(t *shapeTopic) (string, kadm.Offsets) {
	ends, err := s.admin.ListEndOffsets(s.ctx, t.name)
	s.mustList(t.partitions, len(ends[t.name]), errors.Join(err, ends.Error()))
	group := s.newName()
	s.must(s.admin.CommitAllOffsets(s.ctx, group, ends.Offsets()))
	return group, ends.Offsets()
}

func (s *shapeSite) commitCost(partitions int) float64 {
	group, offsets := s.committedGroup(s.topic(partitions))
	return s.costOfEach(500, func() { s.must(s.admin.CommitAllOffsets(s.ctx, group, offsets)) })
}

func (s *shapeSite) offsetFetchCost(partitions int) float64 {
	t := s.topic(partitions)
	group, _ := s.committedGroup(t)
	return s.costOfEach(100, func() {
		committed, err := s.admin.FetchOffsets(s.ctx, group)
		s.mustList(partitions, len(committed[t.name]), errors.Join(err, committed.Error()))
	})
}

func (s *shapeSite) connectCost(clients int) float64 {
	return s.costOfEach(clients, func() {
		client := s.newClient()
		s.must(client.Ping(s.ctx))
		client.Close()
	})
}

func (s *shapeSite) topicCost(partitions int) float64 {
	return s.costOfEach(40, func() {
		name := s.newName()
		s.create(name, int32(partitions), 1)
		s.fillPartition(name)
		_, err := s.admin.DeleteTopic(s.ctx, name)
		s.must(err)
	})
}
