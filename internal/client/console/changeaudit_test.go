package console

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
)

func TestAuditIgnoresTheLogLevel(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.open(func(o *Options) {
			o.Logger = slog.New(slog.NewTextHandler(&f.log, &slog.HandlerOptions{Level: slog.LevelError}))
		})
		f.applyChange("create-topic", changeFields("name", "orders")).hasStatus(http.StatusOK)
		if !strings.Contains(f.log.String(), "outcome=applied") {
			f.Errorf("no audit line in\n%s", f.log.String())
		}
	})
}
