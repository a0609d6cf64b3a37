package console

import (
	"net/http"
	"net/url"
	"testing"
)

func TestConfigFormsAcceptUnits(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.applyChange("create-topic", url.Values{"name": {"t"}, "configs": {"retention.ms = 3d"}}).hasStatus(http.StatusOK)
		f.applyChange("alter-topic?name=t", url.Values{"configs": {"retention.bytes=10GiB"}}).hasStatus(http.StatusOK)
		f.applyChange("alter-broker?id=default", url.Values{"configs": {"log.roll.ms=2h"}}).hasStatus(http.StatusOK)
		f.page("topic-configs?name=t").shows("retention.ms 259200000", "retention.bytes 10737418240", "segment.ms 7200000")
		f.changeRejects("alter-topic?name=t", "configs", "10GiB", "configs", "retention.ms=10GiB")
	})
}
