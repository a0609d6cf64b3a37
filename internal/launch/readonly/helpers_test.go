package readonly

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// asOwner are the settings with which the owner of a disk reads it without credentials.
var asOwner = []string{"listeners=PLAINTEXT://127.0.0.1:0", "super.users=User:ANONYMOUS"}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// unpack returns a new directory with a golden set.
func unpack(t *testing.T, set string) string {
	root := t.TempDir()
	golden.Unpack(t, vfs.OS, root, set)
	return root
}

// fingerprint describes every file and directory below root.
func fingerprint(t *testing.T, root string) map[string]string {
	files := map[string]string{}
	must(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		must(t, err)
		info, err := os.Lstat(path)
		must(t, err)
		var data []byte
		if info.Mode().IsRegular() {
			data, err = os.ReadFile(path)
		}
		files[path] = fmt.Sprint(info.Mode(), info.ModTime().UnixNano(), sha256.Sum256(data))
		return err
	}))
	return files
}

// keepUnchanged fails the test if anything below root has changed after the brokers that start later have stopped.
func keepUnchanged(t *testing.T, root string) {
	before := fingerprint(t, root)
	t.Cleanup(func() {
		if diff := cmp.Diff(before, fingerprint(t, root)); diff != "" {
			t.Errorf("the directory has changed:\n%s", diff)
		}
	})
}

func options(t testing.TB, dirs []string, settings ...string) Options {
	o := Options{FS: vfs.OS, Dirs: dirs, TempDir: t.TempDir(), Broker: gregor.Options{Set: settings}, Written: map[string]string{}}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		o.Written[key] = value
	}
	if o.Written["listeners"] == "" {
		o.Broker.Listen = "127.0.0.1:0"
	}
	return o
}

// A served is a running read-only broker.
type served struct {
	testing.TB
	*View
	node   *gregor.Broker
	client *kgo.Client
	admin  *kadm.Client
}

func start(t testing.TB, o Options) *served {
	t.Helper()
	v, err := Open(t.Context(), o)
	must(t, err)
	b, err := gregor.Start(t.Context(), v.Broker)
	must(t, err)
	s := &served{TB: t, View: v, node: b}
	t.Cleanup(func() { must(t, errors.Join(b.Close(context.Background()), v.Close())) })
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Fetch), 12) // the last one with topic names
	s.client = s.connect(kgo.MaxVersions(versions))
	s.admin = kadm.NewClient(s.client)
	return s
}

func serve(t *testing.T, dirs ...string) *served {
	t.Helper()
	return start(t, options(t, dirs, asOwner...))
}

func (s *served) connect(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.node.Addr()), kgo.RequestTimeoutOverhead(2*time.Minute))...)
	must(s, err)
	s.Cleanup(client.Close)
	return client
}

func (s *served) request(req kmsg.Request) kmsg.Response {
	s.Helper()
	resp, err := s.client.SeedBrokers()[0].Request(s.Context(), req)
	must(s, err)
	return resp
}

// read fetches a partition from an offset to its end, or to the first error.
func (s *served) read(p topic.Partition, offset int64, committed bool) (records []record.Record, _ error) {
	s.Helper()
	for {
		req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.Partition, offset, 1<<20
		req.Topics, req.MinBytes, req.MaxWaitMillis = []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}, 0, 100
		o := kgo.ProcessFetchPartitionOpts{Topic: p.Topic, Partition: p.Partition, Offset: offset, IsolationLevel: kgo.ReadUncommitted()}
		if committed {
			req.IsolationLevel, o.IsolationLevel = 1, kgo.ReadCommitted()
		}
		resp := &s.request(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return records, err
		}
		if offset >= resp.HighWatermark || committed && offset >= resp.LastStableOffset {
			return records, nil
		}
		fetched, next := decode(s, o, resp)
		records, offset = append(records, fetched...), next
	}
}

// decode returns the records of a response up to the first change of the format, and the offset after them. franz-go decodes
// format v2. It cannot read the LZ4 frames of v0, and ignores the append time of a wrapper in v1.
func decode(t testing.TB, o kgo.ProcessFetchPartitionOpts, resp *kmsg.FetchResponseTopicPartition) (records []record.Record, next int64) {
	var old []record.Batch
	size := 0 // of the leading batches in format v2
	for rest := resp.RecordBatches; ; {
		b, err := record.First(rest)
		if err != nil || b.Magic() < 2 && size > 0 || b.Magic() == 2 && old != nil {
			break
		}
		rest = rest[b.Size():]
		if b.Magic() == 2 {
			size += b.Size()
		} else {
			old = append(old, b)
		}
	}
	resp.RecordBatches = resp.RecordBatches[:size]
	fetched, next := kgo.ProcessFetchPartition(o, resp, kgo.DefaultDecompressor(), nil)
	must(t, fetched.Err)
	for _, r := range fetched.Records {
		decoded := record.Record{Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Key: r.Key, Value: r.Value}
		for _, h := range r.Headers {
			decoded.Headers = append(decoded.Headers, record.Header(h))
		}
		records = append(records, decoded)
	}
	for _, b := range old {
		for r, err := range b.Records() {
			must(t, err)
			r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
			if r.Offset >= next {
				records, next = append(records, r), r.Offset+1
			}
		}
	}
	return records, next
}

// offsetsOf returns the offsets of all records of a partition whose log starts at 0.
func (s *served) offsetsOf(name string, index int32) (offsets []int64) {
	s.Helper()
	records, err := s.read(topic.Partition{Topic: name, Partition: index}, 0, false)
	must(s, err)
	for _, r := range records {
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

func (s *served) wantWarning(pattern string) {
	s.Helper()
	if text := strings.Join(problem.Lines(s.Problems, problem.Warning), "\n"); !regexp.MustCompile(pattern).MatchString(text) {
		s.Errorf("got the warnings\n%s\nwant %s", text, pattern)
	}
}

func wantRejected(t *testing.T, o Options, pattern string) {
	t.Helper()
	if _, err := Open(t.Context(), o); err == nil || !regexp.MustCompile(pattern).MatchString(err.Error()) {
		t.Errorf("got %v, want %s", err, pattern)
	}
}

// flipBit corrupts the first segment in a directory that has data, at a position that is counted from its end if negative.
func flipBit(t *testing.T, dir string, position int) {
	segments, _ := filepath.Glob(filepath.Join(dir, "*.log"))
	for _, name := range segments {
		if data, _ := os.ReadFile(name); len(data) > 0 {
			data[(position+len(data))%len(data)] ^= 1
			must(t, os.WriteFile(name, data, 0o644))
			return
		}
	}
	t.Fatalf("%s has no data", dir)
}
