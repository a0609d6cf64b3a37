package objectstore_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestVanishedFolderIsAnOutage(t *testing.T) {
	fsys, ctx := vfs.NewMem(), t.Context()
	writer, lister := objectstore.NewFolder(fsys, "/tier"), objectstore.NewFolder(fsys, "/tier")
	must(t, storetest.Write(ctx, writer, "p/a", "x"))
	must(t, lister.List(ctx, "", func(objectstore.Object) error { return nil }))
	must(t, fsys.Rename("/tier", "/away"))
	for _, f := range []*objectstore.Folder{writer, lister} {
		_, getErr := storetest.Read(ctx, f, "p/a", 0, -1)
		_, abortErr := f.AbortUploads(ctx, "", time.Now())
		for i, err := range []error{getErr, abortErr, f.Delete(ctx, "p/a"), f.List(ctx, "p/", nil), storetest.Write(ctx, f, "p/b", "y")} {
			if err == nil || errors.Is(err, objectstore.ErrNotFound) || !strings.Contains(err.Error(), "mount it") {
				t.Errorf("operation %d: got %v, want an outage", i, err)
			}
		}
	}
	must(t, fsys.Rename("/away", "/tier"))
	if got, err := storetest.Read(ctx, lister, "p/a", 0, -1); got != "x" {
		t.Errorf("got %q, %v after the folder has returned", got, err)
	}
	must(t, fsys.Rename("/tier", "/lost"))
	must(t, vfs.MkdirAll(fsys, "/tier", 0o755))
	must(t, storetest.Write(ctx, writer, "p/b", "y"))
}
