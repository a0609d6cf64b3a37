package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/released"
)

func (g *generator) readFile(path string) []byte {
	data, err := os.ReadFile(path)
	g.must(err)
	return data
}

// find returns the files of node 1 that match a pattern in either log directory. There must be at least one.
func (g *generator) find(pattern string) []string {
	paths, err := filepath.Glob(g.path("node1/*/" + pattern))
	g.must(err)
	if len(paths) == 0 {
		g.Fatalf("node 1 has no file %s", pattern)
	}
	return paths
}

// corrupt changes the files of the stopped node 1, so that the release records losses in its own files.
func (g *generator) corrupt() {
	g.corruptBatch(g.find(released.CorruptTopic + "-0/*.log")[0], 1)
	if g.set.Format < 2 {
		return
	}
	g.must(os.Remove(g.find(released.CorruptTopic + "-1/*.log")[1]))
	g.corruptBatch(g.find(released.CorruptTopic + "-2/*.log")[0], 2)

	skipped, segment := g.path("node1/a/"+released.SkippedPartition), g.find("codecs-0/*.log")[0]
	g.must(os.Mkdir(skipped, 0o755))
	g.must(os.WriteFile(filepath.Join(skipped, filepath.Base(segment)), g.readFile(segment), 0o644))
	if g.set.Format >= 5 {
		g.corruptBatch(g.find(released.AcceptedTopic + "-0/*.log")[0], 1)
	}
}

// losePower kills the nodes, and removes unsynced batches from the first segment of each partition of released.GapTopic.
func (g *generator) losePower() {
	time.Sleep(12 * time.Second) // the checkpoint of the high watermarks, written every 5 s, shows where the logs ended
	g.end(os.Kill)
	for partition := range 3 {
		path := g.find(fmt.Sprintf("%s-%d/*.log", released.GapTopic, partition))[0]
		size := 0
		for batch, err := range record.Batches(g.readFile(path)) {
			g.must(err)
			if batch.BaseOffset() < released.GapStart {
				size += len(batch)
			}
		}
		g.must(os.Truncate(path, int64(size)))
	}
}

// corruptBatch overwrites the last bytes of the batch that starts at an offset.
func (g *generator) corruptBatch(path string, offset int64) {
	data := g.readFile(path)
	for batch, err := range record.Batches(data) {
		g.must(err)
		if batch.BaseOffset() == offset {
			copy(batch[len(batch)-12:], "overwritten!")
			g.must(os.WriteFile(path, data, 0o644))
			return
		}
	}
	g.Fatalf("%s has no batch at offset %d", path, offset)
}

// requireOwnFiles verifies that the release has written a metadata snapshot, and its records of the corruption.
func (g *generator) requireOwnFiles() {
	if g.set.RolledBack {
		g.find(released.ForgottenTopic + "-0*/*.log")
	} else if g.set.Format >= 2 {
		g.find("__cluster_metadata-0/*.checkpoint")
		g.find(released.CorruptTopic + "-1/gregor-losses")
		g.find(released.CorruptTopic + "-2/gregor-transactions")
		g.find("gregor-left-alone")
	}
}

// pack writes the archive. It omits owners and sockets, and rejects a file that names the working directory.
func (g *generator) pack(target string) {
	var archive bytes.Buffer
	z, err := gzip.NewWriterLevel(&archive, gzip.BestCompression)
	g.must(err)
	w := tar.NewWriter(z)
	g.must(fs.WalkDir(os.DirFS(g.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." || !entry.IsDir() && !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		g.must(err)
		h := &tar.Header{Name: name, Typeflag: tar.TypeDir, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime()}
		var data []byte
		if !entry.IsDir() {
			data = g.readFile(g.path(name))
			h.Typeflag, h.Size = tar.TypeReg, int64(len(data))
		}
		if bytes.Contains(data, []byte(g.logs)) {
			g.Fatalf("%s contains a path of this machine", name)
		}
		g.must(w.WriteHeader(h))
		_, err = w.Write(data)
		return err
	}))
	g.must(w.Close())
	g.must(z.Close())
	g.must(os.WriteFile(target, archive.Bytes(), 0o644))
}
