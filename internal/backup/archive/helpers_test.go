package archive

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func open(t *testing.T, store *storetest.Store, keyFiles ...string) *Repository {
	t.Helper()
	return must(Open(Options{URL: "s3://bucket/p", Store: store, KeyFiles: keyFiles}))
}

func newKeyFile(t *testing.T) string {
	path, der := filepath.Join(t.TempDir(), "key.pem"), must(x509.MarshalPKCS8PrivateKey(must(rsa.GenerateKey(rand.Reader, 2048))))
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A testLog builds the batches of a partition, with one offset each.
type testLog struct {
	bytes []byte
	end   int64
}

func (l *testLog) add(timestamp int64, producer *record.Producer) *testLog {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: l.end, Producer: producer, Transactional: producer != nil})
	b.Append(record.Record{Offset: l.end, Timestamp: timestamp, Value: []byte("private value")})
	l.bytes, l.end = append(l.bytes, b.Build()...), l.end+1
	return l
}

func (l *testLog) commit(timestamp, producer int64, epoch int16) *testLog {
	marker := record.EndTxn{Type: record.ControlCommit, ProducerID: producer, ProducerEpoch: epoch, Timestamp: timestamp, BaseOffset: l.end}
	l.bytes, l.end = append(l.bytes, record.EndTxnMarker(marker)...), l.end+1
	return l
}

func logOf(timestamps ...int64) *testLog {
	l := new(testLog)
	for _, timestamp := range timestamps {
		l.add(timestamp, nil)
	}
	return l
}

// write stores a backup of topics with one partition each. A group has read all of them.
func write(t *testing.T, r *Repository, atMs int64, logs map[string]*testLog) *Manifest {
	t.Helper()
	m := &Manifest{ClusterID: "cluster", Time: time.UnixMilli(atMs), Groups: []Group{{ID: "readers"}}}
	for name, l := range logs {
		m.Topics = append(m.Topics, &Topic{Name: name, Configs: map[string]string{}, Partitions: []*Partition{{Replicas: []int32{1}}}})
		m.Groups[0].Offsets = append(m.Groups[0].Offsets, Offset{Topic: name, Offset: l.end})
	}
	if err := r.Write(t.Context(), m, func(name string, _ int32) []byte { return logs[name].bytes }); err != nil {
		t.Fatal(err)
	}
	return m
}

// contents returns all batches of a snapshot.
func contents(t *testing.T, r *Repository, want Selection) (all []byte, _ error) {
	s, err := r.Choose(t.Context(), want)
	if err != nil {
		return nil, err
	}
	for _, topic := range s.Topics {
		for b, err := range r.Batches(t.Context(), topic.Partitions[0], 0) {
			if err != nil {
				return nil, err
			}
			all = slices.Concat(all, b)
		}
	}
	return all, nil
}
