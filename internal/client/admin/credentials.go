package admin

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Credentials are SASL credentials that come from a person instead of a file.
type Credentials struct {
	Mechanism       string          // PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER
	User            string          // or the ID of a delegation token
	Secret          security.Secret // the password, the HMAC of a delegation token, or the bearer token
	DelegationToken bool
}

func (c *Credentials) mechanism() (sasl.Mechanism, error) {
	auth := scram.Auth{User: c.User, Pass: c.Secret.Reveal(), IsToken: c.DelegationToken}
	switch c.Mechanism {
	case "PLAIN":
		return plain.Auth{User: auth.User, Pass: auth.Pass}.AsMechanism(), nil
	case "SCRAM-SHA-256":
		return auth.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return auth.AsSha512Mechanism(), nil
	case "OAUTHBEARER":
		return oauth.Auth{Token: auth.Pass}.AsMechanism(), nil
	}
	return nil, fmt.Errorf("unsupported SASL mechanism %q", c.Mechanism)
}

// Unauthenticated reports whether an error means that a broker has rejected the client's credentials.
func Unauthenticated(err error) bool { return errors.Is(err, kerr.SaslAuthenticationFailed) }
