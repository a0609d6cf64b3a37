package settings

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Kafka reports an unknown key or an out-of-range interval in a client metrics subscription as INVALID_REQUEST. Other
// mistakes are INVALID_CONFIG, the controller's default for an error without a kind.
func TestClientMetricsErrors(t *testing.T) {
	f := func(key, value string, want controller.Kind) {
		t.Helper()
		r := metadata.ConfigResource{Type: metadata.ResourceClientMetrics, Name: "s"}
		err := new(Settings).validate(r, map[string]string{key: value})
		if err == nil || controller.KindOf(err) != want {
			t.Errorf("%s=%s: got %v (%v), want %v", key, value, err, controller.KindOf(err), want)
		}
	}
	f("push.ms", "1", controller.InvalidRequest)
	f("interval.ms", "99", controller.InvalidRequest)
	f("interval.ms", "soon", "")
	f("match", "client_id=(", "")
}
