package broker

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const withAuthorizer = "authorizer.class.name=" + config.StandardAuthorizer

func TestPrincipalOfCertificate(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SSL", "ssl.client.auth=requested", withAuthorizer, "super.users=User:ann", "ssl.principal.mapping.rules=RULE:CN=(...)/$1/L")
		for name, want := range map[string]string{"Ann": "0", "Bob": "31", "": "31", "no rule": "closed"} {
			f.wantTranscript(f.dial(f.clientTLS(name)), want, &kmsg.DescribeLogDirsRequest{Version: 3})
		}
		f.wantTranscript(f.dial(nil), "closed", versions)
	})
}

// A new cluster has no names that could change, and neither has it at its next startup.
func TestAmbiguousRuleStopsAnEarlierCluster(t *testing.T) {
	const ambiguous, rewritten = "ssl.principal.mapping.rules=RULE:CN=(.*?)/$1/", "ssl.principal.mapping.rules=RULE:^(?:CN=(.*?))$/$1/"
	runSecured(t, func(f *securedCluster) {
		for range 2 {
			f.start("SSL", "ssl.client.auth=required", ambiguous)
			f.Stop(1)
		}

		b := f.start("SSL", "ssl.client.auth=required", rewritten)
		earlier := controller.Registration{ID: 2, IncarnationID: uuid.New(), Features: metadata.BrokerFeatures(), Endpoints: []metadata.BrokerEndpoint{b.listeners[0].Endpoint}, LogDirs: []uuid.UUID{uuid.New()}}
		_, err := b.controller.RegisterBroker(f.Context(), earlier)
		f.Must(err)
		f.Stop(1)
		_, err = f.tryStart(1, "SSL", "ssl.client.auth=required", ambiguous, "gregor.take.over.as.only.voter=true")
		f.wantText("true", strings.Contains(fmt.Sprint(err), "Write `RULE:^(?:CN=(.*?))$/$1/`"))
		f.start("SSL", "ssl.client.auth=required", rewritten, "gregor.take.over.as.only.voter=true")
	})
}

// A second listener that needs no login, or a super user without one, does not make a lost line harmless.
func TestLostKeyOfAListener(t *testing.T) {
	const certificates, rules = "listener.name.l.ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/"
	runSecured(t, func(f *securedCluster) {
		restart := func(lost string, set ...string) {
			t.Helper()
			set = append([]string{"listeners=L://n1:9092,OPEN://n1:9094", withAuthorizer, "super.users=User:ANONYMOUS"}, set...)
			_, err := f.tryStart(1, "SSL,OPEN:PLAINTEXT,RENAMED:SSL", set...)
			if err == nil {
				f.Stop(1)
			}
			if (err == nil) != (lost == "") || err != nil && !strings.Contains(err.Error(), " had "+lost) {
				t.Errorf("%v: got %v, want the lost key %q", set, err, lost)
			}
		}
		restart("", certificates, rules)
		restart("ssl.client.auth", rules)
		restart("ssl.principal.mapping.rules", certificates)
		restart("ssl.client.auth", certificates, rules, "listeners=RENAMED://n1:9092,OPEN://n1:9094")
		restart("", "ssl.client.auth=required", "ssl.principal.mapping.rules=DEFAULT")
		restart("", "ssl.client.auth=none")
		restart("")
	})
}

func TestRecordsThroughTLS(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SASL_SSL", "connections.max.reauth.ms=5000")
		client := f.client(f.clientTLS(""), as("bob"), kgo.ConsumeTopics("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		createTopic(f.T, kadm.NewClient(client), "t")
		for size := 1; size < 900_000; size *= 3 {
			value := make([]byte, size)
			rand.Read(value)
			f.Must(client.ProduceSync(f.Context(), kgo.SliceRecord(value)).FirstErr())
			f.wantText("true", bytes.Equal(client.PollFetches(f.Context()).Records()[0].Value, value))
			time.Sleep(time.Second)
		}
	})
}

// The certificate and the CA are replaced 100 times while 50 connections stay open. The reload is triggered alternately
// by AlterConfigs and by the periodic check of the files.
func TestReload(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SSL", "ssl.client.auth=required")
		last := f.clientTLS("c")
		var open []*wireClient
		for range 50 {
			open = append(open, f.dial(last))
			f.wantTranscript(open[len(open)-1], "0", versions)
		}
		f.wantText("true", open[49].c.(*tls.Conn).ConnectionState().DidResume)
		again := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: 4, ResourceName: "1", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "listener.name.l.ssl.keystore.location", Value: new("node")}},
		}}}
		for round := range 100 {
			f.roots = x509.NewCertPool() // new clients trust only the new CA
			f.newCA()
			for _, c := range open[1:] {
				c.write(c.frame(0, listGroups))
			}
			if round%2 == 0 {
				f.Must(kerr.ErrorForCode(call[*kmsg.AlterConfigsResponse](open[0], 1, again).Resources[0].ErrorCode))
			} else {
				time.Sleep(channels.StoresInterval + time.Millisecond)
			}
			for _, c := range open[1:] {
				_, err := c.read(c.correlation, listGroups)
				f.Must(err)
			}
			last.RootCAs.AppendCertsFromPEM(f.ca.CertPEM())
			f.wantTranscript(f.dial(last), "closed", versions) // a session ticket from before the reload does not help
			last = f.clientTLS("c")
			f.wantTranscript(f.dial(last), "0", versions)
		}
		f.files.Store("node", []byte("broken"))
		f.wantText("42", call[*kmsg.AlterConfigsResponse](open[0], 1, again).Resources[0].ErrorCode)
		f.wantTranscript(f.dial(f.clientTLS("c")), "0 0", versions, 3*channels.StoresInterval, versions)
		f.wantTranscript(f.dial(f.clientTLS("c")), "0", versions)
		f.wantText("1", strings.Count(f.logged(), "cannot reload the TLS certificates; keeping the previous ones"))
	})
}

// A certificate that is not in use or has expired is a problem for as long as that lasts.
func TestCertificateProblems(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		valid := func(d time.Duration) []byte {
			return f.issue(certs.Leaf{Name: "node", Hosts: []string{"n1"}, NotAfter: time.Now().Add(d)})
		}
		replace := func(store []byte, want string) {
			t.Helper()
			f.files.Store("node", store)
			time.Sleep(3 * channels.StoresInterval)
			h := f.Node(1).Broker().(*Broker).health()
			got := strings.Join(problem.Lines(h.Problems, problem.Warning), "\n")
			if !h.Ready() || !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("got %+v, want a ready node with the warning %q", h, want)
			}
		}
		f.files.Store("node", valid(time.Hour))
		f.start("SSL")
		replace([]byte("broken"), "listener L keeps its previous TLS certificates")
		replace(valid(time.Hour), "")
		replace(valid(2*channels.StoresInterval), "the TLS certificate of listener L expired")
		replace(valid(time.Hour), "")
	})
}

// After a restart, the dynamically configured stores stay in effect. Those in server.properties are several changes
// older, and have expired by the second restart.
func TestNewAuthorityOutlivesRestarts(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		set := []string{
			"controller.quorum.voters=1@n1:9093", "controller.listener.names=C", "inter.broker.listener.name=L", "listeners=L://n1:9092,C://n1:9093",
			"gregor.accept.open.controller=true", "ssl.client.auth=required", "ssl.keystore.location=first", "ssl.truststore.location=first-ca",
		}
		first, removed := f.ca.CertPEM(), f.clientTLS("c")
		f.files.Store("first-ca", first)
		f.files.Store("first", f.issue(certs.Leaf{Name: "node", Hosts: []string{"n1"}, NotAfter: time.Now().Add(time.Minute)}))
		f.start("SSL,C:PLAINTEXT", set...)
		admin := f.client(f.clientTLS("c"))
		f.roots = x509.NewCertPool()
		f.newCA()
		removed.RootCAs.AppendCertsFromPEM(f.ca.CertPEM())
		f.files.Store("both", append(first, f.ca.CertPEM()...))
		f.Must(f.alter(admin, 1, "ssl.truststore.location", "both"))
		f.Must(f.alter(admin, 1, "ssl.keystore.location", "node"))
		f.Must(f.alter(admin, 1, "ssl.truststore.location", "ca"))
		admin.Close()
		for _, pause := range []time.Duration{0, time.Hour} {
			f.Stop(1)
			time.Sleep(pause)
			f.start("SSL,C:PLAINTEXT", set...)
			f.wantTranscript(f.dial(f.clientTLS("c")), "0", versions)
			f.wantTranscript(f.dial(removed), "closed", versions)
		}
		f.files.Store("node", f.issue(certs.Leaf{Name: "another"}))
		time.Sleep(2 * channels.StoresInterval)
		f.wantText("DistinguishedName does not match", f.logged()) // changes are validated again after startup
		f.Stop(1)
		f.files.Delete("node")
		_, err := f.tryStart(1, "SSL,C:PLAINTEXT", set...)
		f.wantText("listener L: listener.name.l.ssl.keystore.location=node: file does not exist", err)
	})
}

// A dedicated controller, which catches up with the metadata only after startup, also rejects a certificate with
// another distinguished name.
func TestControllerKeepsItsName(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SSL", "process.roles=controller", "controller.listener.names=L", "controller.quorum.voters=1@n1:9092")
		time.Sleep(5 * time.Second)
		f.files.Store("node", f.issue(certs.Leaf{Name: "another"}))
		time.Sleep(channels.StoresInterval)
		f.wantText("DistinguishedName does not match", f.logged())
	})
}

func TestUsersOfPlainChangeAndStaySo(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SASL_PLAINTEXT")
		admin := f.client(nil, as("admin"))
		f.wantText("INVALID_REQUEST", f.alter(admin, 1, "plain.sasl.jaas.config", "com.sun.security.auth.module.JndiLoginModule required;"))
		f.Must(f.alter(admin, 1, "plain.sasl.jaas.config", strings.ReplaceAll(plainEntry, "bob", "eve")))
		for range 2 {
			f.wantText("58", f.dial(nil).exchange(byPlain, asBob))
			f.wantTranscript(f.dial(nil), "0 0", byPlain, password("eve", "pw-of-eve"))
			f.Stop(1)
			f.start("SASL_PLAINTEXT")
		}
	})
}

func TestListenerSecurityWarnings(t *testing.T) {
	for want, set := range map[string][]string{
		"can read, write and delete everything": {"PLAINTEXT"},
		"the permissions of User:ANONYMOUS":     {"PLAINTEXT", withAuthorizer},
		"sent unencrypted":                      {"SASL_PLAINTEXT", withAuthorizer},
		"every authenticated client":            {"SASL_SSL"},
		"expires soon or has expired":           {"SASL_SSL", withAuthorizer, "ssl.keystore.location=old"},
		"":                                      {"SASL_SSL", withAuthorizer},
	} {
		runSecured(t, func(f *securedCluster) {
			f.files.Store("old", f.issue(certs.Leaf{Name: "node", NotAfter: time.Now().Add(time.Hour)}))
			f.start(set[0], append(set[1:], "super.users=User:admin")...)
			if log := f.logged(); !strings.Contains(log, want) || strings.Count(log, "remedy") != min(len(want), 1) {
				t.Errorf("%v: got %s, want one warning of %q", set, log, want)
			}
		})
	}
}

// startCluster starts three voters and a fourth broker, with the same security protocol on all listeners.
func (f *securedCluster) startCluster(protocol string) (nodes [4]*Broker) {
	var errs [4]error
	var starting sync.WaitGroup
	for i := range nodes {
		set := []string{
			"controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093", "controller.listener.names=C", "inter.broker.listener.name=L", "ssl.client.auth=required",
			"sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.mechanism.controller.protocol=PLAIN", "listener.name.c.plain.sasl.jaas.config=" + plainEntry,
			withAuthorizer, "super.users=User:admin;User:CN=node", "connections.max.reauth.ms=3000", "controlled.shutdown.enable=false",
		}
		if i < 3 {
			set = append(set, fmt.Sprintf("listeners=L://n%d:9092,C://n%[1]d:9093", i+1))
		}
		starting.Go(func() { nodes[i], errs[i] = f.tryStart(i+1, protocol+",C:"+protocol, set...) })
	}
	starting.Wait()
	f.Must(errors.Join(errs[:]...))
	time.Sleep(5 * time.Second)
	return nodes
}

// Connections to the controllers use a renewed certificate, also those of a node that has no controller listener.
func TestKAFKA20025(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		nodes := f.startCluster("SSL")
		f.newCA() // the previous certificates are no longer trusted
		time.Sleep(channels.StoresInterval + time.Millisecond)
		for _, b := range nodes[2:] {
			nc, err := b.channels.ToControllers.Dial(f.Context(), "n1:9093", "n1:9093")
			f.Must(err)
			f.wantTranscript(&wireClient{t: f.T, c: nc}, "0", versions)
			nc.Close()
		}
	})
}

func TestSecuredCluster(t *testing.T) {
	for _, protocol := range []string{"SASL_SSL", "SSL"} {
		runSecured(t, func(f *securedCluster) {
			nodes, asAdmin, asUser := f.startCluster(protocol), as("admin"), as("bob")
			if protocol == "SSL" {
				asAdmin, asUser = kgo.SASL(), kgo.SASL()
			}
			admin := f.client(f.clientTLS("node"), asAdmin, kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
			_, err := kadm.NewClient(admin).CreateTopic(f.Context(), 4, 4, map[string]*string{"min.insync.replicas": new("4")}, "t")
			f.Must(err)
			for range 12 {
				time.Sleep(time.Second)
				f.Must(admin.BeginTransaction())
				f.Must(admin.ProduceSync(testContext(f), kgo.StringRecord("v")).FirstErr())
				f.Must(admin.EndTransaction(f.Context(), kgo.TryCommit))
			}
			for _, b := range nodes {
				name := fmt.Sprint("by-", b.NodeID())
				_, err := admin.Broker(int(b.NodeID())).Request(f.Context(), &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
				time.Sleep(time.Second)
				f.wantText("<nil> true", err, b.quorum.Image().Topic(name) != nil)
				f.wantText("does not exist", f.alter(admin, b.NodeID(), "ssl.keystore.location", "none"))
				f.wantText("CLUSTER_AUTHORIZATION_FAILED", f.alter(f.client(f.clientTLS("bob"), asUser), b.NodeID(), "ssl.keystore.location", "none"))
				f.Must(f.alter(admin, b.NodeID(), "ssl.keystore.location", "node"))
			}
			img := nodes[3].quorum.Image()
			f.wantText(fmt.Sprint("3 ", protocol, " ", protocol), len(img.Controllers()),
				security.Protocol(img.Controllers()[1].EndPoints[0].SecurityProtocol), security.Protocol(img.Broker(4).Endpoints[0].SecurityProtocol))
			if log := f.logged(); strings.Contains(log, "SASL session expired") || strings.Contains(log, "authentication with another node failed") {
				t.Error(log)
			}
		})
	}
}

func TestUnusableSecuritySettingsAreRejected(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		_, err := f.tryStart(1, "SSL,C:SSL", withAuthorizer, "super.users=User:CN=node", "controller.quorum.voters=1@n1:9093,2@n2:9093",
			"controller.listener.names=C", "inter.broker.listener.name=L", "listeners=L://n1:9092,C://n1:9093")
		f.wantText("controllers connect to each other as User:ANONYMOUS", err)
		_, err = f.tryStart(1, "SSL", "ssl.keystore.location=none")
		f.wantText("listener L: ssl.keystore.location=none: file does not exist", err)
		f.start("PLAINTEXT")
		r, err := kadm.NewClient(f.client(nil)).AlterBrokerConfigs(f.Context(), []kadm.AlterConfig{{Name: "listener.security.protocol.map", Value: new("L:SSL")}}, 1)
		f.wantText("set it in server.properties", r, err)
	})
}

// Config providers do not expand variables in values that clients send (CVE-2024-31141).
func TestProvidersAreNotForClients(t *testing.T) {
	t.Setenv("PASSWORD", "of-the-broker")
	runSecured(t, func(f *securedCluster) {
		f.start("SASL_PLAINTEXT", "config.providers=env", "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider")
		f.Must(f.alter(f.client(nil, as("admin")), 1, "plain.sasl.jaas.config", strings.Replace(plainEntry, "pw-of-bob", "${env:PASSWORD}", 1)))
		f.wantTranscript(f.dial(nil), "0 0", byPlain, password("bob", "${env:PASSWORD}"))
	})
}

func TestWeakTLSIsNotAvailable(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		f.start("SSL")
		try := func(version, suite uint16, want string) {
			c := f.clientTLS("")
			c.MinVersion, c.MaxVersion, c.CipherSuites = version, version, []uint16{suite}
			f.wantTranscript(f.dial(c), want, versions)
		}
		try(tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, "0")
		try(tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_RC4_128_SHA, "closed")
		try(tls.VersionTLS11, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, "closed")
	})
}
