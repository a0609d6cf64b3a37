package source

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"

	franzsasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/support/lazy"
)

const (
	awsMechanism = "AWS_MSK_IAM"

	awsIDKey     = "sasl.aws.access.key.id"
	awsSecretKey = "sasl.aws.secret.access.key"
	awsTokenKey  = "sasl.aws.session.token"

	awsRemedy = "set " + awsIDKey + " and " + awsSecretKey
)

// awsIAM returns the mechanism of Amazon MSK, with the credentials of the properties or else of the broker's environment.
func (o *Options) awsIAM(c config.Channel, entry jaas.Entry, encrypted bool) (franzsasl.Mechanism, error) {
	if len(entry.Options) > 0 {
		return nil, fmt.Errorf("%s: %s supports no options, such as profiles or roles; %s", jaasKey, awsMechanism, awsRemedy)
	}
	get := func(key string) string {
		value, _ := c.Get(key)
		return strings.TrimSpace(value)
	}
	auth := aws.Auth{AccessKey: get(awsIDKey), SecretKey: get(awsSecretKey), SessionToken: get(awsTokenKey)}
	inherited := auth == aws.Auth{}
	if inherited {
		auth = processCredentials()
	}
	if auth.AccessKey == "" || auth.SecretKey == "" {
		return nil, fmt.Errorf("%s has no credentials: %s, or start every broker with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", awsMechanism, awsRemedy)
	}
	auth.UserAgent = "gregor" // the default has the host name
	if !inherited {
		return auth.AsManagedStreamingIAMMechanism(), nil
	}
	if !encrypted {
		return nil, fmt.Errorf("the broker's AWS credentials need security.protocol=SASL_SSL; otherwise %s", awsRemedy)
	}
	for _, address := range o.Bootstrap {
		if err := checkMSK(address); err != nil {
			return nil, err
		}
	}
	return onlyMSK{auth.AsManagedStreamingIAMMechanism()}, nil
}

func processCredentials() aws.Auth {
	return aws.Auth{AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: os.Getenv("AWS_SESSION_TOKEN")}
}

// onlyMSK authenticates only to Amazon MSK, because the message has the access key ID, the session token and a signature.
type onlyMSK struct{ franzsasl.Mechanism }

// Authenticate implements sasl.Mechanism.
func (m onlyMSK) Authenticate(ctx context.Context, address string) (franzsasl.Session, []byte, error) {
	if err := checkMSK(address); err != nil {
		return nil, nil, err
	}
	return m.Mechanism.Authenticate(ctx, address)
}

// mskHost has the form of a region in it, so that it does not match the S3 bucket "kafka".
var mskHost = lazy.Regexp(`^[a-z0-9.-]+\.kafka(-serverless)?\.[a-z]{2}(-[a-z]+)+-[0-9]+\.amazonaws\.com(\.cn)?$`)

func checkMSK(address string) error {
	host, _, _ := net.SplitHostPort(address)
	if host = strings.ToLower(host); !mskHost().MatchString(host) {
		return fmt.Errorf("the broker's AWS credentials are only for Amazon MSK, and %.300q is not one of its addresses; %s", address, awsRemedy)
	}
	return nil
}
