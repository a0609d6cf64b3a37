package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/mirror/groups"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

var (
	idT, idU = uuid.UUID{0: 1}, uuid.UUID{0: 2}
	t0       = topic.Partition{Topic: "t"}
	errDown  = errors.New("it is down")
)

// A fixture is broker 1 with the mirror m, whose topic t has one partition. The source has the offsets 0 to 4 of that topic, which are
// 5 to 1 hours old. The link's tasks do not run, so a test calls their steps. The fixture stands in for the controller, and only
// records the changes.
type fixture struct {
	*testing.T
	l      *link
	img    *metadata.Image
	remote *fakeSource
	logged strings.Builder

	// store writes these to the metadata.
	mirror    mirrorstate.Mirror
	topic     mirrorstate.Topic
	partition mirrorstate.Partition

	changes  []mirrorstate.Change
	onChange func(mirrorstate.Change) // may be nil
	result   mirrorstate.Result
	peer     mirroring.Response // of the other brokers
}

// scenario runs a subtest with a new fixture, in virtual time.
func scenario(t *testing.T, name string, test func(f *fixture)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { bubble.Test(t, func(t *testing.T) { test(newFixture(t)) }) })
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{T: t, img: metadata.NewImage("local")}
	f.remote = &fakeSource{t: t, brokers: []int32{1, 2}, topics: map[string]*fakeTopic{"t": {id: idT, partitions: 1}}}
	for age := 5 * time.Hour; age > 0; age -= time.Hour {
		f.remote.topics["t"].write(age, nil)
	}
	cfg := logdir.DefaultConfig()
	cfg.FS, cfg.Dirs, cfg.NodeID = vfs.NewMem(), []string{"data"}, 1
	logs, err := logdir.Open(cfg)
	f.must(err)
	f.must(logs.Load(t.Context(), logdir.LoadOptions{}))
	m := NewManager(Options{
		NodeID: 1, Config: config.Default, FreeBytes: func() *int64 { return nil }, Controller: f, Peers: f, Source: source.Options{Dial: f.remote.dial}, Budget: func(l replica.Leader) replica.Leader { return l },
		Replicas: replica.NewManager(replica.Options{NodeID: 1, Logs: logs, LogConfig: func(string) commitlog.Config { return commitlog.DefaultConfig() }}),
		Now:      time.Now, Logger: slog.New(slog.NewTextHandler(&f.logged, nil)),
	})
	f.mirror = mirrorstate.Mirror{Bootstrap: []string{"1:9092"}, Topics: "t|u", SourceClusterID: "source", Created: 1}
	f.topic = mirrorstate.Topic{Mirror: "m", State: mirroring.Mirroring, Since: ago(0)}
	f.l = &link{m: m}
	f.apply(slices.Concat(topicRecords("t", idT, 1), f.records(), []metadata.Record{brokerRecord(1)})...)
	t.Cleanup(func() {
		m.o.Replicas.Close()
		m.Close()
		f.l.cluster.Close()
		f.remote.serving.Wait()
		f.must(logs.Close(context.Background()))
	})
	return f
}

func brokerRecord(id int32) metadata.Record {
	return &metadata.RegisterBrokerRecord{BrokerID: id, EndPoints: []metadata.BrokerEndpoint{{Host: fmt.Sprint(id), Port: 9092}}}
}

// topicRecords creates a topic with one partition for each of the leaders. Broker 2 has the replica of a partition without a leader.
func topicRecords(name string, id uuid.UUID, leaders ...int32) []metadata.Record {
	list := []metadata.Record{&metadata.TopicRecord{Name: name, TopicID: id}}
	for n, leader := range leaders {
		replicas := []int32{cmp.Or(max(leader, 0), 2)}
		list = append(list, &metadata.PartitionRecord{TopicID: id, PartitionID: int32(n), Leader: leader, Replicas: replicas, ISR: replicas,
			LeaderEpoch: sourceEpoch + metadata.EpochMargin, Directories: make([]uuid.UUID, 1)})
	}
	return list
}

// addU adds the topic u to the mirror and to its source.
func (f *fixture) addU(leaders ...int32) {
	f.remote.change(func() { f.remote.topics["u"] = &fakeTopic{id: idU, partitions: len(leaders)} })
	f.apply(append(topicRecords("u", idU, leaders...), mirrorstate.Record(mirrorstate.TopicKey(idU), mirrorstate.Topic{Mirror: "m", State: mirroring.Mirroring}))...)
}

func (f *fixture) records() []metadata.Record {
	return []metadata.Record{
		mirrorstate.Record(mirrorstate.MirrorKey("m"), f.mirror), mirrorstate.Record(mirrorstate.TopicKey(idT), f.topic), mirrorstate.Record(mirrorstate.PartitionKey(idT, 0), f.partition),
	}
}

func (f *fixture) store() { f.apply(f.records()...) }

// apply does what Manager.run does after a metadata change.
func (f *fixture) apply(records ...metadata.Record) *metadata.Delta {
	f.Helper()
	img, delta, err := f.img.Apply(records, f.img.Offset+1, 1)
	f.must(err)
	m, v := f.l.m, newView(img, 1)
	f.must(m.o.Replicas.Apply(delta))
	if f.l.cluster == nil {
		f.l = m.newLink(v.mirrors["m"])
		f.l.groups = groups.New(groups.Options{Topics: func() map[string]groups.Topic { return nil }})
	}
	f.l.setView(v.mirrors["m"])
	f.l.assign()
	m.mu.Lock()
	defer m.mu.Unlock()
	f.img, m.mu.image, m.mu.view, m.mu.links = img, img, v, map[string]*link{"m": f.l}
	return delta
}

func (f *fixture) configure(key, value string) {
	f.apply(&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "t", Name: key, Value: &value})
}

func (f *fixture) ChangeMirror(_ context.Context, c mirrorstate.Change) (mirrorstate.Result, error) {
	f.changes = append(f.changes, c)
	if f.onChange != nil {
		f.onChange(c)
	}
	return f.result, nil
}

func (f *fixture) AskMirror(context.Context, int32, mirroring.Request) (mirroring.Response, error) {
	return f.peer, nil
}

// atSource changes the topic t at the source.
func (f *fixture) atSource(change func(*fakeTopic)) {
	f.remote.change(func() { change(f.remote.topics["t"]) })
}

func (f *fixture) stopSource(brokers ...int32) { f.remote.change(func() { f.remote.down = brokers }) }

// fetch locates the partitions at the source, and lets their fetcher run until it has all records.
func (f *fixture) fetch() {
	f.l.poll()
	f.l.assign()
	time.Sleep(2 * time.Second)
	synctest.Wait()
}

func (f *fixture) view() (*mirrorView, partitionView) {
	v := f.l.view.Load()
	return v, partitionView{v.byName["t"], 0}
}

func (f *fixture) hosted() *replica.Partition { return f.l.m.o.Replicas.TopicByID(idT).Partition(0) }

func (f *fixture) log() *commitlog.Log {
	log, err := f.hosted().Log()
	f.must(err)
	return log
}

// serve sends a request about the mirror m, unless it names another one.
func (f *fixture) serve(r mirroring.Request) mirroring.Response {
	r.Name = cmp.Or(r.Name, "m")
	return f.l.m.Serve(f.Context(), r)
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// wantChanges checks and forgets the changes that were sent to the controller.
func (f *fixture) wantChanges(want string) {
	f.Helper()
	wantText(f.T, f.changes, want)
	f.changes = nil
}

// wantText checks that the text or the JSON of got has all parts of want, which "..." separates. An empty want stands for no value.
func wantText(t *testing.T, got any, want string) {
	t.Helper()
	text, isText := got.(string)
	if err, isError := got.(error); isError {
		text = err.Error()
	} else if !isText {
		b, _ := json.Marshal(got)
		text = strings.ReplaceAll(string(b), `"`, "")
	}
	pattern := strings.ReplaceAll(regexp.QuoteMeta(want), `\.\.\.`, ".*")
	if !regexp.MustCompile("(?s)" + cmp.Or(pattern, `^(null|\[\]|\{\})?$`)).MatchString(text) {
		t.Errorf("got %s, want %q", text, want)
	}
}

func wantEqual[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// ago returns an earlier time in Unix milliseconds.
func ago(d time.Duration) int64 { return time.Now().Add(-d).UnixMilli() }

// sourceWith returns metadata in which the source has only the topic t.
func sourceWith(t source.Topic) *source.Metadata {
	t.Name = "t"
	return &source.Metadata{ClusterID: "source", Topics: map[string]*source.Topic{"t": &t}}
}

func ledIn(epochs ...int32) (list []source.Partition) {
	for _, epoch := range epochs {
		list = append(list, source.Partition{Leader: 1, Epoch: epoch})
	}
	return list
}

// These change a fixture, and are shared by the rows of tables.

func unchanged(*fixture) {}

func paused(f *fixture) { f.mirror.Paused = true; f.store() }

func closed(f *fixture) { f.mirror.Closed = true; f.store() }

func failed(f *fixture) { f.partition.Failure = "diverged"; f.store() }

func promoting(f *fixture) { f.topic.State = mirroring.Promoting; f.store() }

func failedOver(f *fixture) {
	f.topic.State, f.partition.PromotedAt = mirroring.Promoted, new(int64(5))
	f.store()
}

func promoted(f *fixture) { f.topic.Planned = true; failedOver(f) }

func restoring(f *fixture) { f.mirror.Backup = "b1"; f.store() }

func sourceDown(f *fixture) { f.stopSource(1, 2) }

func sourceIsRescue(f *fixture) {
	f.remote.change(func() { f.remote.brokers = []int32{1, source.ReadOnlyBroker} })
}

func recreated(f *fixture) { f.atSource(func(t *fakeTopic) { t.id = idU }) }

func openTransaction(f *fixture) {
	f.atSource(func(t *fakeTopic) { t.write(0, &record.Producer{ID: 7}) })
	f.fetch()
}

// sourceIsCopy makes t a read-only copy at the source, with the given lag.
func sourceIsCopy(lag int64) func(*fixture) {
	status := mirroring.Topic{Name: "t", State: mirroring.Mirroring, Lag: mirroring.Lag{Records: &lag}}
	body, _ := json.Marshal(mirroring.Response{Mirrors: []mirroring.Mirror{{Name: "third", Topics: []mirroring.Topic{status}}}})
	return func(f *fixture) {
		onResponse(f.remote, func(_ int32, r *kmsg.DescribeClusterResponse) { r.UnknownTags.Set(extension.MirrorTag, body) })
	}
}

func both(first, second func(*fixture)) func(*fixture) {
	return func(f *fixture) { first(f); second(f) }
}
