package kafkatools_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/acls"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/topics"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/transactions"
	"github.com/gregor-kafka/gregor/internal/config"
)

// leaveOpen creates topic a on broker 1, and leaves a transaction of the ID t open in it.
func leaveOpen(f *fixture) {
	f.Helper()
	f.Succeeds(topics.Main, "@ --create --topic a --replica-assignment 1")
	producer, err := kgo.NewClient(kgo.SeedBrokers(f.Cluster.Addrs()...), kgo.Dialer(f.Cluster.Dial), kgo.TransactionalID("t"), kgo.TransactionTimeout(10*time.Minute))
	if err != nil {
		f.Fatal(err)
	}
	if err = producer.BeginTransaction(); err == nil {
		err = producer.ProduceSync(f.Context(), &kgo.Record{Topic: "a"}).FirstErr()
	}
	producer.Close()
	if err != nil {
		f.Fatal(err)
	}
	time.Sleep(time.Second)
}

// wantNoRow requires that find-hanging lists nothing. It must fail for the given reason, unless that is empty.
func wantNoRow(f *fixture, reason string) {
	f.Helper()
	stdout, stderr, code := f.Run(transactions.Main, "@ find-hanging --topic a --max-transaction-timeout 0")
	if strings.Count(stdout, "\n") != 1 || (code == 0) != (reason == "") {
		f.Errorf("want only the table's header, got exit code %d\n%s%s", code, stdout, stderr)
	}
	if reason != "" && (!strings.Contains(stderr, reason) || !strings.Contains(stderr, "from offset 0 of partition a-0")) {
		f.Errorf("want the transaction and %q in\n%s", reason, stderr)
	}
}

func TestFindHangingWithHiddenID(t *testing.T) {
	withCluster(t, 1, "allow.everyone.if.no.acl.found=true authorizer.class.name="+config.StandardAuthorizer, func(f *fixture) {
		leaveOpen(f)
		wantNoRow(f, "")
		f.Succeeds(acls.Main, "@ --add --deny-principal User:ANONYMOUS --operation Describe --transactional-id t")
		wantNoRow(f, "needs the permission Describe on all transactional IDs")
	})
}

func TestFindHangingWithOfflineCoordinator(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.Succeeds(topics.Main, "@ --create --topic __transaction_state --replica-assignment 2 --config min.insync.replicas=1 --config cleanup.policy=compact")
		leaveOpen(f)
		f.Cluster.Node(2).Stop()
		wantNoRow(f, "__transaction_state-0 has no leader")
		f.Cluster.Node(2).Start()
		time.Sleep(10 * time.Second)
		wantNoRow(f, "")
	})
}
