package recoverer

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

const (
	noticeInterval = 2 * time.Second // also the timeout of the request
	noticeLifetime = 10 * time.Second
	noticesMax     = 1024    // nodes
	noticeSizeMax  = 8 << 10 // bytes of a request
)

// A notice tells a controller about the problems of a node that gregor cluster health cannot query.
type notice struct {
	ClusterID string   `json:"clusterId"`
	From      Peer     `json:"from"`
	Problems  []string `json:"problems"`

	// Details has the same problems in the same order. It is missing in a notice that would be too long with it.
	Details []problem.Problem `json:"details,omitempty"`

	received time.Time
}

// noticeTable holds the latest notice of each node. Its mutex is never held during another call.
type noticeTable struct {
	mu     sync.Mutex
	byNode map[int32]notice
}

func (t *noticeTable) add(n notice) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expireLocked()
	_, known := t.byNode[n.From.ID]
	if known || len(t.byNode) < noticesMax {
		n.received = time.Now()
		t.byNode[n.From.ID] = n
	}
}

// list returns the current notices, sorted by node ID.
func (t *noticeTable) list() (list []notice) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expireLocked()
	for _, id := range slices.Sorted(maps.Keys(t.byNode)) {
		list = append(list, t.byNode[id])
	}
	return list
}

func (t *noticeTable) expireLocked() {
	maps.DeleteFunc(t.byNode, func(_ int32, n notice) bool { return time.Since(n.received) > noticeLifetime })
}

// receive stores a notice of the given size. Clients must not send one, because a survey connects to its address.
func (a *Agent) receive(n notice, size int, maybeClient bool) (nodeResponse, error) {
	switch {
	case maybeClient:
		return nodeResponse{}, errors.New("only a controller listener accepts a node's problems")
	case size > noticeSizeMax:
		return nodeResponse{}, errors.New("the description of the node's problems is too long")
	case n.ClusterID != a.host.Log().ClusterID:
		return nodeResponse{}, errors.New("the node belongs to another cluster")
	}
	a.notices.add(n)
	return nodeResponse{Controllers: a.host.Controllers()}, nil
}

// NodeProblems returns what nodes have recently announced to this controller.
func (a *Agent) NodeProblems() (list []extension.NodeProblem) {
	for _, n := range a.notices.list() {
		for i, text := range n.Problems {
			p := extension.NodeProblem{Node: n.From.ID, Address: n.From.Address, Text: text}
			if i < len(n.Details) {
				p.Detail = &n.Details[i]
			}
			list = append(list, p)
		}
	}
	return list
}

// RollbackReported reports whether a node has recently told this controller that it has metadata which the quorum has
// lost.
func (a *Agent) RollbackReported() bool {
	return slices.ContainsFunc(a.NodeProblems(), func(p extension.NodeProblem) bool {
		return p.Problem().Code == problem.VotersLostMetadata
	})
}

// Announce keeps sending this node's problems, while it has any, until ctx ends. One empty notice ends them. They go to
// all controllers, so that a new leader already has them: those at the given addresses, and those that this node or a
// responding controller knows.
func (a *Agent) Announce(ctx context.Context, self Peer, controllers []string, problems func() []problem.Problem) {
	var learned []string
	announced := false
	for ctx.Err() == nil {
		n := notice{ClusterID: a.host.Log().ClusterID, From: self, Details: problems()}
		n.Problems = problem.Lines(n.Details)
		// The details repeat the texts, and a controller rejects a notice above noticeSizeMax.
		if len(strings.Join(n.Problems, "")) > noticeSizeMax/3 {
			n.Details = nil
		}
		if len(n.Problems) > 0 || announced {
			learned = a.sendNotice(ctx, &n, slices.Concat(controllers, a.host.Controllers(), learned))
		}
		announced = len(n.Problems) > 0
		periodic.Wait(ctx, noticeInterval)
	}
}

// sendNotice returns the controller addresses in the responses.
func (a *Agent) sendNotice(ctx context.Context, n *notice, addresses []string) []string {
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	learned := make([][]string, len(addresses))
	var requests sync.WaitGroup
	for i, address := range addresses {
		requests.Go(func() {
			controller := &Peer{Address: address, Controller: true}
			resp, _ := a.request(ctx, controller, noticeInterval, nodeRequest{Notice: n}) // Announce repeats it
			learned[i] = resp.Controllers
		})
	}
	requests.Wait()
	return slices.Concat(learned...)
}
