package operator

import (
	"iter"
	"path"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	fileMax    = 1 << 30
	sectorSize = 512
)

// An inventory says which disks hold each record.
type inventory map[value]copies

type copies struct {
	inLog    []*node // in the directory of a partition
	setAside []*node // in a -stray directory
	inTier   bool

	afterHole int // how many of setAside follow records that a power loss has taken from the same log
}

// onlyAfterHoles reports whether no log had the record together with those before it. The partition may then continue without
// it. Kafka deletes such a record, and gregor keeps it set aside.
func (c copies) onlyAfterHoles() bool {
	return len(c.inLog) == 0 && c.afterHole > 0 && c.afterHole == len(c.setAside)
}

// scan reads the segment files of the nodes while all other goroutines are blocked. It skips corrupt batches, and files
// that are scheduled for deletion.
func scan(nodes ...*node) inventory {
	synctest.Wait()
	found := inventory{}
	for _, n := range nodes {
		disk := n.disk()
		for _, file := range files(disk, logDir) {
			dir := path.Dir(file)
			if !isScanned(file) {
				continue
			}
			for _, v := range values(readFile(disk, file)) {
				v = nameIn(dir, v)
				if v == "" {
					continue
				}
				c := found[v]
				if strings.HasSuffix(dir, "-stray") {
					c.setAside = append(c.setAside, n)
					if discard.ReadNote(disk, dir, topic.Partition{}).Reason == discard.Unsynced {
						c.afterHole++
					}
				} else {
					c.inLog = append(c.inLog, n)
				}
				found[v] = c
			}
		}
		found.addJournaled(n)
	}
	return found
}

// addJournaled adds the records that a power loss has left only in a node's journal, if the next startup restores them.
func (found inventory) addJournaled(n *node) {
	disk := n.disk().CrashClone(nil)
	replay, _ := journal.Replay(disk, logDir, time.Now()) // after an error, the records count as missing
	for _, r := range replay.Restored {
		dir := path.Join(logDir, r.Partition.String())
		for _, file := range files(disk, dir) {
			if !isScanned(file) {
				continue
			}
			for offset, v := range values(readFile(disk, file)) {
				v = nameIn(dir, v)
				c := found[v]
				if v != "" && r.First <= offset && offset < r.End && !slices.Contains(c.inLog, n) {
					c.inLog = append(c.inLog, n)
					found[v] = c
				}
			}
		}
	}
}

func isScanned(file string) bool {
	dir := path.Dir(file)
	isInternal := strings.Contains(dir, metadataLog) || strings.Contains(dir, remoteMetadata)
	return path.Ext(file) == ".log" && !isInternal && !strings.HasSuffix(dir, "-delete")
}

// nameIn returns the name by which the ledger knows a record of a partition's directory, or "".
func nameIn(dir string, v value) value {
	if strings.Contains(dir, topic.Schemas) {
		return value(schemaName.FindString(string(v)))
	}
	return v
}

// values yields the offsets and values of the records in the intact batches of a set.
func values(set []byte) iter.Seq2[int64, value] {
	return func(yield func(int64, value) bool) {
		for b := range intactBatches(set) {
			for r, err := range b.Records() {
				if err == nil && !yield(r.Offset, value(r.Value)) {
					return
				}
			}
		}
	}
}

// intactBatches yields the batches of a set that have a valid checksum, also after corrupt bytes. The checksum does not cover the
// base offset, so a batch is not intact if the zeros of a lost sector reach into that field.
func intactBatches(set []byte) iter.Seq[record.Batch] {
	return func(yield func(record.Batch) bool) {
		for rest, inCorruption := set, false; len(rest) > 0; {
			b, err := record.First(rest)
			endsSector := sectorSize-(len(set)-len(rest))%sectorSize < record.LogOverhead // an older version of it ends before this batch
			inCorruption = err != nil || b.Verify() != nil || (inCorruption || endsSector) && b.BaseOffset() == 0
			if inCorruption {
				rest = rest[1:]
				continue
			}
			rest = rest[len(b):]
			if !yield(b) {
				return
			}
		}
	}
}

// files returns the paths of all files below a directory, which need not exist.
func files(disk *vfs.Mem, dir string) (list []string) {
	entries, _ := disk.ReadDir(dir)
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			list = append(list, files(disk, name)...)
		} else {
			list = append(list, name)
		}
	}
	return list
}

func readFile(disk *vfs.Mem, name string) []byte {
	b, err := vfs.ReadFile(disk, name, fileMax)
	must(err)
	return b
}

// copyOf returns an atomic snapshot of a disk, including what is not synced yet.
func copyOf(disk *vfs.Mem) *vfs.Mem {
	synctest.Wait()
	return copyTree(disk, logDir)
}

// copyTree returns a disk whose log directory has the files below dir.
func copyTree(disk *vfs.Mem, dir string) *vfs.Mem {
	image := vfs.NewMem()
	for _, file := range files(disk, dir) {
		target := logDir + strings.TrimPrefix(file, dir)
		must(vfs.MkdirAll(image, path.Dir(target), 0o755))
		must(vfs.WriteFileAtomic(image, target, readFile(disk, file)))
	}
	return image
}
