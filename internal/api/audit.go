package api

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// A trace is the column of the tables of APIs and calls that says how a request gets into the history of changes. It has
// no default, so that a new request cannot be left out by accident. TestEveryChangeLeavesTrace sends each kind of change.
type trace int8

const (
	// noChange is a query, or the ordinary work of producers, consumers and nodes.
	noChange trace = iota + 1
	// byController changes the metadata. The controller derives the entry from the records.
	byController
	// byHandler changes something else. The handler calls Server.audit, or a component that has the recorder.
	byHandler
)

func authorOf(r *Request) audit.Author {
	return audit.Author{Principal: r.Caller.Principal, Address: r.Caller.Addr, ClientID: r.ClientID}
}

// audit records changes outside the metadata. The node that has made them calls it, and not one that has forwarded the
// request, so that each is recorded once.
func (s *Server) audit(ctx context.Context, r *Request, changes ...audit.Change) {
	if len(changes) > 0 {
		s.RecordChanges(ctx, authorOf(r), changes...)
	}
}

// pollGap is the longest time between two requests of a command that polls.
const pollGap = 30 * time.Second

// A polledCommand is the last request that its client repeats until the work is done.
type polledCommand struct {
	by      audit.Author
	changes []audit.Change
	at      time.Time
}

// auditPolled is like audit, but records only the first in a series of equal requests.
func (s *Server) auditPolled(ctx context.Context, r *Request, changes ...audit.Change) {
	if len(changes) == 0 {
		return
	}
	next := &polledCommand{authorOf(r), changes, time.Now()}
	last := s.lastPolled.Swap(next)
	isRecent := last != nil && next.at.Sub(last.at) < pollGap
	isRepetition := isRecent && last.by == next.by && slices.Equal(last.changes, changes)
	if !isRepetition {
		s.audit(ctx, r, changes...)
	}
}

// appendOutcome appends a change to a list unless err shows that it was not made. A coordinator completes a write
// after its request was canceled, and a client must not escape the history by disconnecting.
func appendOutcome(ctx context.Context, list []audit.Change, c audit.Change, err error) []audit.Change {
	c.Unconfirmed = err != nil
	if err != nil && ctx.Err() == nil {
		return list
	}
	return append(list, c)
}

// historyCopies is the memory for decoding the history and encoding it again, relative to its size.
const historyCopies = 4

// serveHistory answers extension.HistoryTag.
func (s *Server) serveHistory(ctx context.Context, r *Request, f audit.Filter) (audit.History, error) {
	isCurrent := s.awaitOwnChange(ctx)
	img := s.Metadata()
	if err := r.Reserve(historyCopies * img.ChangesBytes()); err != nil {
		return audit.History{}, err
	}
	h := audit.Select(img.Changes(), f, func(c *audit.Change) bool { return s.maySee(r, c) })
	h.Stale = !isCurrent
	return h, nil
}

// maySee reports whether the caller may look at what a change concerns. DescribeConfigs on the cluster, which shows
// the brokers' configs, the quotas and the names of all resources, covers the other changes.
func (s *Server) maySee(r *Request, c *audit.Change) bool {
	if c.Schema != "" {
		return s.mayReadSubject(r, c.Schema)
	}
	if c.Topic == "" && c.Group == "" {
		return s.authorizeSilently(r, acl.DescribeConfigs, acl.Cluster, acl.ClusterName)
	}
	op := acl.Describe
	if c.Action == audit.ConfigChanged {
		op = acl.DescribeConfigs
	}
	seesTopic := c.Topic == "" || s.authorizeSilently(r, op, acl.Topic, c.Topic)
	seesGroup := c.Group == "" || s.authorizeSilently(r, op, acl.Group, c.Group)
	return seesTopic && seesGroup
}
