package broker

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/web"
)

// A quotaEnv is a broker with a topic t. It runs in a bubble, so all times are exact.
type quotaEnv struct {
	*memEnv
	t     *testing.T
	admin *wireClient
}

func withQuotas(t *testing.T, test func(*testing.T, quotaEnv), set ...string) {
	bubble.Test(t, func(t *testing.T) {
		w := quotaEnv{memEnv: startInMemory(t, nil, set...), t: t}
		w.admin = w.dial("9092")
		call[*kmsg.CreateTopicsResponse](w.admin, 7, creation(1, "t"))
		test(t, w)
	})
}

func creation(partitions int32, names ...string) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1})
	}
	return req
}

func (w quotaEnv) dial(port string) *wireClient {
	c, err := w.clients.Dial(w.t.Context(), "tcp", "broker:"+port)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { c.Close() })
	synctest.Wait()
	return &wireClient{t: w.t, c: c}
}

// set sets a quota, or removes it for 0.
func (w quotaEnv) set(kind string, name *string, key string, value float64) {
	w.t.Helper()
	resp := call[*kmsg.AlterClientQuotasResponse](w.admin, 1, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: kind, Name: name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value, Remove: value == 0}},
	}}})
	synctest.Wait()
	if resp.Entries[0].ErrorCode != 0 {
		w.t.Fatal(*resp.Entries[0].ErrorMessage)
	}
}

func (w quotaEnv) batch(size int) []byte {
	return logtest.Values(w.t, record.BuilderOptions{}, string(make([]byte, size)))
}

// ping reports how long a request takes to be served or its connection to be closed, as in "served 1s". After an hour
// it returns "waits".
func (c *wireClient) ping() string {
	began, req := time.Now(), kmsg.NewPtrApiVersionsRequest()
	c.c.SetDeadline(began.Add(time.Hour))
	c.c.Write(c.frame(2, req))
	switch _, err := c.read(c.correlation, req); {
	case err == nil:
		return fmt.Sprint("served ", time.Since(began))
	case time.Since(began) < time.Hour:
		return fmt.Sprint("closed ", time.Since(began))
	}
	return "waits"
}

func (c *wireClient) wantPing(want string) {
	c.t.Helper()
	if got := c.ping(); got != want {
		c.t.Errorf("got %s, want %s", got, want)
	}
}

// A client that ignores throttle_time_ms is still held to the rate of its quota.
func TestSteadyRates(t *testing.T) {
	f := func(kind, key string, rate, want float64, use func(quotaEnv) int, set ...string) {
		withQuotas(t, func(t *testing.T, w quotaEnv) {
			w.admin.mustProduce("t", w.batch(5000))
			w.set(kind, nil, key, rate)
			used, began := 0, time.Now()
			for n := 0; time.Since(began) < 4*time.Minute && n < 10_000; n++ {
				used += use(w)
			}
			if got := float64(used) / time.Since(began).Seconds(); math.Abs(got/want-1) > 0.1 {
				t.Errorf("%s=%v %v: got %.2f a second, want %v", key, rate, set, got, want)
			}
		}, set...)
	}
	f("user", "producer_byte_rate", 10_000, 10_000, func(w quotaEnv) int { w.admin.mustProduce("t", w.batch(5000)); return 5100 })
	for _, version := range []int16{2, 12} {
		for _, rate := range []float64{10_000, 200} { // at 200, one batch exceeds the quota of all windows
			f("client-id", "consumer_byte_rate", rate, rate, func(w quotaEnv) int {
				defer w.admin.ping()
				return 5100 * len(call[*kmsg.FetchResponse](w.admin, version, fetchRequest("t", 0, 1<<20)).Topics)
			})
		}
	}
	f("user", "request_percentage", 0.01, 10, func(w quotaEnv) int { w.admin.ping(); return 1 }) // in a bubble work takes no time
	connect := func(w quotaEnv) int {
		c := w.dial("9092")
		defer c.c.Close()
		return strings.Count(c.ping(), "served")
	}
	f("ip", "connection_creation_rate", 5, 5, connect)
	f("ip", "connection_creation_rate", 0, 5, connect, "max.connection.creation.rate=5")
	f("ip", "connection_creation_rate", 0, 5, connect, "max.connection.creation.rate=50", "listener.name.plaintext.max.connection.creation.rate=5")
}

// A throttled response is sent immediately, even if it waited for the disk. Then only that connection is muted.
func TestMutedConnection(t *testing.T) {
	f := func(acks int16, rate float64, want string, set ...string) {
		withQuotas(t, func(t *testing.T, w quotaEnv) {
			c, req, began := w.dial("9092"), produceRequest("t", acks, w.batch(29_892)), time.Now()
			c.wantPing("served 0s")
			w.set("client-id", new("test"), "producer_byte_rate", rate)
			frame := c.frame(9, req)
			c.write(frame)
			if acks != 0 {
				resp, err := c.read(c.correlation, req)
				if ms := int32(1000 * (float64(len(frame)-4)/rate - 10)); err != nil || resp.(*kmsg.ProduceResponse).ThrottleMillis != ms || time.Since(began) > 0 {
					t.Errorf("got %+v, %v after %v, want a throttle time of %d ms at once", resp, err, time.Since(began), ms)
				}
			}
			w.admin.wantPing("served 0s")
			c.wantPing(want)
		}, set...)
	}
	f(1, 1000, "served 20s")
	f(0, 1000, "served 20s")
	f(-1, 1000, "served 20s", "log.flush.interval.messages=1")
	f(1, 1, "closed 10m0s")
}

func TestQuotaChangesOnOpenConnection(t *testing.T) {
	withQuotas(t, func(t *testing.T, w quotaEnv) {
		c := w.dial("9092")
		for _, rate := range []float64{0, 1000, 1e6, 2000, 0, 1000} {
			w.set("user", new("ANONYMOUS"), "producer_byte_rate", rate)
			ms := call[*kmsg.ProduceResponse](c, 9, produceRequest("t", 1, w.batch(12_000))).ThrottleMillis
			if (ms > 0) != (rate == 1000 || rate == 2000) {
				t.Errorf("quota %v: got a throttle time of %d ms", rate, ms)
			}
		}
		var scraped strings.Builder
		out := metrics.NewWriter(&scraped)
		web.Quotas(w.quotas)(out)
		out.Flush()
		if want := `gregor_quota_rate{quota="producer_byte_rate",user="ANONYMOUS",client_id="",ip=""} 121`; !strings.Contains(scraped.String(), want) {
			t.Errorf("no %s among the metrics", want)
		}
	})
}

// A fetch is limited to the quota. Above the quota, a session gets an empty response and loses no records, no new
// session starts, and followers are unaffected.
func TestThrottledFetch(t *testing.T) {
	withQuotas(t, func(t *testing.T, w quotaEnv) {
		for range 4 {
			w.admin.mustProduce("t", w.batch(6000))
		}
		w.set("user", nil, "consumer_byte_rate", 1000)
		f := func(replica, session, epoch int32, want string) int32 {
			t.Helper()
			req := fetchRequest("t", 0, 1<<20)
			req.ReplicaID, req.SessionID, req.SessionEpoch = replica, session, epoch
			resp := call[*kmsg.FetchResponse](w.dial("9092"), 12, req)
			if got := fmt.Sprintf("error %d, %d topics, session %v, throttled %v", resp.ErrorCode, len(resp.Topics), resp.SessionID != 0, resp.ThrottleMillis > 0); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			return resp.SessionID
		}
		f(-1, 0, 0, "error 0, 0 topics, session false, throttled true") // throttled by the response's overhead alone
		time.Sleep(time.Second / 10)
		id := f(-1, 0, 0, "error 0, 1 topics, session true, throttled false")
		f(-1, id, 1, "error 0, 0 topics, session true, throttled true")
		time.Sleep(10500 * time.Millisecond)
		f(-1, id, 2, "error 0, 0 topics, session true, throttled true")
		time.Sleep(700 * time.Millisecond)
		f(-1, id, 3, "error 0, 1 topics, session true, throttled false")
		w.set("user", nil, "consumer_byte_rate", 1)
		f(2, 0, -1, "error 0, 1 topics, session false, throttled false")
	})
}

func TestMutationQuota(t *testing.T) {
	withQuotas(t, func(t *testing.T, w quotaEnv) {
		w.set("user", nil, "controller_mutation_rate", 1)
		f := func(version int16, req kmsg.Request, rejected int, throttle time.Duration) {
			t.Helper()
			resp := call[kmsg.Response](w.dial("9092"), version, req)
			ms, _ := resp.(kmsg.ThrottleResponse).Throttle()
			if got := strings.Count(fmt.Sprintf("%+v", resp), "ErrorCode:89"); got != rejected || int64(ms) != throttle.Milliseconds() {
				t.Errorf("got %d rejected and a throttle time of %d ms, want %d and %v", got, ms, rejected, throttle)
			}
		}
		grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 3}}}
		remove := &kmsg.DeleteTopicsRequest{TopicNames: []string{"a"}}
		f(6, creation(7, "t", "a", "b", "c"), 1, 3*time.Second) // t exists, and costs nothing
		f(3, grow, 1, 3*time.Second)
		f(5, remove, 1, 3*time.Second)
		f(5, creation(1, "c"), 0, 4*time.Second)
		f(2, grow, 0, 6*time.Second)
		f(4, remove, 0, 13*time.Second)
		f(9, &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}}, 0, 14*time.Second)
		time.Sleep(14 * time.Second)
		f(6, creation(5, "d"), 0, 0)
		f(6, creation(1, "e"), 1, 5*time.Second)
		time.Sleep(time.Minute)
		f(5, creation(12, "e"), 0, time.Second)
	})
}

// A host's quota overrides the default and does not affect other hosts.
func TestQuotaOfHost(t *testing.T) {
	withQuotas(t, func(_ *testing.T, w quotaEnv) {
		w.set("ip", nil, "connection_creation_rate", 100)
		w.set("ip", new("clients"), "connection_creation_rate", 2)
		for range 20 {
			w.dial("9092").wantPing("served 0s")
		}
		held := w.dial("9092")
		w.clients = w.network.AddHost("others")
		w.dial("9092").wantPing("served 0s")
		held.wantPing("closed 500ms")
	})
}

func TestMaxConnections(t *testing.T) {
	withQuotas(t, func(t *testing.T, w quotaEnv) { // with one connection to the protected listener
		wantOpen := func(want int) {
			t.Helper()
			synctest.Wait()
			if w.server.Load().Connections() != want {
				t.Errorf("got %d connections, want %d", w.server.Load().Connections(), want)
			}
		}
		a, b, c := w.dial("9094"), w.dial("9094"), w.dial("9094")
		wantOpen(3)
		a.c.Close()
		time.Sleep(2 * time.Second)
		c.wantPing("served 0s")
		w.dial("9092").wantPing("served 0s")
		b.wantPing("closed 0s")
		w.dial("9092").wantPing("waits")
		d := w.dial("9094")
		alter := func(key, value string) {
			call[*kmsg.IncrementalAlterConfigsResponse](w.admin, 1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
			}}})
		}
		alter("max.connections", "9")
		d.wantPing("served 0s")
		wantOpen(4)
		alter("listener.name.plaintext.max.connections", "4")
		wantOpen(5)
		alter("max.connection.creation.rate", "0")
		w.dial("9094").wantPing("served 1s")
		w.dial("9092").wantPing("served 0s")
		w.dial("9092") // still waiting when the broker stops
	}, "listeners=PLAINTEXT://broker:9092,OUTSIDE://broker:9094", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT",
		"max.connections=3", "listener.name.plaintext.max.connections=2", "connections.max.idle.ms=-1")
}

func TestUnauthenticatedClientsAreNotCharged(t *testing.T) {
	withQuotas(t, func(t *testing.T, w quotaEnv) {
		w.set("client-id", nil, "request_percentage", 1e-9)
		for port, want := range map[string]int32{"9092": 1000, "9094": 0} {
			if got := call[*kmsg.ApiVersionsResponse](w.dial(port), 2, kmsg.NewPtrApiVersionsRequest()).ThrottleMillis; got != want {
				t.Errorf("port %s: got a throttle time of %d ms, want %d", port, got, want)
			}
		}
	}, "listeners=PLAINTEXT://broker:9092,SASL_PLAINTEXT://broker:9094", "sasl.enabled.mechanisms=PLAIN",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";`)
}
