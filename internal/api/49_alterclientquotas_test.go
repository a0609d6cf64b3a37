package api

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/testkit/overlong"
	"github.com/gregor-kafka/gregor/internal/testkit/race"
	"github.com/gregor-kafka/gregor/vfs"
)

type quotaOp = kmsg.AlterClientQuotasRequestEntryOp

// quotaRequest returns a request for one entity, which is written like "user=alice client-id".
func quotaRequest(entity string, ops ...quotaOp) *kmsg.AlterClientQuotasRequest {
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: ops}
	for part := range strings.FieldsSeq(entity) {
		e := kmsg.AlterClientQuotasRequestEntryEntity{Type: part}
		if kind, name, ok := strings.Cut(part, "="); ok {
			e.Type, e.Name = kind, &name
		}
		entry.Entity = append(entry.Entity, e)
	}
	return &kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}
}

func setOp(k quota.Kind, value float64) quotaOp { return quotaOp{Key: k.String(), Value: value} }

// The response would have to repeat the name, so the connection is closed, as in Kafka.
func TestQuotaForOverlongName(t *testing.T) {
	leader, follower, _ := twoNodes(t)
	req := overlong.Request(quotaRequest("user="+overlong.Placeholder, setOp(quota.Produce, 5)), strings.Repeat("x", 1<<15))
	r := &Request{Caller: security.Caller{Principal: security.Anonymous}, Key: req.Key(), Version: 1, Listener: testListener, Body: req.AppendTo(nil)}
	w, before := &wire.Response{Buf: []byte("earlier")}, leader.Quorum.Tail().NextOffset
	err := follower.Handle(t.Context(), r, w)
	if written := leader.Quorum.Tail().NextOffset - before; err == nil || written != 0 || string(w.Buf) != "earlier" {
		t.Errorf("got %v, %d records and the responses %q; want an error and no change", err, written, w.Buf)
	}
}

func TestAlterClientQuotas(t *testing.T) {
	leader, follower, to := twoNodes(t)
	to.to.LookupNetIP = nil
	f := func(req *kmsg.AlterClientQuotasRequest, records int64, wantErr string) {
		t.Helper()
		before := leader.Quorum.Tail().NextOffset
		got := roundTrip[kmsg.AlterClientQuotasResponse](t, follower, 1, req).Entries
		if len(got) != 1 || len(got[0].Entity) != len(req.Entries[0].Entity) {
			t.Fatalf("got %+v, want the entity", got)
		}
		text, written := textOf(got[0].ErrorMessage), leader.Quorum.Tail().NextOffset-before
		if records > 0 {
			records++ // for the history
		}
		if (got[0].ErrorCode == kerr.InvalidRequest.Code) != (wantErr != "") || !strings.Contains(text, wantErr) || written != records {
			t.Errorf("got %d %q and %d records, want %q and %d", got[0].ErrorCode, text, written, wantErr, records)
		}
	}
	good, remove := setOp(quota.Produce, 5), quotaOp{Key: "producer_byte_rate", Remove: true}
	f(quotaRequest("", good), 0, "Invalid empty client quota entity")
	f(quotaRequest("group=g", good), 0, "Unhandled client quota entity type: group")
	f(quotaRequest("user=", good), 0, "Empty user not supported")
	f(quotaRequest("user=a user=b", good), 0, "duplicate entity entry user")
	f(quotaRequest("user ip", good), 0, "IP entity should not be combined")
	f(quotaRequest("ip=nowhere"), 0, "nowhere is not a valid IP or resolvable host.")
	f(quotaRequest("ip", good), 0, "Invalid configuration key producer_byte_rate")
	f(quotaRequest("ip", setOp(quota.Connection, 1<<31)), 0, "too large for an INT")
	f(quotaRequest("user", good, setOp(quota.Fetch, 1e19)), 0, "too large for a LONG")
	f(quotaRequest("user", good, setOp(quota.Fetch, 1.5)), 0, "consumer_byte_rate cannot be a fractional value.")
	f(quotaRequest("user", good, setOp(quota.Request, 0)), 0, "must be greater than 0")
	f(quotaRequest("user", good, setOp(quota.Request, math.NaN())), 0, "must be greater than 0")
	f(quotaRequest("user", good, remove), 0, "Duplicate quota key")
	twice, tried := quotaRequest("user client-id", good), quotaRequest("user", good)
	twice.Entries, tried.ValidateOnly = append(twice.Entries, quotaRequest("client-id user").Entries...), true
	f(twice, 0, "Ignoring duplicate entity")
	f(tried, 0, "")
	f(quotaRequest("user=a client-id", good, setOp(quota.Request, 0.5)), 2, "")
	wantHistory(t, leader,
		"ANONYMOUS: quota changed: user a, default client-id, producer_byte_rate:  -> 5",
		"ANONYMOUS: quota changed: user a, default client-id, request_percentage:  -> 0.5")
	f(quotaRequest("client-id user=a", good), 0, "")
	f(quotaRequest("client-id user=a", remove), 1, "")
	f(quotaRequest("client-id user=a", remove), 0, "")
}

// Every quota that a request can store can also be enforced and removed.
func FuzzQuotaRequests(f *testing.F) {
	filter := kmsg.DescribeClientQuotasRequest{Version: 1, Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", MatchType: matchAny}}}
	f.Add(quotaRequest("user client-id=c", setOp(quota.Produce, 1), setOp(quota.Request, 1e-300)).AppendTo(nil), filter.AppendTo(nil))
	f.Add(quotaRequest("client-id", setOp(quota.Fetch, 1<<63), setOp(quota.Mutation, math.Inf(1))).AppendTo(nil), []byte{1, 1, 0})
	f.Add(quotaRequest("ip=::ffff:10.0.0.1", setOp(quota.Connection, 3)).AppendTo(nil), []byte{})
	s := newNode(f, vfs.NewMem(), "/data").Server
	s.LookupNetIP = nil
	f.Fuzz(func(t *testing.T, alter, describe []byte) {
		for i, body := range [][]byte{alter, describe} {
			s.Handle(t.Context(), &Request{Key: int16(kmsg.AlterClientQuotas) - int16(i), Version: 1, Body: body, Received: metrics.StartStopwatch()}, new(wire.Response))
		}
		for q := range s.Metadata().ClientQuotas() {
			e, undo := quota.EntityOf(q.Entity), controller.QuotaChange{Entity: q.Entity}
			for key, value := range q.Limits {
				undo.Ops = append(undo.Ops, controller.QuotaOp{Key: key, Remove: true})
				if k, ok := quota.KindOf(key); !ok || !(value > 0) || (k == quota.Connection) != (e.IP != quota.Name{}) {
					t.Errorf("%v has %s=%v", e, key, value)
				}
			}
			if a := s.Quotas.Begin(nil, security.User(e.User.Text), e.ClientID.Text, metrics.StartStopwatch()); a != nil {
				a.Mutated(100, false)
				if got := []int64{a.Produced(1 << 30).Milliseconds(), a.End().Milliseconds(), int64(a.FetchMax())}; slices.Min(got) < 0 || slices.Max(got) > math.MaxInt32 {
					t.Errorf("%v: throttle times and fetch size %v", q.Limits, got)
				}
			}
			if errs, err := s.Controller.AlterClientQuotas(t.Context(), []controller.QuotaChange{undo}, false); err != nil || errs[0] != nil {
				t.Errorf("%v cannot be removed: %v, %v", e, errs, err)
			}
		}
	})
}

func defaultQuota(k quota.Kind, value float64) metadata.Record {
	return &metadata.ClientQuotaRecord{Entity: []metadata.EntityData{{EntityType: quota.User}}, Key: k.String(), Value: value}
}

// Every response that has a throttle time field reports the throttle time, except responses to other brokers.
func TestThrottleTimeEverywhere(t *testing.T) {
	n := startNode(t, vfs.NewMem(), "/data")
	n.Commit(defaultQuota(quota.Request, 1e-9))
	var exempt []string
	for _, a := range brokerSpecs() {
		req, w := a.key.Request(), new(wire.Response)
		req.SetVersion(a.max)
		resp, ok := req.ResponseKind().(kmsg.ThrottleResponse)
		if !ok {
			continue
		}
		if produce, ok := req.(*kmsg.ProduceRequest); ok {
			produce.Acks = 1
		}
		r := &Request{Caller: security.Caller{Principal: security.Anonymous}, Key: a.key.Int16(), Version: a.max, Listener: testListener, Body: req.AppendTo(nil), Received: metrics.StartStopwatch()}
		if err := n.Handle(t.Context(), r, w); err != nil || resp.(kmsg.Response).ReadFrom(w.Buf) != nil {
			t.Fatalf("%T: %v, %x", req, err, w.Buf)
		}
		if ms, _ := resp.Throttle(); ms != 1000 {
			exempt = append(exempt, fmt.Sprint(a.key.Name(), " ", ms))
		}
	}
	if want := []string{"AddPartitionsToTxn 0"}; !slices.Equal(exempt, want) {
		t.Errorf("APIs without a throttle time of one quota window: got %v, want %v", exempt, want)
	}
}

func TestQuotasAllocateNothing(t *testing.T) {
	if race.Enabled {
		t.Skip("sync.Pool drops things on purpose under the race detector")
	}
	n := startNode(t, vfs.OS, t.TempDir(), "flush.ms", "1000") // a sync would allocate its goroutine
	n.Commit(defaultQuota(quota.Produce, 1e15), defaultQuota(quota.Fetch, 1e15), defaultQuota(quota.Request, 1e15))
	produce := produceRequest(1, 0, logtest.Values(t, record.BuilderOptions{}, "v"))
	if a, b := allocations(t, n, 9, produce), allocations(t, n, 12, fetchRequest(0, 0)); a+b > 0 {
		t.Errorf("%v allocations for a produce and %v for a fetch, want none", a, b)
	}
}

// BenchmarkProduceWithQuota is BenchmarkProduce/100B under a quota that is not reached.
func BenchmarkProduceWithQuota(b *testing.B) {
	for _, k := range []quota.Kind{quota.Produce, quota.Request} {
		b.Run(k.String(), func(b *testing.B) {
			n := startNode(b, vfs.OS, b.TempDir())
			n.Commit(defaultQuota(k, 1e15))
			benchmarkHandle(b, n, 9, produceRequest(1, 0, logtest.Values(b, record.BuilderOptions{}, string(make([]byte, 100)))))
		})
	}
}
