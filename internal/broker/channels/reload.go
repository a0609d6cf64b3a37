package channels

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/tlsconf"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// Check returns an error if a configuration could not be applied.
func (cs *Set) Check(c *config.Broker) (err error) {
	for _, ch := range cs.list {
		if now := ch.TLS.Load(); now != nil && err == nil {
			_, err = now.Reload(c.Channel(ch.Name))
		}
		if ch.SASL != nil && err == nil {
			err = ch.SASL.Check(c.Channel(ch.Name))
		}
	}
	return err
}

// Reconfigure applies a configuration to new connections, and rereads the store files. If c is nil, it keeps the
// previous configuration.
func (cs *Set) Reconfigure(c *config.Broker) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.mu.config = cmp.Or(c, cs.mu.config)
	cs.reloadStoresLocked()
	if c == nil {
		return
	}
	for _, ch := range cs.list {
		view := c.Channel(ch.Name)
		if ch.SASL != nil {
			ch.reconfigureSASL(view)
		}
		if ch.dialer != nil {
			ch.dialer.configure(view)
		}
	}
}

// Settle records that the last configuration is the cluster's current one, not an earlier state from the metadata log.
// It fails if a listener is still using stores that fail validation.
func (cs *Set) Settle() error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.mu.caughtUp = true
	for _, ch := range cs.list {
		if ch.unvalidated {
			return fmt.Errorf("listener %s: %w", ch.Name, *ch.tlsFailure.Load())
		}
		ch.settled = ch.settled || ch.tlsFailure.Load() == nil
	}
	return nil
}

func (ch *Channel) reconfigureSASL(c config.Channel) {
	if err := ch.SASL.Reconfigure(c); err != nil {
		ch.logger.Error("cannot apply the new SASL configuration; keeping the previous one", "err", err)
		ch.saslFailure.Store(&err)
		return
	}
	ch.saslFailure.Store(nil)
}

// A reload is the result of reading a channel's stores again, before it is applied.
type reload struct {
	channel *Channel
	next    *tlsconf.Context // nil after an error
	err     error
}

// reloadStoresLocked loads the stores that have changed. A store that one listener rejects is loaded by none, because only
// some listeners can tell that it is wrong.
func (cs *Set) reloadStoresLocked() {
	var all []reload
	for _, ch := range cs.list {
		if !ch.Security.Protocol.TLS() {
			continue
		}
		read := ch.TLS.Load().Replace
		if ch.settled {
			read = ch.TLS.Load().Reload
		}
		next, err := read(cs.mu.config.Channel(ch.Name))
		all = append(all, reload{ch, next, err})
	}
	for _, r := range all {
		ch := r.channel
		ch.apply(r.next, cmp.Or(r.err, r.rejectedByOther(all)), cs.mu.caughtUp)
		ch.warnOfExpiry()
	}
}

// rejectedByOther returns the error of a listener that has rejected a store which r would load.
func (r reload) rejectedByOther(all []reload) error {
	if r.err != nil {
		return nil
	}
	for _, other := range all {
		if r.channel.TLS.Load().WouldLoadRejected(r.next, other.err) {
			return fmt.Errorf("listener %s rejects the same store: %w", other.channel.Name, other.err)
		}
	}
	return nil
}

func (ch *Channel) apply(next *tlsconf.Context, err error, caughtUp bool) {
	if err != nil {
		if last := ch.tlsFailure.Swap(&err); last == nil || (*last).Error() != err.Error() {
			ch.logger.Error("cannot reload the TLS certificates; keeping the previous ones", "err", err)
		}
		return
	}
	ch.tlsFailure.Store(nil)
	ch.unvalidated, ch.settled = false, caughtUp
	if old := ch.TLS.Swap(next); old != next {
		for _, warning := range next.Warnings() {
			if !slices.Contains(old.Warnings(), warning) {
				ch.logger.Warn(warning)
			}
		}
		ch.logger.Info("loaded new TLS certificates", "expires", next.NotAfter())
	}
}

func (ch *Channel) warnOfExpiry() {
	if end := ch.expiry(); !end.IsZero() && time.Until(end) < expiryNotice && time.Since(ch.warned) > 24*time.Hour {
		ch.warned = time.Now()
		ch.logger.Warn("the TLS certificate expires soon or has expired; clients reject an expired certificate", "expires", end, "remedy", "replace the key store, or the CA in the trust store if that is what expires; no restart is needed")
	}
}

// watch periodically reloads the stores, to notice files that were replaced in place.
func (cs *Set) watch(ctx context.Context) {
	for periodic.Wait(ctx, StoresInterval) {
		cs.Reconfigure(nil)
	}
}
