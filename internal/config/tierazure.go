package config

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Azure configures the client of a container in Azure Blob Storage.
type Azure struct {
	Account, Container string
	// Endpoint is the URL of the account. It is "" to take it from a connection string, or else for the public cloud.
	Endpoint  string
	BlockSize int64
	CAFile    string // PEM certificates that replace the system's

	// At most one of AccountKey and SASToken is set. Credentials is the source of the credentials if neither is.
	AccountKey, SASToken security.Secret
	Credentials          AzureCredentialSource

	// Keys holds the configuration keys of some settings, for messages.
	Keys struct{ Endpoint, Credentials string }
}

// An AzureCredentialSource says where the Azure client finds its credentials.
type AzureCredentialSource string

const (
	// AzureDefault uses what Azure's environment variables name. It contacts a metadata address only if they select that.
	AzureDefault          AzureCredentialSource = "default"
	AzureWorkloadIdentity AzureCredentialSource = "workload-identity"
	AzureManagedIdentity  AzureCredentialSource = "managed-identity"
)

const (
	wantAzureURL      = "want azure://ACCOUNT/CONTAINER/PREFIX"
	wantAccount       = "an account name of 3 to 24 lowercase letters and digits"
	wantContainer     = "a container name of 3 to 63 lowercase letters, digits and single hyphens"
	wantAzureEndpoint = "https://HOST[:PORT], or http://HOST:PORT/ACCOUNT for an emulator, without credentials"
	wantAzurePrefix   = "a prefix without backslashes, and without a dot before a slash"
	wantNoAzureSecret = "want a URL without credentials; set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN instead"
)

func isAccountName(s string) bool {
	return len(s) >= 3 && len(s) <= 24 && isWord(s, "") && s == strings.ToLower(s)
}

func isContainerName(s string) bool {
	return isBucketName(s) && isWord(s, "-") && s == strings.ToLower(s) && !strings.Contains(s, "--")
}

// isBlobPrefix rejects a prefix that Azure would change, so that its listings would not have the keys that were written.
func isBlobPrefix(s string) bool { return !strings.Contains(s, `\`) && !strings.Contains(s, "./") }

// parseAzureEndpoint validates the URL of an account. That of an emulator has the account's name as its path.
func parseAzureEndpoint(text string) (string, bool) {
	u, err := url.Parse(text)
	if err != nil {
		return "", false
	}
	account := strings.Trim(u.Path, "/")
	u.Path, u.RawPath = "", ""
	server, ok := ParseEndpointURL(u.String())
	if !ok || account == "" {
		return server, ok
	}
	return server + "/" + account, isAccountName(account)
}

// accountOf returns the account that a valid endpoint names, or "".
func accountOf(endpoint string) string {
	_, address, _ := strings.Cut(endpoint, "://")
	host, path, _ := strings.Cut(address, "/")
	if name, domain, _ := strings.Cut(host, "."); path == "" && strings.Contains(domain, "blob.") {
		return name
	}
	return path
}

func parseContainerURL(text string) (a *Azure, prefix string, _ error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Fragment != "" {
		return nil, "", errors.New(wantAzureURL)
	}
	if u.User != nil || u.Query().Has("sig") {
		return nil, "", errors.New(wantNoAzureSecret)
	}
	container, path, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	switch {
	case !isAccountName(u.Host):
		return nil, "", errors.New(wantAzureURL + " with " + wantAccount + "; give a server with the parameter endpoint")
	case !isContainerName(container):
		return nil, "", errors.New(wantAzureURL + " with " + wantContainer)
	}
	if prefix, err = parsePrefix(path); err != nil {
		return nil, "", err
	}
	if !isBlobPrefix(prefix) {
		return nil, "", errors.New("want " + wantAzurePrefix)
	}
	a = &Azure{Account: u.Host, Container: container, BlockSize: defaultPartSize, Credentials: AzureDefault}
	return a, prefix, setParameters(u.RawQuery, a.setParameter)
}

func (a *Azure) setParameter(name, value string) (want string, ok bool, _ error) {
	switch name {
	case "endpoint":
		a.Endpoint, ok = parseAzureEndpoint(value)
		a.Keys.Endpoint, want = TierKey, wantAzureEndpoint
	case "ca-file":
		a.CAFile, ok, want = value, value != "", wantCAFile
	case "credentials":
		a.Credentials, a.Keys.Credentials, want = AzureCredentialSource(value), TierKey, "default, workload-identity or managed-identity"
		ok = slices.Contains([]AzureCredentialSource{AzureDefault, AzureWorkloadIdentity, AzureManagedIdentity}, a.Credentials)
	default:
		return "", false, fmt.Errorf("unknown parameter %.40q: want endpoint, credentials or ca-file", name)
	}
	return want, ok, nil
}

// SetAccountKey validates and sets AccountKey. Like the next two methods, it returns errors that do not repeat the secret.
func (a *Azure) SetAccountKey(key string) error {
	if _, err := base64.StdEncoding.DecodeString(key); err != nil {
		return errors.New("want an account key in Base64")
	}
	a.AccountKey = security.Hide(key)
	return nil
}

// SetSASToken validates and sets SASToken. The token may start with a question mark.
func (a *Azure) SetSASToken(token string) error {
	parameters, err := url.ParseQuery(strings.TrimPrefix(token, "?"))
	if err != nil || parameters.Get("sig") == "" || strings.Contains(token, "://") {
		return errors.New("want a shared access signature such as sv=VERSION&sig=SIGNATURE, without its URL")
	}
	a.SASToken = security.Hide(parameters.Encode())
	return nil
}

// SetConnectionString takes the credentials from a connection string, and also the account and the endpoint unless they are
// set. key names the setting that has the string.
func (a *Azure) SetConnectionString(key, text string) error {
	fields := map[string]string{}
	for field := range strings.SplitSeq(text, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		fields[strings.ToLower(name)] = value
	}
	endpoint := fields["blobendpoint"]
	if name := fields["accountname"]; endpoint == "" && name != "" {
		endpoint = cmp.Or(fields["defaultendpointsprotocol"], "https") + "://" + name + ".blob." + cmp.Or(fields["endpointsuffix"], "core.windows.net")
	}
	endpoint, ok := parseAzureEndpoint(endpoint)
	account := cmp.Or(fields["accountname"], accountOf(endpoint), a.Account)
	switch {
	case !ok || !isAccountName(account):
		return errors.New("want a connection string with a valid AccountName or BlobEndpoint")
	case a.Account != "" && a.Account != account:
		return fmt.Errorf("the connection string is for the account %s, and not for %s", account, a.Account)
	case (fields["accountkey"] == "") == (fields["sharedaccesssignature"] == ""):
		return errors.New("want a connection string with either AccountKey or SharedAccessSignature")
	}
	a.Account = account
	if a.Endpoint == "" {
		a.Endpoint, a.Keys.Endpoint = endpoint, key
	}
	if fields["accountkey"] != "" {
		return a.SetAccountKey(fields["accountkey"])
	}
	return a.SetSASToken(fields["sharedaccesssignature"])
}

// azure reads the keys of the Azure backend of Aiven's plugin, except for the container. Its messages show no secret.
func (p *tierReader) azure(a *Azure, base string) {
	account, endpoint := base+"account.name", base+"endpoint.url"
	if a.Account != "" {
		p.conflict(account)
	} else {
		a.Account = p.text(account)
	}
	if a.Endpoint != "" {
		p.conflict(endpoint)
	} else if p.text(endpoint) != "" {
		var ok bool
		if a.Endpoint, ok = parseAzureEndpoint(p.text(endpoint)); !ok {
			p.fail(endpoint, fmt.Errorf("%s: want %s", endpoint, wantAzureEndpoint)) // the value may hold credentials
		}
		a.Keys.Endpoint = endpoint
	}
	a.BlockSize = p.number(base+"upload.block.size", defaultPartSize, 100<<10, math.MaxInt32)
	p.azureSecret(a, base+"account.key", a.SetAccountKey)
	p.azureSecret(a, base+"sas.token", a.SetSASToken)
	p.azureSecret(a, base+"connection.string", func(text string) error { return a.SetConnectionString(base+"connection.string", text) })
	if a.Account = cmp.Or(a.Account, accountOf(a.Endpoint)); !isAccountName(a.Account) {
		p.reject(account, wantAccount)
	}
}

// azureSecret reads one of the keys that give credentials, of which only one may be set.
func (p *tierReader) azureSecret(a *Azure, key string, set func(string) error) {
	if p.text(key) == "" {
		return
	}
	if a.Keys.Credentials != "" {
		p.fail(key, fmt.Errorf("%s and %s both give credentials: remove one of them", a.Keys.Credentials, key))
	} else if err := set(p.text(key)); err != nil {
		p.fail(key, fmt.Errorf("%s: %w", key, err))
	}
	a.Keys.Credentials = key
}
