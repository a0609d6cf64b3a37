package source

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	surveyTimeout = 5 * time.Second // for a broker's list of running brokers
	comparedMax   = 3               // brokers whose complete metadata is compared
)

// A Placement is the metadata of all topics, with the replicas of each partition.
type Placement struct {
	*Metadata
	Replicas map[topic.Partition][]int32

	// Confirmed is false if there are several brokers and only one has responded. That broker may be cut off from its cluster,
	// and then still acts as the leader of partitions that have a new one.
	Confirmed bool
}

// Placement compares the metadata of several brokers, and returns the newest. Later requests for metadata, or to AnyBroker, prefer
// the broker that had it.
func (c *Cluster) Placement(ctx context.Context) (*Placement, error) {
	first, _, err := c.discover(ctx, []string{})
	if err != nil {
		return nil, err
	}
	addresses := slices.Compact(slices.Sorted(maps.Values(brokersOf(first))))
	var newest *kmsg.MetadataResponse
	var responder string
	compared := 0
	for _, address := range c.survey(ctx, addresses) {
		resp, err := c.requestMetadata(ctx, address, nil)
		if err != nil {
			continue
		}
		if newest == nil || c.Precedes(metadataOf(newest, nil), metadataOf(resp, nil)) {
			newest, responder = resp, address
		}
		compared++
		if compared == comparedMax {
			break
		}
	}
	if newest != nil {
		c.remember(newest, responder, nil, time.Now())
		c.suspectAllBut(responder)
	} else if newest, _, err = c.discover(ctx, nil); err != nil { // only a bootstrap address may be reachable
		return nil, err
	}
	return &Placement{Metadata: metadataOf(newest, nil), Replicas: replicasOf(newest), Confirmed: len(addresses) == 1 || compared > 1}, nil
}

// survey returns the addresses that respond. Those that the most brokers list as running come first, so a broker that has been fenced
// without knowing it comes last.
func (c *Cluster) survey(ctx context.Context, addresses []string) (responding []string) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	responses := make([]*kmsg.MetadataResponse, len(addresses))
	var running sync.WaitGroup
	for i, address := range addresses {
		running.Go(func() { responses[i], _ = c.requestMetadata(ctx, address, []string{}) })
	}
	running.Wait()
	listings := map[string]int{}
	for i, resp := range responses {
		if resp == nil {
			continue
		}
		responding = append(responding, addresses[i])
		for _, listed := range brokersOf(resp) {
			listings[listed]++
		}
	}
	slices.SortStableFunc(responding, func(a, b string) int { return cmp.Compare(listings[b], listings[a]) })
	return responding
}

// suspectAllBut lets Metadata try each other address last, until a request to that address succeeds.
func (c *Cluster) suspectAllBut(trusted string) {
	for _, address := range c.candidates() {
		e, err := c.endpoint(address)
		if err == nil {
			e.suspect.Store(address != trusted)
		}
	}
}

// Precedes reports whether a is older than b, because one of its partitions has a lower leader epoch.
func (c *Cluster) Precedes(a, b *Metadata) bool {
	if c.view.Load().staleEpochs {
		return false
	}
	for name, t := range a.Topics {
		other := b.Topics[name]
		if other == nil || t.ID.IsZero() || t.ID != other.ID { // the epochs of a recreated topic start again
			continue
		}
		for i := range min(len(t.Partitions), len(other.Partitions)) {
			if t.Partitions[i].Epoch >= 0 && t.Partitions[i].Epoch < other.Partitions[i].Epoch {
				return true
			}
		}
	}
	return false
}

func replicasOf(resp *kmsg.MetadataResponse) map[topic.Partition][]int32 {
	replicas := map[topic.Partition][]int32{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			replicas[topic.Partition{Topic: text(t.Topic), Partition: p.Partition}] = p.Replicas
		}
	}
	return replicas
}
