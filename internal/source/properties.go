package source

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/security/sasl/oauth"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

const jaasKey = "sasl.jaas.config"

// clientKeys are the supported keys that the broker's own configuration does not have.
var clientKeys = []string{"security.protocol", "client.id", "sasl.mechanism", "sasl.oauthbearer.header.urlencode", awsIDKey, awsSecretKey, awsTokenKey}

// referableKeys may be references although they are no secrets. Errors do not quote an invalid value of them.
var referableKeys = []string{"sasl.oauthbearer.client.credentials.client.id", oauth.TokenEndpointKey, awsIDKey}

// checkProperty returns an error if a property must not be stored. The error does not contain the value.
func checkProperty(key, value string) error {
	_, known := config.Lookup(config.ScopeBroker, key)
	switch {
	case !mirroring.Applies(key):
		return errors.New("a mirror uses only security.protocol, client.id, ssl.* and sasl.*")
	case !known && !slices.Contains(clientKeys, key):
		return errors.New("unknown key; use the names of Kafka's Java client")
	case mirroring.IsReference(value):
		if !config.IsSecretKey(key) && !slices.Contains(referableKeys, key) {
			return errors.New("only secrets and certificates can be references; set the value itself")
		}
	case key == oauth.TokenEndpointKey:
		return checkLiteralEndpoint(value)
	case config.IsSecret(key, value):
		return errLiteralSecret
	}
	return nil
}

var errLiteralSecret = errors.New("a secret cannot be stored in the metadata log; put the whole value in a file on every broker, in a directory of " +
	config.MirrorSecretDirsKey + ", and set the property to ${file:PATH:KEY} or ${directory:DIR:FILE}")

// checkLiteralEndpoint rejects a token endpoint that only the broker's operator may choose. The broker passes the endpoint's token
// on to the source, and services that issue tokens to a host without authentication use plain HTTP (CVE-2025-27817).
func checkLiteralEndpoint(value string) error {
	address, _, _ := strings.Cut(value, "?") // mirrors that earlier releases have stored may have any parameters
	switch u, err := url.Parse(strings.TrimSpace(value)); {
	case err != nil:
		return errors.New("want a URL that starts with https:// or file:/")
	case u.User != nil, config.IsSecret(oauth.TokenEndpointKey, address):
		return errLiteralSecret
	case u.Scheme == "http":
		return errors.New("use https, or put the URL in a file in a directory of " + config.MirrorSecretDirsKey + " and set the property to ${file:PATH:KEY}")
	}
	return nil
}

// resolve checks the properties and returns them with each reference replaced by its current value.
func (o *Options) resolve() (map[string]string, error) {
	values := make(map[string]string, len(o.Properties))
	for _, key := range slices.Sorted(maps.Keys(o.Properties)) {
		value := o.Properties[key]
		err := checkProperty(key, value)
		if r, ok := mirroring.ParseReference(value); ok && err == nil {
			value, err = o.readReference(r)
		}
		if err == nil {
			err = o.checkPath(key, value)
		}
		if err != nil {
			return nil, fmt.Errorf("property %.100q: %w", key, err)
		}
		values[key] = value
	}
	return values, nil
}

// checkPath returns an error if a property or JAAS option names a file that the mirror must not read. readFile enforces the
// rule. This check reports a violation before the first connection, and also for settings that have no effect.
func (o *Options) checkPath(key, value string) (err error) {
	value = strings.TrimSpace(value)
	switch {
	case value == "":
	case strings.HasSuffix(key, ".location"), strings.HasSuffix(key, ".file"):
		_, err = o.confine(value)
	case strings.HasSuffix(key, ".url"):
		if u, invalid := url.Parse(value); invalid == nil && u.Scheme == "file" {
			_, err = o.readFile(cmp.Or(u.Opaque, u.Path))
		}
	}
	return err
}

func (o *Options) readReference(r mirroring.Reference) (string, error) {
	path := r.Path
	if r.Directory {
		if r.Name != filepath.Base(r.Name) {
			return "", errors.New("want a directory and the name of a file in it")
		}
		path = filepath.Join(path, r.Name)
	}
	data, err := o.readFile(path)
	if err != nil {
		return "", err
	}
	decode := textfile.DecodeProperties
	if r.Directory {
		decode = textfile.Decode
	}
	text, err := decode(data)
	if err != nil {
		return "", fmt.Errorf("%q is not a text file in UTF-8", path)
	}
	if r.Directory {
		return strings.TrimSpace(string(text)), nil
	}
	var value *string
	for e, err := range properties.ParseText(string(text)) {
		if err != nil {
			return "", fmt.Errorf("%q is not a properties file", path)
		}
		if e.Key == r.Name {
			value = &e.Value
		}
	}
	if value == nil {
		return "", fmt.Errorf("%q has no key %q", path, r.Name)
	}
	return *value, nil
}

// readFile reads a file inside SecretDirs. It is the package's only access to files.
func (o *Options) readFile(path string) ([]byte, error) {
	path, err := o.confine(path)
	if err != nil {
		return nil, err
	}
	return o.ReadFile(path)
}

// confine returns the cleaned path, or an error if it is outside SecretDirs. Symbolic links in those directories are trusted,
// because only the operator can create them, and Kubernetes mounts secrets that way.
func (o *Options) confine(path string) (string, error) {
	path = filepath.Clean(path)
	for _, dir := range o.SecretDirs {
		if below, err := filepath.Rel(dir, path); err == nil && filepath.IsAbs(dir) && filepath.IsLocal(below) {
			return path, nil
		}
	}
	return "", fmt.Errorf("%.300q is not an absolute path inside a directory of %s; set that key on every broker, and put the file there", path, config.MirrorSecretDirsKey)
}
