package config

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
)

const (
	defaultChunkSize = 4 << 20
	defaultPartSize  = 25 << 20

	wantTierURL = "want s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX or file:///PATH"
)

// ParseTierURL returns the store that a value of gregor.tier names, with default settings. An error does not repeat the
// value, because a malformed URL may hold a secret.
func ParseTierURL(text string) (*Tier, error) {
	t := &Tier{Key: TierKey, ChunkSize: defaultChunkSize, Metadata: defaultTierMetadata()}
	scheme, rest, _ := strings.Cut(text, ":")
	var err error
	switch strings.ToLower(scheme) {
	case "file":
		t.Folder, err = parseFolderURL(rest)
	case "s3":
		t.S3, t.Prefix, err = parseBucketURL(text)
	case "azure":
		t.Azure, t.Prefix, err = parseContainerURL(text)
	case "gs", "gcs":
		err = errors.New("want s3://BUCKET/PREFIX?endpoint=https://storage.googleapis.com and an HMAC key, because gregor reaches Google Cloud Storage through its S3 interface")
	default:
		err = errors.New(wantTierURL)
	}
	if err != nil {
		return nil, err
	}
	t.setURL()
	return t, nil
}

func (t *Tier) setURL() {
	if !t.IsFolder() {
		t.URL = t.serviceURL()
		return
	}
	path, err := filepath.Abs(t.Folder)
	if err != nil {
		path = t.Folder
	}
	t.URL = "file:///" + strings.TrimPrefix(filepath.ToSlash(path), "/")
	if t.Prefix != "" {
		t.URL += "/" + t.Prefix
	}
}

// parseFolderURL returns the path of a file URL without its scheme: ///PATH, //localhost/PATH, //./PATH or PATH.
func parseFolderURL(rest string) (string, error) {
	if strings.ContainsAny(rest, "?#") {
		return "", errors.New("want a file URL without parameters; write ? as %3F and # as %23 in a path")
	}
	if after, ok := strings.CutPrefix(rest, "//"); ok {
		switch host, _, _ := strings.Cut(after, "/"); {
		case host == "localhost":
			rest = after[len(host):]
		case host == "" || host == "." || host == ".." || filepath.VolumeName(after) != "":
			rest = after
		default:
			return "", errors.New("want three slashes before an absolute path, as in file:///var/tier, or file://./tier for a relative path")
		}
	}
	path, err := url.PathUnescape(rest)
	if err != nil || path == "" || strings.ContainsRune(path, 0) {
		return "", errors.New("want file:///PATH; write % as %25 in a path")
	}
	if path[0] == '/' && len(filepath.VolumeName(path[1:])) == len("C:") {
		path = path[1:]
	}
	return filepath.Clean(filepath.FromSlash(path)), nil
}

func parseBucketURL(text string) (s *S3, prefix string, _ error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Fragment != "" {
		return nil, "", errors.New(wantTierURL)
	}
	if u.User != nil {
		return nil, "", errors.New("want a URL without credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead")
	}
	if !isBucketName(u.Host) {
		return nil, "", errors.New("want " + wantBucket + " after s3://; give a server as a parameter, as in s3://BUCKET/PREFIX?endpoint=http://HOST:PORT")
	}
	if prefix, err = parsePrefix(u.Path); err != nil {
		return nil, "", err
	}
	s = &S3{Bucket: u.Host, PartSize: defaultPartSize, Credentials: CredentialsDefault}
	if err := setParameters(u.RawQuery, s.setParameter); err != nil {
		return nil, "", err
	}
	if s.KMSKeyID != "" && !strings.HasPrefix(s.Encryption, "aws:kms") {
		return nil, "", errors.New("parameter sse-kms-key-id: want sse=aws:kms or sse=aws:kms:dsse with it")
	}
	return s, prefix, nil
}

// parsePrefix returns the prefix that the path of a URL stands for, which ends with a slash unless it is empty.
func parsePrefix(path string) (prefix string, _ error) {
	if prefix = strings.Trim(path, "/"); prefix != "" {
		prefix += "/"
	}
	if !isKeyPrefix(prefix) || strings.Contains(prefix, "//") {
		return "", errors.New("want " + wantPrefix)
	}
	return prefix, nil
}

// setParameters passes each parameter of a URL to set, which returns an error for an unknown name, and otherwise describes the
// valid values and reports whether it got one.
func setParameters(query string, set func(name, value string) (want string, ok bool, _ error)) error {
	parameters, err := url.ParseQuery(query)
	if err != nil {
		return errors.New("want parameters of the form ?NAME=VALUE&NAME=VALUE")
	}
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		want, ok, err := set(name, parameters[name][0])
		if err != nil {
			return err
		}
		if !ok || len(parameters[name]) > 1 {
			return fmt.Errorf("parameter %s: want one value, which is %s", name, want)
		}
	}
	return nil
}

func (s *S3) setParameter(name, value string) (want string, ok bool, _ error) {
	switch name {
	case "endpoint":
		s.Endpoint, ok = ParseEndpointURL(value)
		s.Keys.Endpoint, want = TierKey, wantEndpoint
	case "region":
		s.Region, s.Keys.Region, ok, want = value, TierKey, isRegion(value), wantRegion
	case "path-style":
		s.PathStyle, ok, want = new(value == "true"), value == "true" || value == "false", "true or false"
	case "ca-file":
		s.CAFile, ok, want = value, value != "", wantCAFile
	case "sse":
		s.Encryption, want = value, "AES256, aws:kms or aws:kms:dsse"
		ok = value == "AES256" || value == "aws:kms" || value == "aws:kms:dsse"
	case "sse-kms-key-id":
		s.KMSKeyID, ok, want = value, value != "" && isWord(value, ":/_-."), "the ID, ARN or alias of a KMS key"
	case "credentials":
		s.Credentials, s.Keys.Credentials = CredentialSource(value), TierKey
		ok = s.Credentials == CredentialsDefault || slices.Contains(slices.Collect(maps.Values(credentialClasses())), s.Credentials)
		want = "default, chain, environment, web-identity, profile, container, instance or anonymous"
	default:
		return "", false, fmt.Errorf("unknown parameter %.40q: want endpoint, region, path-style, credentials, ca-file, sse or sse-kms-key-id", name)
	}
	return want, ok, nil
}

const (
	wantBucket   = "a bucket name of 3 to 63 letters, digits, dots and hyphens"
	wantPrefix   = "a prefix of at most 600 bytes without control characters, and without . or .. or an empty name between slashes"
	wantEndpoint = "http://HOST[:PORT] or https://HOST[:PORT], without a path or credentials"
	wantCAFile   = "the path of a PEM file"
	wantRegion   = "a region such as us-east-1"
)

func isWord(s, punctuation string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune(punctuation, c)
	})
}

func isBucketName(s string) bool {
	return len(s) >= 3 && len(s) <= 63 && isWord(s, ".-_") && isWord(s[:1]+s[len(s)-1:], "") && !strings.Contains(s, "..")
}

func isRegion(s string) bool { return s != "" && len(s) <= 64 && isWord(s, "-_.") }

// isKeyPrefix reports whether every key with the prefix is valid. The limit leaves room for the longest topic name.
func isKeyPrefix(s string) bool {
	elements := strings.Split(s, "/")
	return len(s) <= 600 && !strings.ContainsFunc(s, func(c rune) bool { return c < ' ' }) &&
		!slices.ContainsFunc(elements[:len(elements)-1], func(e string) bool { return e == "." || e == ".." })
}

// ParseEndpointURL validates the URL of an S3 server, and returns it as SCHEME://HOST[:PORT].
func ParseEndpointURL(text string) (string, bool) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil ||
		strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		return "", false
	}
	if port, err := parseInteger(u.Port(), 32); u.Port() != "" && (err != nil || port < 1 || port > 65535) {
		return "", false
	}
	return u.Scheme + "://" + u.Host, true
}
