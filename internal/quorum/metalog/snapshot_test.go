package metalog

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

// Open may rewrite a snapshot's header, which must not give corrupt bytes a valid checksum.
func TestOpenRejectsCorruptHeader(t *testing.T) {
	s := newStore(t, 1)
	s.mustStore(t, own(t, 1, 1, raft.LogNoop, raft.LogCommand)...)
	if err := s.snapshotAt(2); err != nil {
		t.Fatal(err)
	}
	snap := s.Snapshots.current()
	path := s.Snapshots.path(snap.id)
	whole, err := vfs.ReadFile(s.Snapshots.fs, path, CheckpointSizeMax)
	if err != nil {
		t.Fatal(err)
	}
	header, err := record.First(whole)
	if err != nil {
		t.Fatal(err)
	}
	// The header no longer states the snapshot's position, like one that Kafka has written.
	snap.index++
	s.Snapshots.setNewest(snap)
	f := func(content []byte, want error) {
		t.Helper()
		metatest.OverwriteFile(t, s.Snapshots.fs.(*vfs.Mem), path, content)
		_, r, err := s.Snapshots.Open(snap.id.String())
		if err == nil {
			defer r.Close()
		}
		if !errors.Is(err, want) || err != nil && !strings.Contains(err.Error(), path) {
			t.Errorf("got %v, want %v for %s", err, want, path)
		}
	}
	f(whole, nil)
	for i := header.Size() - 1; i >= record.HeaderSize; i-- {
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1
		f(flipped, ErrCorrupt)
	}
	f(whole[:header.Size()-1], ErrCorrupt)
	f(nil, ErrCorrupt)
}
