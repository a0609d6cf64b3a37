package tier

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// AcceptKey is the dynamic config by which an operator gives up records. Each entry is KIND:TOPIC-ID@TIME, and covers
// the problems of that kind that a broker has found up to the time, in Unix milliseconds. So an entry that stays in the
// metadata does not cover a later problem.
const AcceptKey = "gregor.tier.accept.loss"

// A lossKind is what an entry of AcceptKey gives up.
type lossKind string

const (
	lossOfGaps  lossKind = "gap"   // offsets that are in neither tier
	lossOfEnd   lossKind = "end"   // remote records that a new leader cannot look up
	lossOfTopic lossKind = "topic" // the remote segments of a topic that is not in the metadata
)

func (k lossKind) prefix(topicID uuid.UUID) string { return fmt.Sprintf("%s:%v@", k, topicID) }

// accepts reports whether the operator has accepted a loss that was found at the given time.
func (m *Manager) accepts(kind lossKind, topicID uuid.UUID, found time.Time) bool {
	entries := slices.Clip(m.Settings().AcceptedLosses) // append must not write to the shared settings
	for entry := range m.accepted.Range {
		entries = append(entries, entry.(string))
	}
	return slices.ContainsFunc(entries, func(entry string) bool {
		text, matches := strings.CutPrefix(entry, kind.prefix(topicID))
		until, err := strconv.ParseInt(text, 10, 64)
		return matches && err == nil && found.UnixMilli() <= until
	})
}

// Accept acts like an entry of AcceptKey until this broker stops.
func (m *Manager) Accept(entry string) { m.accepted.Store(entry, true) }

// A lossReport collects the partitions that have one kind of problem. It offers to accept the loss only for the topic
// that it names.
type lossReport struct {
	names  []string
	first  *partition
	detail string    // about first
	found  time.Time // the latest in the topic of first
}

func (r *lossReport) add(p *partition, found time.Time, detail string) {
	r.names = append(r.names, localID(p.id).String())
	if r.first == nil {
		r.first = p
		r.detail = detail
	}
	// One entry must cover all partitions of the topic, so it needs the latest of their times.
	if p.id.TopicID == r.first.id.TopicID && found.After(r.found) {
		r.found = found
	}
}

// problems returns the one problem of the report, or nil. remedy ends where the command that accepts the loss follows.
func (r *lossReport) problems(code problem.Code, summary, remedy string, kind lossKind) []problem.Problem {
	if r.first == nil {
		return nil
	}
	entry := fmt.Sprint(kind.prefix(r.first.id.TopicID), r.found.UnixMilli())
	remedy = fmt.Sprintf("%s `gregor holds accept` or `gregor configs set cluster %s=%s`", remedy, AcceptKey, entry)
	p := code.New(summary+": "+r.detail, remedy)
	p.Override = problem.Override{Token: entry, Topic: r.first.id.Topic, Cost: kind.cost()}
	return []problem.Problem{p.Affecting(r.names)}
}

// cost says what an operator gives up by accepting the loss.
func (k lossKind) cost() string {
	return map[lossKind]string{
		lossOfGaps:  "the topic's logs start after their gaps, and the remote records before those are deleted",
		lossOfEnd:   "offsets of the topic may be assigned again, and its producer state is lost",
		lossOfTopic: "the topic's remote segments are deleted",
	}[k]
}
