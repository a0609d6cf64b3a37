package azure

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
)

const (
	secureURL = "azure://acme/logs?endpoint=https://127.0.0.1:10000/acme"
	authority = "https://127.0.0.1:10000"
)

// application returns the variables of an application whose authority is the server, and some others.
func application(others ...string) []string {
	return append(others, "AZURE_AUTHORITY_HOST="+authority, tenantVariable+"=tenant", clientVariable+"=app")
}

// authorization returns the header with which a store authenticates.
func (s *server) authorization(store *Store) string {
	s.Helper()
	s.must(store.Delete(s.Context(), "a"))
	requests := s.seen("DELETE")
	return requests[len(requests)-1].Header.Get("Authorization")
}

// issueTokens lets the server act as Microsoft Entra ID. A token names the client and its proof, and lasts for an hour.
// The proofs "wrong" and "down" get errors.
func (s *server) issueTokens() {
	s.inject(func(w http.ResponseWriter, r *http.Request) bool {
		if strings.HasPrefix(r.URL.Path, "/acme") {
			return false
		}
		w.Header().Set("Content-Type", "application/json")
		switch proof := r.FormValue("client_secret") + r.FormValue("client_assertion") + r.Header.Get("X-Identity-Header"); {
		case strings.HasSuffix(r.URL.Path, "openid-configuration"):
			fmt.Fprintf(w, `{"token_endpoint": "%[1]s/token", "authorization_endpoint": "%[1]s/authorize", "issuer": "%[1]s/v2.0"}`, authority+"/tenant")
		case proof == "wrong":
			http.Error(w, `{"error": "invalid_client", "error_description": "AADSTS7000215"}`, http.StatusUnauthorized)
		case proof == "down":
			http.Error(w, `{"error": "temporarily_unavailable"}`, http.StatusServiceUnavailable)
		default:
			fmt.Fprintf(w, `{"access_token": "%s-%s", "expires_in": 3600, "token_type": "Bearer"}`, r.FormValue("client_id"), proof)
		}
		return true
	})
}

func TestSourcesOfCredentials(t *testing.T) {
	f := func(url, want string, env ...string) {
		run(t, func(s *server) {
			s.issueTokens()
			if got := s.authorization(s.open(url)); !strings.HasPrefix(got, want) {
				s.Errorf("%q: got %q, want %q", env, got, want)
			}
		}, env...)
	}
	f(testURL, "SharedKey acme:", application(keyVariable+"=c2VjcmV0", secretVariable+"=unused")...)
	f("azure://acme/logs", "SharedKey acme:", connectionVariable+"=AccountName=acme;AccountKey=c2VjcmV0;BlobEndpoint=http://127.0.0.1:10000/acme")
	f(secureURL, "Bearer app-password", application(secretVariable+"=password")...)
	managed := application("IDENTITY_ENDPOINT=http://127.0.0.1:10000/identity", "IDENTITY_HEADER=machine") // as on App Service
	f(secureURL+"&credentials=managed-identity", "Bearer app-machine", append(managed, keyVariable+"=c2VjcmV0")...)
	f(secureURL, "Bearer app-machine", append(managed, selectorVariable+"=ManagedIdentityCredential")...)
}

func TestWorkloadIdentity(t *testing.T) {
	run(t, func(s *server) {
		s.issueTokens()
		replace := func(assertion string) {
			time.Sleep(2 * time.Hour)
			s.mu.Lock()
			defer s.mu.Unlock()
			s.files["token"] = assertion + "\n"
		}
		replace("first")
		store := s.open(secureURL)
		for _, assertion := range []string{"first", "second"} {
			replace(assertion)
			if got := s.authorization(store) + "," + s.authorization(store); got != "Bearer app-"+assertion+",Bearer app-"+assertion {
				s.Errorf("got %q, want the token for %s", got, assertion)
			}
		}
		s.wantRequests("/token", 2)
		replace("down")
		if err := store.Delete(s.Context(), "a"); !errors.Is(err, objectstore.ErrUnavailable) {
			s.Errorf("got %v, want an outage", err)
		}
		replace("wrong")
		err := store.Delete(s.Context(), "a")
		if e, _ := errors.AsType[*httpstore.Error](err); e == nil || e.Key != tokenFileVariable || !strings.Contains(e.Text, "AADSTS7000215") {
			s.Errorf("got %#v, want an error that blames the identity", err)
		}
	}, application(tokenFileVariable+"=token")...)
}

func TestSASTokenIsSentAndNeverShown(t *testing.T) {
	run(t, func(s *server) {
		store := s.with(numbers(2500))
		for _, r := range s.seen("") {
			if r.URL.Query().Get("sig") != "hunter2/+=" || r.Header.Get("Authorization") != "" {
				s.Errorf("got %s with %v", r.URL, r.Header)
			}
		}
		echo := func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, r.URL.String()+r.FormValue("sig"), http.StatusBadGateway)
		}
		for _, fault := range []http.HandlerFunc{reject(403, "AuthenticationFailed"), echo, disconnect} {
			s.fail(1000, "", fault)
			for _, err := range s.everyOperation(store, func() {}) {
				if err == nil || strings.Contains(err.Error(), "hunter2") {
					s.Errorf("got %v", err)
				}
			}
		}
	}, sasVariable+"=?sv=2022-11-02&sig=hunter2%2F%2B%3D")
}

func TestUnusableCredentialsFailWithoutRequest(t *testing.T) {
	f := func(url, want string, env ...string) {
		run(t, func(s *server) {
			if _, err := s.tryOpen(url); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
				s.Errorf("%q: got %v, want %s", env, err, want)
			}
			s.wantRequests("", 0)
		}, env...)
	}
	f(secureURL, "azure://acme/logs: no credentials", application()...)
	f(secureURL, keyVariable+": want an account key", keyVariable+"=hunter2!")
	f(secureURL, sasVariable+": want a shared access signature", sasVariable+"=https://127.0.0.1/logs?sv=1&sig=hunter2")
	f(secureURL, "is for the account other", connectionVariable+"=AccountName=other;AccountKey=hunter22")
	f(secureURL, "needs the variable "+tenantVariable, secretVariable+"=hunter2")
	f(secureURL+"&credentials=workload-identity", "needs the variable "+tokenFileVariable, application()...)
	f(secureURL, tokenFileVariable+": file does not exist", application(tokenFileVariable+"=token")...)
	f(testURL, "only over TLS", application(secretVariable+"=hunter2")...)
}
