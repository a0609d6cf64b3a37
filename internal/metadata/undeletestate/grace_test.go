package undeletestate

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// withBrokers returns an image with a broker for each list of features.
func withBrokers(t *testing.T, features ...[]metadata.BrokerFeature) *metadata.Image {
	var records []metadata.Record
	for i, list := range features {
		records = append(records, &metadata.RegisterBrokerRecord{BrokerID: int32(i), Features: list})
	}
	return apply(t, nil, records...).After
}

func TestAnnouncedGrace(t *testing.T) {
	f := func(configured, want time.Duration) {
		t.Helper()
		got, err := Grace(withBrokers(t, Announce(configured)), nil)
		if got != want || (err == nil) != (want > 0) {
			t.Errorf("%v: got %v and %v, want %v", configured, got, err, want)
		}
	}
	f(999*time.Millisecond, 0)
	f(time.Second, time.Second)
	f(secondsMax*time.Second, secondsMax*time.Second)
	f((secondsMax+1)*time.Second, 6*time.Hour)
	f(24*time.Hour, 24*time.Hour)
	f(24*time.Hour+1, 25*time.Hour)
	f(math.MaxInt64, graceMax)
}

func TestGracePrecedence(t *testing.T) {
	f := func(img *metadata.Image, ofTopic, ofCluster, want string) {
		t.Helper()
		img = apply(t, img, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: BrokerDelayKey, Value: &ofCluster}).After
		if got := fmt.Sprint(Grace(img, map[string]string{topicDelayKey: ofTopic})); !strings.HasPrefix(got, want) {
			t.Errorf("topic %q, cluster %q: got %s, want %s", ofTopic, ofCluster, got, want)
		}
	}
	img := withBrokers(t, Announce(time.Hour), Announce(time.Minute), Announce(time.Hour))
	f(img, "", "", "1m0s <nil>")
	f(img, "", "7200000", "2h0m0s <nil>")
	f(img, " 1000 ", "7200000", "1s <nil>")
	f(img, "1000", "0", "1s <nil>")
	f(img, "999", "7200000", "0s file.delete.delay.ms is below a second")
	f(img, "", "999", "0s log.segment.delete.delay.ms is below a second")
	f(img, "9223372036854775807", "", graceMax.String())
	f(withBrokers(t), "1000", "", "0s no broker is registered")
	f(withBrokers(t, Announce(time.Hour), nil), "1000", "", "0s broker 1 does not keep deleted topics")
}
