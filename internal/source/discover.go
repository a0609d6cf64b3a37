package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// hedgeDelay is how long a broker has to respond to Metadata before the next one is tried concurrently.
	hedgeDelay = 2 * time.Second
	// PreferenceMax is how long Metadata goes to the same broker. One broker gives a consistent history, but it would give stale
	// metadata for ever if it had lost its controller. A deposed leader can thus report a lag of zero for this long plus one poll.
	PreferenceMax = 10 * time.Second
	// reliableEpochsVersion is the version of Metadata in Kafka 2.4.
	reliableEpochsVersion = 9
)

// An attempt is the result of a Metadata request to one address.
type attempt struct {
	index int
	resp  *kmsg.MetadataResponse
	err   error
}

// discover sends Metadata to one address after another, and returns the first usable response and its address. It records the
// brokers of that response.
func (c *Cluster) discover(ctx context.Context, names []string) (*kmsg.MetadataResponse, string, error) {
	began, addresses := time.Now(), c.candidates()
	if len(addresses) == 0 {
		return nil, "", errors.New("the source has no address")
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	results := make(chan attempt, len(addresses))
	hedge := time.NewTimer(hedgeDelay)
	defer hedge.Stop()
	var firstErr error
	for started, failed := 0, 0; failed < len(addresses); {
		if i := started; i < len(addresses) {
			started++
			hedge.Reset(hedgeDelay)
			running.Go(func() {
				resp, err := c.requestMetadata(ctx, addresses[i], names)
				results <- attempt{i, resp, err}
			})
		}
		select {
		case <-hedge.C:
		case a := <-results:
			if a.err == nil {
				c.remember(a.resp, addresses[a.index], addresses[:a.index], began)
				return a.resp, addresses[a.index], nil
			}
			failed++
			firstErr = cmp.Or(firstErr, a.err)
		}
	}
	return nil, "", firstErr
}

func (c *Cluster) requestMetadata(ctx context.Context, address string, names []string) (*kmsg.MetadataResponse, error) {
	received, err := c.send(ctx, address, newMetadataRequest(names), metadataVersion)
	if err != nil {
		return nil, err
	}
	resp, known := received.(*kmsg.MetadataResponse), c.view.Load().clusterID
	switch {
	case len(resp.Brokers) == 0:
		return nil, fmt.Errorf("the broker at %.300q knows no running broker", address)
	case known != "" && text(resp.ClusterID) != known && !slices.Contains(c.o.Bootstrap, address):
		// A broker's former address can belong to any cluster. Only the bootstrap servers define the source.
		return nil, fmt.Errorf("the broker at %.300q belongs to another cluster", address)
	}
	return resp, nil
}

// candidates returns the addresses for a Metadata request, in the order in which to try them.
func (c *Cluster) candidates() []string {
	all := slices.Concat(c.o.Bootstrap, slices.Collect(maps.Values(c.view.Load().brokers)))
	slices.Sort(all)
	all = slices.Compact(all)
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(all, c.mu.preferred); i >= 0 {
		if time.Since(c.mu.preferredSince) > PreferenceMax {
			i++
		}
		all = slices.Concat(all[i:], all[:i])
	}
	var healthy, suspect []string
	for _, address := range all {
		if e := c.mu.endpoints[address]; e != nil && e.suspect.Load() {
			suspect = append(suspect, address)
		} else {
			healthy = append(healthy, address)
		}
	}
	return append(healthy, suspect...)
}

// remember records a response from responder, which was faster than the addresses in overtaken. It closes the connections to
// addresses that no broker has any more. A request that began before the last change of the preferred broker does not undo it.
func (c *Cluster) remember(resp *kmsg.MetadataResponse, responder string, overtaken []string, began time.Time) {
	v := &view{clusterID: text(resp.ClusterID), brokers: brokersOf(resp), staleEpochs: resp.Version < reliableEpochsVersion}
	current := map[string]bool{responder: true}
	for _, address := range slices.AppendSeq(slices.Clone(c.o.Bootstrap), maps.Values(v.brokers)) {
		current[address] = true
	}
	var obsolete []*endpoint
	c.mu.Lock()
	c.view.Store(v)
	if c.mu.preferred != responder && !began.Before(c.mu.preferredSince) {
		c.mu.preferred, c.mu.preferredSince = responder, time.Now()
	}
	for address, e := range c.mu.endpoints {
		switch {
		case !current[address]:
			obsolete = append(obsolete, e)
			delete(c.mu.endpoints, address)
		case slices.Contains(overtaken, address):
			e.suspect.Store(true)
		}
	}
	c.mu.Unlock()
	for _, e := range obsolete {
		e.pool.Close()
	}
}

func brokersOf(resp *kmsg.MetadataResponse) map[int32]string {
	brokers := map[int32]string{}
	for _, b := range resp.Brokers {
		if b.NodeID >= 0 {
			brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
	}
	return brokers
}

// text returns "" for a null string.
func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
