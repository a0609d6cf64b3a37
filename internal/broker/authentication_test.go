package broker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/apitest"
	"github.com/gregor-kafka/gregor/internal/net/wire"
)

func handshake(mechanism string) kmsg.Request {
	return &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}
}

func password(user, password string) kmsg.Request {
	return &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00" + user + "\x00" + password)}
}

// exchange runs the steps in order: it sends each kmsg.Request and sleeps for each time.Duration. It returns a transcript of
// the error codes, session lifetimes and authentication error messages, which ends in "closed" if the broker disconnects.
func (c *wireClient) exchange(steps ...any) string {
	var transcript []string
	for _, step := range steps {
		req, ok := step.(kmsg.Request)
		if !ok {
			time.Sleep(step.(time.Duration))
			continue
		}
		c.c.Write(c.frame(req.GetVersion(), req))
		resp, err := c.read(c.correlation, req)
		if err != nil {
			return strings.Join(append(transcript, "closed"), " ")
		}
		transcript = append(transcript, fmt.Sprint(reflect.ValueOf(resp).Elem().FieldByName("ErrorCode")))
		if a, ok := resp.(*kmsg.SASLAuthenticateResponse); ok && a.ErrorCode == 58 {
			transcript = append(transcript, *a.ErrorMessage)
		} else if ok && a.SessionLifetimeMillis > 0 {
			transcript = append(transcript, fmt.Sprint(a.SessionLifetimeMillis, "ms"))
		}
	}
	return strings.Join(transcript, " ")
}

// wantTranscript runs the steps on a connection and compares the transcript.
func (f *securedCluster) wantTranscript(c *wireClient, want string, steps ...any) {
	f.Helper()
	if got := c.exchange(steps...); got != want {
		f.Errorf("got %s, want %s", got, want)
	}
}

var (
	versions, invalidVersions = &kmsg.ApiVersionsRequest{}, &kmsg.ApiVersionsRequest{Version: 3}
	listGroups                = &kmsg.ListGroupsRequest{}
	byPlain, asBob            = handshake("PLAIN"), password("bob", "pw-of-bob")
)

func TestLoginStates(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SASL_PLAINTEXT")
		f.wantTranscript(f.dial(nil), "0 0 0 0 0 34 34 0", versions, byPlain, asBob, versions, time.Minute, listGroups, byPlain, asBob, listGroups)
		f.wantTranscript(f.dial(nil), "42 0 closed", invalidVersions, versions, versions)
		f.wantTranscript(f.dial(nil), "42 42 42 42 closed", invalidVersions, invalidVersions, invalidVersions, invalidVersions, invalidVersions)
		f.wantTranscript(f.dial(nil), "closed", asBob)
		f.wantTranscript(f.dial(nil), "33 closed", handshake("plain"), byPlain)
		f.wantTranscript(f.dial(nil), "0 34 closed", byPlain, listGroups, asBob)
		f.wantTranscript(f.dial(nil), "0 closed", byPlain, 31*time.Second, asBob)
		f.wantTranscript(f.dial(nil), "0 closed", byPlain, password("bob", strings.Repeat("x", 512<<10)))
		f.wantTranscript(f.dial(nil), "0 58 Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256", handshake("SCRAM-SHA-256"), asBob)
		began := time.Now()
		f.wantTranscript(f.dial(nil), "0 58 Authentication failed: Invalid username or password closed", byPlain, password("bob", "x"), asBob)
		f.wantText("100ms", time.Since(began))
		f.wantTranscript(f.dial(f.clientTLS("")), "closed", 2*time.Second, versions)
		f.wantText("TLS handshake on a listener without TLS", f.logged())
	})
}

// No request reaches a handler before authentication has completed.
func TestNothingBeforeLogin(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		b := f.start("SASL_PLAINTEXT")
		for key := range int16(kmsg.MaxKey + 1) {
			if req := kmsg.RequestForKey(key); req != nil && key != 17 && key != 18 {
				req = apitest.Requests(kmsg.Key(key), req.MaxVersion(), apitest.Subject{Name: "t"})[0]
				f.wantTranscript(f.dial(nil), "closed", req)
				f.wantText("closed", f.dial(nil).exchange(byPlain, req, listGroups))
			}
		}
		for _, stats := range b.api.RequestStats() {
			if len(stats.Versions) > 0 {
				t.Errorf("%s was handled", stats.API)
			}
		}
	})
}

// After SaslHandshake v0, SASL tokens have no Kafka header, and an old client sends its next request without waiting.
func TestAuthenticationWithRawTokens(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SASL_SSL")
		for token, want := range map[string]string{"\x00bob\x00pw-of-bob": "[0 0 0 0] <nil>", "\x00bob\x00x": "[] EOF"} {
			c := f.dial(f.clientTLS(""))
			f.wantTranscript(c, "0", &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
			c.write(slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(token))), []byte(token), c.frame(0, listGroups)))
			empty, _ := io.ReadAll(io.LimitReader(c.c, 4))
			_, err := c.read(2, listGroups)
			f.wantText(want, empty, err)
		}
	})
}

func TestSessions(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		b := f.start("SASL_PLAINTEXT", "connections.max.reauth.ms=2000")
		in := func() *wireClient {
			c := f.dial(nil)
			f.wantTranscript(c, "0 0 2000ms", byPlain, asBob)
			return c
		}
		const while = 1500 * time.Millisecond
		f.wantTranscript(in(), "0 closed", while, listGroups, while, listGroups)
		f.wantTranscript(in(), "0 0 2000ms 34 0", while, byPlain, asBob, byPlain, while, listGroups)
		f.wantTranscript(in(), "0 0 2000ms 0", time.Minute, byPlain, asBob, listGroups)
		f.wantTranscript(in(), "0 34 closed", byPlain, listGroups, listGroups)
		f.wantTranscript(in(), "0 58 Cannot change principals during re-authentication from User.bob: User.admin closed", byPlain, password("admin", "pw-of-admin"), listGroups)
		f.wantTranscript(in(), "0 58 SASL mechanism 'SCRAM-SHA-256' requested by client is not supported for re-authentication of mechanism 'PLAIN'", handshake("SCRAM-SHA-256"), asBob)
		synctest.Wait()
		g := &b.channels.Find("L").Security
		f.wantText("6 0 2 3 1", g.Auths.Successful.Load(), g.Auths.Failed.Load(), g.Reauths.Successful.Load(), g.Reauths.Failed.Load(), g.Expired.Load())
	})
}

// A connection that is reauthenticating, or whose session has expired, has the size and time limits of an
// unauthenticated one.
func TestReauthenticationLimits(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		b := f.start("SASL_PLAINTEXT", "connections.max.reauth.ms=60000")
		createTopic(f.T, kadm.NewClient(f.client(nil, as("bob"))), "t")
		in := func() *wireClient {
			c := f.dial(nil)
			f.wantTranscript(c, "0 0 60000ms", byPlain, asBob)
			return c
		}
		announce := func(c *wireClient, want error) {
			f.Helper()
			c.write(binary.BigEndian.AppendUint32(nil, 100<<20))
			c.c.SetReadDeadline(time.Now().Add(time.Second))
			if _, err := c.c.Read(make([]byte, 1)); !errors.Is(err, want) {
				f.Errorf("got %v, want %v", err, want)
			}
		}
		announce(in(), os.ErrDeadlineExceeded)
		renewing, expired := in(), in()
		f.wantTranscript(renewing, "0", byPlain)
		announce(renewing, io.EOF)
		f.wantTranscript(in(), "0 0 60000ms 0", byPlain, 29*time.Second, asBob, 40*time.Second, listGroups)
		f.wantTranscript(in(), "0 closed", byPlain, 32*time.Second, asBob)
		announce(expired, io.EOF)
		synctest.Wait()
		g := &b.channels.Find("L").Security
		f.wantText("[2 1]", []int64{g.Reauths.Failed.Load(), g.Expired.Load()})

		patient, fetch := in(), fetchRequest("t", 0, 1<<20)
		fetch.MaxWaitMillis = 50_000
		patient.write(slices.Concat(patient.frame(12, fetch), patient.frame(1, byPlain)))
		for i, req := range []kmsg.Request{fetch, byPlain} {
			_, err := patient.read(int32(3+i), req)
			f.Must(err)
		}
		f.wantTranscript(patient, "0 60000ms", 5*time.Second, asBob)
	})
}

// Reauthentication responses do not overtake earlier responses that are waiting for the disk.
func TestRenewalBehindDeferredAnswers(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SASL_SSL", "connections.max.reauth.ms=2000")
		createTopic(f.T, kadm.NewClient(f.client(f.clientTLS(""), as("bob"))), "t", "flush.messages", "1")
		produce := apitest.Requests(kmsg.Produce, 9, apitest.Subject{Name: "t"})[0]
		c, requests := f.dial(f.clientTLS("")), []kmsg.Request{byPlain, asBob, produce, produce, byPlain, asBob, produce}
		var all []byte
		for _, req := range requests {
			all = append(all, c.frame(req.GetVersion(), req)...)
		}
		c.write(all)
		for i, req := range requests {
			_, err := c.read(int32(i+1), req)
			f.Must(err)
		}
		f.wantText("3", c.fetch("t", 0).HighWatermark)
	})
}

func TestMetricsOfSecurity(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		b := f.start("SASL_SSL", withAuthorizer, "super.users=User:admin;User:root", "connections.max.reauth.ms=2000", "gregor.http.listener=n1:80", "gregor.http.token=hush")
		admin := kadm.NewClient(f.client(f.clientTLS(""), as("admin")))
		_, err := admin.AlterClientQuotas(f.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("admin")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "controller_mutation_rate", Value: 10}},
		}})
		f.Must(err)
		createTopic(f.T, admin, "t")
		createReaders(f, b, "ann")
		old := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00bob\x00pw-of-bob")}
		f.wantTranscript(f.dial(f.clientTLS("")), "0 0 31 closed", byPlain, old, &kmsg.DescribeLogDirsRequest{Version: 3}, 3*time.Second, listGroups)
		f.wantTranscript(f.dial(f.clientTLS("")), "0 0 2000ms 0 0 2000ms 0 34", byPlain, asBob, byPlain, 1500*time.Millisecond, asBob, byPlain, listGroups)
		f.wantText("58", f.dial(f.clientTLS("")).exchange(byPlain, password("bob", "x")))
		synctest.Wait()
		const of, quota = "kafka_server_socket_server_metrics_", `{quota="controller_mutation_rate",user="admin",client_id="",ip=""} `
		scraped := f.get(b, "/metrics", "hush")
		for _, sample := range []string{
			of + `successful_authentication_total{listener="L"} `, of + `failed_authentication_total{listener="L"} 1`,
			of + `successful_reauthentication_total{listener="L"} 1`, of + `failed_reauthentication_total{listener="L"} 1`,
			of + `successful_authentication_no_reauth_total{listener="L"} 1`, of + `expired_connections_killed_count{listener="L"} 1`,
			of + `reauthentication_latency_count{listener="L"} 1`, of + `reauthentication_latency_sum{listener="L"} 1500`,
			`gregor_certificate_expiry_seconds{listener="L"} `, "kafka_server_authorizer_acls_total_count 1000", "gregor_authorization_denied_total 1",
			"gregor_quota_rate" + quota, "gregor_quota_bound" + quota + "10", "gregor_quota_throttle_seconds_total" + quota + "0", "gregor_quota_tokens" + quota,
		} {
			if !strings.Contains(scraped, "\n"+sample) {
				t.Errorf("no %s among the metrics", sample)
			}
		}
	})
}

func TestFailedLoginsAreLoggedOnceASecond(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SASL_PLAINTEXT", "connection.failed.authentication.delay.ms=0")
		for _, pause := range []time.Duration{0, 0, 0, 1500 * time.Millisecond} {
			f.dial(nil).exchange(pause, byPlain, password("eve\r\n\x1b[2J", "x"))
		}
		log := f.logged()
		f.wantText("2 false", strings.Count(log, "authentication failed"), strings.ContainsAny(log, "\r\x1b"))
		f.wantText("count=3", log)
		f.wantText(`PLAIN, user \"eve`, log)
	})
}

// When there are too many unauthenticated connections, those from the busiest address are evicted first.
func TestLobby(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		b := f.start("SASL_PLAINTEXT")
		early, most := f.dial(nil), append([]byte{0, 8, 0, 0}, make([]byte, 504<<10)...)
		flood := func(from int) {
			for range 70 {
				nc, err := f.Node(from).Host.Dial(f.Context(), "tcp", "n1:9092")
				f.Must(err)
				nc.Write(most)
				synctest.Wait()
			}
		}
		flood(2)
		f.wantText("64", b.server.Load().Connections())
		f.wantTranscript(early, "0 0 0", byPlain, asBob, listGroups)
		flood(3)
		flood(4)
		f.wantText("128", b.server.Load().Connections())
		f.wantTranscript(f.dial(nil), "0 0 0", byPlain, asBob, 31*time.Second, listGroups)
		f.wantText("[2]", []int{b.server.Load().Connections()})
	})
}

// When descriptors run out, unauthenticated connections are closed before idle authenticated ones.
func TestUnauthenticatedConnectionsAreEvictedFirst(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		b := f.start("SASL_PLAINTEXT")
		b.server.Load().Limit(wire.ConnectionLimits{All: math.MaxInt, PerIP: math.MaxInt, Descriptors: 4})
		idle := f.dial(nil)
		f.wantTranscript(idle, "0 0 0", byPlain, asBob, listGroups, 5*time.Second)
		for range 20 {
			f.dial(nil)
		}
		f.wantTranscript(f.dial(nil), "0 0 0", byPlain, asBob, listGroups)
		f.wantTranscript(idle, "0", listGroups)
	})
}

// A rejected OAUTHBEARER token counts as one failure, whether or not the client acknowledges the error challenge.
func TestRejectedTokenIsCountedOnce(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		b := f.start("SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER", "gregor.sasl.oauthbearer.allow.unsecured=true",
			"listener.name.l.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;")
		send := func(message string) kmsg.Request {
			return &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(message)}
		}
		c, guess := f.dial(nil), send("n,,\x01auth=Bearer abc\x01\x01")
		f.wantTranscript(c, "0 0", handshake("OAUTHBEARER"), guess)
		c.c.Close()
		f.wantText("not an unsecured JWT", f.logged())
		f.wantTranscript(f.dial(nil), `0 0 58 {"status":"invalid_token"}`, handshake("OAUTHBEARER"), guess, send("\x01"))
		synctest.Wait()
		f.wantText("[2]", []int64{b.channels.Find("L").Security.Auths.Failed.Load()})
	})
}
