package s3

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

const (
	credentialsTimeout = 10 * time.Second // for one request to a source of temporary credentials
	rereadInterval     = time.Minute      // for credentials without an expiration, which a file may replace
	timeoutBackoff     = time.Second      // after a source has timed out
)

// A credentialsError means that no credentials could be obtained.
type credentialsError struct {
	text      string
	transient bool // the source is a service, which may be down
}

func (e *credentialsError) Error() string { return e.text }

// A provider implements credentials.Provider with the configured source. credentials.Credentials serializes the calls.
type provider struct {
	config   config.S3
	readFile func(string) ([]byte, error)
	client   *http.Client

	renewal time.Time
	current atomic.Pointer[obtained]

	timeout   error // the latest failure that took credentialsTimeout
	timeoutAt time.Time
}

type obtained struct {
	credentials.Value
	origin string // a key or a variable
}

func (p *provider) IsExpired() bool { return !time.Now().Before(p.renewal) }

func (p *provider) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext obtains credentials. Temporary ones are renewed after four fifths of their time. While their
// source fails, they stay in use until they expire.
func (p *provider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	next, err := p.obtainWithBackoff()
	now := time.Now()
	if old := p.current.Load(); err != nil && old != nil && now.Before(old.Expiration) {
		p.renewal = now.Add(min(rereadInterval, old.Expiration.Sub(now)))
		return old.Value, nil
	} else if err != nil {
		return credentials.Value{}, err
	}
	p.renewal = now.Add(rereadInterval)
	if !next.Expiration.IsZero() {
		p.renewal = now.Add(next.Expiration.Sub(now) / 5 * 4)
	}
	p.current.Store(&next)
	return next.Value, nil
}

// obtainWithBackoff repeats the error of a source that has just timed out. Otherwise each of the requests that have queued
// meanwhile would wait for a timeout of its own, one after the other.
func (p *provider) obtainWithBackoff() (obtained, error) {
	began := time.Now()
	if began.Sub(p.timeoutAt) < timeoutBackoff {
		return obtained{}, p.timeout
	}
	next, err := p.obtain()
	if err != nil && time.Since(began) >= credentialsTimeout {
		p.timeout, p.timeoutAt = err, time.Now()
	}
	return next, err
}

// renewable reports whether obtaining the credentials again can yield other ones.
func (p *provider) renewable() bool {
	return p.config.AccessKeyID.Reveal() == "" && p.config.Credentials != config.CredentialsAnonymous
}

// origin returns the key or variable that has supplied the credentials, or else the key that should.
func (p *provider) origin() string {
	if c := p.current.Load(); c != nil {
		return c.origin
	}
	return p.config.Keys.Credentials
}

// redact hides the credentials in a text, because a server may quote the request in its error.
func (p *provider) redact(text string) string {
	if c := p.current.Load(); c != nil {
		for _, secret := range []string{c.SessionToken, c.SecretAccessKey, c.AccessKeyID} {
			if len(secret) >= 6 { // a shorter one would match ordinary words
				text = strings.ReplaceAll(text, secret, security.Hidden)
			}
		}
	}
	return text
}

func static(id, secret, token, origin string) obtained {
	return obtained{credentials.Value{AccessKeyID: id, SecretAccessKey: secret, SessionToken: token, SignerType: credentials.SignatureV4}, origin}
}

func (p *provider) obtain() (obtained, error) {
	c := &p.config
	sources := []config.CredentialSource{c.Credentials}
	switch {
	case c.AccessKeyID.Reveal() != "":
		return static(c.AccessKeyID.Reveal(), c.SecretAccessKey.Reveal(), c.SessionToken.Reveal(), c.Keys.Credentials), nil
	case c.CredentialsFile != "":
		return p.fromFile()
	case c.Credentials == config.CredentialsAnonymous:
		return obtained{credentials.Value{SignerType: credentials.SignatureAnonymous}, c.Keys.Credentials}, nil
	case c.Credentials == config.CredentialsDefault, c.Credentials == config.CredentialsChain:
		sources = []config.CredentialSource{config.CredentialsEnvironment, config.CredentialsWebIdentity, config.CredentialsProfile}
		if c.Credentials == config.CredentialsChain {
			sources = append(sources, config.CredentialsContainer, config.CredentialsInstance)
		}
	}
	for _, source := range sources {
		if found, err := p.from(source); err != nil || found.AccessKeyID != "" {
			return found, err
		}
	}
	if c.Credentials != config.CredentialsDefault {
		return obtained{}, &credentialsError{text: fmt.Sprintf("the source %q has no credentials", c.Credentials)}
	}
	return obtained{}, &credentialsError{text: "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or " + p.chainRemedy()}
}

func (p *provider) chainRemedy() string {
	return "allow the role of the instance or container with ?credentials=chain in " + config.TierKey + " or with " +
		p.config.Keys.CredentialsProvider + "=DefaultCredentialsProvider"
}

// from asks one source. The result is empty if the machine does not have the source.
func (p *provider) from(source config.CredentialSource) (obtained, error) {
	variable := func(names ...string) string { value, _ := getenv(names...); return value }
	iam := &credentials.IAM{Client: p.client, Region: p.config.Region}
	origin := p.config.Keys.Credentials
	switch source {
	case config.CredentialsEnvironment:
		id, secret := variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")
		if (id == "") != (secret == "") {
			return obtained{}, &credentialsError{text: "want both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, but only one is set"}
		}
		return static(id, secret, variable("AWS_SESSION_TOKEN"), "AWS_ACCESS_KEY_ID"), nil
	case config.CredentialsProfile:
		return p.fromProfile()
	case config.CredentialsWebIdentity:
		if iam.EKSIdentity.TokenFile, origin = getenv("AWS_WEB_IDENTITY_TOKEN_FILE"); origin == "" {
			return obtained{}, nil
		}
		iam.Endpoint = stsEndpoint(cmp.Or(variable("AWS_REGION"), p.config.Region))
	case config.CredentialsContainer:
		if _, origin = getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"); origin == "" {
			return obtained{}, nil
		}
	case config.CredentialsInstance:
		if strings.EqualFold(variable("AWS_EC2_METADATA_DISABLED"), "true") {
			return obtained{}, nil
		}
		// minio-go would use these sources instead.
		if _, other := getenv("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"); other != "" {
			return obtained{}, &credentialsError{text: "the role of the instance cannot be used while " + other + " is set"}
		}
		iam.Endpoint = strings.TrimSuffix(variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	default:
		return obtained{}, &credentialsError{text: fmt.Sprintf("unknown source of credentials %q", source)}
	}
	value, err := iam.RetrieveWithCredContext(&credentials.CredContext{Client: p.client})
	return obtained{value, origin}, serviceError(fmt.Sprintf("get %s credentials", source), value, err)
}

// serviceError classifies the result of a request for temporary credentials. It returns nil if they are usable.
func serviceError(what string, value credentials.Value, err error) error {
	if err == nil && (value.AccessKeyID == "" || value.SecretAccessKey == "") {
		err = errors.New("the response has no credentials")
	}
	if err == nil {
		return nil
	}
	rejected, _ := errors.AsType[credentials.ErrorResponse](err)
	code := rejected.STSError.Code
	wrong := errors.Is(err, fs.ErrNotExist) || code == "AccessDenied" || code == "ValidationError" || code == "InvalidClientTokenId"
	return &credentialsError{fmt.Sprintf("%s: %v", what, err), !wrong}
}

// fromFile reads the credentials file of Aiven's plugin. Its keys are those of server.properties, with any prefix.
func (p *provider) fromFile() (obtained, error) {
	data, err := p.readFile(p.config.CredentialsFile)
	if err == nil {
		data, err = textfile.DecodeProperties(data)
	}
	if err != nil {
		return obtained{}, &credentialsError{text: "read the credentials file: " + err.Error()}
	}
	values := map[string]string{}
	for e, err := range properties.ParseText(string(data)) {
		if i := strings.LastIndex(e.Key, "aws."); err == nil && i >= 0 {
			values[e.Key[i:]] = strings.TrimSpace(e.Value)
		}
	}
	id, secret := values["aws.access.key.id"], values["aws.secret.access.key"]
	if id == "" || secret == "" {
		return obtained{}, &credentialsError{text: p.config.CredentialsFile + ": want the keys rsm.config.storage.aws.access.key.id and rsm.config.storage.aws.secret.access.key"}
	}
	return static(id, secret, values["aws.session.token"], p.config.Keys.Credentials), nil
}
