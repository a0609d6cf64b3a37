package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestTelemetryWithSubscription(t *testing.T) {
	n := newNode(t, vfs.NewMem(), "data")
	advertised := func() bool {
		return slices.ContainsFunc(n.advertised(), func(k kmsg.ApiVersionsResponseApiKey) bool { return kmsg.Key(k.ApiKey) == kmsg.PushTelemetry })
	}
	if advertised() {
		t.Error("advertised without a subscription")
	}
	n.Commit(testConfig(metadata.ResourceClientMetrics, "s", "metrics", "*"), testConfig(metadata.ResourceClientMetrics, "s", "interval.ms", "200000"))
	if !advertised() {
		t.Error("not advertised with a subscription")
	}
	get := kmsg.NewPtrGetTelemetrySubscriptionsRequest()
	subscribe := func() *kmsg.GetTelemetrySubscriptionsResponse {
		return roundTrip[kmsg.GetTelemetrySubscriptionsResponse](t, n.Server, 0, get)
	}
	first := subscribe()
	if !slices.Equal(first.RequestedMetrics, []string{"*"}) || first.PushIntervalMillis != 200_000 || first.TelemetryMaxBytes != 1<<20 {
		t.Errorf("got %+v", first)
	}
	get.ClientInstanceID = first.ClientInstanceID
	if subscribe().ErrorCode != kerr.ThrottlingQuotaExceeded.Code {
		t.Error("a second request within the interval was served")
	}
	get.ClientInstanceID = [16]byte{}
	push := func(want *kerr.Error, compression int8, data []byte) {
		t.Helper()
		s, req := subscribe(), kmsg.NewPtrPushTelemetryRequest()
		req.ClientInstanceID, req.SubscriptionID, req.CompressionType, req.Metrics = s.ClientInstanceID, s.SubscriptionID, compression, data
		if got := roundTrip[kmsg.PushTelemetryResponse](t, n.Server, 0, req); got.ErrorCode != want.Code {
			t.Errorf("got %v, want %v", kerr.ErrorForCode(got.ErrorCode), want)
		}
	}
	push(kerr.UnsupportedCompressionType, 9, nil)
	push(kerr.TelemetryTooLarge, 0, make([]byte, 1<<20+1))
	push(kerr.InvalidRecord, 0, []byte{0xff})
	push(kerr.InvalidRecord, 1, []byte("not gzip"))
}
