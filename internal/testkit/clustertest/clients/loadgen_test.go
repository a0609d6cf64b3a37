package clients

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/loadgen"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A loadFixture is an in-memory cluster on virtual time, with the options for 100 small records in each of five seconds.
type loadFixture struct {
	*testing.T
	cluster *gregortest.Cluster
	loadgen.Options

	writeTime atomic.Int64 // how long each write to a connection of the run takes
}

type delayedConn struct {
	net.Conn
	delay *atomic.Int64
}

func (c delayedConn) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(c.delay.Load()))
	return c.Conn.Write(b)
}

func withLoad(t *testing.T, nodes int, settings string, test func(*loadFixture)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var options []gregortest.Option
		for setting := range strings.FieldsSeq(settings) {
			options = append(options, gregortest.Set(setting))
		}
		f := &loadFixture{T: t, cluster: gregortest.NewCluster(t, nodes, options...), Options: loadgen.Defaults()}
		f.Rate, f.Duration, f.RecordSize, f.Payload = 100, 5*time.Second, 1000, "random"
		f.Brokers = admin.Brokers{Addresses: f.cluster.Addrs(), Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := f.cluster.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return delayedConn{conn, &f.writeTime}, nil
		}}
		test(f)
	})
}

// at calls do when the run has lasted for a number of seconds.
func (f *loadFixture) at(seconds int, do func()) {
	before := f.OnProgress
	f.OnProgress = func(p loadgen.Progress) {
		if before != nil {
			before(p)
		}
		if p.Elapsed == time.Duration(seconds)*time.Second {
			do()
		}
	}
}

// wantRun requires a complete run with this result of the check, which leaves no topic behind.
func (f *loadFixture) wantRun(want loadgen.Status) *loadgen.Result {
	f.Helper()
	r, err := loadgen.Run(f.Context(), f.Options)
	if err != nil || r.Check.Status != want || !r.Complete || !r.TopicDeleted {
		f.Fatalf("got %+v and %v, want a complete run whose check has the result %s", r, err, want)
	}
	f.wantTopics(0)
	return r
}

func (f *loadFixture) wantTopics(want int) {
	f.Helper()
	client, err := admin.Connect(f.Context(), f.Brokers)
	if err != nil {
		f.Fatal(err)
	}
	defer client.Close()
	if names, err := client.ListTopics(f.Context(), true); err != nil || len(names) != want {
		f.Errorf("got the topics %q and %v, want %d", names, err, want)
	}
}

func TestFixedRate(t *testing.T) {
	withLoad(t, 3, "", func(f *loadFixture) {
		f.Producers, f.Consumers, f.ReplicationFactor, f.Compression, f.Payload = 3, 2, 3, "lz4", "json"
		r := f.wantRun(loadgen.Passed)
		if r.Check.Counts != (loadgen.Counts{Verified: 500}) || r.Produced.RecordsPerSecond != 100 || r.Consumed.Bytes != 500_000 ||
			r.Partitions != 6 || r.ReplicationFactor != 3 || !*r.RateReached || len(r.Warnings) > 0 {
			f.Errorf("got %+v", r)
		}
	})
}

func TestMaximumRateEndsAtTheSizeLimit(t *testing.T) {
	withLoad(t, 1, "", func(f *loadFixture) {
		f.Rate, f.BytesMax, f.Producers = 0, 1_000_000, 3
		if r := f.wantRun(loadgen.Passed); r.Check.Verified != 1000 || r.RateReached != nil || !strings.Contains(strings.Join(r.Warnings, ""), "--max-bytes") {
			f.Errorf("got %+v", r)
		}
	})
}

func TestRunsWithoutACheck(t *testing.T) {
	withLoad(t, 1, "", func(f *loadFixture) {
		f.Records, f.Acks = 50, "0"
		if r := f.wantRun(loadgen.Skipped); r.Consumed.Records != 50 {
			f.Errorf("got %+v", r.Consumed)
		}
		f.Acks, f.Consumers = "1", 0
		if r := f.wantRun(loadgen.Skipped); r.Produced.Records != 50 || r.Consumed != nil {
			f.Errorf("got %+v", r)
		}
	})
}

// The producer is held up for a second, as by a full buffer. The records that were due meanwhile must keep their times.
func TestStallDoesNotMoveTheSchedule(t *testing.T) {
	withLoad(t, 1, "", func(f *loadFixture) {
		client, err := f.Brokers.Open(f.Context(), kgo.AllowAutoTopicCreation())
		if err != nil {
			f.Fatal(err)
		}
		var delays []time.Duration
		p := loadgen.Producer{
			Start: time.Now(), Rate: 4, Records: 7,
			Client: client,
			Next: func(_ context.Context, index int64, _ time.Time) *kgo.Record {
				if index == 1 {
					time.Sleep(time.Second)
				}
				return &kgo.Record{Topic: "t"}
			},
			Done: func(d loadgen.Delivery) { delays = append(delays, d.Sent.Sub(d.Due)) },
		}
		if err := p.Run(f.Context()); err != nil || fmt.Sprint(delays) != "[0s 1s 750ms 500ms 250ms 0s 0s]" {
			f.Errorf("got %v and %v", delays, err)
		}
	})
}

func TestSlowClusterMissesTheRate(t *testing.T) {
	withLoad(t, 1, "", func(f *loadFixture) {
		f.BatchSize, f.Partitions = 512, 1 // one record in each request
		f.at(1, func() { f.writeTime.Store(int64(20 * time.Millisecond)) })
		f.at(8, func() { f.writeTime.Store(0) })
		r := f.wantRun(loadgen.Passed)
		if *r.RateReached || r.Produced.RecordsPerSecond > 70 || !strings.Contains(strings.Join(r.Warnings, ""), "was not reached") {
			f.Errorf("got %+v", r)
		}
	})
}

func TestCheckPassesAfterAFailover(t *testing.T) {
	withLoad(t, 3, "min.insync.replicas=2", func(f *loadFixture) {
		f.ReplicationFactor, f.Duration = 3, 20*time.Second
		f.at(2, f.cluster.Node(2).Kill)
		if r := f.wantRun(loadgen.Passed); r.Check.Counts != (loadgen.Counts{Verified: 2000}) {
			f.Errorf("got %+v", r.Check)
		}
	})
}

// A leader that cannot reach its followers acknowledges records with acks=1, and the next leader does not have them.
func TestCheckFailsIfALeaderLosesRecords(t *testing.T) {
	withLoad(t, 3, "", func(f *loadFixture) {
		f.Acks, f.ReplicationFactor, f.Duration = "1", 3, 20*time.Second
		f.at(1, func() {
			for _, follower := range []int{1, 3} {
				f.cluster.Delay(2, follower, func() time.Duration { return time.Minute })
			}
		})
		f.at(2, f.cluster.Node(2).Kill)
		r := f.wantRun(loadgen.Failed)
		if c := r.Check; c.Missing == 0 || c.Verified+c.Missing != r.Produced.Records {
			f.Errorf("got %+v for %d records", c, r.Produced.Records)
		}
	})
}

// A power failure loses the unsynced records of a single replica, although the consumer has read them.
func TestCheckFailsIfRecordsAreLostAfterTheyWereRead(t *testing.T) {
	withLoad(t, 1, "", func(f *loadFixture) {
		f.at(2, func() {
			f.cluster.Node(1).Crash(rand.New(rand.NewPCG(1, 1)))
			f.cluster.Node(1).Start()
		})
		if r, err := loadgen.Run(f.Context(), f.Options); r == nil || r.Check.Status != loadgen.Failed || r.Check.Truncated == 0 {
			f.Errorf("got %+v and %v", r, err)
		}
		f.wantTopics(0)
	})
}

func TestInterruptChecksAndDeletesTheTopic(t *testing.T) {
	withLoad(t, 1, "", func(f *loadFixture) {
		ctx, interrupt := context.WithCancel(f.Context())
		f.at(2, interrupt)
		r, err := loadgen.Run(ctx, f.Options)
		if !errors.Is(err, loadgen.ErrInterrupted) || r.Complete || r.Check.Status != loadgen.Passed || r.Check.Verified > 201 || !r.TopicDeleted {
			f.Errorf("got %+v and %v", r, err)
		}
		f.wantTopics(0)

		ctx, interrupt = context.WithCancel(f.Context())
		f.OnStart = func(loadgen.Setup) {
			f.wantTopics(1)
			interrupt()
		}
		if r, err := loadgen.Run(ctx, f.Options); r != nil || !errors.Is(err, loadgen.ErrInterrupted) {
			f.Errorf("before the first record: got %+v and %v", r, err)
		}
		f.wantTopics(0)
	})
}

func TestRejectedRecordEndsTheRun(t *testing.T) {
	withLoad(t, 1, "", func(f *loadFixture) {
		f.Configs = map[string]string{"max.message.bytes": "500"}
		r, err := loadgen.Run(f.Context(), f.Options)
		if !errors.Is(err, kerr.MessageTooLarge) || r.Complete || r.Unacknowledged == 0 || r.Check.Status != loadgen.Unknown {
			f.Errorf("got %+v and %v", r, err)
		}
		f.wantTopics(0)
	})
}

func TestLostClusterLeavesTheCheckUnknown(t *testing.T) {
	withLoad(t, 1, "", func(f *loadFixture) {
		f.at(2, f.cluster.Node(1).Kill)
		r, err := loadgen.Run(f.Context(), f.Options)
		if err == nil || r.Check.Status != loadgen.Unknown || r.TopicDeleted || !strings.Contains(err.Error(), "timed out after 30s") ||
			!strings.Contains(err.Error(), "gregor topics delete "+r.Topic+" --broker "+f.Brokers.Addresses[0]) {
			f.Errorf("got %+v and %v", r, err)
		}
	})
}

func TestNoTopicIsCreatedThatCannotBeDeleted(t *testing.T) {
	withLoad(t, 1, "delete.topic.enable=false", func(f *loadFixture) {
		if r, err := loadgen.Run(f.Context(), f.Options); r != nil || !errors.Is(err, kerr.TopicDeletionDisabled) {
			f.Errorf("got %+v and %v", r, err)
		}
		f.wantTopics(0)
	})
}
