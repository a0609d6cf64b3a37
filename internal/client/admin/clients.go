package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/probetopic"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var errNoClientList = errors.New("it runs Apache Kafka or an earlier release of gregor")

// Clients has the clients that the brokers have seen, with the highest rate first.
type Clients struct {
	Since    time.Time    `json:"since"` // all brokers that have responded have watched since then
	Clients  []ClientInfo `json:"clients"`
	Warnings []string     `json:"warnings"` // why the list may be incomplete
}

// A ClientInfo is the activity of a client on all brokers.
type ClientInfo struct {
	extension.Client
	WriteRate float64 `json:"writeBytesPerSecond"`
	ReadRate  float64 `json:"readBytesPerSecond"`
}

// User returns the principal without the usual type.
func (c *ClientInfo) User() string { return strings.TrimPrefix(c.Principal, "User:") }

// Library returns the name and version that the client has reported, or "".
func (c *ClientInfo) Library() string { return strings.TrimSpace(c.Software + " " + c.SoftwareVersion) }

// askBrokers sends a call to each broker, and returns the responses and a sentence for each broker that gave none. It
// fails if no broker responds.
func (c *Client) askBrokers[A any](ctx context.Context, call taggedRequest) (responses map[int32]A, failures []string, _ error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer release()
	s, err := c.loadMetadata(ctx)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	ids, results, errs := c.askEach[A](ctx, s, call)
	responses = map[int32]A{}
	for i, id := range ids {
		if errs[i] == nil {
			responses[id] = results[i]
			continue
		}
		errs[i] = fmt.Errorf("broker %d: %w", id, errs[i])
		failures = append(failures, ErrorText(errs[i]))
	}
	if len(responses) == 0 {
		return nil, nil, cmp.Or(cmp.Or(errs...), errNoResult)
	}
	return responses, failures, nil
}

// askEach sends a call to all online brokers at once. It returns a result and an error for each registered one.
func (c *Client) askEach[A any](ctx context.Context, s *clusterState, call taggedRequest) (ids []int32, results []A, errs []error) {
	ids = slices.Sorted(maps.Keys(s.nodes()))
	results = make([]A, len(ids))
	errs = make([]error, len(ids))
	var requests sync.WaitGroup
	for i, id := range ids {
		errs[i] = errors.New("it is offline or fenced")
		if _, online := s.brokers[id]; online {
			requests.Go(func() { errs[i] = call.send(ctx, c.promptBroker(id), &results[i]) })
		}
	}
	requests.Wait()
	return ids, results, errs
}

// ListClients returns the clients of a user that have used a topic. Either may be empty. It needs the permission Describe
// on the cluster, and leaves out the topics without that permission.
func (c *Client) ListClients(ctx context.Context, user, topic string) (*Clients, error) {
	filter := extension.ClientFilter{Topic: topic}
	if user != "" {
		filter.Principal = string(principalOf(user))
	}
	call := taggedRequest{tag: extension.ClientsTag, body: filter, subject: "clients", unsupported: errNoClientList}
	lists, failures, err := c.askBrokers[extension.ClientList](ctx, call)
	if err != nil {
		return nil, err
	}
	all := &Clients{Clients: []ClientInfo{}, Warnings: []string{}}
	for _, failure := range failures {
		all.Warnings = append(all.Warnings, "the list lacks the clients of "+failure)
	}
	positions := map[extension.ClientIdentity]int{}
	denied := false
	for _, id := range slices.Sorted(maps.Keys(lists)) {
		list := lists[id]
		denied = denied || list.Denied
		all.Since = later(all.Since, list.Since)
		if list.Forgotten > 0 {
			all.Warnings = append(all.Warnings, fmt.Sprintf("broker %d has forgotten %d clients for lack of memory", id, list.Forgotten))
		}
		for _, seen := range list.Clients {
			i, known := positions[seen.ClientIdentity]
			if !known {
				i = len(all.Clients)
				positions[seen.ClientIdentity] = i
				all.Clients = append(all.Clients, ClientInfo{ClientIdentity: seen.ClientIdentity})
			}
			all.Clients[i].add(seen)
		}
	}
	if denied {
		all.Warnings = append(all.Warnings, "topics that you may not describe are left out")
	}
	all.Sort(ByRate)
	return all, nil
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// add adds what one broker has seen of the client.
func (c *ClientInfo) add(seen extension.Client) {
	c.Connections += seen.Connections
	c.LastSeen = later(c.LastSeen, seen.LastSeen)
	c.Writes, c.WriteRate = mergeUses(c.Writes, seen.Writes)
	c.Reads, c.ReadRate = mergeUses(c.Reads, seen.Reads)
}

// mergeUses returns one entry for each topic, sorted by name, and the sum of their rates. It leaves out those of probes.
func mergeUses(a, b []extension.TopicUse) (merged []extension.TopicUse, rate float64) {
	all := slices.DeleteFunc(slices.Concat(a, b), func(u extension.TopicUse) bool { return probetopic.Named(u.Topic) })
	slices.SortFunc(all, func(a, b extension.TopicUse) int { return strings.Compare(a.Topic, b.Topic) })
	merged = []extension.TopicUse{}
	for _, u := range all {
		rate += u.BytesPerSecond
		if last := len(merged) - 1; last >= 0 && merged[last].Topic == u.Topic {
			merged[last].BytesPerSecond += u.BytesPerSecond
			merged[last].LastUsed = later(merged[last].LastUsed, u.LastUsed)
		} else {
			merged = append(merged, u)
		}
	}
	return merged, rate
}

// FirstTopics returns up to n topics to show for a client, and the number of the others. An internal topic of Kafka Streams,
// whose name is long, is shown only if there is no other.
func FirstTopics(uses []extension.TopicUse, n int) (names []string, more int) {
	for _, u := range uses {
		if len(names) < n && !topic.OfStreams(u.Topic) {
			names = append(names, u.Topic)
		}
	}
	if len(names) == 0 && len(uses) > 0 {
		names = append(names, uses[0].Topic)
	}
	return names, len(uses) - len(names)
}

// A ClientOrder is a way to sort clients.
type ClientOrder string

// The orders.
const (
	ByRate ClientOrder = "rate"
	BySeen ClientOrder = "seen"
	ByUser ClientOrder = "user"
)

// Sort sorts the clients.
func (l *Clients) Sort(order ClientOrder) {
	slices.SortFunc(l.Clients, func(a, b ClientInfo) int {
		byRate := cmp.Compare(b.WriteRate+b.ReadRate, a.WriteRate+a.ReadRate)
		bySeen := b.LastSeen.Compare(a.LastSeen)
		byUser := cmp.Or(strings.Compare(a.Principal, b.Principal), strings.Compare(a.ClientID, b.ClientID),
			strings.Compare(a.Address, b.Address))
		switch order {
		case ByUser:
			return cmp.Or(byUser, bySeen)
		case BySeen:
			return cmp.Or(bySeen, byUser)
		}
		return cmp.Or(byRate, bySeen, byUser)
	})
}

// A Disconnection is the result of DisconnectUser.
type Disconnection struct {
	User        string `json:"user"`
	Connections int    `json:"connections"`
}

// DisconnectUser closes a user's connections to the brokers, except those of nodes and of this call. If some brokers do
// not respond, it returns both a result and an error.
func (c *Client) DisconnectUser(ctx context.Context, user string) (*Disconnection, error) {
	call := taggedRequest{tag: extension.DisconnectTag, body: principalOf(user), subject: "a user", unsupported: errNoClientList}
	counts, failures, err := c.askBrokers[int](ctx, call)
	if err != nil {
		return nil, err
	}
	d := &Disconnection{User: user}
	for _, n := range counts {
		d.Connections += n
	}
	if len(failures) > 0 {
		err = errors.New("the user may still be connected to " + strings.Join(failures, "; "))
	}
	return d, err
}
