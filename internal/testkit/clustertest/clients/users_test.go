package clients

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	franzscram "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestOldPasswordEndsForBothMechanisms(t *testing.T) {
	withSessions(t, func(f *sessionFixture) {
		only512 := []scram.Mechanism{scram.SHA512}
		with256 := func(password string) franzscram.Auth { return franzscram.Auth{User: "alice", Pass: password} }
		f.Must(errorOf(f.operator.SetPassword(f.Context(), "alice", security.Hide("crayon"), only512, 0)))
		f.wantRejected("the first password", f.begin(1, with256("pencil").AsSha256Mechanism()))
		old := f.login(with256("crayon").AsSha256Mechanism())
		f.Must(errorOf(f.operator.SetPasswordAndEndSessions(f.Context(), "alice", security.Hide("chalk"), only512, 0)))
		f.wantClosed("the other mechanism", old)
		f.wantRejected("the second password", f.begin(1, with256("crayon").AsSha256Mechanism()))

		for _, password := range []string{"pencil", "crayon"} {
			set, err := f.operator.SetPassword(f.Context(), "bob", security.Hide(password), only512, 0)
			f.Must(err)
			f.Want("credentials of a user with one mechanism", len(set), 1)
		}
	})
}

func TestNameWithoutCredentialLosesTokens(t *testing.T) {
	withSessions(t, func(f *sessionFixture) {
		_, orphan := f.newToken("alice", "pencil", admin.TokenOptions{Owner: "eve"})
		_, foreign := f.newToken("alice", "pencil", admin.TokenOptions{})
		byOrphan, byForeign := f.login(orphan), f.login(foreign)
		preview, err := f.adminAs("alice", "pencil").PreviewRemoveUser(f.Context(), "eve", bothMechanisms)
		f.Must(err)
		f.Want("previewed tokens", len(preview), 1)
		f.remove("eve", bothMechanisms...)
		f.wantClosed("the name's token", byOrphan)
		f.wantRejected("the name's token", f.begin(2, orphan))
		f.wantOpen("another token", byForeign)
		f.Want("nothing is left", admin.Absent(errorOf(f.operator.RemoveUser(f.Context(), "eve", bothMechanisms))), true)
	})
}

func TestUserOfTheNodesIsProtected(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const key = "listener.name.s.scram-sha-512.sasl.jaas.config"
		login := func(user string) string {
			return `org.apache.kafka.common.security.scram.ScramLoginModule required username="` + user + `" password="pencil";`
		}
		c := harness.New(t)
		c.Configure([]string{
			"process.roles=broker,controller", "controller.listener.names=C", "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093",
			"listeners=PLAINTEXT://n{id}:9092,C://n{id}:9093,S://n{id}:9094", "inter.broker.listener.name=S",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT,S:SASL_PLAINTEXT", "gregor.accept.open.controller=true",
			"sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512", key + "=" + login("old"),
		}, 1, 2, 3)
		c.Start(1, 2, 3)
		f := &sessionFixture{TestCluster: c, operator: c.Operator(1)}
		want := func(what string, err, want error) {
			t.Helper()
			if !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", what, err, want)
			}
		}
		set := func(password string, mechanisms ...scram.Mechanism) error {
			return f.operator.CheckSetPassword(t.Context(), "old", security.Hide(password), mechanisms, false)
		}
		remove := func(mechanisms ...scram.Mechanism) error {
			return f.operator.CheckRemoveUser(t.Context(), "old", mechanisms)
		}
		f.setPassword("old", "wrong")
		want("repairing the password", set("pencil", bothMechanisms...), nil)
		f.setPassword("old", "pencil")
		want("the same password", set("pencil", bothMechanisms...), nil)
		want("another password", set("crayon", bothMechanisms...), admin.ErrNodeUser)
		want("another password by the other mechanism", set("crayon", scram.SHA256), admin.ErrNodeUser)
		want("removing an unused mechanism", remove(scram.SHA256), nil)

		f.setPassword("new", "pencil")
		for node := 1; node <= 3; node++ {
			want("removing the user before node "+strconv.Itoa(node)+" has moved", remove(bothMechanisms...), admin.ErrNodeUser)
			f.WantCode(key, f.AlterConfig(node, 9092, kmsg.ConfigResourceTypeBroker, strconv.Itoa(node), key, login("new")), nil)
			time.Sleep(atOnce)
		}
		want("removing the user afterwards", remove(bothMechanisms...), nil)
	})
}
