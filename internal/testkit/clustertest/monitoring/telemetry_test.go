package monitoring

import (
	"io"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A subscription makes franz-go's metrics appear in /metrics, until the client has terminated.
func TestTelemetryOfFranzGo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 1, gregortest.Set("gregor.http.listener=broker1:9644"))
		connect := func(id string) *kgo.Client {
			cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial), kgo.ClientID(id), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"))
			if err != nil {
				t.Fatal(err)
			}
			if err := cl.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr(); err != nil {
				t.Fatal(err)
			}
			return cl
		}
		expect := func(want bool, pattern string) {
			t.Helper()
			web := http.Client{Transport: &http.Transport{DialContext: c.Dial, DisableKeepAlives: true}}
			resp, err := web.Get("http://broker1:9644/metrics")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			page, err := io.ReadAll(resp.Body)
			if err != nil || regexp.MustCompile("(?m)"+pattern).Match(page) != want {
				t.Errorf("%v; want %v for %s in\n%s", err, want, pattern, regexp.MustCompile(`(?m)^(client|gregor_telemetry)_.*\n`).FindAll(page, -1))
			}
		}
		admin := connect("admin")
		defer admin.Close()
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "s",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "metrics", Value: new("*")}, {Name: "interval.ms", Value: new("1000")}, {Name: "match", Value: new("client_id=orders.*")},
			}}}
		if resp, err := req.RequestWith(t.Context(), admin); err != nil || resp.Resources[0].ErrorCode != 0 {
			t.Fatalf("%+v, %v", resp, err)
		}
		defer connect("other").Close()
		orders := connect("orders-1")
		time.Sleep(5 * time.Second)
		expect(true, `^client_org_apache_kafka_producer_connection_creation_total\{client_id="orders-1",client_instance_id="[\w-]{22}"\} [1-9]`)
		expect(true, `^gregor_telemetry_client_info\{client_id="orders-1",.*software="kgo",.*principal="User:ANONYMOUS"\} 1$`)
		expect(true, `^gregor_telemetry_clients 1$`)
		expect(false, `^gregor_telemetry_dropped_total\S* [1-9]`)
		orders.Close()
		time.Sleep(time.Minute)
		expect(false, `^client_`)
	})
}
