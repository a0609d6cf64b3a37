package replica

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

// A sessionModel is a client with a fetch session, whose responses are compared with reads of all its partitions.
type sessionModel struct {
	*testManager
	rand     *rand.Rand
	sessions *Sessions
	session  *Session
	req      FetchRequest
	wanted   []*FetchPartition     // in the order of Kafka's sessions
	heard    map[string]Watermarks // by topic
	compared int
}

const modelTopics = 6

func modelTopic(i int) string { return fmt.Sprint("t", i) }

func (m *sessionModel) createTopic(i int) {
	replicas := []int32{testNode, 2, 3}
	if i%2 == 1 && m.req.Follower == nil {
		replicas = replicas[:1]
	}
	m.create(modelTopic(i), byte(i+1), testNode, replicas, replicas)
}

// spareLog returns an empty log that can fail without preventing the deletion of the topic.
func (m *sessionModel) spareLog(p *Partition) (*commitlog.Log, error) {
	return m.logs.Create(topic.Partition{Topic: "spare", Partition: m.rand.Int32()}, p.TopicID(), commitlog.DefaultConfig(), uuid.Unassigned, true)
}

// change makes one random change to the broker.
func (m *sessionModel) change() {
	i := m.rand.IntN(modelTopics)
	p, err := m.Partition(topic.Partition{Topic: modelTopic(i)})
	if err != nil {
		m.createTopic(i)
		return
	}
	log, s := p.log.Load(), p.State()
	o, producer := log.Offsets(), record.Producer{ID: 7}
	switch n := m.rand.IntN(40); {
	case log.Failed() != nil:
		_ = p.ReplaceLog(func() (*commitlog.Log, error) { return m.spareLog(p) })
	case n == 0:
		m.apply(&metadata.RemoveTopicRecord{TopicID: p.TopicID()})
	case n == 1 && log.Partition() == p.ID():
		_ = p.ReplaceLog(func() (*commitlog.Log, error) { return m.spareLog(p) })
	case n == 1:
		log.Abandon()
	case n == 2:
		m.Resign(p.ID(), p.TopicID(), s.LeaderEpoch)
	case n == 3 && len(s.Replicas()) > 1:
		m.lead(byte(i+1), 3, s.Replicas()...)
	case !s.Leading && n < 20:
		_ = log.TruncateTo(max(o.LogStart, o.End-1))
	case n == 4 || !s.Leading || p.resigned(s):
		m.lead(byte(i+1), testNode, s.Replicas()...)
	case n < 8:
		_ = log.IncrementLogStart(min(o.LogStart+1, o.HighWatermark)) // as retention does, without the partition
	case n < 11:
		batch := logtest.Values(m.t, record.BuilderOptions{Producer: &producer, Transactional: true}, "v")
		guard, _ := p.Guard(producer, false, statebudget.Creator{})
		_, _ = p.Append(batch, AppendOptions{Origin: record.Coordinator, LeaderEpoch: NoEpoch, Guard: guard})
	case n < 15:
		_, _ = p.Append(record.EndTxnMarker(record.EndTxn{ProducerID: producer.ID, Type: record.ControlType(n % 2)}), AppendOptions{Origin: record.Coordinator, LeaderEpoch: NoEpoch})
	case n < 28 && len(s.Replicas()) > 1:
		for _, id := range s.Replicas()[1:] {
			if m.req.Follower == nil || id != m.req.Follower.ID {
				_ = p.onFollowerFetch(FollowerFetch{Follower: Follower{id, NoBrokerEpoch}, Offset: o.End}, NoEpoch, o.End)
			}
		}
	default:
		mustAppend(m.t, p, "v")
	}
}

func (m *sessionModel) find(name string) int {
	return slices.IndexFunc(m.wanted, func(f *FetchPartition) bool { return string(f.Name) == name })
}

// reposition changes the partitions and parameters of the next request. Most partitions catch up or stay as they are.
func (m *sessionModel) reposition() {
	for i := range modelTopics {
		name := modelTopic(i)
		at := m.find(name)
		p, err := m.Partition(topic.Partition{Topic: name})
		if err == nil {
			_, _, err = p.online()
		}
		switch n := m.rand.IntN(30); {
		case at >= 0 && len(m.wanted) > 1 && (n == 0 || err != nil && n < 10):
			m.session.Forget([]byte(name), uuid.UUID{}, 0)
			m.wanted = slices.Delete(m.wanted, at, at+1)
			delete(m.heard, name)
		case err == nil && n < 20:
			f := &fetchOf(name)[0]
			f.MaxBytes, f.LeaderEpoch, f.Offset = 1000, p.State().LeaderEpoch, p.log.Load().Offsets().Limit(m.req.Isolation)
			if at < 0 {
				at, m.wanted = len(m.wanted), append(m.wanted, nil)
			}
			m.wanted[at] = f
			m.session.Update(f)
		}
	}
	m.req.MaxBytes = []int{200, 10000}[m.rand.IntN(2)]
	m.req.MinBytes = []int{0, 1, 1, 150}[m.rand.IntN(4)]
	if m.req.Follower == nil && m.rand.IntN(30) == 0 {
		m.req.Isolation, m.req.AnyReplica = commitlog.Isolation(m.rand.IntN(2)), m.rand.IntN(2) == 0
	}
}

func describeResult(f *FetchPartition) string {
	if f.Result.Err != nil {
		return fmt.Sprintf("%s: %v\n", f.Name, f.Result.Err)
	}
	return fmt.Sprintf("%s: %+v, %d bytes, aborted %v\n", f.Name, f.Watermarks(), f.Result.Read.Slice.Size(), f.Result.Read.Aborted)
}

// readAll reads every partition. It returns what is new to the client, and whether that must end a wait.
func (m *sessionModel) readAll() (response string, complete bool) {
	req, parts := m.req, []*FetchPartition(nil)
	for _, f := range m.wanted {
		parts = append(parts, new(*f))
	}
	m.admit(&req, parts)
	bytes, respond := read(&req, parts, false)
	defer Release(parts)
	for _, f := range parts {
		heard, ok := m.heard[string(f.Name)]
		if !ok || f.isUrgent() || heard.HighWatermark != f.Watermarks().HighWatermark || heard.LogStart != f.Watermarks().LogStart {
			response += describeResult(f)
		}
	}
	return response, respond || bytes >= req.MinBytes
}

// fetch sends one request, and changes the broker while it waits.
func (m *sessionModel) fetch() {
	req, done := m.req, make(chan []*FetchPartition, 1)
	for _, f := range m.wanted {
		p, err := m.Partition(topic.Partition{Topic: string(f.Name)})
		if err == nil && req.Follower != nil && f.Offset < p.log.Load().Offsets().HighWatermark {
			req.MinBytes = 0 // otherwise a prefetch postpones the records
		}
	}
	want, _ := m.readAll()
	go func() {
		list, _ := m.FetchSession(m.t.Context(), &req, m.session, nil)
		done <- list
	}()
	synctest.Wait()
	for len(done) == 0 {
		var complete bool
		want, complete = m.readAll()
		if complete {
			m.t.Fatalf("the session differs from a full fetch: it still waits for\n%s", want)
		}
		time.Sleep(req.MaxWait / 5)
		synctest.Wait()
		if len(done) == 0 {
			m.change()
			synctest.Wait()
		}
	}
	after, _ := m.readAll()
	withheld := m.rand.IntN(10) == 0 // as by a quota
	got := m.receive(<-done, withheld)
	if after != want { // the response may be from the middle of a change; the next one shows whether anything was lost
		return
	}
	if got != want {
		m.t.Fatalf("the session differs from a full fetch: got\n%swant\n%s", got, want)
	}
	m.compared++
}

func (m *sessionModel) receive(list []*FetchPartition, withheld bool) (response string) {
	for _, f := range list {
		if !f.Changed() {
			continue
		}
		response += describeResult(f)
		if withheld {
			continue
		}
		m.session.Sent(f)
		delete(m.heard, string(f.Name))
		if f.Result.Err == nil {
			m.heard[string(f.Name)] = f.Watermarks()
		}
		if f.Result.Read.Slice.Size() > 0 {
			at := m.find(string(f.Name))
			m.wanted = slices.Delete(append(m.wanted, m.wanted[at]), at, at+1)
		}
		f.Result.Read.Slice.Release()
	}
	if withheld {
		Release(list)
	}
	m.sessions.Done(m.session)
	return response
}

func TestSessionEqualsFullFetch(t *testing.T) {
	const requests = 300
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				m := &sessionModel{testManager: newTestManager(t, nil), rand: rand.New(rand.NewPCG(seed, 0)), heard: map[string]Watermarks{}}
				defer m.Close()
				m.req = FetchRequest{MaxWait: 500 * time.Millisecond, Isolation: commitlog.Isolation(seed % 3)}
				if m.req.Isolation == commitlog.ReadLogEnd {
					m.req.Follower = &Follower{2, NoBrokerEpoch}
				}
				first := fetchOf(modelTopic(0))
				m.sessions, m.wanted = NewSessions(SessionOptions{Slots: 1}), []*FetchPartition{&first[0]}
				m.session = m.sessions.Open(first, false, m.req.Follower != nil)
				skipped := 0
				for range requests {
					m.reposition()
					for range m.rand.IntN(3) {
						m.change()
					}
					m.fetch()
					skipped += m.session.Len() - len(m.session.active)
				}
				if m.compared < requests/3 || skipped < requests {
					t.Errorf("only %d responses were compared, and %d partitions were idle", m.compared, skipped)
				}
				m.sessions.Close(m.session.ID)
				m.Partitions(func(p *Partition) {
					if n := p.fetches[0].Len() + p.fetches[1].Len() + p.fetches[2].Len(); n > 0 {
						t.Errorf("%v still has %d watches", p.ID(), n)
					}
				})
			})
		})
	}
}

func TestPlantedLostWakeups(t *testing.T) {
	lose := func(name, file, old, with string) planted.Fault {
		return planted.Fault{Name: name, Changes: [][3]string{{file, old, with}}}
	}
	planted.Find(t, []planted.Fault{
		lose("records", "wakeups.go", "Wake(bytes)", "Wake(0)"),
		lose("watermarks", "wakeups.go", "bytes > 0 || watermarks", "bytes > 0 || watermarks && false"),
		lose("log start", "wakeups.go", "after.LogStart != before.LogStart || ", ""),
		lose("failure", "wakeups.go", "(*Partition)(o).wakeFetches()", ""),
		lose("leader", "partition.go", "p.wakeAll()", "p.produces.WakeAll()"),
	}, regexp.MustCompile(`the session differs from a full fetch.*`), "-test.run=TestSessionEqualsFullFetch")
}
