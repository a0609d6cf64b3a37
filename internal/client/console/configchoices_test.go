package console

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func TestConfigFormsOfferNamesAndValues(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("t", 1)
		offers := func(target, name, want string) {
			f.Helper()
			got := regexp.MustCompile(`<option value="` + regexp.QuoteMeta(name) + `" [^>]*>`).FindString(f.page(target).body)
			if !strings.Contains(got, want) || (got == "") != (want == "") {
				f.Errorf("%s: got %q for %s, want %q", target, got, name, want)
			}
		}
		for _, target := range []string{"create-topic", "alter-topic?name=t"} {
			offers(target, "cleanup.policy", `data-values="compact delete"`)
			offers(target, "gregor.deletion.protection", `data-values="true false"`)
			offers(target, "compression.lz4.level", "1 to 17")
			offers(target, "message.format.version", "")
			offers(target, "log.retention.ms", "")
		}
		offers("alter-broker?id=default", "log.cleanup.policy", `data-values="compact delete"`)
		offers("alter-broker?id=1", "node.id", "")

		const target = "alter-topic?name=t"
		form := f.post(target, changeFields("configs", "retention.ms=1d", "config-name", "cleanup.policy", "config-value", "compact", "help", "add-config")).browserForm()
		f.changeEqual([]string{form.Get("configs"), form.Get("config-name")}, []string{"retention.ms=1d\r\ncleanup.policy=compact", ""})
		form.Set("config-name", "compression.type")
		form.Set("config-value", "zstd")
		f.applyChange(target, form).hasStatus(http.StatusOK)
		f.page("topic-configs?name=t").shows("retention.ms 86400000", "cleanup.policy compact", "compression.type zstd")
		f.changeRejects(target, "config-value", "enter a value", "config-name", "cleanup.policy")
		f.changeRejects("create-topic", "config-name", "choose the config", "name", "u", "config-value", "1")
	})
}
