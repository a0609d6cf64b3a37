package create_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/source"
)

func TestRightsOfThePrincipal(t *testing.T) {
	broker := gregortest.NewBroker(t, func(o *gregor.Options) {
		o.Listen, o.AddSCRAM = "", []string{"SCRAM-SHA-256=[name=bob,password=pencil]", "SCRAM-SHA-256=[name=root,password=pen]"}
	},
		gregortest.Set("listeners=SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"), gregortest.Set("sasl.enabled.mechanisms=SCRAM-SHA-256"),
		gregortest.Set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"), gregortest.Set("super.users=User:ANONYMOUS;User:root"))
	file := filepath.Join(t.TempDir(), "client.properties")
	must(0, os.WriteFile(file, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="bob" password="pencil";`), 0o600))
	client := must(admin.Connect(t.Context(), admin.Brokers{Addresses: []string{broker.Addr()}, ConfigFile: file}))
	defer client.Close()
	cluster := source.New(client.SourceOptions())
	defer cluster.Close()

	repository := must(archive.Open(archive.Options{URL: t.TempDir()}))
	wantUnread := func(o create.Options, want ...string) *create.Result {
		t.Helper()
		o.Cluster, o.Repository = cluster, repository
		result := must(create.Run(t.Context(), o))
		var unread []string
		for _, gap := range result.Unread {
			unread = append(unread, gap.What)
		}
		if !cmp.Equal(unread, want) {
			t.Errorf("the backup lacks %v, want %q", result.Unread, want)
		}
		return result
	}
	wantUnread(create.Options{}, "the ACLs", "the quotas") // no topic exists

	producer := must(kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.SASL(scram.Auth{User: "root", Pass: "pen"}.AsSha256Mechanism())))
	defer producer.Close()
	super := kadm.NewClient(producer)
	must(super.CreateTopic(t.Context(), 1, 1, nil, "orders"))
	must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).First())
	must(0, super.CommitAllOffsets(t.Context(), "billing", kadm.Offsets{"orders": {0: {Topic: "orders", At: 1}}}))
	blind := create.Options{Cluster: cluster, Repository: must(archive.Open(archive.Options{URL: t.TempDir()}))}
	if got := fmt.Sprint(must(create.Run(t.Context(), blind))); !strings.Contains(got, "any hidden topics") || !strings.Contains(got, "any hidden groups") {
		t.Errorf("a backup without permissions does not report the hidden topic and group: %s", got)
	}
	rights := func() *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:bob").AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll)
	}
	must(super.CreateACLs(t.Context(), rights().Clusters().Topics("*").Groups("*")))
	whole := wantUnread(create.Options{})

	must(super.DeleteACLs(t.Context(), rights().Topics("*")))
	for range 3 {
		if hidden := wantUnread(create.Options{}, "the records of orders-0 from offset 1", "any hidden topics"); hidden.Bytes != whole.Bytes || hidden.Groups != 1 {
			t.Errorf("a backup of a hidden topic has %d bytes and %d groups, want %d and 1", hidden.Bytes, hidden.Groups, whole.Bytes)
		}
	}
	must(super.CreateACLs(t.Context(), rights().Topics("*")))
	must(super.DeleteACLs(t.Context(), rights().Groups("*")))
	for range 3 {
		wantUnread(create.Options{}, "the offsets of group billing")
	}
	must(super.DeleteGroup(t.Context(), "billing"))
	must(super.DeleteACLs(t.Context(), rights().Topics("*")))
	wantUnread(create.Options{Exclude: []string{"orders"}}, "any hidden topics")

	must(super.CreateTopic(t.Context(), 1, 1, nil, "visible"))
	must(super.CreateACLs(t.Context(), rights().Topics("visible")))
	wantUnread(create.Options{}, "any hidden topics")
	wantUnread(create.Options{Topics: []string{"*"}}, "any hidden topics")
	wantUnread(create.Options{Topics: []string{"vis*"}}, "any hidden topics")
	wantUnread(create.Options{Topics: []string{"visible"}})

	// The ACLs show that only topics outside the selection can be hidden.
	must(super.CreateACLs(t.Context(), rights().Topics("vis").ResourcePatternType(kadm.ACLPatternPrefixed)))
	wantUnread(create.Options{Topics: []string{"vis*"}})
	must(super.CreateACLs(t.Context(), rights().Topics("*")))
	denial := kadm.NewACLs().Deny("User:bob").DenyHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll)
	must(super.CreateACLs(t.Context(), denial.Topics("orders")))
	wantUnread(create.Options{Exclude: []string{"orders"}})
	wantUnread(create.Options{Exclude: []string{"other"}}, "any hidden topics")
}
