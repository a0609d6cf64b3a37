package registry

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Service implements host.Registry.
type Service struct {
	node host.Node
	memory

	ctx     context.Context // of the background tasks
	stop    context.CancelFunc
	start   sync.Once
	started atomic.Bool
	tasks   sync.WaitGroup

	view    atomic.Pointer[view] // only the follower replaces it
	writing chan struct{}        // holds a token during a write

	others    atomic.Pointer[problem.Problem] // why the leader does not write, if another registry is running
	unwritten atomic.Pointer[failure]         // of the leader's upkeep
	statuses  [600]atomic.Int64               // by HTTP status
	rejected  atomic.Int64
}

// A view is what the follower has published. Its fields never change, but its states advance.
type view struct {
	topicID  uuid.UUID
	replaced int64        // see host.Topic
	state    *store.State // the replay of the topic
	loaded   bool         // state has reached an end of the topic

	// served answers reads, and is nil until the first load. It is an earlier state while the topic is being loaded again, and after
	// the topic has lost schemas that this broker still knows.
	served *store.State

	loss    string        // why state may lack schemas, or ""
	failure *failure      // of the last round, or nil
	next    chan struct{} // closed when another view is published
}

// A failure is an error that has occurred in each attempt since some time.
type failure struct {
	err   error
	since time.Time
}

// followedBy returns the failure after another attempt.
func (f *failure) followedBy(err error) *failure {
	switch {
	case err == nil:
		return nil
	case f == nil:
		return &failure{err, time.Now()}
	}
	return &failure{err, f.since}
}

// lasts reports whether a failure is older than an election would explain.
func (f *failure) lasts() bool { return f != nil && time.Since(f.since) > 15*time.Second }

// New implements host.Maker.
func New(node host.Node) host.Registry {
	s := &Service{node: node, memory: newMemory(node.Memory), writing: make(chan struct{}, 1)}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.view.Store(&view{state: store.NewWithLevel(node.Level), next: make(chan struct{})})
	return s
}

// Start implements host.Registry.
func (s *Service) Start() {
	s.start.Do(func() {
		s.started.Store(true)
		s.tasks.Go(s.follow)
		s.tasks.Go(s.keepUp)
	})
}

// Close implements host.Registry.
func (s *Service) Close() {
	s.start.Do(func() {}) // a later request starts nothing
	s.stop()
	s.tasks.Wait()
}

// skipNoticeTime is how long health shows that the registry has skipped IDs by itself.
const skipNoticeTime = 24 * time.Hour

const lossRemedy = "the registry serves what it has and accepts no changes; restore the topic, or run gregor holds accept or gregor schemas accept-loss (docs/schema-registry.md#lost-schemas)"

func lossProblem(loss string) problem.Problem {
	return problem.SchemasLost.New(fmt.Sprintf("the schema registry cannot guarantee that IDs are unique, because of the topic %s: %s", topic.Schemas, loss), lossRemedy)
}

// Status implements host.Registry.
func (s *Service) Status() host.Status {
	v := s.view.Load()
	status := host.Status{Started: s.started.Load(), Loaded: v.served != nil, Responses: map[int]int64{}, RejectedBatches: s.rejected.Load()}
	for code := range s.statuses {
		if n := s.statuses[code].Load(); n > 0 {
			status.Responses[code] = n
		}
	}
	if !status.Started {
		return status
	}
	status.Used, status.Limits = s.memoryUse(), s.node.Memory
	if status.Loaded {
		status.Subjects, status.Versions = v.served.Counts()
	}
	t, _ := s.node.Topic()
	switch unwritten := s.unwritten.Load(); {
	case t.Unsuitable != nil:
		status.Problems = append(status.Problems, *t.Unsuitable)
	case v.loss != "":
		status.Problems = append(status.Problems, lossProblem(v.loss))
	case t.Leader == s.node.ID && s.isFull(v.state):
		status.Problems = append(status.Problems, s.fullProblem(v.state))
	case v.failure.lasts():
		status.Problems = append(status.Problems, problem.RegistryFailing.New(fmt.Sprintf("the schema registry cannot read %s: %v", topic.Schemas, v.failure.err),
			"check that the topic has a leader, and that this broker's principal may read it"))
	case unwritten.lasts():
		status.Problems = append(status.Problems, problem.RegistryFailing.New(fmt.Sprintf("the schema registry cannot store changes: %v", unwritten.err), "run gregor cluster health"))
	}
	checkpoint, _ := v.state.Checkpoint()
	if s.node.Now().Sub(checkpoint.SkippedAt) < skipNoticeTime {
		status.Problems = append(status.Problems, problem.SchemasLost.New(
			fmt.Sprintf("the cluster was restored or recovered, and may lack its last schemas; new IDs are above %d", checkpoint.Floor),
			"register missing schemas again with their old IDs (docs/schema-registry.md#lost-schemas)").AsNotice())
	}
	if checkpoint.ImportsOnly && v.loss == "" {
		status.Problems = append(status.Problems, problem.SchemasLost.New("the schema registry accepts only imports, until its lost schemas are restored",
			"restore them, and run gregor schemas accept-loss --execute (docs/schema-registry.md#lost-schemas)"))
	}
	if t.Mirror != "" {
		status.Problems = append(status.Problems, mirrorProblem(t))
	} else if others := s.others.Load(); others != nil {
		status.Problems = append(status.Problems, *others)
	}
	status.Problems = append(status.Problems, s.levelProblems(t, v)...)
	if skipped := v.state.Skipped(); len(skipped) > 0 {
		status.Problems = append(status.Problems, problem.RegistryRecordsIgnored.New(fmt.Sprintf("records of %s that the schema registry has ignored: %d, the last at %s", topic.Schemas, len(skipped), skipped[len(skipped)-1]),
			"check them with gregor consume (docs/problems.md#registry-records-ignored)"))
	}
	return status
}

// Snapshot implements host.Registry.
func (s *Service) Snapshot(unchanged int64) (_ []store.Record, offset int64, _ error) {
	v := s.view.Load()
	t, _ := s.node.Topic()
	checkpoint, _ := v.state.Checkpoint()
	offset = v.state.Next()
	switch {
	case !v.loaded || v.topicID != t.ID:
		return nil, 0, host.ErrNotCurrent
	case offset == unchanged, v.loss != "" && checkpoint.IsFromOlderState(t.Progress): // the backup has at least as much
		return nil, offset, nil
	case v.loss != "":
		return nil, 0, errors.New("the previous copy is kept, because the topic may have lost schemas")
	case checkpoint.Sequence < t.Progress.Sequence:
		return nil, 0, host.ErrNotCurrent
	}
	return v.state.Snapshot(), offset, nil
}
