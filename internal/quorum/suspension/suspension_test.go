package suspension

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestReportLifetime(t *testing.T) {
	img := new(metadata.Image)
	f := func(step string, want bool, records ...metadata.Record) {
		t.Helper()
		var err error
		img, _, err = img.Apply(records, img.Offset+1, 1)
		if err != nil || OfOthers(img, 1).Covers("t") != want || OfOthers(img, 2).Covers("t") {
			t.Fatalf("%s: got %+v and %v, want t covered: %v", step, OfOthers(img, 1), err, want)
		}
	}
	register := func(epoch int64, fenced bool) metadata.Record {
		return &metadata.RegisterBrokerRecord{BrokerID: 2, BrokerEpoch: epoch, Fenced: fenced}
	}
	report := func(r *Report, ready bool) []metadata.Record { return Changes(img, img.Broker(2), r, ready) }
	f("registration", false, register(1, false))
	f("other topic", false, report(NewReport("u"), true)...)
	f("report", true, report(NewReport("t,u"), true)...)
	if len(report(NewReport("t,u"), true)) > 0 {
		t.Error("an unchanged report is stored again")
	}
	f("restart", true, append(report(nil, false), register(2, true))...)
	f("restart under Kafka's controller", false, register(3, false))
	f("long list", true, report(NewReport(strings.Repeat("u,", topicsSizeMax)), true)...)
	f("remedy", false, report(nil, true)...)
	f("second report", true, report(NewReport("t"), true)...)
	f("unregistration", false, &metadata.UnregisterBrokerRecord{BrokerID: 2, BrokerEpoch: 3})
}
