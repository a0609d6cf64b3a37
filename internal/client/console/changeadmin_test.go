package console

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestPurgeTopic(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		const target = "purge-topic?name=orders"
		f.createTopic("orders", 3)
		f.createTopic("compacted", 1, "cleanup.policy=compact")
		wantStarts := func(want ...int64) {
			f.Helper()
			var got []int64
			for _, p := range f.changeTopic("orders").Partitions {
				got = append(got, p.Start)
			}
			f.changeEqual(got, want)
		}
		f.changeRejects(target, "", "nothing to delete", "confirm", "orders")
		f.produceOrders(0, 9)
		f.changeCommit("billing", "orders", 1)
		f.changeRejects(target, "confirm", "not the name", "confirm", "order")
		f.changeRejects(target, "partitions", "no partition 3", "confirm", "orders", "partitions", "0,3")
		f.changeRejects(target, "partitions", "orders:x", "confirm", "orders", "partitions", "x")
		f.changeRejects("purge-topic?name=compacted", "", "cleanup.policy=compact", "confirm", "compacted")
		f.post(target+"&confirm=orders", nil).hasStatus(http.StatusBadRequest)

		// Records that arrive after the preview are kept.
		preview := f.post(target, changeFields("confirm", "orders", "partitions", "0, 2")).
			shows("log start offset of orders-2 0 3", "up to 6 records", "billing", "gregor topics delete-records orders:0,2 --before end")
		f.produceOrders(9, 12)
		f.confirmChange(target, preview.changeDigest()).shows("Purged topic orders")
		wantStarts(3, 0, 3)
		f.changeAudited(1, "action=purge-topic", "log start offset of orders-0: 3", "outcome=applied")

		// A new topic with the same name is not purged.
		digest := f.previewChange(target, changeFields("confirm", "orders", "partitions", "1"))
		f.changeRecreate("orders", 3)
		f.produceOrders(0, 12)
		f.confirmChange(target, digest).hasStatus(http.StatusConflict)
		wantStarts(0, 0, 0)
	})
}

func TestDeleteGroup(t *testing.T) {
	withConsole(t, 1, "group.initial.rebalance.delay.ms=0", func(f *fixture) {
		const target = "delete-group?id=billing"
		f.createTopic("orders", 1)
		f.produce(&kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders"})
		f.changeCommit("billing", "orders", 1)
		f.groupsJoin("running", "client", "orders")
		time.Sleep(5 * time.Second)
		f.changeRejects("delete-group?id=running", "", "stop its consumers first")
		f.changeRejects("delete-group?id=missing", "", "no such group")

		digest := f.post(target, nil).shows("offset of orders-0 1 deleted", "gregor groups delete billing").changeDigest()
		f.changeCommit("billing", "orders", 2)
		digest = f.confirmChange(target, digest).hasStatus(http.StatusConflict).shows("offset of orders-0 2 deleted").changeDigest()
		f.page("groups").shows("billing")
		f.confirmChange(target, digest).shows("Deleted group billing")
		f.changeAudited(2, "action=delete-group", "offset of orders-0: 2", "outcome=applied")
		f.page("groups").shows("running").hides("billing")
	})
}

func TestChangeUsers(t *testing.T) {
	withBrokerConsole(t, 1, "SASL_PLAINTEXT", "gregor.console.changes.enable=true listener.name.l.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512", func(f *brokerFixture) {
		const password = " hush <&> é"
		administrator := f.signIn("admin")
		var sent strings.Builder
		post := func(target string, pairs ...string) response {
			r := f.post(target, changeFields(pairs...))
			sent.WriteString(r.body)
			return r
		}
		valid := []string{"user", "carol", "password", password, "repeat", password}
		post("set-user", "user", "carol", "password", password, "repeat", "hush").hasStatus(http.StatusBadRequest).shows("the passwords differ")
		post("set-user?format=json", append(valid, "iterations", "1")...).hasStatus(http.StatusBadRequest).shows("4096 to 16384")
		post("set-user", "user", "carol").hasStatus(http.StatusBadRequest).shows("enter a password")
		post("set-user?password=x&repeat=x", "user", "carol").hasStatus(http.StatusBadRequest).shows("must be posted")
		post("set-user?format=json", valid...).hasStatus(http.StatusOK)
		digest := post("set-user", valid...).shows("SCRAM-SHA-512 none new password, 4096 iterations", "gregor users add carol").changeDigest()
		post("set-user", "digest", digest, "edit", "true").hasStatus(http.StatusOK)
		post("set-user", "digest", digest).shows("Set the password of user carol")
		time.Sleep(time.Second)
		f.trySignIn("carol", password, "method", "SCRAM-SHA-512").redirectsTo("./")

		f.cookie = administrator
		post("set-user", append(valid, "mechanism", "SCRAM-SHA-256")...).shows("password, 4096 iterations new password", "also replaces the one for SCRAM-SHA-512")
		post("remove-user", "user", "dave").hasStatus(http.StatusBadRequest)
		digest = post("remove-user", "user", "carol", "mechanism", "SCRAM-SHA-512").shows("is the last user of SCRAM-SHA-512").changeDigest()
		post("remove-user", "digest", digest).shows("Removed 1 credential of user carol")
		time.Sleep(time.Second)
		f.page("users").shows("carol SCRAM-SHA-256").hides("SCRAM-SHA-512")
		if log := f.nodes.Captured.String(); strings.Contains(log+sent.String(), "hush") || !strings.Contains(log, "action=set-user") {
			f.Error("a response or the log contains the password, or the log lacks the audit line")
		}
	})
}

func TestAlterBrokerConfigs(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		const one, all, key = "alter-broker?id=1", "alter-broker?id=default", "log.cleaner.backoff.ms"
		want := func(value string, origin admin.ConfigKind) {
			f.Helper()
			described, err := f.admin.DescribeConfigs(f.Context(), admin.ConfigResource{Kind: admin.BrokerConfigs, Name: "1"}, false, key)
			f.must(err)
			f.changeEqual(described.Configs[0].ConfigValue, admin.ConfigValue{Value: &value, Origin: admin.ConfigOrigin(origin)})
		}
		f.get("alter-broker?id=x").hasStatus(http.StatusBadRequest)
		f.changeRejects(one, "", "nothing to change")
		f.changeRejects(one, "configs", "did you mean "+key, "configs", "log.cleaner.backof.ms=1")
		f.changeRejects(one, "configs", key, "configs", key+"=soon")
		f.changeRejects(one, "configs", "log.dirs", "configs", "log.dirs=/other")

		f.applyChange(all, changeFields("configs", key+"=2000")).shows("Altered the configs of all brokers")
		want("2000", admin.ClusterConfigs)
		preview := f.post(one, changeFields("configs", key+" = 3000")).shows("2000 (cluster) 3000", "gregor configs set broker:1 "+key+"=3000")
		f.confirmChange(one, preview.changeDigest()).hasStatus(http.StatusOK)
		want("3000", admin.BrokerConfigs)
		f.page(one).shows("Configs to reset", key+"=3000")
		f.applyChange(one, changeFields("reset", key)).hasStatus(http.StatusOK)
		want("2000", admin.ClusterConfigs)

		preview = f.post(one, changeFields("configs", "listener.name.plaintext.ssl.key.password=hush")).shows(hiddenConfig).hides("hush", "gregor configs")
		f.confirmChange(one, preview.changeDigest()).hides("hush")
		if strings.Contains(f.log.String(), "hush") {
			f.Error("the log contains a sensitive config")
		}
	})
}
