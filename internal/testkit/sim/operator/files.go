package operator

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// A fileFault changes one file of a partition.
type fileFault struct {
	name     string
	suffixes []string
	apply    func(disk *vfs.Mem, file string) error
	front    bool // it changes all files of a log's oldest segments, and not random ones
}

var fileFaults = []fileFault{
	{"flip a bit", []string{".log"}, flipBit, false},
	{"delete a segment", []string{".log"}, (*vfs.Mem).Remove, false},
	{"delete an index or a checkpoint", []string{"index", "-checkpoint", ".snapshot"}, (*vfs.Mem).Remove, false},
	{"delete the oldest segments with their indexes", []string{".log", "index", ".snapshot"}, (*vfs.Mem).Remove, true},
}

// inFront reports whether a file belongs to the older half of the segments in its directory.
func inFront(disk *vfs.Mem, file string) bool {
	segments := slices.DeleteFunc(files(disk, path.Dir(file)), func(name string) bool { return path.Ext(name) != ".log" })
	slices.Sort(segments)
	return len(segments) > 1 && file < strings.TrimSuffix(segments[len(segments)/2], ".log")
}

// flipBit corrupts the value of the last record in the first half of a segment, if there is one.
func flipBit(disk *vfs.Mem, file string) error {
	b := readFile(disk, file)
	at := bytes.LastIndex(b[:len(b)/2], []byte(path.Base(path.Dir(file))+"#"))
	if at >= 0 {
		b[at] ^= 1
	}
	return vfs.WriteFileAtomic(disk, file, b)
}

// damageFiles is "Corrupt data", "Missing records" and "Rebuild indexes". The operator may restore the files from a
// backup, or leave the repair to the other replicas.
func (r *run) damageFiles() {
	n, d, rng := pick(r.rng, r.brokers), pick(r.rng, fileFaults), r.fork()
	r.takeDown(n)
	backup := copyOf(n.disk())
	damaged := slices.DeleteFunc(files(backup, logDir), func(file string) bool {
		matches := slices.ContainsFunc(d.suffixes, func(s string) bool { return strings.HasSuffix(file, s) })
		switch {
		case !matches || strings.Contains(file, metadataLog):
			return true
		case d.front:
			return !inFront(backup, file)
		}
		return oneIn(rng, 2)
	})
	r.damaged = true
	for _, p := range r.unreplicated { // no replica can repair these
		inPartition := func(file string) bool { return path.Base(path.Dir(file)) == p.String() && path.Ext(file) == ".log" }
		r.allowed.deletion = r.allowed.deletion || slices.ContainsFunc(damaged, inPartition)
	}
	r.record(d.name, "at", n, "files", damaged)
	r.changeDisks(func() {
		for _, file := range damaged {
			must(d.apply(n.disk(), file))
		}
	})
	start(n)
	r.wait(8 * time.Second)
	if oneIn(r.rng, 2) {
		return
	}
	stop(n)
	r.record("restore files from a backup", "at", n)
	r.changeDisks(func() {
		for _, file := range damaged {
			must(vfs.WriteFileAtomic(n.disk(), file, readFile(backup, file)))
		}
	})
}

// deleteMetadata is "Startup is rejected". The operator may try the overrides in any order.
func (r *run) deleteMetadata() {
	nodes := some(r.rng, r.nodes, 2)
	r.takeDown(nodes...)
	for _, n := range nodes {
		r.record("delete the metadata log", "at", n)
		must(vfs.RemoveAll(n.disk(), path.Join(logDir, metadataLog)))
	}
	r.allowForLossOf(nodes, nil)
	r.allowed.acceptLoss = true
	for range r.rng.IntN(3) {
		for _, n := range nodes {
			r.restartWith(n, pick(r.rng, []string{acceptLoss, renameStrays}))
		}
		r.wait(8 * time.Second)
	}
}
