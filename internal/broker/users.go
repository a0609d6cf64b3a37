package broker

import (
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/security"
)

func tokenRules(c *config.Broker) controller.TokenRules {
	return controller.TokenRules{
		Key: security.Hide(c.TokenKey()), LifetimeMaxMs: c.Long("delegation.token.max.lifetime.ms"), ExpiryMs: c.Long("delegation.token.expiry.time.ms"),
		SweepInterval: c.Milliseconds("delegation.token.expiry.check.interval.ms"),
	}
}
