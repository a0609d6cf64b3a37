package azure

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
)

// tokenTimeout limits one request for a token, for which all operations of the store wait.
const tokenTimeout = 10 * time.Second

// The variables of Azure's command line and of its SDKs.
const (
	keyVariable        = "AZURE_STORAGE_KEY"
	sasVariable        = "AZURE_STORAGE_SAS_TOKEN"
	connectionVariable = "AZURE_STORAGE_CONNECTION_STRING"
	selectorVariable   = "AZURE_TOKEN_CREDENTIALS"
	secretVariable     = "AZURE_CLIENT_SECRET"
	tokenFileVariable  = "AZURE_FEDERATED_TOKEN_FILE"
	tenantVariable     = "AZURE_TENANT_ID"
	clientVariable     = "AZURE_CLIENT_ID"
)

func getenv(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// findCredentials returns the identity that c selects, or else nil with a secret in c. It sets c.Keys.Credentials to the key or
// variable that has made the choice, also if it fails. It takes the first source that is set, and never tries another one,
// unlike azidentity's default chain, which also probes the metadata address and runs programs.
func findCredentials(c *config.Azure, env httpstore.Env, transport http.RoundTripper) (azcore.TokenCredential, error) {
	options := singleAttempts(&http.Client{Transport: transport, Timeout: tokenTimeout})
	isSet := func(variable string) bool {
		c.Keys.Credentials = variable
		return getenv(variable) != ""
	}
	switch {
	case c.AccountKey.Reveal() != "", c.SASToken.Reveal() != "":
		return nil, nil
	case c.Credentials == config.AzureManagedIdentity:
		return managedIdentity(options)
	case c.Credentials == config.AzureWorkloadIdentity:
		return workloadIdentity(env, options)
	case isSet(keyVariable):
		return nil, c.SetAccountKey(getenv(keyVariable))
	case isSet(sasVariable):
		return nil, c.SetSASToken(getenv(sasVariable))
	case isSet(connectionVariable):
		return nil, c.SetConnectionString(connectionVariable, getenv(connectionVariable))
	case isSet(selectorVariable) && strings.EqualFold(getenv(selectorVariable), "ManagedIdentityCredential"):
		return managedIdentity(options)
	case isSet(secretVariable):
		return servicePrincipal(options)
	case isSet(tokenFileVariable):
		return workloadIdentity(env, options)
	}
	c.Keys.Credentials = "azure://" + c.Account + "/" + c.Container
	return nil, fmt.Errorf("no credentials: set %s or %s, use a workload identity, or allow the managed identity with "+
		"?credentials=managed-identity in the URL or with %s=ManagedIdentityCredential", keyVariable, sasVariable, selectorVariable)
}

func requireVariables(names ...string) error {
	for _, name := range names {
		if getenv(name) == "" {
			return fmt.Errorf("the identity needs the variable %s, which is not set", name)
		}
	}
	return nil
}

func managedIdentity(options azcore.ClientOptions) (azcore.TokenCredential, error) {
	o := &azidentity.ManagedIdentityCredentialOptions{ClientOptions: options}
	if id := getenv(clientVariable); id != "" { // a user-assigned identity
		o.ID = azidentity.ClientID(id)
	}
	credential, err := azidentity.NewManagedIdentityCredential(o)
	return identity{credential}, err
}

// The next two functions turn instance discovery off. It would ask the public cloud about AZURE_AUTHORITY_HOST, which a
// private network may not allow.

func servicePrincipal(options azcore.ClientOptions) (azcore.TokenCredential, error) {
	if err := requireVariables(tenantVariable, clientVariable); err != nil {
		return nil, err
	}
	credential, err := azidentity.NewClientSecretCredential(getenv(tenantVariable), getenv(clientVariable), getenv(secretVariable),
		&azidentity.ClientSecretCredentialOptions{ClientOptions: options, DisableInstanceDiscovery: true})
	return identity{credential}, err
}

// workloadIdentity exchanges the token of a Kubernetes service account. It reads the file for each exchange, because
// Kubernetes replaces it.
func workloadIdentity(env httpstore.Env, options azcore.ClientOptions) (azcore.TokenCredential, error) {
	if err := requireVariables(tokenFileVariable, tenantVariable, clientVariable); err != nil {
		return nil, err
	}
	path := getenv(tokenFileVariable)
	if _, err := env.ReadFile(path); err != nil {
		return nil, err
	}
	assertion := func(context.Context) (string, error) {
		text, err := env.ReadFile(path)
		return strings.TrimSpace(string(text)), err
	}
	credential, err := azidentity.NewClientAssertionCredential(getenv(tenantVariable), getenv(clientVariable), assertion,
		&azidentity.ClientAssertionCredentialOptions{ClientOptions: options, DisableInstanceDiscovery: true})
	return identity{credential}, err
}

// A tokenError means that no token could be obtained.
type tokenError struct {
	text     string
	rejected bool // the service works, and does not accept the identity
}

func (e *tokenError) Error() string { return "get a token: " + e.text }

// An identity shortens and classifies the errors of a credential. The SDK caches its tokens, and renews them before they expire.
type identity struct{ credential azcore.TokenCredential }

// GetToken implements azcore.TokenCredential.
func (i identity) GetToken(ctx context.Context, o policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := i.credential.GetToken(ctx, o)
	if err == nil {
		return token, nil
	}
	failed, ok := errors.AsType[*azidentity.AuthenticationFailedError](err)
	if !ok || failed.RawResponse == nil {
		return token, &tokenError{text: err.Error()}
	}
	var document struct {
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}
	body, _ := runtime.Payload(failed.RawResponse)
	json.Unmarshal(body, &document) // without a document, the response is a gateway's
	status := failed.RawResponse.StatusCode
	return token, &tokenError{
		text:     fmt.Sprintf("HTTP %d: %s", status, cmp.Or(document.Description, document.Error, string(body))),
		rejected: document.Error != "" && (status == http.StatusBadRequest || status == http.StatusUnauthorized),
	}
}
