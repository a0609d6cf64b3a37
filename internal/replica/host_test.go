package replica

import (
	"sync"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// recordingLogs records which logs were created, and their isNew argument.
type recordingLogs struct {
	Logs
	mu      sync.Mutex // logs are created concurrently
	created map[string]bool
}

func (l *recordingLogs) Create(p topic.Partition, id uuid.UUID, c commitlog.Config, dir uuid.UUID, isNew bool) (*commitlog.Log, error) {
	l.mu.Lock()
	l.created[p.String()] = isNew
	l.mu.Unlock()
	return l.Logs.Create(p, id, c, dir, isNew)
}

// Each replica of this broker gets its log once. A partition that changed before this broker first saw it is not
// created as new.
func TestHosting(t *testing.T) {
	b := newTestManager(t, nil)
	recorder := &recordingLogs{Logs: b.o.Logs, created: map[string]bool{}}
	b.o.Logs = recorder
	named := metadata.NewTopicRecord()
	named.Name, named.TopicID = "t", topicID(1)
	records := []metadata.Record{named}
	for i, replicas := range [][]int32{{testNode}, {2, testNode}, {2, 3}, {testNode, 2}} {
		p := metadata.NewPartitionRecord()
		p.PartitionID, p.TopicID, p.Leader, p.Replicas, p.ISR = int32(i), named.TopicID, replicas[0], replicas, replicas
		p.PartitionEpoch = int32(i / 3)
		p.Directories = make([]uuid.UUID, len(replicas))
		records = append(records, p)
	}
	b.apply(records...)
	want := map[string]bool{"t-0": true, "t-1": true, "t-3": false}
	check := func(when string) {
		t.Helper()
		if len(recorder.created) != len(want) {
			t.Errorf("%s: created %v, want %v", when, recorder.created, want)
		}
		for name, isNew := range want {
			if got, ok := recorder.created[name]; !ok || got != isNew {
				t.Errorf("%s: created %v, want %v", when, recorder.created, want)
			}
		}
	}
	check("at first")
	clear(recorder.created)
	clear(want)
	b.lead(1, testNode, testNode) // the partition already exists
	check("later")

	// A second Manager reuses the logs of the first, and creates logs only for other topics.
	again := NewManager(b.o)
	img := metadata.NewImage("test-cluster")
	for _, c := range []struct {
		name string
		id   byte
		want map[string]bool
	}{{"t", 1, nil}, {"u", 2, map[string]bool{"u-0": true}}} {
		img, delta, err := img.Apply([]metadata.Record{
			&metadata.TopicRecord{Name: c.name, TopicID: topicID(c.id)},
			&metadata.PartitionRecord{TopicID: topicID(c.id), Leader: testNode, Replicas: []int32{testNode}, ISR: []int32{testNode}, Directories: make([]uuid.UUID, 1)},
		}, 2, 1)
		if err != nil {
			t.Fatal(err)
		}
		_ = img
		clear(recorder.created)
		if err := again.Apply(delta); err != nil {
			t.Fatal(err)
		}
		want = c.want
		check("second manager, " + c.name)
	}
}
