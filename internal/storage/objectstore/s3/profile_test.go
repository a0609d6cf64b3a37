package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// issueRoles is issue with AssumeRole. The access key of a role is CALLER>ROLE, followed by the external ID and the duration.
func issueRoles(w http.ResponseWriter, r *http.Request) bool {
	if r.FormValue("Action") != "AssumeRole" {
		return issue(w, r)
	}
	if r.FormValue("RoleArn") == "denied" || r.FormValue("RoleSessionName") == "" {
		respond(403, "AccessDenied")(w, r)
		return true
	}
	caller := regexp.MustCompile("Credential=([^/]*)").FindStringSubmatch(r.Header.Get("Authorization"))[1]
	fmt.Fprintf(w, `<AssumeRoleResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleResult><Credentials><AccessKeyId>%s>%s</AccessKeyId>`+
		`<SecretAccessKey>s</SecretAccessKey><Expiration>%s</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`,
		caller, r.FormValue("RoleArn")+r.FormValue("ExternalId")+r.FormValue("DurationSeconds"), time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	return true
}

// withProfile runs test with a configuration file whose default profile starts with settings. The profile "base" has keys.
func withProfile(t *testing.T, settings string, test func(*server), env ...string) {
	env = append(env, "AWS_CONFIG_FILE="+writeFile(t, "config", "[default]\n"+settings+"\n"),
		"AWS_SHARED_CREDENTIALS_FILE="+writeFile(t, "credentials", "[base]\naws_access_key_id=base\naws_secret_access_key=s\n"))
	run(t, func(s *server) {
		s.inject(issueRoles)
		s.config.AccessKeyID = security.Secret{}
		test(s)
	}, env...)
}

func TestProfileRoles(t *testing.T) {
	source := config.CredentialsDefault
	f := func(settings, want string, env ...string) {
		withProfile(t, settings, func(s *server) {
			s.config.Credentials, s.files["token"] = source, "t"
			if got := s.signer(s.open()); !strings.Contains(got, want) {
				s.Errorf("%q: got %s, want %s", settings, got, want)
			}
		}, append(env, "AWS_ENDPOINT_URL_STS="+testEndpoint)...)
	}
	f("role_arn = arn:a # comment\r\nsource_profile = base\r\nexternal_id=+x\nduration_seconds=7200", "base>arn:a+x7200")
	f("role_arn=a\nsource_profile=default\naws_access_key_id=own\naws_secret_access_key=s", "own>a")
	f("role_arn=b\nsource_profile=next\n[profile next]\nrole_arn=a\nsource_profile=base", "base>a3600>b")
	f("[profile named]\nrole_arn=a\nsource_profile=base", "base>a", "AWS_PROFILE=named")
	f("ROLE_ARN=a\rSource_Profile=base", "base>a")
	f("role_arn=a # caf\xe9\nsource_profile=base", "base>a")
	f("role_arn=a\nweb_identity_token_file=token", "web")
	f("role_arn=a\nsource_profile=next\n[profile next]\nrole_arn=b\nsource_profile=default", "cycle")
	f("role_arn=a\nsource_profile=typo", "typo")
	f("role_arn=a", "needs source_profile")
	f("role_arn=a\nsource_profile=base\nmfa_serial=1", "mfa_serial")
	f("role_arn=a\nsource_profile=base\nduration_seconds=1h", "duration_seconds")
	f("role_arn=a\ncredential_source=Ec2InstanceMetadata", "credentials=chain")
	source = config.CredentialsChain
	f("role_arn=a\ncredential_source=Ec2InstanceMetadata", "instance>a")
	f("role_arn=denied\nsource_profile=base", "assume the role denied") // and not the role of the instance
	source = config.CredentialsProfile
	f("role_arn=a\ncredential_source=Environment", "env>a", "AWS_ACCESS_KEY_ID=env", "AWS_SECRET_ACCESS_KEY=s")
}

func TestRoleIsRenewedInItsRegion(t *testing.T) {
	withProfile(t, "role_arn=a\nsource_profile=base", func(s *server) {
		s.config.Region = "eusc-de-east-1"
		store := s.openAsAWS()
		for range 3 {
			s.must(store.Delete(s.Context(), "a"))
			time.Sleep(30 * time.Minute)
		}
		s.wantRequests("POST", 2)
		if got := s.seen("POST")[0].Host; got != "sts.eusc-de-east-1.amazonaws.eu" {
			s.Errorf("got the host %s", got)
		}
		s.fail(1000, "POST", page(404, "404 page not found"))
		time.Sleep(time.Hour)
		if e, _ := errors.AsType[*httpstore.Error](store.Delete(s.Context(), "a")); e == nil || e.Setting != httpstore.NoSetting {
			s.Errorf("got %#v, want a failure that blames no setting", e)
		}
	})
}

func script(t *testing.T, name, text string) string {
	if runtime.GOOS == "windows" {
		t.Skip("the credential process is a shell script")
	}
	return writeFile(t, name, "#!/bin/sh\n"+text+"\n")
}

func TestCredentialProcess(t *testing.T) {
	const output = `printf '{"Version": 1, "AccessKeyId": "id(%s)", "SecretAccessKey": "s"}' "$1"`
	f := func(settings, want string) {
		withProfile(t, settings, func(s *server) {
			if got := s.signer(s.open()); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
				s.Errorf("%q: got %s, want %s", settings, got, want)
			}
		}, "AWS_ENDPOINT_URL_STS="+testEndpoint)
	}
	plain := script(t, "plain", output)
	f("credential_process="+plain, "id()")
	f(`credential_process="`+plain+` a"`, "id(a)")
	f(`credential_process="`+script(t, "with space", output)+`" 'a b'`, "id(a b)")
	f("role_arn=a\nsource_profile=p\n[profile p]\ncredential_process="+plain, "id()>a")
	f("credential_process="+plain+"-typo hunter2", "no such file")
	f("credential_process="+plain+" 'hunter2", "quote")
	f("credential_process="+script(t, "fails", "echo hunter2 >&2; exit 3"), "exit status 3")
	f("credential_process="+script(t, "garbage", "echo hunter2"), "want JSON")
}

func TestCredentialProcessIsKilled(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err := runCredentialProcess(ctx, script(t, "hangs", "exec sleep 60"))
	if e, _ := errors.AsType[*credentialsError](err); e == nil || !e.transient || !strings.Contains(e.text, "timeout") {
		t.Errorf("got %v, want a transient timeout", err)
	}
}

// The requests that have waited for a hanging source share its failure, instead of each waiting for another timeout.
func TestHangingSourceIsNotCalledAgainAtOnce(t *testing.T) {
	withProfile(t, "role_arn=a\nsource_profile=base", func(s *server) {
		s.fail(1000, "POST", func(_ http.ResponseWriter, r *http.Request) { r.ParseForm(); <-r.Context().Done() })
		store := s.open()
		for range 3 {
			if err := store.Delete(httpstore.WithoutRetries(s.Context()), "a"); err == nil {
				s.Error("a deletion without credentials has succeeded")
			}
		}
		s.wantRequests("", 1)
		s.inject(issueRoles)
		s.must(store.Delete(s.Context(), "a"))
	}, "AWS_ENDPOINT_URL_STS="+testEndpoint)
}
