package catalog

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// The snapshot has a header, then the position and the partitions of each shard, and last a CRC-32C of all that. It is
// only a cache, so a release that replays records differently changes snapshotMagic instead of converting the file.
const (
	snapshotMagic = "gregor remote log metadata 2\n"

	// A snapshot is saved after that many records, but at most once per interval. The delay lets a replay from the
	// start finish first.
	saveRecords  = 20_000
	saveDelay    = 10 * time.Second
	saveInterval = 5 * time.Minute

	entryBytesMin = 62

	flagTxnIndexEmpty = 1
	flagRare          = 2
)

func (r *replay) snapshotHeader() []byte {
	b := append([]byte(snapshotMagic), r.topicID[:]...)
	return appendInt32(appendInt32(b, int32(len(r.shards))), int32(r.count))
}

// saveOften saves snapshots until the replay has ended.
func (c *Catalog) saveOften(r *replay) {
	for {
		select {
		case <-r.save:
		case <-r.ended:
			return
		}
		if !r.sleep(saveDelay) {
			return
		}
		c.save(r)
		if !r.sleep(saveInterval) {
			return
		}
	}
}

// sleep reports whether d has passed before the replay ended.
func (r *replay) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-r.ended:
		return false
	}
}

// saveAtShutdown saves a snapshot, unless replaying the new records takes much less time than that.
func (c *Catalog) saveAtShutdown(r *replay) {
	segments := 0
	for _, s := range r.shards {
		for _, p := range s.partitions {
			segments += p.Len()
		}
	}
	if r.unsaved.Load() > int64(segments/100) {
		c.save(r)
	}
}

func (c *Catalog) save(r *replay) {
	if c.o.Snapshot == "" {
		return
	}
	unsaved := r.unsaved.Load()
	if err := c.writeSnapshot(r); err != nil {
		c.o.Logger.Warn("cannot save the snapshot of the remote log metadata; the next startup replays more records", "file", c.o.Snapshot, "err", err)
		return
	}
	r.unsaved.Add(-unsaved)
}

func (c *Catalog) writeSnapshot(r *replay) error {
	temporary := c.o.Snapshot + ".tmp"
	f, err := c.o.FS.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, filemode.File)
	if err != nil {
		return err
	}
	if err = r.encode(io.NewOffsetWriter(f, 0)); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = c.o.FS.Rename(temporary, c.o.Snapshot)
	}
	if err != nil {
		return errors.Join(err, c.o.FS.Remove(temporary))
	}
	return c.o.FS.SyncDir(filepath.Dir(c.o.Snapshot))
}

// encode writes the published state. The tailers continue meanwhile.
func (r *replay) encode(out io.Writer) error {
	sum := crc32c.New()
	w := bufio.NewWriterSize(io.MultiWriter(out, sum), 256<<10)
	put := func(b []byte) bool {
		_, err := w.Write(b) // Flush returns the error again
		return err == nil
	}
	put(r.snapshotHeader())
	for _, s := range r.shards {
		views, at, _ := s.published()
		b := appendInt64(appendInt64(w.AvailableBuffer(), at.next), at.base)
		b = appendInt64(appendInt32(appendInt32(b, at.epoch), int32(at.crc)), at.skipped)
		b = appendInt64(appendInt64(b, at.checkpoint), at.missedBefore)
		put(binary.AppendUvarint(b, uint64(len(views))))
		for _, v := range views {
			p := v.partition
			b = appendInt32(append(appendNullable(w.AvailableBuffer(), []byte(p.Topic)), p.TopicID[:]...), p.Index)
			b = binary.AppendUvarint(b, uint64(v.Len()))
			put(binary.AppendUvarint(b, uint64(v.highest.len())))
			v.segments.ascend(everyNode, func(e *entry) bool { return put(e.append(w.AvailableBuffer())) })
			v.highest.ascend(everyNode, func(e *entry) bool { return put(appendInt64(appendInt32(w.AvailableBuffer(), int32(e.start)), e.end)) })
			if v.deleted == nil {
				put(append(w.AvailableBuffer(), 0))
			} else {
				put(v.deleted.append(append(w.AvailableBuffer(), 1)))
			}
		}
	}
	if err := r.misplaced.Load(); err != nil { // the snapshot would hide the record
		return *err
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := out.Write(sum.Sum(nil))
	return err
}

func (e *entry) append(b []byte) []byte {
	b = appendInt64(appendInt64(append(b, e.id[:]...), e.start), e.end)
	b = appendInt64(appendInt64(b, e.maxTimestamp), e.eventTimestamp)
	b = append(appendInt32(appendInt32(appendInt32(b, e.size), e.brokerID), e.epoch), byte(e.state))
	var flags byte
	if e.txnIndexEmpty {
		flags = flagTxnIndexEmpty
	}
	if e.rare == nil {
		return append(b, flags)
	}
	b = binary.AppendUvarint(appendNullable(append(b, flags|flagRare), e.rare.custom), uint64(len(e.rare.epochs)))
	for _, epoch := range e.rare.epochs {
		b = appendInt64(appendInt32(b, epoch.Epoch), epoch.StartOffset)
	}
	return b
}

func (r *reader) entry() *entry {
	e := &entry{
		id: r.UUID(), start: r.Int64(), end: r.Int64(), maxTimestamp: r.Int64(), eventTimestamp: r.Int64(),
		size: r.Int32(), brokerID: r.Int32(), epoch: r.Int32(), state: remote.State(r.Byte()),
	}
	flags := r.Byte()
	e.txnIndexEmpty = flags&flagTxnIndexEmpty != 0
	if flags&flagRare != 0 {
		custom := r.bytes()
		var epochs []checkpoint.EpochEntry
		for n := r.Uvarint(); n > 0 && !r.Failed(); n-- {
			epochs = append(epochs, checkpoint.EpochEntry{Epoch: r.Int32(), StartOffset: r.Int64()})
		}
		e.setRare(epochs, custom)
	}
	return e
}

// load returns a replay of t that starts at the snapshot, or at the beginning if there is no usable snapshot. No shard is
// ready before a tailer has compared its position with the log.
func (c *Catalog) load(t Topic) *replay {
	r := newReplay(t.ID, len(t.Leaders), c.o.Partitions)
	if c.o.Snapshot == "" {
		return r
	}
	err := r.decodeFile(c.o.FS, c.o.Snapshot)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return r
	}
	c.o.Logger.Warn("ignoring the snapshot of the remote log metadata; replaying the topic from its start", "file", c.o.Snapshot, "err", err)
	r = newReplay(t.ID, len(t.Leaders), c.o.Partitions)
	r.unsaved.Store(saveRecords) // to replace the file
	return r
}

func (r *replay) decodeFile(fsys vfs.FS, path string) error {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	in, err := newSnapshotReader(f, size)
	if err != nil {
		return err
	}
	return r.decode(in)
}

func (r *replay) decode(in *snapshotReader) error {
	header := r.snapshotHeader()
	if string(in.fill().Take(uint64(len(header)))) != string(header) {
		return cmp.Or(in.readErr, errors.New("it has another format version, topic ID or partition count"))
	}
	for _, s := range r.shards {
		in.fill()
		s.at = position{next: in.Int64(), base: in.Int64(), epoch: in.Int32(), crc: uint32(in.Int32()), skipped: in.Int64()}
		s.at.checkpoint, s.at.missedBefore = in.Int64(), in.Int64()
		for n := in.Uvarint(); n > 0 && !in.Failed(); n-- {
			in.fill()
			name := remote.Partition{Topic: string(in.bytes()), TopicID: in.UUID(), Index: in.Int32()}
			segments, epochs := in.Uvarint(), in.Uvarint()
			p := s.newPartition(name, int(min(segments, uint64(in.unread()/entryBytesMin))))
			for ; segments > 0 && !in.Failed(); segments-- {
				p.put(in.fill().entry())
			}
			for ; epochs > 0 && !in.Failed(); epochs-- {
				in.fill()
				p.raise(in.Int32(), in.Int64())
			}
			if in.fill().Uvarint() == 1 {
				p.deleted = in.entry()
			}
			s.touch(p)
		}
		s.publish()
	}
	return cmp.Or(in.readErr, in.err())
}
