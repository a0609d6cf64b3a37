package source

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

var (
	sharedID    = uuid.UUID{1} // of the topic "shared"
	localID     = uuid.UUID{2} // of the topic "old", which has no ID at the source
	recreatedID = uuid.UUID{3} // of a later local topic "old"
)

func localTopics(id uuid.UUID) (string, bool) {
	if id == sharedID {
		return "shared", false
	}
	return "old", true
}

// echoFetch responds to partition N with the error code N, and with the request's offset as the records.
func echoFetch(req kmsg.Request, resp kmsg.Response) wire.Message {
	if q, ok := req.(*kmsg.FetchRequest); ok {
		r := resp.(*kmsg.FetchResponse)
		r.SessionID = 5
		for _, t := range q.Topics {
			out := kmsg.FetchResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
			for _, from := range t.Partitions {
				p := kmsg.NewFetchResponseTopicPartition()
				p.Partition, p.ErrorCode, p.HighWatermark, p.LogStartOffset = from.Partition, int16(from.Partition), 90, 3
				p.AbortedTransactions = make([]kmsg.FetchResponseTopicPartitionAbortedTransaction, 2)
				p.RecordBatches, p.CurrentLeader.LeaderID = fmt.Append(nil, from.FetchOffset), 1
				out.Partitions = append(out.Partitions, p)
			}
			r.Topics = append(r.Topics, out)
		}
	}
	return resp
}

func fetchOf(sessionEpoch int32, id uuid.UUID, offset int64, partitions ...int32) *replica.LeaderFetch {
	q := &replica.LeaderFetch{ID: 7, MaxWait: time.Second, MinBytes: 1, MaxBytes: 1000, PartitionMax: 100, SessionEpoch: sessionEpoch}
	for _, index := range partitions {
		q.Partitions = append(q.Partitions, replica.RequestedPartition{
			TopicID: id, Index: index, Offset: offset, LogStart: 2, LeaderEpoch: 4, LastEpoch: 3, DiskFull: true,
		})
	}
	return q
}

func mustFetch(t *testing.T, l replica.Leader, q *replica.LeaderFetch) *replica.LeaderResponse {
	t.Helper()
	resp, err := l.Fetch(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func newMockLeader(t *testing.T) (*mockSource, replica.Leader) {
	m := newMockSource(t, 1)
	m.handle = echoFetch
	return m, m.connect(m.options(nil)).Leader(1, localTopics)
}

func TestFetchIsAConsumersInEveryVersion(t *testing.T) {
	for version := int16(rpc.FetchOldest); version <= 18; version++ {
		bubble.Test(t, func(t *testing.T) {
			m, l := newMockLeader(t)
			m.versions[kmsg.Fetch] = version
			q := fetchOf(0, sharedID, 42, 0, int32(kerr.OffsetOutOfRange.Code), int32(kerr.TopicAuthorizationFailed.Code))
			got := mustFetch(t, l, q).Partitions
			if len(got) != 3 || got[0].TopicID != sharedID || string(got[0].Records) != "42" || got[0].HighWatermark != 90 || got[0].Err != nil ||
				!errors.Is(got[1].Err, commitlog.ErrOffsetOutOfRange) || !errors.Is(got[2].Err, ErrDenied) || (got[0].LogStart == 3) != (version >= 5) {
				t.Fatalf("version %d: got %+v", version, got)
			}
			req := sent[*kmsg.FetchRequest](m)[0]
			p := req.Topics[0].Partitions[0]
			_, keepsCopy := extension.Find(&req.UnknownTags, extension.KeepsCopyTag)
			if req.Version != min(version, 13) || req.ReplicaID != -1 || req.IsolationLevel != 0 || p.UnknownTags.Len() > 0 ||
				keepsCopy != (version >= 12) || req.UnknownTags.Len() > 1 ||
				p.LastFetchedEpoch != -1 || p.LogStartOffset != -1 || (p.CurrentLeaderEpoch == 4) != (version >= 9) || (req.Topics[0].Topic == "shared") != (version < 13) {
				t.Errorf("version %d: sent %+v", version, req)
			}
		})
	}
}

func responseOf(version int16) *rpc.FetchResponse {
	req := rpc.FetchRequest{Foreign: &foreign{ids: map[string]uuid.UUID{"shared": sharedID}}}
	req.SetVersion(version)
	return req.ResponseKind().(*rpc.FetchResponse)
}

func TestFetchRejectsOldVersions(t *testing.T) {
	if err := responseOf(rpc.FetchOldest - 1).ReadFrom(nil); !errors.Is(err, peer.ErrVersion) {
		t.Errorf("got %v, want ErrVersion", err)
	}
}

func TestSessionRestartsWhenTopicsChangeTheirForm(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, l := newMockLeader(t)
		f := func(q *replica.LeaderFetch, wantVersion int16, wantErr error) {
			t.Helper()
			resp, requests := mustFetch(t, l, q), sent[*kmsg.FetchRequest](m)
			if version := requests[len(requests)-1].Version; resp.Err != wantErr || version != wantVersion {
				t.Fatalf("got %v in version %d, want %v in version %d", resp.Err, version, wantErr, wantVersion)
			}
			if wantErr == nil && resp.Partitions[0].TopicID != q.Partitions[0].TopicID {
				t.Errorf("got the topic %v, want %v", resp.Partitions[0].TopicID, q.Partitions[0].TopicID)
			}
		}
		f(fetchOf(0, sharedID, 0, 0), 13, nil)
		f(fetchOf(1, localID, 0, 0), 12, replica.ErrSessionTopicID)
		f(fetchOf(0, localID, 0, 0), 12, nil)
		forgetting := fetchOf(1, sharedID, 0, 0)
		forgetting.Forgotten = []replica.PartitionID{{TopicID: localID}}
		f(forgetting, 12, nil)
		if got := sent[*kmsg.FetchRequest](m)[3].ForgottenTopics; len(got) != 1 || got[0].Topic != "old" {
			t.Errorf("forgot %+v, want the topic old", got)
		}
		f(fetchOf(2, recreatedID, 0, 0), 12, replica.ErrSessionTopicID)
		f(fetchOf(0, recreatedID, 0, 0), 12, nil)
	})
}

func TestRecordsAreKeptOnRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, l := newMockLeader(t)
		mustFetch(t, l, fetchOf(0, sharedID, 10, 0))
		first := mustFetch(t, l, fetchOf(1, sharedID, 11, 0)).Partitions[0].Records
		second := mustFetch(t, l, fetchOf(2, sharedID, 22, 0)).Partitions[0].Records
		keeping := fetchOf(3, sharedID, 33, 0)
		keeping.KeepRecords = true
		mustFetch(t, l, keeping)
		if &first[0] != &second[0] || string(second) != "22" {
			t.Errorf("got %q, buffer reused: %v; want 22 and true", second, &first[0] == &second[0])
		}
	})
}

// Kafka responds to a fetch over the quota with a throttle time and no partitions.
func TestFetchObeysThrottleTimes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, l := newMockLeader(t)
		m.handle = func(req kmsg.Request, resp kmsg.Response) wire.Message {
			if r, ok := resp.(*kmsg.FetchResponse); ok {
				r.ThrottleMillis, m.handle = 50_000, echoFetch
			}
			return resp
		}
		began := time.Now()
		if resp := mustFetch(t, l, fetchOf(0, sharedID, 0, 0)); len(resp.Partitions) != 1 || time.Since(began) != 50*time.Second {
			t.Errorf("got %d partitions after %v, want 1 after 50s", len(resp.Partitions), time.Since(began))
		}
	})
}

func TestLeaderFollowsAMovedBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 2)
		m.handle = echoFetch
		c := m.connect(m.options(nil))
		l := c.Leader(1, localTopics)
		mustFetch(t, l, fetchOf(0, sharedID, 0, 0))
		m.change(func() { m.brokers = map[int32]string{1: "b2", 2: "b1"} })
		mustMetadata(t, c, nil)
		if _, err := l.Fetch(t.Context(), fetchOf(1, sharedID, 0, 0)); err == nil {
			t.Error("the caller was not told of the new connection")
		}
		mustFetch(t, l, fetchOf(0, sharedID, 0, 0))
		if host := m.requests[len(m.requests)-1].host; host != "b2" {
			t.Errorf("fetched from %s, want b2", host)
		}
		c.Close()
		if _, err := l.Fetch(t.Context(), fetchOf(1, sharedID, 0, 0)); err == nil {
			t.Error("a fetch succeeded after Close")
		}
	})
}

func TestEpochEnd(t *testing.T) {
	f := func(version int16, want replica.EpochEnd) {
		bubble.Test(t, func(t *testing.T) {
			m, l := newMockLeader(t)
			m.versions[kmsg.OffsetForLeaderEpoch] = version
			m.handle = func(req kmsg.Request, resp kmsg.Response) wire.Message {
				if r, ok := resp.(*kmsg.OffsetForLeaderEpochResponse); ok {
					p := kmsg.OffsetForLeaderEpochResponseTopicPartition{LeaderEpoch: 2, EndOffset: 17}
					if version < 3 || req.(*kmsg.OffsetForLeaderEpochRequest).ReplicaID != -1 {
						p.ErrorCode = kerr.ClusterAuthorizationFailed.Code
					}
					r.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: "shared", Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{p}}}
				}
				return resp
			}
			if got, err := l.EpochEnd(t.Context(), "shared", 0, 4, 3); got != want || err != nil {
				t.Errorf("version %d: got %v, %v, want %v", version, got, err, want)
			}
		})
	}
	f(4, replica.EpochEnd{Epoch: 2, End: 17})
	f(2, replica.EpochEnd{Epoch: -1, End: -1})
	f(-1, replica.EpochEnd{Epoch: -1, End: -1})
}

func FuzzFetchResponse(f *testing.F) {
	for version := int16(rpc.FetchOldest); version <= rpc.FetchByID; version++ {
		req := &kmsg.FetchRequest{Version: version, Topics: []kmsg.FetchRequestTopic{{Topic: "shared", Partitions: make([]kmsg.FetchRequestTopicPartition, 2)}}}
		f.Add(uint8(version-rpc.FetchOldest), echoFetch(req, req.ResponseKind()).AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, n uint8, body []byte) {
		r := responseOf(rpc.FetchOldest + int16(n)%(rpc.FetchByID-rpc.FetchOldest+1))
		err := r.ReadFrom(body)
		const partitionBytes = 30 // at least, in any version
		if len(r.Result.Partitions) > len(body)/partitionBytes+1 {
			t.Fatalf("%d bytes gave %d partitions", len(body), len(r.Result.Partitions))
		}
		reference := kmsg.FetchResponse{Version: r.GetVersion()}
		if err != nil || reference.ReadFrom(body) != nil {
			return
		}
		rest := r.Result.Partitions
		for _, topic := range reference.Topics {
			for _, want := range topic.Partitions {
				if got := rest[0]; got.Index != want.Partition || got.HighWatermark != want.HighWatermark || string(got.Records) != string(want.RecordBatches) {
					t.Fatalf("got %+v, want %+v", got, want)
				}
				rest = rest[1:]
			}
		}
	})
}
