package backup

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Settings holds the configuration that was in effect on one broker, as far as it deletes or rewrites data.
type Settings struct {
	Broker          int32           `json:"broker"`
	BrokerEpoch     int64           `json:"brokerEpoch"`
	Defaults        config.Defaults `json:"defaults"`
	CleanerDisabled bool            `json:"cleanerDisabled,omitempty"`
}

// SettingsOf returns the settings of a broker, or nil if they are unknown. Settings from before the broker's last
// registration count as unknown, because it may have restarted with another file.
func (b *Backup) SettingsOf(broker int32) *Settings {
	epoch, recorded := b.BrokerEpochs[broker]
	i := slices.IndexFunc(b.Settings, func(s Settings) bool { return s.Broker == broker && s.BrokerEpoch >= epoch })
	if !recorded || i < 0 {
		return nil
	}
	return &b.Settings[i]
}

func (w *Writer) writeSettings(ctx context.Context, img *metadata.Image, now time.Time) error {
	c := w.o.Config()
	s := Settings{Broker: w.o.NodeID, Defaults: c.Defaults(), CleanerDisabled: !c.Bool("log.cleaner.enable")}
	if self := img.Broker(w.o.NodeID); self != nil {
		s.BrokerEpoch = self.Epoch
	}
	return w.settings.next(ctx, 0, s, now)
}
