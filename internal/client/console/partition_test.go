package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/vfs"
)

const partitionURL = "partition?topic=t&partition=0"

func (f *lifetime) fill(count int) {
	f.Helper()
	for i := range count {
		f.put(fmt.Sprint("key-", i))
	}
}

// partitionOldConn renames extension.LogViewTag in requests, so that the broker ignores it as Apache Kafka does.
type partitionOldConn struct{ net.Conn }

func (c partitionOldConn) Write(request []byte) (int, error) {
	if len(request) > 6 && request[5] == byte(kmsg.DescribeProducers) {
		request = bytes.ReplaceAll(request, []byte{extension.LogViewTag&0x7f | 0x80, extension.LogViewTag >> 7}, []byte{0xff, 0x7f})
	}
	return c.Conn.Write(request)
}

func (f *lifetime) pretendKafka() {
	f.open(func(o *Options) {
		o.Brokers.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := f.cluster.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return partitionOldConn{conn}, nil
		}
	})
}

func TestPartitionWithLaggingFollower(t *testing.T) {
	withLifetime(t, 3, "replica.lag.time.max.ms=60000 broker.session.timeout.ms=60000", "min.insync.replicas=3", func(f *lifetime) {
		f.page(partitionURL).shows("No records", "gregor produce t --partition 0")
		f.fill(12)
		f.begin("checkout-7", "x") // offset 12
		f.fill(5)
		f.viewsCommit("billing", "t", 4)
		f.viewsCommit("<b>audit</b>", "t", 11)
		time.Sleep(time.Second)
		leader := int(f.detail().Leader)
		lagging := leader%3 + 1
		f.cluster.Delay(leader, lagging, func() time.Duration { return time.Minute })
		f.fill(6)
		time.Sleep(100 * time.Millisecond)

		check := func() (d admin.PartitionDetail) {
			f.Helper()
			f.json(partitionURL, &d)
			f.viewsEqual([]int64{d.LogStart, d.LastStable, d.HighWatermark, d.End}, []int64{0, 12, 18, 24})
			for _, r := range d.Replicas {
				if want := map[bool]int64{true: 6}[int(r.Broker) == lagging]; r.Lag != want || r.End != 24-want {
					f.Errorf("got %+v, want the lag %d", r, want)
				}
			}
			f.viewsEqual(d.Groups, []admin.GroupPosition{
				{Group: "billing", Type: "classic", State: "Empty", Committed: 4, Lag: 14},
				{Group: "<b>audit</b>", Type: "classic", State: "Empty", Committed: 11, Lag: 7},
			})
			return d
		}
		if d := check(); d.Log == nil || d.Log.SegmentCount != 12 || len(d.Log.Epochs) != 1 {
			f.Errorf("the log is %+v", d.Log)
		}
		common := []string{"Last stable 12 6 blocked", "High watermark 18 6 unreplicated", fmt.Sprintf("Broker %d 18 6 behind", lagging),
			"<b>audit</b> 11 7 behind", "checkout-7 from 12 holds last stable"}
		f.page(partitionURL).shows(common...).shows("12 segments", "caught up", "Deleted next offsets 0 to ", "by retention.ms").hides("need gregor")
		f.page(partitionURL + "&zoom=active").shows("Lag 22 23 24")
		f.get(partitionURL + "&zoom=in").hasStatus(http.StatusBadRequest).shows(`invalid zoom "in"`)

		f.pretendKafka()
		if d := check(); d.Log != nil {
			f.Errorf("the log is %+v, want none", d.Log)
		}
		f.page(partitionURL + "&kafka").shows(common...).shows("need gregor").hides("Deleted next")
		f.page("explain?topic=t&partition=0&offset=3").shows("This view needs gregor", "t-0 has offsets 0 to 23")
		f.page("explain?topic=t&partition=0&offset=24").shows("not been written yet")
		f.cluster.Heal()
	})
}

func TestPartitionOffline(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		_, err := f.admin.CreateTopics(f.Context(), admin.CreateOptions{Partitions: 1, ReplicationFactor: 1}, "t")
		f.must(err)
		f.produce(&kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"})
		f.viewsCommit("billing", "t", 1)
		var d admin.PartitionDetail
		f.json(partitionURL, &d)
		f.cluster.Node(int(d.Leader)).Stop()
		time.Sleep(20 * time.Second)
		f.page(partitionURL).shows("The partition is offline", fmt.Sprintf("Broker %d offline", d.Leader), "billing classic Empty 1")
		f.get("explain?topic=t&partition=0&offset=0").hasStatus(http.StatusBadGateway).shows("the partition is offline")
	})
}

func TestPartitionMergesSegments(t *testing.T) {
	withLifetime(t, 1, "", "internal.segment.bytes=1200", func(f *lifetime) {
		f.fill(1010)
		f.page(partitionURL).shows("The partition has 1,010 segments", "merged into ranges", "1–100 of 805 segments and ranges")
		f.page(partitionURL + "&page=7").shows("2 segments, local")
	})
}

func TestPartitionTiers(t *testing.T) {
	withLifetime(t, 1, lifetimeTiering, "remote.storage.enable=true local.retention.bytes=12000 retention.bytes=100000 retention.ms=86400000", func(f *lifetime) {
		for range 4 {
			f.fill(12)
			time.Sleep(20 * time.Second)
		}
		f.viewsCommit("search-indexer", "t", 45)
		f.viewsCommit("warehouse-export", "t", 9)
		f.page(partitionURL).shows("Segments 24 6 local", "23 segments", "Uploaded offsets 0 to 45", "Leaves disk next offsets 36 to ",
			"local and remote", "are in the active segment")
		if events := f.events(partitionURL, liveInterval+time.Second); !strings.Contains(events.body, "Uploaded") {
			f.Errorf("the page is not live: %s", events.body)
		}
	})
}

// partitionFindFile returns the path of the first file with a suffix.
func partitionFindFile(disk vfs.FS, dir, suffix string) string {
	entries, _ := disk.ReadDir(dir)
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			name = partitionFindFile(disk, name, suffix)
		}
		if strings.HasSuffix(name, suffix) {
			return name
		}
	}
	return ""
}

func TestPartitionQuarantine(t *testing.T) {
	withLifetime(t, 1, "", "cleanup.policy=compact delete.retention.ms=1000 min.cleanable.dirty.ratio=0", func(f *lifetime) {
		f.put("a", "b", "c", "d", "-b", "e", "f", "g")
		node := f.cluster.Node(1)
		node.Stop()
		name := partitionFindFile(node.Disk(), "/", "t-0/00000000000000000000.log")
		file, err := node.Disk().OpenFile(name, os.O_RDWR, 0)
		f.must(err)
		_, err = file.WriteAt([]byte("bit flips"), 500)
		f.must(err)
		f.must(file.Close())
		node.Start()
		time.Sleep(10 * time.Second)
		if e := f.explain(0, "quarantined"); e.State != logview.Corrupt {
			f.Errorf("got %+v", e)
		}
		f.put("h", "i", "j")
		f.stays(1, "corrupt-segment")
		f.stays(4, "waits-for-repair")
		f.page(partitionURL).shows("quarantined 1 corrupt range", "Quarantined ranges", "Dirty ratio", "Last cleaning")
		if body := f.page(withFormat(partitionURL, formatJSON)).body; strings.Contains(body, path.Dir(name)) {
			f.Errorf("the description has a path: %s", body)
		}
	})
}

func TestPartitionTagNeedsRead(t *testing.T) {
	withLifetime(t, 1, viewsAuthorizer, "", func(f *lifetime) {
		f.createTopic("u", 2)
		f.begin("secret-id", "a")
		f.viewsCommit("secret-group", "t", 0)
		broker := f.client().Broker(1)
		ask := func(query string, topics ...string) map[string]string {
			req := kmsg.NewPtrDescribeProducersRequest()
			for _, name := range topics {
				req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: name, Partitions: []int32{0, 1}})
			}
			req.UnknownTags.Set(extension.LogViewTag, []byte(query))
			resp, err := req.RequestWith(f.Context(), broker)
			f.must(err)
			tags := map[string]string{}
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					id := fmt.Sprint(t.Topic, "-", p.Partition)
					p.UnknownTags.Each(func(_ uint32, value []byte) { tags[id] = string(value) })
				}
			}
			return tags
		}
		for query, want := range map[string]string{"{}": `"segments"`, `{"offset":0}`: "open-transaction", `{"offset":-1}`: "invalid query", "[": "invalid query"} {
			if tags := ask(query, "t", "u"); len(tags) != 1 || !strings.Contains(tags["t-0"], want) || strings.Contains(tags["t-0"], "secret") {
				f.Errorf("the tags for %s are %v, want only one with %s", query, tags, want)
			}
		}
		f.page(partitionURL).shows("secret-id", "secret-group")

		f.viewsAddACL(acl.Deny, "ANONYMOUS", "describe", "group:secret-group")
		f.viewsAddACL(acl.Deny, "ANONYMOUS", "describe", "transactional-id:secret-id")
		f.viewsAddACL(acl.Allow, "admin", "all", "cluster") // or the user may list all groups
		f.page(partitionURL).shows("from 0 holds last stable").hides("secret-id", "secret-group")
	})
	withLifetime(t, 1, viewsAuthorizer, "", func(f *lifetime) {
		f.put("a")
		f.viewsAddACL(acl.Allow, "ANONYMOUS", "describe,write", "topic:t")
		for _, query := range []string{"{}", `{"offset":0}`} {
			req := kmsg.NewPtrDescribeProducersRequest()
			req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}
			req.UnknownTags.Set(extension.LogViewTag, []byte(query))
			resp, err := req.RequestWith(f.Context(), f.producer.Broker(1))
			f.must(err)
			if p := resp.Topics[0].Partitions[0]; p.ErrorCode != kerr.TopicAuthorizationFailed.Code || p.UnknownTags.Len()+resp.UnknownTags.Len() > 0 {
				f.Errorf("got %+v without the permission Read", resp)
			}
		}
		f.page(partitionURL).shows("need the permission Read", "High watermark 1").hides("Base offset", "Producer ID")
		f.get("explain?topic=t&partition=0&offset=0").hasStatus(http.StatusForbidden)
	})
}

// partitionRawLog returns the fields of the leader's description of t-0, as they are in the response.
func (f *lifetime) partitionRawLog() map[string]any {
	f.Helper()
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	req.UnknownTags.Set(extension.LogViewTag, []byte("{}"))
	resp, err := req.RequestWith(f.Context(), f.producer.Broker(1))
	f.must(err)
	var view struct{ Log map[string]any }
	resp.Topics[0].Partitions[0].UnknownTags.Each(func(_ uint32, value []byte) { f.must(json.Unmarshal(value, &view)) })
	return view.Log
}

func TestPartitionConfigsNeedDescribeConfigs(t *testing.T) {
	// The test lists the permitted fields, so that a new field fails it until it is known to reveal no config.
	const permitted = "bytes configsHidden epochCount epochs highWatermark lastStableOffset localBytes localLogStartOffset localSegments " +
		"logEndOffset logStartOffset now quarantineCount segmentCount segments"
	keys := func(object any) string {
		return strings.Join(slices.Sorted(maps.Keys(object.(map[string]any))), " ")
	}
	check := func(configs, wantLog, wantTier string, shown ...string) {
		t.Helper()
		withLifetime(t, 1, lifetimeTiering+viewsAuthorizer, "retention.ms=86400000 "+configs, func(f *lifetime) {
			f.fill(6)
			f.begin("checkout-7", "x")
			time.Sleep(30 * time.Second)
			shown = append(shown, "Deleted next", "Time limit", "Next roll", "Expires")
			f.page(partitionURL).shows(shown...).hides("DescribeConfigs")
			before := f.detail().Log

			f.viewsAddACL(acl.Allow, "ANONYMOUS", "read,write", "topic:t")
			log := f.partitionRawLog()
			f.viewsEqual(keys(log), wantLog)
			f.viewsEqual(keys(log["segments"].([]any)[0]), "baseOffset bytes endOffset local newestTimestamp remote segments")
			if wantTier != "" {
				f.viewsEqual(keys(log["tier"]), wantTier)
			}
			for i := range before.Segments {
				before.Segments[i].Arrived, before.Segments[i].Expires = time.Time{}, time.Time{}
			}
			f.viewsEqual(f.detail().Log.Segments, before.Segments)
			page := f.page(partitionURL)
			page.shows("need the permission DescribeConfigs on the topic", "Base offset", "Leader epochs", "checkout-7 from 6").hides(shown...)
			if strings.Contains(page.body, "explain?") {
				f.Error("the page links to explanations that the user may not see")
			}

			const message = "explaining a record needs the permission DescribeConfigs on the topic"
			if e, err := f.admin.ExplainRecord(f.Context(), lifetimePartition, 0); !errors.Is(err, kerr.TopicAuthorizationFailed) || !strings.Contains(err.Error(), message) {
				f.Errorf("got %+v and the error %v, want an authorization error", e, err)
			}
			f.get("explain?topic=t&partition=0&offset=0").hasStatus(http.StatusForbidden).shows(message)

			f.viewsAddACL(acl.Allow, "ANONYMOUS", "DescribeConfigs", "topic:t")
			f.page(partitionURL).shows(shown...).hides("DescribeConfigs")
			f.explain(0, "time")
		})
	}
	check("cleanup.policy=compact,delete", permitted, "", "Dirty ratio", "% dirty")
	check("remote.storage.enable=true local.retention.ms=3600000", permitted+" tier", "bytes endOffset loaded segments", "Local time limit", "Leaves disk next")
}
