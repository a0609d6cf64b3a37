package s3

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// issue serves as STS, and as the metadata service of a container and of an instance. Its credentials last an hour.
func issue(w http.ResponseWriter, r *http.Request) bool {
	expiration := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	switch path := r.URL.Path; {
	case strings.HasPrefix(path, "/logs/"):
		return false
	case path == "/":
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>`+
			`<AccessKeyId>web</AccessKeyId><SecretAccessKey>s</SecretAccessKey><Expiration>%s</Expiration></Credentials>`+
			`</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, expiration)
	case path == "/container", strings.HasSuffix(path, "/instance"):
		fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "s", "Token": "t", "Expiration": %q}`, filepath.Base(path), expiration)
	default: // the token, and the name of the role
		io.WriteString(w, "instance")
	}
	return true
}

// signer deletes an object, and returns the access key of the request or else the error.
func (s *server) signer(store *Store) string {
	if err := store.Delete(s.Context(), "a"); err != nil {
		return err.Error()
	}
	requests := s.seen("DELETE")
	_, credential, _ := strings.Cut(requests[len(requests)-1].Header.Get("Authorization"), "Credential=")
	id, _, _ := strings.Cut(credential, "/")
	return id
}

func TestCredentialSources(t *testing.T) {
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	environment := []string{"AWS_ACCESS_KEY_ID=environment", "AWS_SECRET_ACCESS_KEY=s"}
	web := []string{"AWS_WEB_IDENTITY_TOKEN_FILE=" + file("token"), "AWS_ENDPOINT_URL_STS=" + testEndpoint}
	profile := []string{"AWS_SHARED_CREDENTIALS_FILE=" + file("[default]\naws_access_key_id=profile\naws_secret_access_key=s\n")}
	container := []string{"AWS_CONTAINER_CREDENTIALS_FULL_URI=" + testEndpoint + "/container"}
	for _, c := range []struct {
		source   config.CredentialSource
		env      []string
		want     string
		requests int
	}{
		{config.CredentialsDefault, append(environment, web...), "environment", 1},
		{config.CredentialsDefault, append(web, profile...), "web", 2},
		{config.CredentialsDefault, profile, "profile", 1},
		{config.CredentialsDefault, container, "no credentials: set", 0},
		{config.CredentialsDefault, nil, "no credentials: set", 0},
		{config.CredentialsDefault, environment[:1], "only one is set", 0},
		{config.CredentialsProfile, []string{"AWS_SHARED_CREDENTIALS_FILE=" + file("[default]\nhunter2\n")}, "read the AWS profile", 0},
		{config.CredentialsChain, container, "container", 2},
		{config.CredentialsChain, nil, "instance", 4},
		{config.CredentialsChain, []string{"AWS_EC2_METADATA_DISABLED=true"}, "has no credentials", 0},
		{config.CredentialsInstance, environment, "instance", 4},
	} {
		t.Run(c.want, func(t *testing.T) {
			run(t, func(s *server) {
				s.inject(issue)
				s.config.AccessKeyID, s.config.Credentials = security.Secret{}, c.source
				if got := s.signer(s.open()); !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
					s.Errorf("got %s", got)
				}
				s.wantRequests("", c.requests)
			}, c.env...)
		})
	}
}

func TestTemporaryCredentialsAreRenewed(t *testing.T) {
	run(t, func(s *server) {
		s.inject(issue)
		s.config.AccessKeyID, s.config.Credentials = security.Secret{}, config.CredentialsContainer
		store := s.open()
		for _, wait := range []time.Duration{0, 40 * time.Minute, 10 * time.Minute} {
			time.Sleep(wait)
			s.must(store.Delete(s.Context(), "a"))
		}
		s.wantRequests("GET", 2)
		s.fail(100, "GET", respond(500, "InternalError"))
		time.Sleep(59 * time.Minute)
		s.must(store.Delete(s.Context(), "a"))
		time.Sleep(2 * time.Minute)
		if e, _ := errors.AsType[*httpstore.Error](store.Delete(s.Context(), "a")); e == nil || e.Setting != httpstore.NoSetting {
			s.Errorf("got %#v, want a failure that blames no setting", e)
		}
	}, "AWS_CONTAINER_CREDENTIALS_FULL_URI="+testEndpoint+"/container")
}

func TestCredentialsFileIsReadAgain(t *testing.T) {
	run(t, func(s *server) {
		s.config.AccessKeyID, s.config.CredentialsFile = security.Secret{}, "file"
		store := s.open()
		for _, step := range []struct {
			id     string
			before func()
		}{
			{"first", func() {}},
			{"second", func() { time.Sleep(rereadInterval) }},
			{"third", func() { s.fail(1, "", respond(400, "ExpiredToken")) }},
		} {
			step.before()
			s.mu.Lock()
			s.files["file"] = "rsm.config.storage.aws.access.key.id=" + step.id + "\nrsm.config.storage.aws.secret.access.key=s\n"
			s.mu.Unlock()
			if got := s.signer(store); got != step.id {
				s.Errorf("got %s, want %s", got, step.id)
			}
		}
	})
}
