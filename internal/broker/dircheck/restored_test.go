package dircheck

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// restoredDisk returns a disk on which a restore has written /b.
func restoredDisk(t *testing.T, complete bool) *vfs.Mem {
	fsys := vfs.NewMem()
	writeRestored(t, fsys, "/b", complete)
	return fsys
}

func writeRestored(t *testing.T, fsys vfs.FS, dir string, complete bool) {
	img, _, err := metadata.NewImage("c").Apply(quorum.DefaultRecords(), 9, metalog.RestoredEpoch)
	if err == nil {
		err = errors.Join(metalog.WriteRestored(fsys, dir, img, 1), checkpoint.WriteRestoreNote(fsys, dir, checkpoint.RestoreNote{Complete: complete}))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func adopt(t *testing.T, fsys vfs.FS, settings string) error {
	c, _, err := config.Parse(nil, "", strings.Fields(settings))
	if err != nil {
		t.Fatal(err)
	}
	return (&Checker{FS: fsys, Logger: slog.New(slog.DiscardHandler)}).AdoptRestored(c)
}

func TestRestoredMetadataMovesDespiteACrash(t *testing.T) {
	for _, settings := range []string{"log.dirs=/b metadata.log.dir=/a", "log.dirs=/a,/b"} {
		for steps, done := 0, false; !done; steps++ {
			fsys, left := restoredDisk(t, true), steps
			fsys.SetHook(func(vfs.Op) error {
				left--
				if left < 0 {
					return errors.New("crashed")
				}
				return nil
			})
			_ = adopt(t, fsys, settings)
			done = left >= 0
			fsys.SetHook(nil)
			for _, disk := range []vfs.FS{fsys.CrashClone(nil), fsys} {
				err := adopt(t, disk, settings)
				moved := metalog.IsRestored(disk, "/a") && hasAny(disk, "/a/__cluster_metadata-0", checkpoint.PartitionMetadataFile)
				if err != nil || !moved || metalog.IsRestored(disk, "/b") || done && metalog.HasMetadata(disk, "/b") {
					t.Fatalf("%s, crash after %d steps: got %v, want the metadata only in /a", settings, steps, err)
				}
			}
		}
	}
}

func TestRestoredMetadataStays(t *testing.T) {
	for _, used := range []string{"/a/" + checkpoint.MetaPropertyFile, "/b/" + checkpoint.AppliedMetadata} {
		fsys := restoredDisk(t, true)
		err := errors.Join(vfs.MkdirAll(fsys, "/a", 0o755), vfs.WriteFileAtomic(fsys, used, nil), adopt(t, fsys, "log.dirs=/a,/b"))
		if err != nil || metalog.HasMetadata(fsys, "/a") {
			t.Errorf("with %s: got %v, want no error and no move", used, err)
		}
	}
	err := adopt(t, restoredDisk(t, false), "log.dirs=/b metadata.log.dir=/a")
	if err == nil || !strings.Contains(err.Error(), "interrupted") {
		t.Errorf("got %v, want the interrupted restore to be rejected", err)
	}
}

func TestRestoredMetadataIsNotMovedOntoItself(t *testing.T) {
	t.Chdir(t.TempDir())
	writeRestored(t, vfs.OS, "data", true)
	absolute, _ := filepath.Abs("data")
	names := []string{absolute}
	if os.Symlink("data", "link") == nil { // Windows may not permit it
		names = append(names, "link")
	}
	for _, name := range names {
		err := (&Checker{FS: vfs.OS}).moveRestored("data", name)
		if !errors.Is(err, vfs.ErrLocked) || !metalog.IsRestored(vfs.OS, "data") {
			t.Fatalf("%s: got %v, and the metadata exists: %t", name, err, metalog.IsRestored(vfs.OS, "data"))
		}
	}
}
