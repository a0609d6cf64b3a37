package backup

import (
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestBackupResumesAfterRollback(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, remote.Options{})
		snapshot := f.image
		var err error
		f.image, _, err = f.image.Apply([]metadata.Record{&metadata.TopicRecord{Name: "discarded", TopicID: uuid.UUID{3}}}, 100, 7)
		f.must(err)
		f.write(f.writer(1))

		f.image, f.lagging = snapshot, true
		w := f.writer(1)
		rounds := func() {
			for range 2 {
				time.Sleep(time.Minute)
				f.write(w)
			}
		}
		rounds()
		if w.Age() != 2*time.Minute || len(w.Problems()) != 1 || f.read().Image.Topic("discarded") == nil {
			t.Errorf("while lagging: age %v, problems %v", w.Age(), w.Problems())
		}
		f.lagging = false
		rounds()
		f.apply(&metadata.TopicRecord{Name: "kept", TopicID: uuid.UUID{4}})
		f.write(f.writer(2)) // does not wait again
		if b := f.read(); w.Age() != 0 || b.Image.Topic("kept") == nil || b.Deleted != nil {
			t.Errorf("age %v, topics %v, deleted %v", w.Age(), b.Image.TopicNames(), b.Deleted)
		}
	})
}

func TestLostAndCorruptCopiesAreStoredAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, remote.Options{})
		w := f.writer(1)
		f.write(w)
		f.must(f.store.Delete(t.Context(), f.store.Keys("")...))
		time.Sleep(auditIntervals * time.Minute)
		lost := f.write(w)
		f.store.Corrupt(f.groupCopies()[0], 40)
		corrupt := f.write(f.writer(1))
		if lost != 4 || corrupt != 1 || f.read().Skipped != nil {
			t.Errorf("stored %d and %d objects, want 4 and 1; skipped %v", lost, corrupt, f.read().Skipped)
		}
	})
}

func TestNewGenerationReplacesTheLast(t *testing.T) {
	f := newFixture(t, remote.Options{})
	f.write(f.writer(1))
	f.apply(&metadata.RemoveTopicRecord{TopicID: uuid.UUID{1}}, &metadata.TopicRecord{Name: topic.RemoteLogMetadata, TopicID: uuid.UUID{9}})
	f.write(f.writer(1))
	all, err := Find(t.Context(), f.storage)
	f.must(err)
	if current := Current(all); len(all) != 2 || len(current) != 1 || current[0].Generation != (uuid.UUID{9}) {
		t.Errorf("%d of %d backups are current", len(current), len(all))
	}
}

func TestPartsOfFormerBrokersFollowTheKey(t *testing.T) {
	f := newFixture(t, remote.Options{})
	f.write(f.writer(2))
	key, err := rsa.GenerateKey(rand.Reader, 1536)
	f.must(err)
	for _, id := range []string{"lost", "new"} {
		f.storage, err = remote.New(f.store, remote.Options{EncryptWith: id, Keys: map[string]remote.KeyPair{id: {Public: &key.PublicKey, Private: key}}})
		f.must(err)
		t.Cleanup(f.storage.Close)
		f.apply(metadata.NewNoOpRecord()) // a restart advances the metadata
		f.write(f.writer(1))
	}
	// The two parts of broker 2 were encrypted with the first key, and cannot be written again without it.
	if b := f.read(); len(b.Skipped) != 2 || !errors.Is(b.Skipped[0], remote.ErrNoKey) || b.Fallback || len(b.Groups) != 1 {
		t.Errorf("skipped %v, groups %v", b.Skipped, b.Groups)
	}
}

func TestMissingCopyIsNoFallback(t *testing.T) {
	f := newFixture(t, remote.Options{})
	f.write(f.writer(1))
	f.store.SetFault(storetest.Fault{Err: objectstore.ErrNotFound}, storetest.Get)
	_, err := Find(t.Context(), f.storage)
	if !errors.Is(err, remote.ErrMissing) {
		t.Errorf("got %v, want ErrMissing", err)
	}
}
