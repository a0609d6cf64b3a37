package admin

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security"
)

// ClientOptions returns the security protocol of a client's properties, and the options that implement it together
// with ssl.*, sasl.* and client.id.
func ClientOptions(c config.Channel) (security.Protocol, []kgo.Opt, error) {
	name, _ := c.Get("security.protocol")
	p, ok := security.ParseProtocol(strings.ToUpper(cmp.Or(strings.TrimSpace(name), "PLAINTEXT")))
	if !ok {
		return p, nil, fmt.Errorf("security.protocol=%s: want PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", name)
	}
	opts, err := securityOptions(c, p)
	if err != nil {
		return p, nil, withHints(err, c.Hints())
	}
	return p, opts, nil
}
