package features

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func clientsOf(s *harness.Site, via *admin.Client, user, topic string) (lines []string) {
	s.Helper()
	list, err := via.ListClients(s.Context(), user, topic)
	s.Must(err)
	list.Sort(admin.ByUser)
	for _, c := range list.Clients {
		line := fmt.Sprintf("%s/%s connected=%t", c.User(), c.ClientID, c.Connections > 0)
		for _, u := range c.Writes {
			line += " >" + u.Topic
		}
		for _, u := range c.Reads {
			line += " <" + u.Topic
		}
		lines = append(lines, line)
	}
	return append(lines, list.Warnings...)
}

func TestClientsOfAllBrokers(t *testing.T) {
	withFeatures(t, 3, "", func(s *harness.Site) {
		s.Create("orders", 3)
		s.Create("idle", 1)
		s.CreateForShares("jobs", 1, 2, 3)
		producer := s.Kafka(kgo.ClientID("shop"))
		for partition := range int32(3) {
			s.Must(producer.ProduceSync(s.Context(), &kgo.Record{Topic: "orders", Partition: partition, Value: []byte("a")}).FirstErr())
		}
		producer.Close()
		consumer := s.Kafka(kgo.ClientID("billing"), kgo.ConsumeTopics("orders", "idle"))
		s.Must(consumer.PollFetches(s.Context()).Err())
		s.Write("jobs", "a")
		s.WorkOn("jobs", "workers", records.Accept)
		time.Sleep(10 * time.Second)

		operator := s.Operator(1)
		s.Want("clients of orders", clientsOf(s, operator, "", "orders"), []string{"ANONYMOUS/billing connected=true <orders", "ANONYMOUS/shop connected=false >orders"})
		s.Want("clients of idle", clientsOf(s, operator, "", "idle"), []string{"ANONYMOUS/billing connected=true <idle"})
		s.WantOne(clientsOf(s, operator, "", "jobs"), "<jobs")
		if all := fmt.Sprint(clientsOf(s, operator, "", "")); strings.Contains(all, "/broker-") {
			s.Errorf("the list has brokers: %s", all)
		}
		plan, err := operator.PreviewDeleteTopics(s.Context(), "orders")
		s.Must(err)
		s.WantOne(strings.Split(render.Changes(plan), "\n"), `with client ID "shop"`)

		s.Stop(3)
		time.Sleep(10 * time.Second)
		s.WantOne(clientsOf(s, operator, "", "orders"), "the list lacks the clients of broker 3")
		s.Start(3)
		restarted := time.Now().Add(-5 * time.Second)
		time.Sleep(10 * time.Second)
		list, err := operator.ListClients(s.Context(), "", "")
		s.Must(err)
		s.Want("the list is older than the restart", list.Since.Before(restarted), false)

		s.CommitAt("nightly", "idle", 0)
		lines := operator.LoadUsage(s.Context()).OfTopic("idle").Details
		s.WantOne(lines, `group "nightly"`)
		s.WantOne(lines, "clients from before "+list.Since.Format(time.RFC3339))
	})
}

func TestClientsAndPermissions(t *testing.T) {
	withFeatures(t, 1, withLogins+enforcing, func(s *harness.Site) {
		s.Create("orders", 1)
		s.Create("salaries", 1)
		s.Admin(func(a *kadm.Client) {
			for _, name := range []string{"shop", "viewer"} {
				user := kadm.UpsertSCRAM{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "pencil"}
				altered, err := a.AlterUserSCRAMs(s.Context(), nil, []kadm.UpsertSCRAM{user})
				s.Must(err)
				s.Must(altered.Error())
			}
		})
		operator := s.Operator(1)
		allow := func(user, operation, resource string) acl.Binding {
			list, err := admin.ParseBindings(user, operation, resource)
			s.Must(err)
			list[0].Host, list[0].Permission = acl.Wildcard, acl.Allow
			s.Must(operator.AddACLs(s.Context(), list))
			return list[0]
		}
		used, unused := allow("shop", "write", "topic:*"), allow("shop", "read", "topic:orders")
		shop := s.Kafka(kgo.ClientID("web"), kgo.SeedBrokers("n1:9094"), kgo.SASL(scram.Auth{User: "shop", Pass: "pencil"}.AsSha256Mechanism()))
		s.Must(harness.WriteWith(s.Context(), shop, "orders", "a"))
		s.Must(harness.WriteWith(s.Context(), shop, "salaries", "a"))

		viewer, err := admin.Connect(s.Context(), admin.Brokers{
			Addresses: []string{"n1:9094"}, Dial: s.Dial, Properties: admin.Properties{admin.UserKey: "viewer", admin.PasswordKey: "pencil"},
		})
		s.Must(err)
		defer viewer.Close()
		_, err = viewer.ListClients(s.Context(), "", "")
		s.Want("a list without rights", err, fmt.Errorf("broker 1: %w", kerr.ClusterAuthorizationFailed))
		const leftOut = "topics that you may not describe are left out"
		allow("viewer", "describe", "cluster")
		allow("viewer", "describe", "topic:orders")
		s.Want("the visible topics", clientsOf(s, viewer, "shop", ""), []string{"shop/web connected=true >orders", leftOut})
		s.Want("the clients of a hidden topic", clientsOf(s, viewer, "", "salaries"), []string{leftOut})
		s.WantOne([]string{viewer.LoadUsage(s.Context()).OfTopic("salaries").String()}, "are not all known")
		_, err = viewer.DisconnectUser(s.Context(), "shop")
		s.Want("a disconnection without rights", err, fmt.Errorf("broker 1: %w", kerr.ClusterAuthorizationFailed))

		plan, err := operator.PreviewRemoveACLs(s.Context(), []acl.Binding{used, unused})
		s.Must(err)
		s.WantOne([]string{plan[0].UsedBy}, `"shop" with client ID "web"`)
		s.WantOne([]string{plan[1].UsedBy}, "no client has used")

		d, err := operator.DisconnectUser(s.Context(), "shop")
		s.Must(err)
		time.Sleep(time.Second)
		s.Want("connections were closed", d.Connections > 0, true)
		s.Want("after the disconnection", clientsOf(s, operator, "shop", ""), []string{"shop/web connected=false >orders >salaries"})
		s.WantOne(clientsOf(s, operator, "viewer", ""), "connected=true")
	})
}
