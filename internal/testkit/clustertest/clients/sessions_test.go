package clients

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	franzscram "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const (
	rollout = time.Minute
	atOnce  = 500 * time.Millisecond // in which every node learns of a change
	jaasKey = "listener.name.s.plain.sasl.jaas.config"
)

var bothMechanisms = []scram.Mechanism{scram.SHA256, scram.SHA512}

// A sessionFixture is a cluster of three nodes with SASL on port 9094, whose user alice has the password "pencil".
type sessionFixture struct {
	*harness.TestCluster
	operator *admin.Client
}

func withSessions(t *testing.T, test func(*sessionFixture)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.Configure([]string{
			"process.roles=broker,controller", "controller.listener.names=C", "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093",
			"listeners=PLAINTEXT://n{id}:9092,C://n{id}:9093,S://n{id}:9094",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT,S:SASL_PLAINTEXT", "gregor.accept.open.controller=true",
			"sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,PLAIN", "delegation.token.secret.key=key",
			jaasKey + "=" + plainUsers(`user_a="1" user_b="2" user_c="3"`),
			"gregor.sasl.password.rollout.ms=" + strconv.FormatInt(rollout.Milliseconds(), 10),
		}, 1, 2, 3)
		c.Start(1, 2, 3)
		f := &sessionFixture{TestCluster: c, operator: c.Operator(1)}
		f.setPassword("alice", "pencil")
		test(f)
	})
}

func plainUsers(options string) string {
	return "org.apache.kafka.common.security.plain.PlainLoginModule required " + options + ";"
}

func (f *sessionFixture) setPassword(user, password string) []admin.Credential {
	f.Helper()
	set, err := f.operator.SetPassword(f.Context(), user, security.Hide(password), bothMechanisms, 0)
	f.Must(err)
	return set
}

func (f *sessionFixture) remove(user string, mechanisms ...scram.Mechanism) {
	f.Helper()
	f.Must(errorOf(f.operator.RemoveUser(f.Context(), user, mechanisms)))
}

// adminAs returns a client that authenticates with SCRAM-SHA-256, which commands change first.
func (f *sessionFixture) adminAs(user, password string) *admin.Client {
	f.Helper()
	credentials := &admin.Credentials{Mechanism: "SCRAM-SHA-256", User: user, Secret: security.Hide(password)}
	client, err := admin.Connect(f.Context(), admin.Brokers{Addresses: []string{"n1:9094"}, Dial: f.Dial, Credentials: credentials})
	f.Must(err)
	f.Cleanup(client.Close)
	return client
}

func (f *sessionFixture) newToken(requester, password string, o admin.TokenOptions) (id string, _ sasl.Mechanism) {
	f.Helper()
	token, err := f.adminAs(requester, password).CreateToken(f.Context(), o)
	f.Must(err)
	return token.ID, franzscram.Auth{User: token.ID, Pass: token.HMAC, IsToken: true}.AsSha256Mechanism()
}

func withPassword(user, password string) sasl.Mechanism {
	return franzscram.Auth{User: user, Pass: password}.AsSha512Mechanism()
}

// A rawSession is one connection, which never reconnects.
type rawSession struct {
	net.Conn
	exchange sasl.Session
	next     []byte // the SASL message that is to be sent
}

func (s *rawSession) send(req kmsg.Request) error {
	_, err := s.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
	return err
}

// call sends a request of a version without tagged fields.
func (s *rawSession) call(req kmsg.Request) (kmsg.Response, error) {
	if err := s.send(req); err != nil {
		return nil, err
	}
	var size int32
	if err := binary.Read(s, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(s, frame); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(frame[4:])
}

func (s *rawSession) step() (done bool, _ error) {
	resp, err := s.call(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: s.next})
	if err != nil {
		return false, err
	}
	r := resp.(*kmsg.SASLAuthenticateResponse)
	if r.ErrorCode != 0 {
		return false, kerr.ErrorForCode(r.ErrorCode)
	}
	done, s.next, err = s.exchange.Challenge(r.SASLAuthBytes)
	return done, err
}

func (s *rawSession) finish() error {
	for {
		if done, err := s.step(); done || err != nil {
			return err
		}
	}
}

// begin connects to a node, and stops before the first SASL message.
func (f *sessionFixture) begin(node int, m sasl.Mechanism) *rawSession {
	f.Helper()
	conn, err := f.Dial(f.Context(), "tcp", "n"+strconv.Itoa(node)+":9094")
	f.Must(err)
	f.Cleanup(func() { conn.Close() })
	s := &rawSession{Conn: conn}
	f.Must(errorOf(s.call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: m.Name()})))
	s.exchange, s.next, err = m.Authenticate(context.Background(), "")
	f.Must(err)
	return s
}

// login returns an idle session on each node.
func (f *sessionFixture) login(m sasl.Mechanism) (all []*rawSession) {
	f.Helper()
	for node := 1; node <= 3; node++ {
		s := f.begin(node, m)
		f.Must(s.finish())
		all = append(all, s)
	}
	return all
}

func (f *sessionFixture) wantOpen(what string, all []*rawSession) {
	f.Helper()
	time.Sleep(atOnce)
	for i, s := range all {
		if _, err := s.call(&kmsg.MetadataRequest{Version: 1}); err != nil {
			f.Errorf("%s: session %d has ended: %v", what, i, err)
		}
	}
}

// wantClosed sends nothing, so the brokers must close the connections by themselves.
func (f *sessionFixture) wantClosed(what string, all []*rawSession) {
	f.Helper()
	deadline := time.Now().Add(atOnce)
	for i, s := range all {
		f.Must(s.SetReadDeadline(deadline))
		if n, err := s.Read(make([]byte, 1)); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			f.Errorf("%s: session %d: got %d bytes and %v, want a closed connection", what, i, n, err)
		}
	}
}

func (f *sessionFixture) wantRejected(what string, s *rawSession) {
	f.Helper()
	if err := s.finish(); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		f.Errorf("%s: got %v, want SASL_AUTHENTICATION_FAILED", what, err)
	}
}

func TestRemovedUserLosesSessionsAndTokens(t *testing.T) {
	withSessions(t, func(f *sessionFixture) {
		f.setPassword("bob", "crayon")
		f.CreateTopic("t", 2)
		_, own := f.newToken("alice", "pencil", admin.TokenOptions{})
		_, requested := f.newToken("alice", "pencil", admin.TokenOptions{Owner: "bob"})
		_, granted := f.newToken("bob", "crayon", admin.TokenOptions{Owner: "alice"})
		_, foreign := f.newToken("bob", "crayon", admin.TokenOptions{})
		tokens := []sasl.Mechanism{own, requested, granted}
		var byToken []*rawSession
		for _, token := range tokens {
			byToken = append(byToken, f.login(token)...)
		}
		others := append(f.login(withPassword("bob", "crayon")), f.login(foreign)...)
		by256 := f.login(franzscram.Auth{User: "alice", Pass: "pencil"}.AsSha256Mechanism())
		by512 := f.login(withPassword("alice", "pencil"))

		f.remove("alice", scram.SHA256)
		f.wantClosed("the removed mechanism", by256)
		f.wantOpen("the other mechanism", by512)
		f.wantOpen("tokens of a user who still exists", byToken)

		f.Must(by512[1].send(&kmsg.FetchRequest{
			Version: 4, ReplicaID: -1, MaxWaitMillis: 60_000, MinBytes: 1, MaxBytes: 1 << 20,
			Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 1 << 20}}}},
		}))
		halfway := f.begin(3, withPassword("alice", "pencil"))
		f.Must(errorOf(halfway.step()))
		f.remove("alice", scram.SHA512)
		f.wantClosed("idle sessions and a waiting fetch", by512)
		f.wantClosed("tokens", byToken)

		f.setPassword("alice", "pencil")
		f.wantRejected("a login that has begun before the removal", halfway)
		for _, token := range tokens {
			f.wantRejected("a token of the removed user", f.begin(2, token))
		}
		f.wantOpen("another user", others)
		f.wantOpen("the user who was added again", f.login(withPassword("alice", "pencil")))
	})
}

func TestChangedPasswordHasRolloutTime(t *testing.T) {
	withSessions(t, func(f *sessionFixture) {
		_, token := f.newToken("alice", "pencil", admin.TokenOptions{})
		byToken := f.login(token)
		first := f.login(withPassword("alice", "pencil"))
		f.Want("the same password", f.setPassword("alice", "pencil")[1].Effect(), "the password is unchanged, so its connections stay open")
		time.Sleep(2 * rollout)
		f.wantOpen("the same password", first)

		halfway := f.begin(3, withPassword("alice", "pencil"))
		f.Must(errorOf(halfway.step()))
		changed := time.Now()
		f.Want("a new password", f.setPassword("alice", "crayon")[1].Effect(), "the old connections are closed in 1 minute")
		f.Must(halfway.finish())
		first = append(first, halfway)
		f.wantRejected("the old password", f.begin(2, withPassword("alice", "pencil")))
		second := f.login(withPassword("alice", "crayon"))

		time.Sleep(rollout / 2)
		f.setPassword("alice", "chalk")
		third := f.login(withPassword("alice", "chalk"))
		time.Sleep(time.Until(changed.Add(rollout - time.Second)))
		f.wantOpen("before the end of the rollout", first)
		time.Sleep(time.Second)
		f.wantClosed("after the rollout", first)
		f.wantOpen("a later password has its own rollout time", second)
		f.wantOpen("tokens", byToken)

		set, err := f.operator.SetPasswordAndEndSessions(f.Context(), "alice", security.Hide("chalk"), bothMechanisms, 0)
		f.Must(err)
		f.Want("ended", set[0].SessionsEnded && set[1].SessionsEnded, true)
		f.wantClosed("during a rollout", second)
		f.wantClosed("the current password", third)
		f.wantClosed("tokens", byToken)
		f.wantRejected("a token", f.begin(1, token))
		f.wantOpen("a new session", f.login(withPassword("alice", "chalk")))
	})
}

// The user's own commands get their responses, and change both mechanisms.
func TestUserEndsItsOwnSessions(t *testing.T) {
	withSessions(t, func(f *sessionFixture) {
		old := f.login(withPassword("alice", "pencil"))
		f.Must(errorOf(f.adminAs("alice", "pencil").SetPasswordAndEndSessions(f.Context(), "alice", security.Hide("crayon"), bothMechanisms, 0)))
		f.wantClosed("the old password", old)
		current := f.login(withPassword("alice", "crayon"))
		removed, err := f.adminAs("alice", "crayon").RemoveUser(f.Context(), "alice", bothMechanisms)
		f.Must(err)
		f.Want("removed credentials", len(removed), 2)
		f.wantClosed("the removed user", current)
	})
}

func TestIsolatedNodeEndsSessionsWhenItReturns(t *testing.T) {
	withSessions(t, func(f *sessionFixture) {
		old := f.login(withPassword("alice", "pencil"))
		f.Partition(3)
		time.Sleep(30 * time.Second)
		f.operator = f.Operator(1) // the earlier one may still send its requests to node 3
		f.remove("alice", bothMechanisms...)
		f.setPassword("alice", "pencil")
		f.Network.Heal()
		time.Sleep(rollout / 3)
		f.wantClosed("removed and added again", old)
	})
}

func TestTokenEndsItsSessions(t *testing.T) {
	withSessions(t, func(f *sessionFixture) {
		owner := f.adminAs("alice", "pencil")
		revokedID, revoked := f.newToken("alice", "pencil", admin.TokenOptions{})
		expiringID, expiring := f.newToken("alice", "pencil", admin.TokenOptions{})
		byRevoked, byExpiring := f.login(revoked), f.login(expiring)
		f.Must(errorOf(owner.ExpireToken(f.Context(), revokedID, -1)))
		f.wantClosed("revoked", byRevoked)

		f.Must(errorOf(owner.ExpireToken(f.Context(), expiringID, 10*time.Second)))
		renewed, err := owner.RenewToken(f.Context(), expiringID, time.Minute)
		f.Must(err)
		time.Sleep(time.Until(renewed.Expires) - time.Second)
		f.wantOpen("renewed", byExpiring)
		time.Sleep(time.Until(renewed.Expires))
		f.wantClosed("expired", byExpiring)
	})
}

func TestPlainUsersOfDynamicConfig(t *testing.T) {
	withSessions(t, func(f *sessionFixture) {
		removed := f.login(plain.Auth{User: "a", Pass: "1"}.AsMechanism())
		changed := f.login(plain.Auth{User: "b", Pass: "2"}.AsMechanism())
		same := f.login(plain.Auth{User: "c", Pass: "3"}.AsMechanism())
		for node := 1; node <= 3; node++ {
			users := plainUsers(`user_b="new" user_c="3"`)
			f.WantCode(jaasKey, f.AlterConfig(node, 9092, kmsg.ConfigResourceTypeBroker, strconv.Itoa(node), jaasKey, users), nil)
		}
		f.wantClosed("removed", removed)
		f.wantOpen("changed", changed)
		time.Sleep(rollout)
		f.wantClosed("changed", changed)
		f.wantOpen("unchanged", same)
	})
}
