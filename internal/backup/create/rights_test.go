package create_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
)

func TestAuthenticatedUserWithoutRights(t *testing.T) {
	broker := gregortest.NewBroker(t, func(o *gregor.Options) {
		o.Listen, o.AddSCRAM = "", []string{"SCRAM-SHA-256=[name=bob,password=pencil]"}
	},
		gregortest.Set("listeners=SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"), gregortest.Set("sasl.enabled.mechanisms=SCRAM-SHA-256"),
		gregortest.Set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"), gregortest.Set("super.users=User:ANONYMOUS"))
	file := filepath.Join(t.TempDir(), "client.properties")
	must(0, os.WriteFile(file, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="bob" password="pencil";`), 0o600))
	client := must(admin.Connect(t.Context(), admin.Brokers{Addresses: []string{broker.Addr()}, ConfigFile: file}))
	defer client.Close()
	cluster := source.New(source.Options{Bootstrap: client.Seeds(), Dial: client.Dial})
	defer cluster.Close()

	result := must(create.Run(t.Context(), create.Options{Cluster: cluster, Repository: must(archive.Open(archive.Options{URL: t.TempDir()}))}))
	var unread []string
	for _, gap := range result.Unread {
		unread = append(unread, gap.What)
	}
	if result.State != archive.Partial || !cmp.Equal(unread, []string{"the ACLs", "the quotas"}) {
		t.Errorf("the backup is %s and lacks %v", result.State, result.Unread)
	}
}
