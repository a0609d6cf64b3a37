package undelete

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// A fixture is the Keeper of broker 1, with logs in memory. It stands in for the controller and the other brokers, and only
// records the changes. A topic has one partition, and the first letter of its original name as its ID.
type fixture struct {
	*testing.T
	k      *Keeper
	img    *metadata.Image
	disk   *disk
	logged strings.Builder

	changes []undeletestate.Change
	respond func(undeletestate.Change) (undeletestate.Result, error) // nil accepts each change
	peer    undeletion.Response
	stale   bool
}

// A disk has 100 GiB, of which a test chooses the free part.
type disk struct {
	*vfs.Mem
	free int64
}

func (d *disk) Space(string) (total, free int64, _ error) { return 100 << 30, d.free, nil }

func idOf(name string) uuid.UUID { return uuid.UUID{0: name[0]} }

// scenario runs a subtest with a new fixture, in virtual time.
func scenario(t *testing.T, name string, test func(f *fixture)) {
	scenarioIn(t, name, []string{"data"}, test)
}

// scenarioIn is scenario with the given log directories, which share the disk.
func scenarioIn(t *testing.T, name string, dirs []string, test func(f *fixture)) {
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			f := &fixture{T: t, img: metadata.NewImage(""), disk: &disk{vfs.NewMem(), 50 << 30}}
			settings := logdir.DefaultConfig()
			settings.NodeID, settings.Dirs, settings.FS = 1, dirs, f.disk
			logs, err := logdir.Open(settings)
			f.must(err)
			defer func() { f.must(logs.Close(t.Context())) }()
			f.must(logs.Load(t.Context(), logdir.LoadOptions{}))
			f.k = NewKeeper(Options{
				NodeID: 1, Logs: logs, Controller: f, Peers: f, Now: time.Now, Logger: slog.New(slog.NewTextHandler(&f.logged, nil)),
				RecordChanges: rpc.NewChangeRecorder(time.Now, slog.New(slog.NewTextHandler(&f.logged, nil)), false).Record,
				Settings:      defaultSettings{}, Holds: func(problem.Code, string) bool { return f.stale },
			})
			f.apply(&metadata.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: 11, Features: undeletestate.Announce(time.Minute)})
			test(f)
		})
	})
}

type defaultSettings struct{ Settings }

func (defaultSettings) LogConfig(*metadata.Image, string) commitlog.Config {
	return commitlog.DefaultConfig()
}

func (f *fixture) ChangeDeleted(_ context.Context, c undeletestate.Change) (undeletestate.Result, error) {
	if c.Kind != undeletestate.Sync {
		f.changes = append(f.changes, c)
	}
	if f.respond != nil {
		return f.respond(c)
	}
	return undeletestate.Result{Offset: f.img.Offset}, nil
}

func (f *fixture) AskDeleted(context.Context, int32, undeletion.Request) (undeletion.Response, error) {
	return f.peer, nil
}

// responds sets the response to all changes but Sync.
func (f *fixture) responds(result undeletestate.Result, err error) {
	f.respond = func(c undeletestate.Change) (undeletestate.Result, error) {
		if c.Kind == undeletestate.Sync {
			return undeletestate.Result{}, nil
		}
		return result, err
	}
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) apply(records ...metadata.Record) {
	_, d, err := f.img.Apply(records, f.img.Offset+1, 1)
	f.must(err)
	f.img = d.After
	f.k.KeepDeleted(d)
	f.k.Applied(d)
}

func topicRecords(name string, id uuid.UUID, broker int32) []metadata.Record {
	p := &metadata.PartitionRecord{TopicID: id, Leader: broker, LeaderEpoch: 4, Replicas: []int32{broker}, ISR: []int32{broker}, Directories: []uuid.UUID{{}}}
	return []metadata.Record{&metadata.TopicRecord{Name: name, TopicID: id}, p}
}

// createLog creates a log with one record.
func (f *fixture) createLog(name string, id uuid.UUID) {
	log, err := f.k.o.Logs.Create(topic.Partition{Topic: name}, id, commitlog.DefaultConfig(), uuid.UUID{}, true)
	f.must(err)
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(record.Record{Timestamp: time.Now().UnixMilli()})
	_, err = log.AppendAsFollower(b.Build(), 4)
	f.must(err)
}

// deleteTopic deletes a topic with a grace period of one minute.
func (f *fixture) deleteTopic(name string) {
	t := undeletestate.Topic{ID: f.img.Topic(name).ID, Name: name, Partitions: 1, Deletion: f.img.Offset + 1, Expires: time.Now().Add(time.Minute).UnixMilli()}
	records, _ := undeletestate.Store(t, &undeletestate.Details{Configs: map[string]string{"of": name}, Partitions: []undeletestate.Partition{{LeaderEpoch: 4}, {LeaderEpoch: 2}}})
	f.apply(append(records, &metadata.RemoveTopicRecord{TopicID: t.ID})...)
}

// addDeleted creates topics with their logs, and deletes them.
func (f *fixture) addDeleted(names ...string) {
	for _, name := range names {
		f.apply(topicRecords(name, idOf(name), 1)...)
		f.createLog(name, idOf(name))
		f.deleteTopic(name)
	}
}

func (f *fixture) unlist(name string) []metadata.Record {
	return undeletestate.Remove(f.img, undeletestate.TopicOf(f.img, idOf(name)))
}

// undeleteAs undeletes a topic under a new name, with its replica on the given broker.
func (f *fixture) undeleteAs(name, as string, broker int32) {
	note := undeletestate.Record(undeletestate.UndeletedKey(idOf(name)), undeletestate.Undeleted{FormerNames: []string{name}})
	f.apply(append(slices.Concat(f.unlist(name), topicRecords(as, idOf(name), broker)), note)...)
}

// wantChanges checks and forgets the changes that the controller has received, such as "expire purge:a".
func (f *fixture) wantChanges(want string) {
	f.Helper()
	var got []string
	for _, c := range f.changes {
		got = append(got, strings.TrimRight(fmt.Sprintf("%s:%c", c.Kind, c.ID[0]), ":\x00"))
	}
	if strings.Join(got, " ") != want {
		f.Errorf("got the changes %v, want %q", got, want)
	}
	f.changes = nil
}

// want checks that the text of got matches a regular expression as a whole.
func (f *fixture) want(got any, pattern string) {
	f.Helper()
	if text := fmt.Sprint(got); !regexp.MustCompile("(?s)^(" + pattern + ")$").MatchString(text) {
		f.Errorf("got %s, want %s", text, pattern)
	}
}
