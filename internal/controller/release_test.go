package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
)

func TestRegistrationRejectsOldBroker(t *testing.T) {
	f := func(name string, rejected bool, features ...metadata.BrokerFeature) {
		t.Helper()
		r := registration(1)
		r.Features = slices.Concat(r.Features, features)
		err := checkRegistration(metadata.NewImage("c"), r)
		if (err != nil) != rejected || rejected && !strings.Contains(err.Error(), "before 0.6") {
			t.Errorf("%s: got %v, want a rejection: %t", name, err, rejected)
		}
	}
	setting := announcement(minISRKey, 1)
	f("Apache Kafka", false)
	f("0.3", true, setting)
	f("0.4", true, setting, metadata.BrokerFeature{Name: extension.MirrorFeature, MaxSupportedVersion: 1})
	f("0.6", false, setting, mirrorstate.Announce())
}
