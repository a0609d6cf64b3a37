package readonly

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

var unpacked = flag.String("golden", "", "serve the golden sets from this `directory`, which has one subdirectory for each")

func goldenRoot(t *testing.T, set string) string {
	if *unpacked != "" {
		return filepath.Join(*unpacked, set)
	}
	return unpack(t, set)
}

// Every golden directory is served with the records and offsets that Kafka's clients read from it, and stays unchanged.
func TestGolden(t *testing.T) {
	for set, dirs := range golden.Sets() {
		t.Run(set, func(t *testing.T) {
			t.Parallel()
			root := goldenRoot(t, set)
			keepUnchanged(t, root)
			for _, d := range dirs {
				t.Run(d.Name, func(t *testing.T) {
					s := serve(t, filepath.Join(root, d.Name))
					if d.Expected {
						s.wantGolden(d, nil)
					} else if got := s.offsetsOf("diverged", 0); len(got) != 115 {
						t.Errorf("got %d records, want 115", len(got))
					}
				})
			}
		})
	}
}

// wantGolden compares all partitions with what Kafka served. starts, if not nil, has other log start offsets.
func (s *served) wantGolden(d golden.Dir, starts map[topic.Partition]int64) {
	s.Helper()
	all, uncommitted := d.Records(s), d.Uncommitted(s)
	for _, o := range d.Offsets(s) {
		p, start := o.ID(), max(o.LogStart, starts[o.ID()])
		// Kafka truncates a log at a corrupt batch above the recovery point. gregor serves the batches after it too.
		corrupt := d.Set == "kafka-4.4.0-torn" && p.String() == "load-txn-0"
		if got := [2]int64{s.listOffset(p, -2), s.listOffset(p, -1)}; got != [2]int64{start, o.HighWatermark} && !corrupt {
			s.Errorf("%v: got the offsets %v, want [%d %d]", p, got, start, o.HighWatermark)
		}
		for _, committed := range []bool{false, true} {
			var got, want []string
			for _, r := range all[p] {
				if r.Offset >= start && !(committed && uncommitted[p][r.Offset]) {
					want = append(want, fmt.Sprintf("%d at %d: %q=%q %v %q", r.Offset, r.Timestamp, r.Key, r.Value, [2]bool{r.Key == nil, r.Value == nil}, r.Headers))
				}
			}
			records, err := s.read(p, start, committed)
			for _, r := range records {
				got = append(got, fmt.Sprintf("%d at %d: %q=%q %v %q", r.Offset, r.Timestamp, r.Key, r.Value, [2]bool{r.Key == nil, r.Value == nil}, r.Headers))
			}
			switch {
			case corrupt && committed:
				continue
			case corrupt && err != kerr.CorruptMessage, !corrupt && err != nil:
				s.Errorf("%v: got %v", p, err)
			}
			if !slices.Equal(got, want) {
				s.Errorf("%v, read_committed %v:\n%.1000s", p, committed, cmp.Diff(want, got))
			}
		}
	}
}

func (s *served) listOffset(p topic.Partition, timestamp int64) int64 {
	s.Helper()
	req, part := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	part.Partition, part.Timestamp = p.Partition, timestamp
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}}}
	got := s.request(req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
	must(s, kerr.ErrorForCode(got.ErrorCode))
	return got.Offset
}

func TestTiered(t *testing.T) {
	t.Parallel()
	root, d := goldenRoot(t, golden.TieredSet), golden.Tiered()
	keepUnchanged(t, root)
	dirs := []string{filepath.Join(root, "data")}
	start(t, options(t, dirs, "remote.log.storage.system.enable=true", "rsm.config.dir="+filepath.Join(root, "remote"),
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage")).wantGolden(d, nil)

	local := map[topic.Partition]int64{}
	for _, o := range d.TieredOffsets(t) {
		local[topic.Partition{Topic: o.Topic, Partition: o.Partition}] = o.EarliestLocal.Offset
	}
	s := serve(t, dirs...)
	s.wantGolden(d, local)
	s.wantWarning("older records in tiered storage.*all-remote-0")
}

// The sets from Kafka's shutdowns and from its migration have no expected records. Each of their directories opens, and
// the broker leads what it reports as served.
func TestGoldenClusters(t *testing.T) {
	t.Parallel()
	for _, set := range []string{"kafka-4.4.0-stopped-together", "kafka-4.4.0-stopped-in-turn", "kafka-3.9.1-zookeeper", golden.ReleasedTierSet} {
		root := t.TempDir()
		golden.Unpack(t, vfs.OS, root, set)
		keepUnchanged(t, root)
		var dirs []string
		must(t, filepath.Walk(root, func(path string, info os.FileInfo, err error) error {
			if err == nil && info.Name() == "meta.properties" {
				dirs = append(dirs, filepath.Dir(path))
			}
			return err
		}))
		for _, dir := range dirs {
			s := serve(t, dir)
			m, err := s.admin.Metadata(t.Context())
			must(t, err)
			led := 0
			for _, details := range m.Topics {
				for _, p := range details.Partitions {
					if p.Leader == NodeID && s.topics[p.Topic].served[p.Partition] != nil {
						led++
					}
				}
			}
			if led != len(s.Dirs[0].replicas) {
				t.Errorf("%s: the broker leads %d of %d partitions", dir, led, len(s.Dirs[0].replicas))
			}
		}
	}
}
