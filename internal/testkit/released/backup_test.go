package released

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/vfs"
)

// The release has taken a complete backup, and then an incremental one that the corruption made partial.
func TestReleasedBackupsRestore(t *testing.T) {
	for _, set := range filledSets(4) {
		runSet(t, set.Name(), set, func(f *fixture) {
			f.wantRestored(f.backups(), f.served, true)
		})
	}
}

// A new backup shares the release's objects, and keeps them through a prune.
func TestReleasedBackupsContinue(t *testing.T) {
	for _, set := range filledSets(4) {
		if set.Nodes > 1 {
			continue // the objects do not depend on the number of nodes
		}
		runSet(t, set.Name(), set, func(f *fixture) {
			r := f.backups()
			f.unpackNodes()
			c := f.start()
			f.restoreLostRecords(c, r)
			c.produceEach(c.kafka, codecsTopic, 0, 1)
			served := c.Observe()

			cluster := source.New(source.Options{Bootstrap: []string{c.seed}, Dial: f.dial})
			defer cluster.Close()
			result, err := create.Run(f.Context(), create.Options{Cluster: cluster, Repository: r})
			f.Must(err)
			// After a crash every partition gets a placeholder, with which its small last object is written again.
			shares := result.AddedBytes <= result.Bytes/2 || set.Killed && result.AddedBytes < result.Bytes
			if result.AddedBytes == 0 || !shares || slices.ContainsFunc(result.Unread, func(g archive.Gap) bool { return g.Topic != CorruptTopic }) {
				f.Errorf("got %+v, want an incremental backup that lacks only corrupt records", result)
			}
			f.stop(c)
			_, err = r.Prune(f.Context(), archive.Policy{Keep: 1}, false)
			f.Must(err)
			// An object that is written again has what the cluster serves, so the accepted loss then reaches the backup.
			f.wantRestored(r, served, !set.Killed)
		})
	}
}

// backups opens the release's backups, and requires the list that the release has printed.
func (f *fixture) backups() *archive.Repository {
	f.Helper()
	o := archive.Options{URL: "file:///backups", FS: vfs.NewMem()}
	f.unpack(o.FS, "backups/")
	if f.set.Encrypted {
		f.unpack(o.FS, "tier.key")
		o.KeyFiles = []string{"/tier.key"}
	}
	r, err := archive.Open(o)
	f.Must(err)
	f.Cleanup(func() { r.Close() })

	var want []archive.Entry
	f.Must(json.Unmarshal([]byte(f.read(f.files, "/backups.json")), &want))
	got, err := r.List(f.Context())
	f.Must(err)
	same := func(got *archive.Entry, want archive.Entry) bool {
		return got.State == want.State && reflect.DeepEqual(got.Summary, want.Summary)
	}
	if len(want) != 2 || !slices.EqualFunc(got, want, same) {
		f.Fatalf("got the backups %+v, want %+v", got, want)
	}
	return r
}

// wantRestored verifies all backups, and requires that a cluster from the newest one serves what a backup promises.
func (f *fixture) wantRestored(r *archive.Repository, served []string, keepsGivenUpRecord bool) {
	f.Helper()
	v, err := r.Verify(f.Context(), "", func(int, int64) {})
	f.Must(err)
	if len(v.Problems) > 0 || v.Objects == 0 {
		f.Errorf("verify: got %+v", v)
	}
	f.restoreWith(restore.Options{Archive: r}, "file:///other")
	f.checkDirs()
	want := withPrefix(served, "cluster ", "topic ", "record ", "read_committed ", "acl ", "quota ", "schema ", "registry ")
	// A restore aborts the open transaction, and the first backup has the records that became corrupt.
	want = without(want, withPrefix(want, "read_committed "+ledgerTopic+"-0", "read_committed "+CorruptTopic+"-"))
	if f.set.Format >= 5 && keepsGivenUpRecord { // that includes the record whose loss was accepted
		want = without(want, withPrefix(want, "read_committed "+AcceptedTopic+"-0"))
		want = append(want, "read_committed "+AcceptedTopic+"-0 [0 1 2] corrupt=[]")
	}
	want = append(want, restoredCommits(served, "commit ")...)
	f.wantIncluded("after the restore", f.start().Observe(), want)
}

// restoreLostRecords restores CorruptTopic from the first backup into the running cluster.
func (f *fixture) restoreLostRecords(c *Client, r *archive.Repository) {
	f.Helper()
	list, err := r.List(f.Context())
	f.Must(err)
	snapshot, err := r.Choose(f.Context(), archive.Selection{Backup: list[0].ID, Topics: func(name, _ string) bool { return name == CorruptTopic }})
	f.Must(err)
	// The fixture's ACLs let alice read the new name, but not the old one.
	o := admin.TopicRestore{Repository: r, Snapshot: snapshot, Suffix: ".restored", AllowWiderAccess: true}
	_, err = c.operator().RestoreTopics(f.Context(), o, true)
	f.Must(err)
	for partition, want := range []int{16, 20, 12} {
		records, _ := c.read(CorruptTopic+".restored", int32(partition), committed)
		records = slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Attrs.IsControl() })
		if len(records) != want {
			f.Errorf("partition %d has %d restored records, want %d", partition, len(records), want)
		}
	}
}
