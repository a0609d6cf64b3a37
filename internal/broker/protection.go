package broker

import (
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// checkStoredProtection compares the configuration with this node's own metadata log. It must run before the node
// registers, which replaces what the metadata says about the last startup.
func (b *Broker) checkStoredProtection(c *config.Broker, node int32) error {
	img := b.quorum.Image()
	if b.quorum.Mode().Shared() { // the image is only that of the snapshot
		own, err := b.recovery.Agent.ReadCopy()
		if err == nil { // otherwise the startup reports the log, or fetches it again
			img = own.Image
		}
	}
	return b.checkProtection(c, img, node)
}

// watchProtection stops the node if its protection is not enough, from the first image that isCurrent accepts. The
// controller rejects ACLs that a broker would not enforce, but Kafka's controllers do not.
func (b *Broker) watchProtection(c *config.Broker, isCurrent func(*metadata.Image) bool) {
	checked := false
	b.quorum.Subscribe(func(img *metadata.Image, d *metadata.Delta) {
		if checked && len(d.ACLs) == 0 || !checked && !isCurrent(img) {
			return
		}
		checked = true
		if err := b.checkProtection(c, img, b.NodeID()); err != nil {
			b.fail(err)
		}
	})
}

func (b *Broker) checkProtection(c *config.Broker, img *metadata.Image, node int32) error {
	var err error
	// The ACLs of an earlier cluster have the names that its mapping rules gave. A dedicated controller cannot tell whether
	// it is part of one, because the brokers may have been upgraded first.
	if accessstate.HasEarlierBroker(img) || !c.IsBroker() {
		err = b.channels.AmbiguousRule()
	}
	// A read-only broker derives its protection from the stored metadata, which is not the image that it serves.
	if !b.isReadOnly() {
		err = errors.Join(err, channels.CheckProtection(c, img, node))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ownership.ErrRejected, err)
	}
	return nil
}

// reportProtection adds an error to a report if Start would reject the configuration for the protection that the stored
// metadata shows. The node may be running.
func reportProtection(o metalog.Options, c *config.Broker, report *config.Report) {
	own, err := metalog.ReadCopy(o)
	if err != nil {
		report.Add(config.SeverityInfo, "the ACLs were not checked, because the metadata log cannot be read: "+err.Error())
		return
	}
	report.AddError(channels.CheckProtection(c, own.Image, o.NodeID))
}
