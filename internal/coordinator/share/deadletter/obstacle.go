package deadletter

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file tells operators why dead letters are not written, and what to do.

// problemsMax limits the groups that health names.
const problemsMax = 20

// An obstacle is an error that has its own remedy.
type obstacle struct {
	error
	remedy string
}

func (o *obstacle) Unwrap() error { return o.error }

func missing(name string, err error) error {
	return &obstacle{err, fmt.Sprintf("run gregor topics create %.250s --config %s=true", name, topicKey)}
}

func misnamed(group string, err error) error {
	return &obstacle{err, fmt.Sprintf("run gregor configs set group:%.250s errors.deadletterqueue.topic.name=TOPIC", group)}
}

func tooLarge(name string, letter oversized) error {
	return &obstacle{
		fmt.Errorf("the dead letter of offset %d is too large for topic %s", letter.offset, name),
		fmt.Sprintf("run gregor configs set topic:%s max.message.bytes=%d", name, letter.size),
	}
}

func invalid(name string, offset int64, err error) error {
	return &obstacle{
		fmt.Errorf("the dead letter of offset %d is invalid for topic %s: %w", offset, name, err),
		"turn off compaction and schema validation on that topic, or give the group another dead letter topic",
	}
}

func remedyFor(err error) string {
	if o, ok := errors.AsType[*obstacle](err); ok {
		return o.remedy
	}
	if errors.Is(err, ErrUnavailable) {
		return "restore that partition's leader and in-sync replicas, or lower its min.insync.replicas"
	}
	return "make that topic writable for the brokers, or give the group another dead letter topic"
}

// A blockage is the state of a job whose last pass has left letters.
type blockage struct {
	group   string
	source  topic.Partition
	letters int64
	err     error
}

// A blockedTable has at most one entry for each share partition that this broker has loaded.
type blockedTable struct {
	mu    sync.Mutex
	byJob map[*job]blockage
}

func (t *blockedTable) set(j *job, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byJob == nil {
		t.byJob = map[*job]blockage{}
	}
	t.byJob[j] = blockage{j.group, j.source, j.pending, err}
}

func (t *blockedTable) remove(j *job) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byJob, j)
}

// report records the result of a pass for health and in the log. A short outage, such as an election, is not reported.
func (w *Writer) report(j *job, err error) {
	if err == nil {
		j.failingSince = time.Time{}
		w.blocked.remove(j)
		return
	}
	if j.failingSince.IsZero() {
		j.failingSince = time.Now()
	}
	if errors.Is(err, ErrUnavailable) && time.Since(j.failingSince) < warnAfter {
		return
	}
	w.blocked.set(j, err)
	if j.stats.waitingLog.allow() {
		w.o.Logger.Warn("dead letters have not been written yet; retrying, and the share group may stall until they are",
			"group", j.group, "partition", j.source, "records", j.pending, "err", err, "remedy", remedyFor(err))
	}
}

// Problems returns one problem for each group whose dead letters are blocked. It does not wait.
func (w *Writer) Problems() (list []problem.Problem) {
	byGroup := map[string][]blockage{}
	w.blocked.mu.Lock()
	for _, b := range w.blocked.byJob {
		byGroup[b.group] = append(byGroup[b.group], b)
	}
	w.blocked.mu.Unlock()
	groups := slices.Sorted(maps.Keys(byGroup))
	for _, group := range groups[:min(len(groups), problemsMax)] {
		list = append(list, problemOf(byGroup[group]))
	}
	return list
}

// problemOf describes the blockages of one group by the first of them.
func problemOf(list []blockage) problem.Problem {
	slices.SortFunc(list, func(a, b blockage) int {
		return cmp.Or(strings.Compare(a.source.Topic, b.source.Topic), cmp.Compare(a.source.Partition, b.source.Partition))
	})
	var letters int64
	var names []string
	for _, b := range list {
		letters, names = letters+b.letters, append(names, b.source.String())
	}
	first := list[0]
	cause := fmt.Sprintf("share group %.250q has %s waiting; in %v, %s", first.group, human.Count(letters, "dead letter"), first.source, human.ErrorLine(first.err))
	return problem.DeadLettersBlocked.New(cause, remedyFor(first.err)).Affecting(names)
}
