package settings

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Kafka reports an unknown key or an out-of-range interval in a client metrics subscription as INVALID_REQUEST. Other
// mistakes are INVALID_CONFIG.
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
	f("interval.ms", "soon", controller.InvalidConfig)
	f("match", "client_id=(", controller.InvalidConfig)
}

func TestWarningsOfDisabledFeatures(t *testing.T) {
	c, _, err := config.Parse(nil, "", []string{"cordoned.log.dirs=*"})
	if err != nil {
		t.Fatal(err)
	}
	// warnings returns the log of a broker that starts with a feature level and at most one group config.
	warnings := func(feature string, level int16, key string) string {
		var log bytes.Buffer
		s := &Settings{logger: slog.New(slog.NewTextHandler(&log, nil))}
		s.current.Store(c)
		records := []metadata.Record{
			&metadata.FeatureLevelRecord{Name: metadata.MetadataVersion, FeatureLevel: metadata.LevelCurrent},
			&metadata.FeatureLevelRecord{Name: feature, FeatureLevel: level},
		}
		if key != "" {
			records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceGroup, ResourceName: "g", Name: key, Value: new("1")})
		}
		img, delta, err := metadata.NewImage("c").Apply(records, 3, 1)
		if err != nil {
			t.Fatal(err)
		}
		s.WarnOfNoEffect(img, delta)
		s.WarnOfLocalCordon(img)
		return log.String()
	}
	f := func(feature string, level int16, groupKey string) {
		t.Helper()
		if log := warnings(feature, level-1, groupKey); !strings.Contains(log, "the key needs "+feature) {
			t.Errorf("%s %d: got no warning in %q", feature, level-1, log)
		}
		if log := warnings(feature, level, groupKey); log != "" {
			t.Errorf("%s %d: got %s", feature, level, log)
		}
	}
	f(metadata.GroupVersion, 1, "consumer.session.timeout.ms")
	f(metadata.StreamsVersion, 1, "streams.num.standby.replicas")
	f(metadata.ShareVersion, 1, "share.delivery.count.limit")
	f(metadata.ShareVersion, 2, "errors.deadletterqueue.topic.name")
	f(metadata.MetadataVersion, metadata.Level4_3IV0, "") // the cordon in server.properties
}
