package problems

import (
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// secondsFactor is how many times smaller a timestamp in seconds is than one in milliseconds.
const secondsFactor = 1000

// OldTimestamps reports the records that only their recent arrival keeps from retention.ms. It considers the partitions
// that this broker leads, because followers adopt the leader's log start offset.
func (l *Leaderships) OldTimestamps(now time.Time) []problem.Problem {
	var names []string
	var first struct { // the records that are deleted first
		commitlog.LateSegment
		id    topic.Partition
		until time.Time
	}
	var inSeconds string // a topic whose timestamps look like seconds
	l.Replicas.Partitions(func(p *replica.Partition) {
		log := l.Logs.Log(p.ID())
		if log == nil || !p.State().Leading {
			return
		}
		s, until, found := log.OldestLate(now)
		if !found {
			return
		}
		if names == nil || until.Before(first.until) {
			first.LateSegment, first.id, first.until = s, p.ID(), until
		}
		if looksLikeSeconds(s.Age) {
			inSeconds = max(inSeconds, p.ID().Topic)
		}
		names = append(names, p.ID().String())
	})
	if names == nil {
		return nil
	}
	slices.Sort(names)
	cause := fmt.Sprintf("records have timestamps older than retention.ms, and are kept only because they have arrived recently; "+
		"the first are offsets %d-%d of %v, with timestamps up to %s, which are kept until %s",
		first.Base, first.End-1, first.id, utc(time.UnixMilli(first.Largest)), utc(first.until))
	remedy := "to keep them, raise retention.ms of their topics before then"
	if inSeconds != "" {
		remedy += "; the producer of topic " + inSeconds + " seems to give timestamps in seconds, but must give milliseconds"
	}
	return []problem.Problem{problem.OldTimestamps.New(cause, remedy).Affecting(names)}
}

// looksLikeSeconds reports whether a timestamp would be a plausible time if its unit were seconds.
func looksLikeSeconds(a commitlog.Age) bool {
	arrivedSec := a.Arrived / secondsFactor
	return arrivedSec/2 < a.Largest && a.Largest < 2*arrivedSec
}

func utc(t time.Time) string { return t.UTC().Format(time.RFC3339) }
