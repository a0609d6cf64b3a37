package config

// Tiered reports whether the topic has remote.storage.enable=true and the broker has tiered storage.
func (t Topic) Tiered() bool { return t.broker.tier != nil && t.Bool("remote.storage.enable") }
