package monitoring

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

type frameWriter func(conn net.Conn, frame []byte) (int, error)

type interceptedConn struct {
	net.Conn
	write frameWriter
}

func (c interceptedConn) Write(frame []byte) (int, error) { return c.write(c.Conn, frame) }

// intercepted returns a client of node 1 whose requests pass through write.
func intercepted(c *harness.TestCluster, write frameWriter) *admin.Client {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := c.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return interceptedConn{conn, write}, nil
	}
	client, err := admin.Connect(c.Context(), admin.Brokers{Addresses: []string{cluster.Addr(1)}, Dial: dial})
	c.Must(err)
	c.Cleanup(client.Close)
	return client
}

func keyOf(frame []byte) kmsg.Key { return kmsg.Key(binary.BigEndian.Uint16(frame[4:])) }

// withoutTags makes a broker ignore the tags that Kafka does not know.
func withoutTags(conn net.Conn, frame []byte) (int, error) {
	if tag, ok := map[kmsg.Key]uint64{kmsg.Metadata: extension.HiddenTag, kmsg.DeleteRecords: extension.TopicIDTag}[keyOf(frame)]; ok {
		frame = bytes.Replace(frame, binary.AppendUvarint(nil, tag), binary.AppendUvarint(nil, 9999), 1)
	}
	return conn.Write(frame)
}

// losingResponse delivers the first request of an API, calls meanwhile, and breaks the connection, so that the client retries.
func losingResponse(key kmsg.Key, meanwhile func()) frameWriter {
	var once sync.Once
	return func(conn net.Conn, frame []byte) (int, error) {
		n, err := withoutTags(conn, frame)
		if keyOf(frame) == key {
			once.Do(func() {
				time.Sleep(time.Second)
				meanwhile()
				conn.Close()
			})
		}
		return n, err
	}
}

func errorOf[T any](_ T, err error) error { return err }

func wantText(c *harness.TestCluster, got any, part string) {
	c.Helper()
	if !strings.Contains(fmt.Sprint(got), part) {
		c.Errorf("got %v, want %q", got, part)
	}
}

func wantAudited(s *harness.Site, message string, times int) {
	s.Helper()
	lines := s.Logged(0, message)
	s.Want(message, len(lines), times)
	for _, line := range lines {
		wantText(s.TestCluster, line, "by=User:ANONYMOUS")
	}
}

func TestResentDeletionsSpareRecreatedTopic(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.LogLevel = slog.LevelInfo
		s, ctx := c.StartSite(1, 3, ""), c.Context()
		create := func() { s.Create("t", 1); s.Write("t", "a") }
		recreate := func() { s.Drop("t"); create() }
		wantSpared := func(err error) {
			c.Helper()
			wantText(c, err, "the new topic is unchanged")
			c.Want("records", s.Committed("t"), "a")
		}
		deleteRecords := func(write frameWriter) error {
			client := intercepted(c, write)
			plan, err := client.PlanDeleteRecords(ctx, admin.End(), admin.Selection{Topic: "t"})
			c.Must(err)
			return client.DeleteRecords(ctx, plan)
		}
		create()
		c.Must(deleteRecords(losingResponse(kmsg.DeleteRecords, func() {})))
		wantAudited(s, "records deleted", 1)
		c.Must(errorOf(intercepted(c, losingResponse(kmsg.DeleteTopics, func() {})).DeleteTopics(ctx, "t")))
		wantAudited(s, "topic deleted", 1)

		create()
		wantSpared(errorOf(intercepted(c, losingResponse(kmsg.DeleteTopics, create)).DeleteTopics(ctx, "t")))
		wantSpared(deleteRecords(losingResponse(kmsg.DeleteRecords, recreate)))
	})
}

func TestLateCommandsSpareReplacements(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.LogLevel = slog.LevelInfo
		source, s, ctx := c.StartSite(11, 1, ""), c.StartSite(1, 1, ""), c.Context()
		s.Create("t", 1)
		s.Write("t", "old")
		client := intercepted(c, func(conn net.Conn, frame []byte) (int, error) {
			if keyOf(frame) == kmsg.DeleteRecords { // the client has already compared the IDs
				s.Drop("t")
				s.Create("t", 1)
				s.Write("t", "new")
			}
			return conn.Write(frame)
		})
		records, err := client.PlanDeleteRecords(ctx, admin.End(), admin.Selection{Topic: "t"})
		c.Must(err)
		purge, err := client.PlanTopicDeletion(ctx, true, "t")
		c.Must(err)
		reset, err := client.PlanReset(ctx, "g", admin.ResetOptions{Topics: []string{"t"}, To: new(admin.End())})
		c.Must(err)
		wantText(c, client.DeleteRecords(ctx, records), "t-0: UNKNOWN_TOPIC_ID")
		wantText(c, errorOf(client.ApplyTopicDeletion(ctx, purge)), "recreated")
		wantText(c, client.ResetOffsets(ctx, reset), "recreated")
		c.Want("records", s.Committed("t"), "new")

		source.Create("copied", 1)
		s.MirrorFrom(source, func(*mirroring.Definition) {})
		name := s.Status().Name
		pinned, err := client.PinMirror(ctx, name)
		c.Must(err)
		c.Must(errorOf(pinned.DeleteMirror(ctx, name, true, true)))
		time.Sleep(time.Second)
		s.MirrorFrom(source, func(*mirroring.Definition) {})
		wantText(c, errorOf(pinned.DeleteMirror(ctx, name, true, true)), "was replaced")
		wantAudited(s, "new=delete", 1)
	})
}

func TestChangesByNameSpareRecreatedTopic(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		s, ctx := c.StartSite(1, 1, ""), c.Context()
		client := intercepted(c, net.Conn.Write)
		create := func() {
			s.Create("t", 1)
			reset, err := client.PlanReset(ctx, "g", admin.ResetOptions{Topics: []string{"t"}, To: new(admin.End())})
			c.Must(err)
			c.Must(client.ResetOffsets(ctx, reset))
		}
		recreate := func() { s.Drop("t"); create() }
		create()
		edits := []admin.ConfigEdit{{Key: "retention.ms", Value: "1000"}}
		for _, o := range []admin.AlterOptions{{Configs: edits}, {Partitions: 2}, {Replicas: 1}} {
			plan, err := client.PlanAlterTopics(ctx, o, "t")
			c.Must(err)
			recreate()
			wantText(c, errorOf(client.AlterTopics(ctx, plan, admin.ReassignOptions{})), "recreated")
		}
		plan, err := client.PlanConfigs(ctx, admin.ConfigResource{Kind: admin.TopicConfigs, Name: "t"}, edits, false)
		c.Must(err)
		c.Must(intercepted(c, losingResponse(kmsg.IncrementalAlterConfigs, func() {})).AlterConfigs(ctx, plan))
		wantText(c, intercepted(c, losingResponse(kmsg.IncrementalAlterConfigs, recreate)).AlterConfigs(ctx, plan), "recreated")
		overrides, err := client.TopicOverrides(ctx, "t")
		c.Must(err)
		c.Want("retention.ms is set", overrides["t"]["retention.ms"] != nil, false)

		wantText(c, errorOf(intercepted(c, losingResponse(kmsg.OffsetDelete, recreate)).DeleteOffsets(ctx, "g", "t")), "recreated")
		remaining, err := client.DeleteOffsets(ctx, "g", "t")
		c.Must(err)
		c.Want("offsets of the new topic", len(remaining), 1)
	})
}
