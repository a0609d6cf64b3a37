package console

import (
	"net/http"
	"net/url"
	"testing"
	"time"
)

func TestPreviewSaysWhatConfigsDelete(t *testing.T) {
	withConsole(t, 1, "gregor.undelete.grace.ms=3600000", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 9)
		time.Sleep(time.Hour)
		f.post("alter-broker?id=default", changeFields("configs", "log.retention.ms=1m")).
			shows("log.retention.ms=60000 is 1 minute; it was 7 days.", "The change deletes up to 9 records in topic orders.")
		f.post("alter-topic?name=orders", changeFields("configs", "retention.ms=30d")).hides("deletes")

		const target = "alter-topic?name=orders"
		digest := f.post(target, changeFields("configs", "retention.ms=2592000")).
			shows("retention.ms=2592000 is 43 minutes 12 seconds; it was 7 days.", "The change deletes up to 9 records in topic orders.").changeDigest()
		f.produceOrders(9, 12) // other numbers do not make the preview stale
		f.confirmChange(target, digest).hasStatus(http.StatusOK).shows("gregor topics undelete-records orders")
	})
}

func TestConfigFormsAcceptUnits(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.applyChange("create-topic", url.Values{"name": {"t"}, "configs": {"retention.ms = 3d"}}).hasStatus(http.StatusOK)
		f.applyChange("alter-topic?name=t", url.Values{"configs": {"retention.bytes=10GiB"}}).hasStatus(http.StatusOK)
		f.applyChange("alter-broker?id=default", url.Values{"configs": {"log.roll.ms=2h"}}).hasStatus(http.StatusOK)
		f.page("topic-configs?name=t").shows("retention.ms 259200000", "retention.bytes 10737418240", "segment.ms 7200000")
		f.changeRejects("alter-topic?name=t", "configs", "10GiB", "configs", "retention.ms=10GiB")
	})
}
