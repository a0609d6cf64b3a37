package restore

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func bucket(t *testing.T, url string, store objectstore.Store) *Bucket {
	tier, err := config.ParseTierURL(url)
	must(t, err)
	tier.Metadata.Partitions = 1
	storage, err := remote.New(store, remote.Options{Prefix: tier.Prefix})
	must(t, err)
	t.Cleanup(storage.Close)
	return &Bucket{tier, storage}
}

// fixture returns a store with Kafka's segments of the topic plain under old/, and options that copy them to new/.
func fixture(t *testing.T) (*storetest.Store, Options) {
	files, store := vfs.NewMem(), storetest.New()
	golden.UnpackIf(t, files, "/", golden.AivenSet, func(name string) bool { return strings.HasPrefix(name, "plain/plain-") })
	must(t, objectstore.NewFolder(files, "/plain").List(t.Context(), "", func(o objectstore.Object) error {
		data, err := vfs.ReadFile(files, filepath.Join("/plain", o.Key), 1<<20)
		store.Set("old/"+o.Key, data)
		return err
	}))
	return store, Options{
		Source: *bucket(t, "s3://logs/old", store), Target: bucket(t, "s3://logs/new", store),
		FS: vfs.NewMem(), Dir: "/data", Brokers: []int32{1, 2}, Random: random.Host("restore"), Now: time.Now,
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}

func TestDryRunWritesNothing(t *testing.T) {
	store, o := fixture(t)
	o.DryRun = true
	report, err := Run(t.Context(), o)
	must(t, err)
	if _, err := o.FS.Stat(o.Dir); err == nil || store.Counts().Puts+store.Counts().Deletes > 0 || len(report.Partitions) != 2 {
		t.Errorf("directory: %v; requests: %+v; partitions: %v", err, store.Counts(), report.Partitions)
	}
}

func TestInterruptedRestoreIsRepeated(t *testing.T) {
	store, o := fixture(t)
	var puts, allowed atomic.Int64
	allowed.Store(10)
	store.SetHook(func(r storetest.Request) (f storetest.Fault) {
		if (r.Op == storetest.Put || r.Op == storetest.Delete) && !strings.HasPrefix(r.Key, "new/") {
			t.Errorf("%v of %s", r.Op, r.Key)
		}
		if r.Op == storetest.Put && !strings.Contains(r.Key, "gregor-state") && puts.Add(1) > allowed.Load() {
			f.Err = storetest.ErrDown
		}
		return f
	})
	if _, err := Run(t.Context(), o); !errors.Is(err, storetest.ErrDown) {
		t.Fatalf("with a failing store: %v", err)
	}
	allowed.Store(1 << 30)
	disk := o.FS.(*vfs.Mem)
	disk.SetHook(func(op vfs.Op) error {
		if strings.Contains(filepath.ToSlash(op.Name), "/2/__cluster_metadata") && op.Kind == vfs.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	if _, err := Run(t.Context(), o); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("with a full disk: %v", err)
	}
	disk.SetHook(nil)
	wantError(t, checkpoint.CheckRestored(disk, "/data/1", o.Target.Config.Location()), "interrupted")

	puts.Store(0)
	_, err := Run(t.Context(), o)
	must(t, errors.Join(err, checkpoint.CheckRestored(disk, "/data/1", o.Target.Config.Location()), checkpoint.CheckRestored(disk, "/data/2", o.Target.Config.Location())))
	if copied, all := len(store.Keys("new/plain-")), len(store.Keys("old/")); puts.Load() > 0 || copied != all {
		t.Errorf("the last run stored %d objects again, and the target has %d of %d", puts.Load(), copied, all)
	}
	wantError(t, checkpoint.CheckRestored(disk, "/data/1", o.Source.Config.Location()), "without --take-over")
	for _, o.Dir = range []string{"/data", "/data/1"} {
		_, err = Run(t.Context(), o)
		wantError(t, err, "is not empty")
	}

	// The target is a complete source, although the interrupted run has left a backup in it too.
	o.Source, o.Target, o.Dir = *o.Target, nil, "/again"
	if report, err := Run(t.Context(), o); err != nil || report.Backup == "" {
		t.Errorf("restore from the target: %+v, %v", report, err)
	}
}

func TestCorruptSegmentIsReportedAndNotCopied(t *testing.T) {
	store, o := fixture(t)
	logs := slices.DeleteFunc(store.Keys("old/"), func(key string) bool { return !strings.HasSuffix(key, ".log") })
	store.Corrupt(logs[1], 100)
	report, err := Run(t.Context(), o)
	must(t, err)
	if len(report.Missing) != 1 || report.Missing[0].Reason != lost || !strings.Contains(strings.Join(report.Warnings, "\n"), logs[1]) {
		t.Errorf("missing: %v; warnings: %q", report.Missing, report.Warnings)
	}
	if copied := store.Keys("new/" + strings.TrimPrefix(logs[1], "old/")); len(copied) > 0 {
		t.Errorf("the target has %v", copied)
	}
}

func TestRejections(t *testing.T) {
	store, valid := fixture(t)
	for text, change := range map[string]func(*Options){
		"overlaps with the source":       func(o *Options) { o.Target = bucket(t, "s3://logs/old/sub", store) },
		"neither a backup nor a segment": func(o *Options) { o.Source = *bucket(t, "s3://logs/typo", store) },
		"has no such topic":              func(o *Options) { o.Exclude = []string{"typo"} },
		`has no backup "typo"`:           func(o *Options) { o.Backup = "typo" },
	} {
		o := valid
		change(&o)
		_, err := Run(t.Context(), o)
		wantError(t, err, text)
	}
}
