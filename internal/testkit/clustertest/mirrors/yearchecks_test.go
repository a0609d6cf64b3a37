package mirrors

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// contents are what a read_committed consumer gets from a topic's only partition.
type contents struct {
	id         [16]byte
	start, end int64
	records    []*kgo.Record
}

// readContents returns the zero value if the topic does not exist.
func readContents(s *harness.Site, name string) contents {
	t := s.Topic(s.Running(), name)
	if len(t.Partitions) == 0 {
		return contents{}
	}
	start, batches, aborted := s.Fetch(topic.Partition{Topic: name}, 1)
	fetched := &kmsg.FetchResponseTopicPartition{AbortedTransactions: aborted, RecordBatches: slices.Concat(batches...)}
	decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: start, IsolationLevel: kgo.ReadCommitted()}, fetched, kgo.DefaultDecompressor(), nil)
	s.Must(decoded.Err)
	return contents{t.TopicID, start, s.LogEnd(name, t.Partitions[0].Leader), decoded.Records}
}

// between returns the records of a range of offsets.
func (c contents) between(start, end int64) (list []string) {
	for _, r := range c.records {
		if start <= r.Offset && r.Offset < end {
			list = append(list, fmt.Sprint(r.Offset, ":", strings.TrimSpace(string(r.Value))))
		}
	}
	return list
}

// keys returns the last value of each key that is not deleted.
func (c contents) keys() map[string]string {
	last := map[string]string{}
	for _, r := range c.records {
		last[string(r.Key)] = string(r.Value)
	}
	maps.DeleteFunc(last, func(_, value string) bool { return value == "" })
	return last
}

func readTopics(s *harness.Site, names ...string) map[string]contents {
	all := map[string]contents{}
	for _, name := range names {
		all[name] = readContents(s, name)
	}
	return all
}

// readSource returns the topics that the applications use.
func (y *year) readSource() map[string]contents {
	return readTopics(y.source, "orders", "repartition", "table", "staging", scratch(y.today))
}

// readProtected returns the copies of the topics that the source may erase today.
func (y *year) readProtected() map[string]contents {
	if y.weekday() == time.Tuesday {
		return readTopics(y.standby, scratch(y.today-1), "staging")
	}
	return readTopics(y.standby, scratch(y.today-1))
}

// checkProtected checks shortly before the end of the delay that the copies still have the records of the morning.
func (y *year) checkProtected(morning map[string]contents) {
	for name, before := range morning {
		want := before.between(0, before.end)
		if got := readContents(y.standby, name).between(0, before.end); !slices.Equal(got, want) {
			y.Fatalf("the copy of %s was erased within the delay, on a day with %s: got %q, want %q", name, y.mistake(), got, want)
		}
		if len(want) == 0 {
			continue // it was created during an outage
		}
		if slices.Equal(readContents(y.source, name).between(0, before.end), want) {
			y.Fatalf("%s has erased nothing in %s at the source", y.mistake(), name)
		}
		y.counts["mistakes survived"]++
	}
}

// readiness returns the mirror's status, which must be ready exactly if the calendar expects that. It waits for one poll of the
// source, because a topic's lag is unknown while the topic or its copy is being deleted.
func (y *year) readiness() (status mirroring.Mirror) {
	y.Poll(time.Second, 6*time.Second, func() error {
		if status = y.standby.Status(); !status.Ready && y.expectsGreen() {
			return fmt.Errorf("the standby is not ready: %v", status.Risks)
		}
		return nil
	})
	y.Want("ready", status.Ready, y.expectsGreen())
	return status
}

// checkGreen checks that the standby calls itself healthy and ready, and that it has what the source has.
func (y *year) checkGreen() {
	y.WantHealth(y.standby.Running(), true, "")
	y.readiness()
	for name, original := range y.readSource() {
		copied := readContents(y.standby, name)
		y.Want("the end of "+name, copied.end, original.end)
		y.checkEqual(name, original, copied)
	}
	y.Want("the group's offset", y.standby.StoredOffsets("billing")[0].At, y.commits[len(y.commits)-1].offset)
	y.Want("set aside", setAside(y.standby), 0)
	y.counts["green evenings"]++
}

// checkEqual ignores the records that the source has deleted, and the orders that either site may have expired.
func (y *year) checkEqual(name string, original, copied contents) {
	y.Want("the ID of "+name, copied.id, original.id)
	if name == "table" {
		y.Want("the keys", copied.keys(), original.keys())
		return
	}
	for _, r := range original.records {
		if name == "orders" && time.Since(r.Timestamp) >= ordersKept {
			original.start = r.Offset + 1
		}
	}
	y.Want("the records of "+name, copied.between(original.start, copied.end), original.between(original.start, copied.end))
}

// checkTakeover compares the result of a drill or a failover with what the readiness check has said just before.
func (y *year) checkTakeover(takeOver func() *mirroring.Promotion) {
	source, said := y.readSource(), y.readiness()
	report := takeOver()
	y.counts[fmt.Sprint("takeovers with ready=", said.Ready)]++
	for name, original := range source {
		before, after, copied := firstPartition(said.Topics, name), firstPartition(report.Topics, name), readContents(y.standby, name)
		if before.Lag.Records == nil || copied.id != original.id {
			y.Want("ready without a current copy of "+name, said.Ready, false)
		} else if lost := original.end - *after.PromotedAt; lost > *before.Lag.Records {
			y.Errorf("%s has lost %d offsets, but its lag was %d", name, lost, *before.Lag.Records)
		}
		if copied.end < before.HighWatermark {
			y.Errorf("%s ends at offset %d, but was said to reach %d", name, copied.end, before.HighWatermark)
		}
		if said.Ready || name == "orders" {
			y.checkEqual(name, original, copied)
		}
	}
	offset := y.standby.StoredOffsets("billing")[0].At
	for _, c := range y.commits {
		if c.time.UnixMilli() < said.Groups.Synced && offset < c.offset {
			y.Fatalf("the group repeats from offset %d, but had committed %d before its offsets were said to be copied", offset, c.offset)
		}
	}
	y.Want("the group skips records", offset > y.commits[len(y.commits)-1].offset, false)
}

// firstPartition returns the zero value if the topic is not listed.
func firstPartition(topics []mirroring.Topic, name string) mirroring.Partition {
	if i := slices.IndexFunc(topics, func(t mirroring.Topic) bool { return t.Name == name }); i >= 0 {
		return topics[i].Partitions[0]
	}
	return mirroring.Partition{}
}

// measureUsage records the number of the standby's files, and their bytes by topic, so that a large topic cannot hide a growing one.
func (y *year) measureUsage() {
	synctest.Wait()
	usage := map[string]int64{}
	for _, id := range y.standby.Nodes {
		y.addUsage(usage, y.Node(id).Disk, "/data", "other")
	}
	y.usage = append(y.usage, usage)
}

func (y *year) addUsage(usage map[string]int64, disk vfs.FS, dir, kind string) {
	entries, err := disk.ReadDir(dir)
	y.Must(err)
	for _, e := range entries {
		usage["files"]++
		if e.IsDir() {
			prefix, _, _ := strings.Cut(e.Name(), "-")
			y.addUsage(usage, disk, path.Join(dir, e.Name()), prefix)
			continue
		}
		info, err := e.Info()
		y.Must(err)
		usage[kind] += info.Size()
		if path.Ext(e.Name()) == ".checkpoint" {
			usage["metadata snapshot"] = max(usage["metadata snapshot"], info.Size())
		}
	}
}

// checkUsageLevelsOff compares the averages of the last two thirds of the run. Steady growth from zero would add two thirds.
func (y *year) checkUsageLevelsOff() {
	if len(y.usage) < 42 {
		return // the first third must outlast all retention times
	}
	average := func(days []map[string]int64, kind string) (sum int64) {
		for _, usage := range days {
			sum += usage[kind]
		}
		return sum / int64(len(days))
	}
	third := len(y.usage) / 3
	for _, kind := range slices.Sorted(maps.Keys(y.usage[len(y.usage)-1])) {
		first, second := average(y.usage[third:2*third], kind), average(y.usage[2*third:], kind)
		y.Logf("average of %s: %d, then %d", kind, first, second)
		if second > first*4/3 {
			y.Errorf("the standby's usage for %s keeps growing", kind)
		}
	}
}
