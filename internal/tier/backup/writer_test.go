package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A fixture is a store and the state of a cluster in which broker 1 leads the only coordinator partition.
type fixture struct {
	*testing.T
	store   *storetest.Store
	storage *remote.Storage
	image   *metadata.Image
	offset  int64 // of the only group
	lagging bool
}

var offsetsID = uuid.UUID{2}

func newFixture(t *testing.T, o remote.Options) *fixture {
	f := &fixture{T: t, store: storetest.New(), image: metadata.NewImage("a/b")}
	var err error
	f.storage, err = remote.New(f.store, o)
	f.must(err)
	t.Cleanup(f.storage.Close)
	f.apply(
		&metadata.TopicRecord{Name: topic.RemoteLogMetadata, TopicID: uuid.UUID{1}},
		&metadata.TopicRecord{Name: topic.ConsumerOffsets, TopicID: offsetsID},
		&metadata.PartitionRecord{TopicID: offsetsID, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 1},
		&metadata.UserScramCredentialRecord{Name: "alice", Mechanism: 1, Salt: []byte("salt")},
		&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, ResourceName: "1", Name: "listener.name.tls.ssl.key.password", Value: new("secret")},
		&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, ResourceName: "1", Name: "gregor.deleted.topic.x", Value: new("1")},
	)
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) apply(records ...metadata.Record) {
	var err error
	f.image, _, err = f.image.Apply(records, f.image.Offset+int64(len(records)), 1)
	f.must(err)
}

func (f *fixture) writer(node int32) *Writer {
	return NewWriter(Options{
		Storage: f.storage, NodeID: node, Now: time.Now, Logger: slog.New(slog.DiscardHandler), Image: func() *metadata.Image { return f.image },
		Config: config.Default, Permitted: func(context.Context) error { return nil }, Current: func() bool { return !f.lagging }, Interval: time.Minute,
		Positions: slices.Values([]Position{{LogStart: 5}}), Moved: func(error) bool { return false },
		Groups: func(context.Context, int32) (Groups, error) {
			return Groups{{ID: "g", Offsets: []Offset{{Offset: f.offset}}}}, nil
		},
	})
}

// write returns the number of objects that a full round stores.
func (f *fixture) write(w *Writer) int {
	f.Helper()
	f.store.ResetCounts()
	_, err := w.Write(f.Context(), true)
	f.must(err)
	return f.store.Counts().Puts
}

func (f *fixture) read() *Backup {
	f.Helper()
	list, err := Find(f.Context(), f.storage)
	if err != nil || len(list) != 1 {
		f.Fatalf("found %d backups: %v", len(list), err)
	}
	f.must(list[0].Load(f.Context()))
	return list[0]
}

func (f *fixture) groupCopies() []string {
	return slices.DeleteFunc(f.store.Keys(""), func(key string) bool { return !strings.Contains(key, groupsSeries) })
}

func TestOnlyChangesAreWrittenAndOldCopiesPruned(t *testing.T) {
	f := newFixture(t, remote.Options{})
	w := f.writer(1)
	if first, second, restarted := f.write(w), f.write(w), f.write(f.writer(1)); first != 4 || second != 0 || restarted != 0 {
		t.Errorf("stored %d, %d and %d objects, want 4, 0 and 0", first, second, restarted)
	}
	for f.offset = 1; f.offset <= 5; f.offset++ {
		f.apply(metadata.NewNoOpRecord())
		if n := f.write(w); n != 1 {
			t.Errorf("stored %d objects for a new offset", n)
		}
	}
	copies := f.groupCopies()
	if b := f.read(); len(copies) != copiesKept || b.Groups[0].Offsets[0].Offset != 5 || b.ClusterID != "a/b" || b.Positions[0].LogStart != 5 {
		t.Errorf("%d copies; the newest: %+v", len(copies), b)
	}
	f.store.Corrupt(copies[copiesKept-1], 40)
	if b := f.read(); b.Groups[0].Offsets[0].Offset != 4 || len(b.Skipped) != 1 {
		t.Errorf("after corruption: %v, %q", b.Groups, b.Skipped)
	}
}

func TestFormerLeaderDoesNotReplaceNewerCopies(t *testing.T) {
	f := newFixture(t, remote.Options{})
	former := f.writer(1)
	f.apply(&metadata.TopicRecord{Name: "gone", TopicID: uuid.UUID{3}})
	f.write(former)
	f.apply(&metadata.TopicRecord{Name: "other", TopicID: uuid.UUID{4}})
	stale := f.image
	change := metadata.NewPartitionChangeRecord()
	change.TopicID, change.PartitionID, change.Leader = offsetsID, 0, 2
	f.apply(change, &metadata.RemoveTopicRecord{TopicID: uuid.UUID{3}})
	f.offset = 100
	f.write(f.writer(2))
	f.image = stale
	for f.offset = 1; f.offset <= 5; f.offset++ {
		f.write(former)
	}
	if b := f.read(); b.Groups[0].Offsets[0].Offset != 100 || b.Image.Topic("gone") != nil || !slices.Equal(b.Deleted, []ID{{3}}) {
		t.Errorf("groups %v, topics %v, deleted %v", b.Groups, b.Image.TopicNames(), b.Deleted)
	}
}

func TestSecretsAreStoredOnlyEncrypted(t *testing.T) {
	plain := newFixture(t, remote.Options{})
	plain.write(plain.writer(1))
	user := metadata.ScramKey{User: "alice", Mechanism: 1}
	if b := plain.read(); b.Image.Scram(user) != nil || len(b.Omitted) != 2 || bytes.Contains(slices.Concat(b.Records...), []byte("secret")) {
		t.Errorf("without encryption: %q, omitted %q", b.Records, b.Omitted)
	}
	key, err := rsa.GenerateKey(rand.Reader, 1536)
	plain.must(err)
	f := newFixture(t, remote.Options{EncryptWith: "k", Keys: map[string]remote.KeyPair{"k": {Public: &key.PublicKey, Private: key}}})
	f.write(f.writer(1))
	if b := f.read(); b.Image.Scram(user) == nil || b.Omitted != nil {
		t.Errorf("with encryption, omitted %q", b.Omitted)
	}
	withoutKey, err := remote.New(f.store, remote.Options{})
	f.must(err)
	defer withoutKey.Close()
	found, err := Find(t.Context(), withoutKey)
	f.must(err)
	if b := found[0]; b.Image != nil || !errors.Is(errors.Join(b.Skipped...), remote.ErrNoKey) {
		t.Errorf("without the key: %v", b.Skipped)
	}
}
