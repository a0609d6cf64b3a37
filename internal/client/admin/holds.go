package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var errNoHolds = errors.New("it runs Apache Kafka or an earlier release of gregor; see gregor cluster health")

func holdsCall(r hold.Request) taggedRequest {
	return taggedRequest{tag: extension.HoldsTag, body: r, subject: "holds", unsupported: errNoHolds}
}

func (c *Client) callHolds(ctx context.Context, broker int32, r hold.Request) (response hold.Response, _ error) {
	err := holdsCall(r).send(ctx, c.promptBroker(broker), &response)
	return response, err
}

// ListHolds returns the open losses of the cluster. The error names the brokers that could not be asked, and the list then has the holds
// of the others.
func (c *Client) ListHolds(ctx context.Context) ([]hold.Hold, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	s, err := c.loadMetadata(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	list, err := c.holdsOf(ctx, s)
	c.surveyController(ctx, s)
	if list = append(list, s.announcedHolds()...); len(list) == 0 && err != nil {
		return nil, err // an empty list would claim that there is nothing
	}
	return list, err
}

// holdsOf asks all brokers, and merges the holds that several report. The result is in the order in which holds are accepted.
func (c *Client) holdsOf(ctx context.Context, s *clusterState) ([]hold.Hold, error) {
	ids, responses, errs := c.askEach[hold.Response](ctx, s, holdsCall(hold.Request{}))
	for i, err := range errs {
		if err != nil {
			errs[i] = fmt.Errorf("the holds of broker %d are unknown: %w", ids[i], err)
		}
	}
	list, positions := []hold.Hold{}, map[string]int{}
	for _, r := range responses {
		for _, h := range r.Holds {
			if i, known := positions[h.ID]; known {
				list[i].Nodes = append(list[i].Nodes, h.Nodes...)
			} else {
				positions[h.ID], list = len(list), append(list, h)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b hold.Hold) int {
		return cmp.Or(cmp.Compare(turnOf(a), turnOf(b)), cmp.Compare(a.Scope(), b.Scope()))
	})
	return list, errors.Join(errs...)
}

// announcedHolds returns the losses of stopped nodes and dedicated controllers, which no client can ask.
func (s *clusterState) announcedHolds() (list []hold.Hold) {
	announced, _ := s.announced() // a health check reports the error
	for _, reported := range announced {
		if p := reported.Problem(); p.Code == problem.VotersLostMetadata || p.Code == problem.RecordsSetAside {
			h := hold.New(p.Code, p.Cause, reported.Node)
			h.Nodes, h.Remedy = []int32{reported.Node}, cmp.Or(p.Remedy, "see the cause")
			list = append(list, h)
		}
	}
	return list
}

// turns orders the holds that keep later ones from being accepted.
var turns = []problem.Code{problem.DiskLost, problem.RetentionWentBack, problem.TierFrozen, problem.SchemasLost}

func turnOf(h hold.Hold) int {
	if i := slices.Index(turns, h.Code); i >= 0 {
		return i
	}
	return len(turns)
}

// SelectHolds returns the holds with the given IDs. Each must exist, and must be one that can be accepted.
func SelectHolds(list []hold.Hold, ids []string) ([]hold.Hold, error) {
	for _, id := range ids {
		switch i := slices.IndexFunc(list, func(h hold.Hold) bool { return h.ID == id }); {
		case i < 0:
			return nil, fmt.Errorf("there is no hold %q; it may have ended or changed, so see gregor holds list", id)
		case list[i].Remedy != "":
			return nil, fmt.Errorf("hold %s cannot be accepted: %s", id, list[i].Remedy)
		}
	}
	return slices.DeleteFunc(slices.Clone(list), func(h hold.Hold) bool { return !slices.Contains(ids, h.ID) }), nil
}

// holdEndsWithin is how long a broker may take to act on an acceptance. The tier does that in its next round.
const holdEndsWithin = 2 * time.Minute

// AcceptHolds accepts holds from ListHolds, and returns those that have ended. The error names each of the others.
func (c *Client) AcceptHolds(ctx context.Context, list []hold.Hold) (accepted []hold.Hold, err error) {
	patient := *c // giving up a range rewrites its segment
	if patient.kafka, err = c.newKafkaClient(ctx, kgo.RequestTimeoutOverhead(15*time.Minute)); err != nil {
		return nil, err
	}
	defer patient.Close()
	accepted = []hold.Hold{}
	for turn := range len(turns) + 1 {
		due := slices.DeleteFunc(slices.Clone(list), func(h hold.Hold) bool { return turnOf(h) != turn })
		failed := patient.sendAcceptances(ctx, due)
		c.awaitEnded(ctx, due, failed)
		for _, h := range due {
			if failed[h.ID] == nil {
				accepted = append(accepted, h)
			} else {
				err = errors.Join(err, fmt.Errorf("hold %s of %s is still open: %w", h.ID, h.Scope(), failed[h.ID]))
			}
		}
	}
	return accepted, err
}

// sendAcceptances asks one broker after the other, and returns the errors by ID.
func (c *Client) sendAcceptances(ctx context.Context, list []hold.Hold) map[string]error {
	failed, byBroker := map[string]error{}, map[int32][]string{}
	for _, h := range list {
		if h.Remedy != "" {
			failed[h.ID] = errors.New(h.Remedy)
			continue
		}
		for _, id := range h.Nodes {
			byBroker[id] = append(byBroker[id], h.ID)
			if h.Code == problem.TierFrozen { // concurrent claims would displace each other
				break
			}
		}
	}
	for _, broker := range slices.Sorted(maps.Keys(byBroker)) {
		response, err := c.callHolds(ctx, broker, hold.Request{Accept: byBroker[broker]})
		for _, id := range byBroker[broker] {
			if reason := response.Failed[id]; err != nil || reason != "" {
				failed[id] = fmt.Errorf("broker %d: %w", broker, cmp.Or(err, errors.New(reason)))
			}
		}
	}
	diskless := map[topic.Partition]string{}
	for _, h := range list {
		if h.Code == problem.DiskLost && h.Partition != nil && failed[h.ID] == nil {
			diskless[topic.Partition{Topic: h.Topic, Partition: *h.Partition}] = h.ID
		}
	}
	if len(diskless) > 0 {
		results, err := c.elect(ctx, nil, true, slices.Collect(maps.Keys(diskless)))
		for p, id := range diskless {
			failed[id] = cmp.Or(results[p], err)
		}
	}
	return failed
}

// awaitEnded waits until the brokers no longer list the holds that have not failed. It adds those that remain to failed.
func (c *Client) awaitEnded(ctx context.Context, list []hold.Hold, failed map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, holdEndsWithin)
	defer cancel()
	waiting := map[int32][]string{}
	for _, h := range list {
		for _, broker := range h.Nodes {
			if failed[h.ID] == nil {
				waiting[broker] = append(waiting[broker], h.ID)
			}
		}
	}
	for broker, ids := range waiting {
		_ = backoff.Retry(ctx, backoff.Exponential(20*time.Millisecond, time.Second), func() bool { // ids has what remains
			response, err := c.callHolds(ctx, broker, hold.Request{})
			open := map[string]bool{}
			for _, h := range response.Holds {
				open[h.ID] = true
			}
			ids = slices.DeleteFunc(ids, func(id string) bool { return err == nil && !open[id] })
			return len(ids) == 0
		})
		for _, id := range ids {
			failed[id] = fmt.Errorf("it was accepted, but broker %d has not confirmed its end; see that broker's log", broker)
		}
	}
}
